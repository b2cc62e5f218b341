// Re-exported, since most files and exported signatures of this target use the module.
@_exported public import OperatingSystem
