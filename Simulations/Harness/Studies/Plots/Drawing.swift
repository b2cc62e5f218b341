/// An SVG drawing, to embed in a page or to save as a file.
package struct Drawing: Sendable {
    /// The size in SVG units; a page scales the drawing to its column.
    package var width: Double
    /// The height in SVG units.
    package var height: Double
    /// The description for screen readers.
    package var label: String
    /// The drawing's SVG elements.
    package var elements: [String] = []

    /// An `svg` element to embed in a page that includes the CSS of `PlotStyle`.
    package var inline: String {
        "<svg \(attributes)>\n\(elements.joined(separator: "\n"))\n</svg>"
    }

    /// A standalone SVG file with its style embedded.
    package var file: String {
        """
        <svg xmlns="http://www.w3.org/2000/svg" \(attributes)>
        <style>\(PlotStyle.file)</style>
        <rect class="paper" width="100%" height="100%"/>
        \(elements.joined(separator: "\n"))
        </svg>

        """
    }

    private var attributes: String {
        "viewBox=\"0 0 \(Drawing.number(width)) \(Drawing.number(height))\" role=\"img\" "
            + "aria-label=\"\(Markup.escaped(label))\""
    }

    // MARK: Elements

    mutating func line(
        _ style: String, from start: (x: Double, y: Double), to end: (x: Double, y: Double)
    ) {
        elements.append(
            "<line class=\"\(style)\" x1=\"\(Drawing.number(start.x))\" "
                + "y1=\"\(Drawing.number(start.y))\" x2=\"\(Drawing.number(end.x))\" "
                + "y2=\"\(Drawing.number(end.y))\"/>")
    }

    mutating func text(
        _ text: String, _ style: String, at place: (x: Double, y: Double), anchor: String = "start"
    ) {
        elements.append(
            "<text class=\"\(style)\" x=\"\(Drawing.number(place.x))\" "
                + "y=\"\(Drawing.number(place.y))\" text-anchor=\"\(anchor)\">"
                + "\(Markup.escaped(text))</text>")
    }

    /// Formats a number with at most one decimal place.
    static func number(_ value: Double) -> String {
        let text = Format.fixed(value, 1)
        return text.hasSuffix(".0") ? String(text.dropLast(2)) : text
    }

    /// A generous estimate of a text's width in the page's font at this size.
    static func width(of text: String, size: Double) -> Double {
        Double(text.count) * size * 0.62
    }
}

/// Escapes text for HTML and SVG.
enum Markup {
    /// Escapes the characters that have a meaning in markup.
    static func escaped(_ text: String) -> String {
        var escaped = ""
        for character in text {
            switch character {
            case "&": escaped += "&amp;"
            case "<": escaped += "&lt;"
            case ">": escaped += "&gt;"
            case "\"": escaped += "&quot;"
            default: escaped.append(character)
            }
        }
        return escaped
    }
}
