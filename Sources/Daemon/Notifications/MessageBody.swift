import Foundation
import Model

/// A message in the form that a service takes; users' text in it mentions nobody.
struct MessageBody {
    private struct Slack: Encodable {
        let text: String
        let mrkdwn = false
    }

    private struct Discord: Encodable {
        let content: String
        let mentions = ["parse": [String]()]

        enum CodingKeys: String, CodingKey {
            case content
            case mentions = "allowed_mentions"
        }
    }

    /// An invisible character that keeps a service from reading markup.
    private static let separator = "\u{200B}"
    /// Discord's limit of 2,000 characters, less the code block's fences.
    private static let discordCountMax = 1_990

    let headers: [(String, String)]
    /// What the URL's query must have.
    let parameter: String?
    let bytes: [UInt8]

    init(_ text: String, as format: Destination.Format) throws {
        let json: any Encodable
        switch format {
        case .ntfy:
            headers = [("Content-Type", "text/plain; charset=utf-8"), ("Title", "Magpie")]
            (parameter, bytes) = (nil, Array(text.utf8))
            return
        case .slack:
            let escapes: KeyValuePairs = ["&": "&amp;", "<": "&lt;", ">": "&gt;"]
            json = Slack(
                text: escapes.reduce(text) { Self.replacing($1.key, by: $1.value, in: $0) })
        case .mattermost:
            // Mattermost reads Slack's <!channel> even inside a code block.
            let plain = ["@", "<", "`"].reduce(text) {
                Self.replacing($1, by: $1 + Self.separator, in: $0)
            }
            json = ["text": "```\n\(plain)\n```"]
        case .discord:
            let plain = Self.replacing("`", by: "`" + Self.separator, in: text)
            json = Discord(content: "```\n\(plain.cut(toBytes: Self.discordCountMax))\n```")
        }
        headers = [("Content-Type", "application/json")]
        // Without `wait`, Discord answers before it knows whether it keeps the message.
        parameter = format == .discord ? "wait=true" : nil
        bytes = Array(try JSONEncoder().encode(json))
    }

    /// Replaces a character by its code point, also where a combining mark follows it.
    private static func replacing(_ old: String, by new: String, in text: String) -> String {
        text.unicodeScalars.map { $0 == old.unicodeScalars.first ? new : String($0) }.joined()
    }
}
