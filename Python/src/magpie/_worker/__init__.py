"""What runs in a task. It is sent with cloudpickle beside it, and imports nothing above it."""
