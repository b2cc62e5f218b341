import ArgumentParser
import ControlAPI

/// Command-line options that are declared by rows of `DaemonOptionTable`.
///
/// ArgumentParser finds options by reflection and sets them through `Decodable`. Here the mirror
/// and the decoder are both generated from `flags`, instead of one stored property per option.
protocol TableOptions: ParsableArguments, CustomReflectable {
    static var flags: [DaemonFlag] { get }
    /// The option values given on the command line.
    var given: OptionTexts { get set }
}

extension TableOptions {
    var customMirror: Mirror {
        Mirror(self, children: Self.flags.map { (label: $0.name, value: $0.declaration) })
    }

    init(from decoder: any Decoder) throws {
        self.init()
        let values = try decoder.container(keyedBy: JSONKey.self)
        for flag in Self.flags {
            let texts = try flag.texts(in: values)
            if !texts.isEmpty { given[flag.name] = texts }
        }
    }
}

extension DaemonFlag {
    fileprivate var declaration: Any {
        let (name, help) = (
            NameSpecification.customLong(name), ArgumentHelp(help, valueName: valueName)
        )
        return switch form {
        case .toggle: Flag<Bool>(wrappedValue: false, name: name, help: help)
        case .single: Option<String?>(name: name, help: help, completion: completion)
        case .repeatable:
            Option<[String]>(wrappedValue: [], name: name, help: help, completion: completion)
        }
    }

    fileprivate func texts(in values: KeyedDecodingContainer<JSONKey>) throws -> [String] {
        let key = JSONKey(stringValue: name)
        return switch form {
        case .toggle: try values.decode(Flag<Bool>.self, forKey: key).wrappedValue ? ["true"] : []
        case .single:
            try values.decode(Option<String?>.self, forKey: key).wrappedValue.map { [$0] } ?? []
        case .repeatable: try values.decode(Option<[String]>.self, forKey: key).wrappedValue
        }
    }
}

/// The options of `start`.
struct DaemonOptions: TableOptions {
    static let flags = DaemonOptionTable.flags.filter { !JoinTokenSource.options.contains($0.name) }
    var given: OptionTexts = [:]
}

/// The options of `join`.
struct JoinOptions: TableOptions {
    static let flags = DaemonOptionTable.flags
    var given: OptionTexts = [:]
}

/// The options for devices and software, which `daemon doctor` accepts too.
struct ResourceOptions: TableOptions {
    static let flags = [
        DaemonOptionTable.all.resources.flag, DaemonOptionTable.all.cdiFolders.flag,
        DaemonOptionTable.all.excludedGPUs.flag, DaemonOptionTable.all.softwareFolders.flag,
    ]
    var given: OptionTexts = [:]
}
