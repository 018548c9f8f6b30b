"""Importing this puts tests/e2e on Python's path, for `harness` and the package `helpers`.

Each folder of scripts has a symbolic link to this file, so that its scripts run directly.
"""
import pathlib
import sys

FOLDER = str(pathlib.Path(__file__).resolve().parent)
if FOLDER not in sys.path:
    sys.path.insert(0, FOLDER)
