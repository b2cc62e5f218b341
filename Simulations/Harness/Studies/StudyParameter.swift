/// A study parameter that can be set by name.
package struct StudyParameter: Sendable {
    /// The parameter's name in study files and on command lines.
    package let name: String
    /// The unit or syntax, for the help text.
    package let unit: String
    /// A one-line description.
    package let meaning: String
    /// Formats the parameter's value in a study as text that `set` can parse.
    package let text: @Sendable (FairnessStudy) -> String
    let apply: @Sendable (inout FairnessStudy, String) throws(StudyError) -> Void

    /// The default value.
    package var usual: String { text(FairnessStudy()) }

    init<Value: StudyValue>(
        _ name: String, _ unit: String, _ meaning: String,
        _ path: any WritableKeyPath<FairnessStudy, Value> & Sendable
    ) {
        self.name = name
        self.unit = unit
        self.meaning = meaning
        text = { $0[keyPath: path].text }
        apply = { (study, text) throws(StudyError) in
            study[keyPath: path] = try Value(text: text)
        }
    }

    init<Value: StudyValue & Comparable>(
        _ name: String, _ unit: String, _ meaning: String,
        _ path: any WritableKeyPath<FairnessStudy, Value> & Sendable, in range: ClosedRange<Value>
    ) {
        self.name = name
        self.unit = unit
        self.meaning = meaning
        text = { $0[keyPath: path].text }
        apply = { (study, text) throws(StudyError) in
            let value = try Value(text: text)
            guard range.contains(value) else {
                throw StudyError(
                    "must be between \(range.lowerBound.text) and \(range.upperBound.text), "
                        + "not \(value.text)")
            }
            study[keyPath: path] = value
        }
    }

    init<Value: StudyValue>(
        _ name: String, _ unit: String, _ meaning: String,
        nonEmpty path: any WritableKeyPath<FairnessStudy, [Value]> & Sendable
    ) {
        self.name = name
        self.unit = unit
        self.meaning = meaning
        text = { $0[keyPath: path].text }
        apply = { (study, text) throws(StudyError) in
            let values = try [Value](text: text)
            guard !values.isEmpty else { throw StudyError("takes one or more values") }
            study[keyPath: path] = values
        }
    }

    init<Value: StudyValue & Comparable>(
        _ name: String, _ unit: String, _ meaning: String,
        _ path: any WritableKeyPath<FairnessStudy, [Value]> & Sendable,
        each range: ClosedRange<Value>
    ) {
        self.name = name
        self.unit = unit
        self.meaning = meaning
        text = { $0[keyPath: path].text }
        apply = { (study, text) throws(StudyError) in
            let values = try [Value](text: text)
            guard !values.isEmpty, values.allSatisfy(range.contains) else {
                throw StudyError(
                    "takes one or more comma-separated values, each between "
                        + "\(range.lowerBound.text) and \(range.upperBound.text)")
            }
            study[keyPath: path] = values
        }
    }
}

extension FairnessStudy {
    /// Sets a parameter from text.
    ///
    /// - Parameters:
    ///   - name: One of `parameters`.
    ///   - value: The value, in the parameter's unit.
    /// - Throws: A `StudyError` for an unknown name or an invalid value; the study is unchanged.
    package mutating func set(_ name: String, to value: String) throws(StudyError) {
        guard let parameter = FairnessStudy.parameters.first(where: { $0.name == name }) else {
            let names = FairnessStudy.parameters.map(\.name).joined(separator: ", ")
            throw StudyError("unknown parameter \(name); use one of \(names)")
        }
        var changed = self
        do throws(StudyError) { try parameter.apply(&changed, value) } catch {
            throw error.about("parameter \(name)")
        }
        self = changed
    }
}
