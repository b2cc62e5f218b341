package import Model

/// Everything in this target that is made from bytes or text.
package enum CronDecoders {
    /// One line for each; new ones go here.
    package static let all: [ByteDecoder] = []
}
