// Re-exported because most of this target's files and its interfaces use this module.
@_exported public import OperatingSystem
