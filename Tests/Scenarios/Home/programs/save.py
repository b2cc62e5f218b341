"""Runs until a signal comes, and then takes a while to save."""

import os
import signal
import sys
import time


def save(number, _frame):
    print("saving", flush=True)
    os.makedirs("ckpt", exist_ok=True)
    with open("ckpt/saved" + os.environ.get("MAGPIE_ARRAY_INDEX", ""), "w") as file:
        time.sleep(0.5)
        file.write(signal.Signals(number).name)
    print("saved", flush=True)
    sys.exit(0 if number != signal.SIGINT else 130)


for each in (signal.SIGINT, signal.SIGTERM):
    signal.signal(each, save)
print("ready", flush=True)
while True:
    time.sleep(1)
