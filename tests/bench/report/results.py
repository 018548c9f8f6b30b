"""Results on disk: a JSON file for each row, {"title", "setting", "pool", "cells": {name: cell}}.

A cell is one entry of a row. It has a "title", and "runs" with the figures of each turn. If turns
are missing, the reason is under "failed" or "absent". Invocations with the same "pool" add their
turns to the row, and each turn has the number of its "invocation".
"""
import contextlib
import hashlib
import json
import os
import pathlib
import re
import shutil
import statistics
import time
import traceback

import probes
from harness import QUORATE, ROOT, Skip, need, run

from .systems import peer_program

METHOD = pathlib.Path(__file__).parent  # Turns are not pooled across a change of these scripts.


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


def with_turn(cell, outcome):
    """The cell after the `attempt` of another turn. A failure keeps the earlier turns."""
    if problem(outcome):
        return {**cell, **outcome}
    return {"runs": [*cell.get("runs", []), outcome]}


def problem(cell):
    if "failed" in cell:
        return f"failed: {cell['failed']}"
    return f"not measured: {cell['absent']}" if "absent" in cell else None


def values(cell, figure="ops_per_s"):
    return [each[figure] for each in cell["runs"]]


def median(cell, figure="ops_per_s"):
    return statistics.median(values(cell, figure))


def sizes(options):
    return f"`--rounds {options.rounds} --seconds {options.seconds:g} --keys {options.keys}`"


def setting(options):
    """Where, when and how this invocation measures."""
    programs = {"Quorate": QUORATE, "etcd": "etcd"}
    with contextlib.suppress(Skip):
        programs[os.path.basename(peer_program())] = peer_program()
    with contextlib.suppress(Skip):
        programs["Kvrocks"] = need("kvrocks")
    versions = [name + " " + re.search(r"\d+(\.\d+)+", run([program, "--version"])[1]).group()
                for name, program in programs.items() if shutil.which(program)]
    commit = ""
    with contextlib.suppress(OSError):
        commit = run(["git", "describe", "--always", "--dirty"], cwd=ROOT)[1].strip()
    return (f"{time.strftime('%Y-%m-%d', time.gmtime())}, commit {commit or 'unknown'}; "
            f"{probes.hardware()}, {probes.file_system(options.data)}; {', '.join(versions)}; "
            f"{sizes(options)}")


def build_of(row):
    """The release and the commit that a row was measured on."""
    found = re.search(r"commit ([^;]+);.* Quorate ([\d.]+)", row.get("setting", ""))
    return (found[2], found[1]) if found else ()


def pool_of(options):
    """Equal for invocations that measure the same build in the same way."""
    files = [pathlib.Path(QUORATE), *sorted(METHOD.glob("*.py"))]
    build = hashlib.sha256(b"".join(path.read_bytes() for path in files)).hexdigest()[:16]
    return f"{build}; {probes.hardware()}; {options.seconds:g} s; {options.keys} keys"


def pooled(earlier, row):
    """The row, with the turns of the earlier one if that is of the same pool."""
    if earlier.get("pool") != row["pool"]:
        return row
    number = earlier.get("invocations", 1)
    cells = dict(earlier["cells"])
    for name, cell in row["cells"].items():
        runs = [*cells.get(name, {}).get("runs", []),
                *({**each, "invocation": number} for each in cell.get("runs", []))]
        cells[name] = {**cell, "runs": runs} if runs else cell
    return {**row, "invocations": number + 1, "cells": cells}


def in_common(cells):
    """The cells, with only the turns of invocations that measured them all."""
    shared = set.intersection(*({each.get("invocation") for each in cell["runs"]}
                                for cell in cells))
    return [{**cell, "runs": [each for each in cell["runs"] if each.get("invocation") in shared]}
            for cell in cells]


def to_json(rows):
    """A line for each row."""
    return "{\n" + ",\n".join(f'"{name}":{json.dumps(row, separators=(",", ":"))}'
                              for name, row in rows.items()) + "\n}\n"


def save(directory, name, row):
    path = directory / "rows" / f"{name}.json"
    path.parent.mkdir(parents=True, exist_ok=True)
    path.with_suffix(".new").write_text(json.dumps(row))
    path.with_suffix(".new").replace(path)


def load(directory, names):
    """Those of the rows that are saved, in the order of `names`."""
    paths = {name: directory / "rows" / f"{name}.json" for name in names}
    return {name: json.loads(path.read_text()) for name, path in paths.items() if path.exists()}
