"""The code that runs in a task. It is sent with cloudpickle, and imports nothing else of magpie."""
