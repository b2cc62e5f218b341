"""Prints one table of the rows on standard input, with a line for each work.

A row has five fields between tabs: work, unit, goal, Magpie's figure and the figure beside it.
A figure is a value; a time is followed by the MiB on the link and the percentage of CPU.
A goal such as "<= 1.1" is for the ratio, or for Magpie's value if there is none beside it.
"""

from __future__ import annotations

import math
import statistics
import sys


def summary(figures: list[str], unit: str) -> list[float]:
    columns = zip(*(map(float, figure.split()) for figure in figures))
    return [sum(each) if unit == "incidents" else statistics.median(each) for each in columns]


def verdict(value: float, goal: str) -> str:
    if not goal or math.isnan(value):
        return ""
    relation, limit = goal.split()
    is_met = value < float(limit) if relation == "<" else value <= float(limit)
    return "yes" if is_met else "NO"


def line(rows: list[list[str]]) -> list[str]:
    work, unit, goal = rows[0][:3]
    ours, theirs = (summary([row[field] for row in rows], unit) for field in (3, 4))
    judged = ours[0]
    if theirs:
        # Noise can make a difference between two timings negative.
        judged = ours[0] / theirs[0] if ours[0] >= 0 and theirs[0] > 0 else math.nan
    return [
        work,
        unit,
        f"{ours[0]:.0f}" if unit == "incidents" else f"{ours[0]:.2f}",
        f"{theirs[0]:.2f}" if theirs else "",
        f"{judged:.2f}" if theirs else "",
        goal,
        verdict(judged, goal),
        " / ".join(f"{mib:.2f}" for mib in ours[1:2] + theirs[1:2]),
        " / ".join(f"{cpu:.0f}%" for cpu in ours[2:] + theirs[2:]),
    ]


def main() -> None:
    works: dict[tuple[str, str], list[list[str]]] = {}
    for text in sys.stdin:
        row = text.rstrip("\n").split("\t")
        works.setdefault((row[0], row[1]), []).append(row)
    table = [["WORK", "UNIT", "MAGPIE", "BESIDE", "RATIO", "GOAL", "MET", "LINK", "CPU"]]
    table += map(line, works.values())
    widths = [max(map(len, column)) for column in zip(*table)]
    for cells in table:
        padded = [cells[0].ljust(widths[0]), *map(str.rjust, cells[1:], widths[1:])]
        print("  ".join(padded).rstrip())


if __name__ == "__main__":
    main()
