"""Squares numbers in a process pool until /tmp/stop exists, or for a given number of rounds."""

import multiprocessing
import os
import sys
import time


def square(number):
    return number * number


def main():
    limit = int(sys.argv[1]) if len(sys.argv) > 1 else None
    rounds = total = 0
    with multiprocessing.Pool(3) as pool:
        while rounds != limit and (limit is not None or not os.path.exists("/tmp/stop")):
            total += sum(pool.map(square, range(rounds, rounds + 50)))
            rounds += 1
            time.sleep(0.2 if limit is None else 0)
    print(rounds, total)


if __name__ == "__main__":
    main()
