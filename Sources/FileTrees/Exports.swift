// Re-exported: most files here use it, and so do signatures that other targets see.
@_exported public import OperatingSystem
