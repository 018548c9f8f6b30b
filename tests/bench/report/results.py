"""Results on disk: a JSON file for each section, {row: {"setting": ..., "cells": {label: cell}}}.

A cell is one system in one row: its figures, most often as {"runs": [one for each round]}, or
{"failed": why}, or {"absent": why}.
"""
import contextlib
import json
import re
import shutil
import statistics
import time
import traceback

import probes
from harness import QUORATE, ROOT, Skip, run


def attempt(measure, *arguments):
    """What `measure` returns, or a cell that says why there is nothing."""
    try:
        return measure(*arguments)
    except Skip as why:
        return {"absent": str(why)}
    except Exception as error:  # Whatever it is, it must not cost the other rows.
        traceback.print_exc()
        without_paths = re.sub(r"(?<!\w)(/[\w.+-]+)+/", "", str(error) or repr(error))
        return {"failed": " ".join(without_paths.replace("|", " ").split())[:200]}


def problem(cell):
    if "failed" in cell:
        return f"failed: {cell['failed']}"
    return f"not measured: {cell['absent']}" if "absent" in cell else None


def cell_of(saved, row, label):
    return saved.get(row, {}).get("cells", {}).get(label, {"absent": "not run"})


def sound_cells(saved, row):
    cells = saved.get(row, {}).get("cells", {})
    return {label: cell for label, cell in cells.items() if not problem(cell)}


def values(cell, figure="ops_per_s"):
    return [each[figure] for each in cell["runs"]]


def median(cell, figure="ops_per_s"):
    return statistics.median(values(cell, figure))


def summary(cells):
    def tell(cell):
        if problem(cell) or "runs" not in cell:
            return problem(cell) or "done"
        cpu_us = 1e6 * sum(map(sum, values(cell, "cpu_s"))) / sum(values(cell, "all_operations"))
        return f"{median(cell):,.0f}/s, {cpu_us:.1f} µs of CPU each"
    return "; ".join(f"{label} {tell(cell)}" for label, cell in cells.items())


def setting(options):
    """Where, when and how this invocation measures."""
    programs = {"Quorate": QUORATE, "etcd": "etcd", "redis-server": "redis-server"}
    versions = [name + " " + re.search(r"\d+(\.\d+)+", run([program, "--version"])[1]).group()
                for name, program in programs.items() if shutil.which(program)]
    commit = ""
    with contextlib.suppress(OSError):
        commit = run(["git", "describe", "--always", "--dirty"], cwd=ROOT)[1].strip()
    return (f"{time.strftime('%Y-%m-%d', time.gmtime())}, commit {commit or 'unknown'}; "
            f"{probes.hardware()}, {probes.file_system(options.data)}; {', '.join(versions)}; "
            f"`--rounds {options.rounds} --seconds {options.seconds:g} --keys {options.keys}`")


def _read(path):
    return json.loads(path.read_text()) if path.exists() else {}


def to_json(rows):
    """A line for each row."""
    return "{\n" + ",\n".join(f'"{name}":{json.dumps(row, separators=(",", ":"))}'
                              for name, row in rows.items()) + "\n}\n"


def save(directory, section, name, row):
    directory.mkdir(parents=True, exist_ok=True)
    path, new = directory / f"{section}.json", directory / f"{section}.new"
    new.write_text(to_json({**_read(path), name: row}))
    new.replace(path)


def load(directory, sections):
    """The rows of all sections; their names differ."""
    return {name: row for section in sections
            for name, row in _read(directory / f"{section}.json").items()}
