import Glibc

/// Why the image store or the blob store could not do something.
///
/// A failed operation leaves nothing behind, unless its documentation says otherwise.
package struct ImageError: Error, Hashable, Sendable, CustomStringConvertible {
    /// The kind of error; more may be added.
    package struct Code: Hashable, Sendable, CustomStringConvertible {
        /// The machine-readable code.
        package let description: String

        /// There is no such image, blob, file or directory.
        package static let notFound = Code("not_found")
        /// The input is not a valid image.
        package static let notAnImage = Code("not_an_image")
        /// A file tree's manifest is invalid, or the tree is not as it was described.
        package static let malformed = Code("malformed")
        /// An archive has paths that escape its root.
        package static let unsafePath = Code("unsafe_path")
        /// An image has files that not all of its users may read.
        package static let privateFiles = Code("private_files")
        /// There is nothing in the input.
        package static let empty = Code("empty")
        /// The input ends too early.
        package static let truncated = Code("truncated")
        /// The content does not match its digest.
        package static let corrupt = Code("corrupt")
        /// A bound of the store was exceeded.
        package static let tooLarge = Code("too_large")
        /// An image for another kind of machine.
        package static let otherPlatform = Code("other_platform")
        /// The image or tree is missing blobs.
        package static let incomplete = Code("incomplete")
        /// The same operation is already in progress.
        package static let busy = Code("busy")
        /// The disk is full.
        package static let noSpace = Code("no_space")
        /// A program is missing; the message names its Debian package.
        package static let missingProgram = Code("missing_program")
        /// The registry rejected or requires credentials.
        package static let denied = Code("denied")
        /// The registry's certificate is not trusted.
        package static let untrusted = Code("untrusted")
        /// The registry or peer can't be reached.
        package static let unreachable = Code("unreachable")
        /// The operation timed out.
        package static let timedOut = Code("timed_out")
        /// A system call or helper program failed.
        package static let failed = Code("failed")

        private init(_ description: String) {
            self.description = description
        }
    }

    /// The kind of error.
    package let code: Code
    package let description: String
    /// Whether this machine is at fault (its disk, memory or descriptors), whatever the image.
    package private(set) var isNodeFault = false

    package init(_ code: Code, _ description: String) {
        self.code = code
        self.description = description
    }

    /// The error for a failed system call, with its operation and path.
    static func system(_ operation: String, _ path: String, errno code: Int32 = errno)
        -> ImageError
    {
        let kind: Code
        switch code {
        case ENOSPC, EDQUOT: kind = .noSpace
        case ENOENT: kind = .notFound
        default: kind = .failed
        }
        var error = ImageError(
            kind, Files.failure(operation, path, errno: code).description)
        error.isNodeFault = [EIO, EROFS, EMFILE, ENFILE, ENOMEM].contains(code)
        return error
    }

    /// Converts a `SystemError`, which carries only a message.
    package init(_ error: SystemError) {
        let isFull = [ENOSPC, EDQUOT].contains { error.description.hasSuffix(errorText($0)) }
        self.init(isFull ? .noSpace : .failed, error.description)
        isNodeFault = !isFull
    }
}
