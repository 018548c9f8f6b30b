"""QUORATE_TEST_SLICE=2/5 makes a suite do the second of every five items (long_run.py sets it)."""
import os
from typing import TypeVar

VARIABLE = "QUORATE_TEST_SLICE"

Item = TypeVar("Item")


def number_and_count() -> tuple[int, int]:
    number, count = map(int, os.environ.get(VARIABLE, "1/1").split("/"))
    return number, count


def chosen(items: list[Item]) -> list[Item]:
    number, count = number_and_count()
    return items[number - 1::count]


def chosen_range(items: range) -> range:
    """As `chosen`, but consecutive: the second fifth."""
    number, count = number_and_count()
    return items[len(items) * (number - 1) // count:len(items) * number // count]
