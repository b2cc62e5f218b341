// Re-exports `OperatingSystem`, which most of this target's files and APIs use.
@_exported public import OperatingSystem
