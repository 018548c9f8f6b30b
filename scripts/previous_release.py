"""Tells whether a test script runs the previous release, so that only those scripts wait for it.

A script that is missed here costs time, not a result: tests/e2e/helpers/released.py builds the
release on first use.
"""
import functools
import re
from pathlib import Path

E2E = Path(__file__).resolve().parent.parent / "tests" / "e2e"
STARTS_RELEASE = re.compile(r"released\.program|start_(all_)?released")


@functools.cache
def local_imports(path: Path) -> list[Path]:
    text = path.read_text(errors="replace")
    names = re.findall(r"^\s*(?:from|import) ([\w.]+)", text, re.M)
    for listed in re.findall(r"^\s*from helpers import (\([^)]*\)|[\w, ]+)", text, re.M):
        names += [f"helpers.{name}" for name in re.findall(r"\w+", listed)]
    candidates = [folder / f"{name.replace('.', '/')}.py"
                  for name in names for folder in (path.parent, E2E)]
    return [module for module in candidates if module.exists() and module.name != "released.py"]


def is_used_by(script: Path) -> bool:
    files = [script]
    for path in files:
        files += [module for module in dict.fromkeys(local_imports(path)) if module not in files]
    return any(STARTS_RELEASE.search(path.read_text(errors="replace")) for path in files)
