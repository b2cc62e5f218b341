// Most files here use it, and so do the signatures that other targets see.
@_exported public import OperatingSystem
