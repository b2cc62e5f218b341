/// A device of a node, which one task at a time may use, unless tasks have parts of it.
package struct Device: Hashable, Comparable, Sendable {
    /// The named resource that the device provides, such as `gpu`.
    package var resource: String
    /// The device's qualified Container Device Interface (CDI) name, such as `nvidia.com/gpu=0`.
    package var name: String

    package init(resource: String, name: String) {
        self.resource = resource
        self.name = name
    }

    /// The device's name on the node, such as `0`; a UUID is truncated.
    package var shortName: String { String((name.split(separator: "=").last ?? "").prefix(12)) }

    /// Orders by resource, then by name.
    package static func < (left: Device, right: Device) -> Bool {
        (left.resource, left.name) < (right.resource, right.name)
    }
}
