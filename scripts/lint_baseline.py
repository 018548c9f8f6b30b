"""Selects the C files that `make test` gives to clang-tidy.

scripts/lint-data/baseline.txt holds a content hash of each C file and header, and of .clang-tidy,
from the last time all of them were clean. Files that differ from it are linted. The selection
depends on the checkout alone: not on the date, and not on git history.
"""
import hashlib
from collections.abc import Callable, Iterable
from pathlib import Path

BASELINE = Path("scripts/lint-data/baseline.txt")
CONFIGURATION = Path(".clang-tidy")
HEADING = "# C files that passed clang-tidy, by content. Written by `make lint-baseline`.\n"


def line_of(root: Path, path: Path) -> str:
    digest = hashlib.sha256(path.read_bytes()).hexdigest()[:16]
    return f"{path.relative_to(root).as_posix()} {digest}"


def record(root: Path, files: Iterable[Path]) -> None:
    lines = sorted(line_of(root, path) for path in [root / CONFIGURATION, *files])
    (root / BASELINE).write_text(HEADING + "\n".join(lines) + "\n")


def select(root: Path, files: list[Path], includes: Callable[[Path], set[Path]]) -> list[Path]:
    """The new and changed sources, plus one source that includes each changed header."""
    known = set((root / BASELINE).read_text().split("\n"))
    sources = [path for path in files if path.suffix == ".c"]
    if line_of(root, root / CONFIGURATION) not in known:
        return sources
    changed = [path for path in files if line_of(root, path) not in known]
    chosen = [path for path in changed if path.suffix == ".c"]
    covered = {header for source in chosen for header in includes(source)}
    for header in changed:
        if header in covered:
            continue
        # Its own source comes first: that is where declarations meet their definitions.
        own = [source for source in sources if source == header.with_suffix(".c")]
        user = next((source for source in own + sources if header in includes(source)), None)
        if user is not None:
            chosen.append(user)
            covered |= includes(user)
    return sorted(chosen)
