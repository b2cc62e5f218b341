// Re-exported because most files here, and this target's public signatures, use them.
@_exported public import OperatingSystem
@_exported public import Stores
