"""Finds the earlier releases whose programs a test script runs, so that only it waits for them.

A release that is missed here costs time, not a result: tests/e2e/helpers/released.py builds it on
first use.
"""
import functools
import re
from pathlib import Path

E2E = Path(__file__).resolve().parent.parent / "tests" / "e2e"
RELEASES = ("0.1.0", "0.2.0", "0.3.0", "0.4.0", "0.5.0", "0.6.0", "0.7.0")
# Only cases of the long run use the others.
SHORT_RUN_RELEASES = RELEASES[2:]
STARTS_RELEASE = re.compile(r"released\.program\(|start_released")


@functools.cache
def local_imports(path: Path) -> list[Path]:
    text = path.read_text(errors="replace")
    names = re.findall(r"^\s*(?:from|import) ([\w.]+)", text, re.M)
    for listed in re.findall(r"^\s*from helpers import (\([^)]*\)|[\w, ]+)", text, re.M):
        names += [f"helpers.{name}" for name in re.findall(r"\w+", listed)]
    candidates = [folder / f"{name.replace('.', '/')}.py"
                  for name in names for folder in (path.parent, E2E)]
    return [module for module in candidates if module.exists() and module.name != "released.py"]


def used_by(script: Path, is_long: bool) -> list[str]:
    """The releases that are named in the script's files, of those that start a release."""
    files = [script]
    for path in files:
        files += [module for module in dict.fromkeys(local_imports(path)) if module not in files]
    text = "".join(filter(STARTS_RELEASE.search,
                          (path.read_text(errors="replace") for path in files)))
    if text:
        text += '"0.1.0"'  # The default of `released.program`.
    return [release for release in (RELEASES if is_long else SHORT_RUN_RELEASES)
            if f'"{release}"' in text]
