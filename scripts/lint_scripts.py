#!/usr/bin/python3
"""Lints Python and shell files: flake8 and shellcheck, and mypy --strict outside tests/.

usage: scripts/lint_scripts.py [FILE...]     without files: all but those of lint-data/exempt.txt
       scripts/lint_scripts.py --self-test   plants a violation for each tool; TAP output
"""
import os
import re
import subprocess
import sys
import tempfile
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
EXEMPT = Path("scripts/lint-data/exempt.txt")
NOT_SOURCES = {".git", "__pycache__", "node_modules", "build", "quorate-dev"}
PYTHON = "/usr/bin/python3"


def language_of(path: Path) -> str:
    """"python", "shell" or "": by the suffix, or by the #! line of a file that has none."""
    if path.suffix:
        return {".py": "python", ".sh": "shell", ".bash": "shell"}.get(path.suffix, "")
    with path.open("rb") as file:
        found = re.match(rb"#!.*\b(python3?|bash|sh)\b", file.readline(200))
    if found is None:
        return ""
    return "python" if found.group(1).startswith(b"python") else "shell"


def files_to_lint(root: Path) -> list[Path]:
    exempt = set((root / EXEMPT).read_text().split("\n"))
    found: list[Path] = []
    for directory, children, names in os.walk(root):
        children[:] = [child for child in children if child not in NOT_SOURCES]
        found += [Path(directory, name) for name in names]
    return sorted(path for path in found
                  if path.is_file() and path.relative_to(root).as_posix() not in exempt)


def findings(root: Path, files: list[Path]) -> dict[str, str]:
    """The output of each tool that failed."""
    python = [path for path in files if language_of(path) == "python"]
    tools = {
        "flake8": ([PYTHON, "-m", "flake8", f"--config={ROOT}/.flake8", "--jobs=1"], python),
        "mypy": ([PYTHON, "-m", "mypy", "--strict", "--follow-imports=silent",
                  "--scripts-are-modules", f"--cache-dir={ROOT}/build/mypy"],
                 [path for path in python if not path.is_relative_to(root / "tests")]),
        "shellcheck": (["shellcheck", "--external-sources"],
                       [path for path in files if language_of(path) == "shell"]),
    }
    failed = {}
    for name, (command, paths) in tools.items():
        if not paths:
            continue
        done = subprocess.run([*command, *map(str, paths)], cwd=root, stdin=subprocess.DEVNULL,
                              capture_output=True, text=True, errors="replace", check=False)
        if done.returncode != 0:
            failed[name] = done.stdout + done.stderr
    return failed


UNTYPED = "def f(a):\n    return a\n"
UNQUOTED = "#!/bin/sh\nls $1\n"
SELF_TEST: list[tuple[str, dict[str, str], list[str]]] = [
    ("clean files pass", {"a.py": "A = 1\n", "a.sh": '#!/bin/sh\nls "$1"\n'}, []),
    ("flake8 sees tests", {"tests/a.py": "import os\n"}, ["flake8"]),
    ("mypy wants annotations outside tests", {"scripts/a.py": UNTYPED}, ["mypy"]),
    ("mypy leaves tests alone", {"tests/a.py": UNTYPED}, []),
    ("shellcheck sees tests", {"tests/a.sh": UNQUOTED}, ["shellcheck"]),
    ("a script without a suffix is found", {".ci/a": UNQUOTED}, ["shellcheck"]),
    ("exempt files and build output are skipped",
     {"old.py": "import os\n", "build/a.sh": UNQUOTED}, []),
]


def self_test() -> int:
    print(f"1..{len(SELF_TEST)}")
    failed = False
    for number, (name, texts, wanted) in enumerate(SELF_TEST, 1):
        with tempfile.TemporaryDirectory() as directory:
            root = Path(directory)
            for path, text in {str(EXEMPT): "old.py\n", **texts}.items():
                (root / path).parent.mkdir(parents=True, exist_ok=True)
                (root / path).write_text(text)
            found = findings(root, files_to_lint(root))
        good = list(found) == wanted
        if not good:
            failed = True
            print(f"# wanted {wanted}, found {found}")
        print(f"{'ok' if good else 'not ok'} {number} - {name}")
    return int(failed)


def main(arguments: list[str]) -> int:
    if arguments == ["--self-test"]:
        return self_test()
    files = [Path(name).resolve() for name in arguments] or files_to_lint(ROOT)
    missing = [str(path) for path in files if not path.is_file()]
    if missing:
        print(f"no such file: {' '.join(missing)}\n{__doc__}", file=sys.stderr)
        return 2
    scripts = [path for path in files if language_of(path)]
    failed = findings(ROOT, scripts)
    for name, output in failed.items():
        print(f"{name}:\n{output}")
    print(f"{len(scripts)} Python and shell files: {', '.join(failed) or 'no tool'} failed")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
