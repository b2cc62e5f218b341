// Re-exported so that drivers need to import only `Cluster`.
@_exported public import Administration
@_exported public import Content
@_exported public import Execution
@_exported public import Messaging
@_exported public import Notifications
@_exported public import Reports
@_exported public import Scheduling
@_exported public import Table
