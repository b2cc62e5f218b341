// Re-exported because most files here and this target's interfaces use it.
@_exported public import OperatingSystem
