// Most files here use them, and so do the signatures that other targets see.
@_exported public import OperatingSystem
@_exported public import Stores
