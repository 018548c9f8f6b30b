"""Selects the C files that `make test-all` gives to clang-tidy.

scripts/lint-data/baseline.txt holds a content hash of each C file and header, and of .clang-tidy,
from the last time all of them were clean. Files that differ from it are linted. The selection
depends on the checkout alone: not on the date, and not on git history. The hash leaves out what
changes when files move: folders, our own includes, include guards, comments and layout.
"""
import hashlib
import re
from collections.abc import Callable, Iterable
from pathlib import Path

BASELINE = Path("scripts/lint-data/baseline.txt")
CONFIGURATION = Path(".clang-tidy")
HEADING = "# C files that passed clang-tidy, by content. Written by `make lint-baseline`.\n"
TOKEN = re.compile(r"""/\*.*?\*/|^\#include\ "[^"]*"|^\#(?:ifndef|define)\ \w+_H$
                       |"(?:\\.|[^"\\])*"|'(?:\\.|[^'\\])*'|\w+|[^\s\\]""", re.S | re.M | re.X)


def line_of(path: Path) -> str:
    text = path.read_text(errors="replace")
    if path.name != CONFIGURATION.name:
        text = " ".join(token for token in TOKEN.findall(text) if "NOLINT" in token
                        or not token.startswith(("/*", "#include", "#ifndef", "#define")))
    return f"{path.name} {hashlib.sha256(text.encode()).hexdigest()[:16]}"


def record(root: Path, files: Iterable[Path]) -> None:
    lines = sorted(line_of(path) for path in [root / CONFIGURATION, *files])
    (root / BASELINE).write_text(HEADING + "\n".join(lines) + "\n")


def select(root: Path, files: list[Path], includes: Callable[[Path], set[Path]]) -> list[Path]:
    """The new and changed sources, plus one source that includes each changed header."""
    known = set((root / BASELINE).read_text().split("\n"))
    sources = [path for path in files if path.suffix == ".c"]
    if line_of(root / CONFIGURATION) not in known:
        return sources
    changed = [path for path in files if line_of(path) not in known]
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
