#!/usr/bin/python3
"""Maintains the patches that plant bugs (tests/mutants, docs/internals/sim-plants.md).

usage: scripts/plant_patches.py edit SOURCE   writes a planted copy to build/mutants, to be edited
       scripts/plant_patches.py save SOURCE   makes that copy's difference the patch of SOURCE
       scripts/plant_patches.py check         every patch applies and compiles, and every plant of
                                              src/base/plants.def is in one and names a test that
                                              exists
"""
import difflib
import re
import subprocess
import sys
import tempfile
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent
SOURCES = ROOT / "src"
PATCHES = ROOT / "tests" / "mutants"
COPIES = ROOT / "build" / "mutants"
CONTEXT_LINES = 2
COMPILE = ["gcc", "-fsyntax-only", "-std=c11", "-D_GNU_SOURCE", "-DQUORATE_PLANTS=1",
           '-DQUORATE_VERSION=""', "-Wall", "-Wextra", "-Wconversion", "-Wshadow", "-Werror",
           f"-I{SOURCES}", f"-I{ROOT}/include", "-I/usr/share/include/llhttp",
           "-include", "base/plant.h"]


def patch_of(source: Path) -> Path:
    return PATCHES / f"{source.relative_to(SOURCES)}.patch"


def apply(source: Path, copy: Path) -> str:
    """Writes the planted copy. Returns what went wrong; rejected hunks are left beside the copy."""
    copy.parent.mkdir(parents=True, exist_ok=True)
    if not source.exists():
        return "its source is gone: move the patch with it"
    if not patch_of(source).exists():
        copy.write_text(source.read_text())
        return ""
    done = subprocess.run(["patch", "--batch", "--forward", "--fuzz=0", "--output", copy, source,
                           patch_of(source)], capture_output=True, text=True, check=False)
    return done.stdout + done.stderr if done.returncode else ""


def save(source: Path, copy: Path) -> None:
    name = source.relative_to(ROOT).as_posix()
    lines = list(difflib.unified_diff(source.read_text().splitlines(keepends=True),
                                      copy.read_text().splitlines(keepends=True), name, name,
                                      n=CONTEXT_LINES))
    patch_of(source).parent.mkdir(parents=True, exist_ok=True)
    if lines:
        patch_of(source).write_text("".join(lines))
    else:
        patch_of(source).unlink(missing_ok=True)


def test_names() -> list[str]:
    tests = ROOT / "tests"
    return ["_".join(path.relative_to(tests).parts).removesuffix("_test.c")
            for path in tests.rglob("*_test.c")]


def check() -> list[str]:
    problems = []
    planted = set()
    with tempfile.TemporaryDirectory() as directory:
        copies = []
        for patch in sorted(PATCHES.rglob("*.patch")):
            name = patch.relative_to(PATCHES).with_suffix("")
            planted |= set(re.findall(r"Q_PLANT\((\w+)\)", patch.read_text()))
            if problem := apply(SOURCES / name, Path(directory) / name):
                problems.append(f"{patch.relative_to(ROOT)} does not apply; run "
                                f"scripts/plant_patches.py edit src/{name}\n{problem}")
            else:
                copies.append(str(name))
        done = subprocess.run([*COMPILE, *copies], cwd=directory, capture_output=True, text=True,
                              check=False)
        if done.returncode:
            problems.append(f"planted sources do not compile:\n{done.stderr}")
    listed = dict(re.findall(r"^X\((\w+), (\w+),", (SOURCES / "base" / "plants.def").read_text(),
                             re.M))
    problems += [f"{name} is in no patch" for name in sorted(listed.keys() - planted - {"NONE"})]
    tools = {"sim", "partitions", "twice", "crash", *test_names()}
    problems += [f"{name} names {tool}, which is no test" for name, tool in listed.items()
                 if tool not in tools]
    print(f"{len(planted)} plants in {len(copies)} patches")
    return problems


def main(arguments: list[str]) -> int:
    if arguments == ["check"]:
        problems = check()
        print(*problems, sep="\n")
        return 1 if problems else 0
    source = Path(arguments[-1] if arguments else "").resolve()
    if arguments[:-1] not in (["edit"], ["save"]) or not source.is_relative_to(SOURCES):
        print(__doc__, file=sys.stderr)
        return 2
    copy = COPIES / source.relative_to(SOURCES)
    if arguments[0] == "edit":
        print(apply(source, copy) + str(copy))
    else:
        save(source, copy)
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
