"""QUORATE_TEST_SLICE=2/5 makes a suite do the second of every five items (long_run.py sets it)."""
import os
from typing import TypeVar

VARIABLE = "QUORATE_TEST_SLICE"

Item = TypeVar("Item")


def chosen(items: list[Item]) -> list[Item]:
    number, count = map(int, os.environ.get(VARIABLE, "1/1").split("/"))
    return items[number - 1::count]
