import ControlAPI
import Hummingbird
import HummingbirdCore
import Model

extension Request {
    /// The query's parameters as browsers encode them, with `+` for a space.
    var formParameters: Parameters { URI(uri.string.replacing("+", with: "%20")).queryParameters }
}

/// Reads query parameters: an absent one gives `nil`, and an invalid one an error that names it.
extension Parameters {
    func number(_ name: String, in range: ClosedRange<Int>) throws(InvalidInput) -> Int? {
        guard let text: String = get(name) else { return nil }
        guard let number = Int(text), range.contains(number) else {
            throw InvalidInput(
                "\(name): expected a number from \(range.lowerBound) to \(range.upperBound), got "
                    + text)
        }
        return number
    }

    func time(_ name: String, now: WallTime) throws(InvalidInput) -> WallTime? {
        guard let text: String = get(name) else { return nil }
        do {
            return try Quantities.time(text, now: now)
        } catch {
            throw InvalidInput("\(name): \(error.description)")
        }
    }

    /// Whether a parameter is `true`; an absent one is not.
    func flag(_ name: String) throws(InvalidInput) -> Bool {
        try choice(name, "true", or: "false") ?? false
    }

    /// Parses a two-valued parameter: `true` if it equals `first`, `false` if `second`.
    func choice(_ name: String, _ first: String, or second: String) throws(InvalidInput) -> Bool? {
        guard let text: String = get(name) else { return nil }
        guard text == first || text == second else {
            throw InvalidInput("\(name): expected \(first) or \(second), got \(text)")
        }
        return text == first
    }
}
