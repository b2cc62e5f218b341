// Re-exported because most of this target's files and its public signatures use these modules.
@_exported public import OperatingSystem
@_exported public import Stores
