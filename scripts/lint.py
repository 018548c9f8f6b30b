#!/usr/bin/python3
"""clang-format and clang-tidy over our C files.

usage: scripts/lint.py format [--fix]   what clang-format would change; --fix changes it
       scripts/lint.py tidy [FILE...]   clang-tidy on every file whose stamp is out of date
       scripts/lint.py tidy --changed   only files that differ from lint-data/baseline.txt
       scripts/lint.py tidy --record    the same; if they are clean, they become the baseline
       scripts/lint.py --self-test      plants a violation of each; TAP output

clang-tidy takes about a second a file, so a clean result leaves a stamp in build/lint: the hash of
the file, of every header of ours that it reaches, of .clang-tidy and of its compile command. It
needs the compilation database of the release preset (scripts/build.sh release).
"""
import concurrent.futures
import functools
import hashlib
import json
import pathlib
import re
import shlex
import subprocess
import sys
import tempfile

import lint_baseline
import slices

ROOT = pathlib.Path(__file__).resolve().parent.parent
STAMPS = ROOT / "build" / "lint"
JOBS = 2
# Bounds the time of `make test-all`; past it the baseline has to be advanced.
CHANGED_MAX = 300
# For a file that the compilation database does not know yet.
DEFAULT_FLAGS = ["-std=c11", "-D_GNU_SOURCE", "-Isrc", "-Iinclude", "-I.", "-Itests"]
GCC_ONLY = ("-mstringop-strategy=", "-ffat-lto-objects", "--param=")
# The static analyzer spends much of its time allocating.
WITH_JEMALLOC = ("env", "LD_PRELOAD=libjemalloc.so.2", "MALLOC_CONF=thp:always")


def c_files(*suffixes):
    for place in ("src", "sim", "include", "tests"):
        for path in sorted((ROOT / place).glob("**/*")):
            if path.suffix in suffixes:
                yield path


def run(*command):
    return subprocess.run([str(word) for word in command], stdin=subprocess.DEVNULL,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True,
                          errors="replace", cwd=ROOT, check=False)


def format_files(files, fix):
    mode = ["-i"] if fix else ["--dry-run", "--Werror"]
    done = run("clang-format", *mode, *files)
    sys.stdout.write(done.stdout)
    return done.returncode


def commands():
    """file -> how it is compiled; the fuzz targets exist only in their own preset."""
    found = {}
    for preset in ("fuzz", "release"):
        database = ROOT / "build" / preset / "compile_commands.json"
        if database.exists():
            for entry in json.loads(database.read_text()):
                found[pathlib.Path(entry["file"])] = entry["command"]
    return found


@functools.cache
def included_by(path):
    found = []
    for name in re.findall(r'^\s*#\s*include\s*"([^"]+)"', path.read_text(errors="replace"), re.M):
        for base in (ROOT / "src", ROOT / "include", ROOT, ROOT / "tests", path.parent):
            if (base / name).is_file():
                found.append((base / name).resolve())
                break
    return found


def reached(path):
    """The file and every header of ours that it includes, directly or not."""
    seen, left = set(), [path]
    while left:
        file = left.pop()
        if file not in seen:
            seen.add(file)
            left += included_by(file)
    return seen


def stamp_of(path, command):
    files = reached(path)
    digest = hashlib.sha256(command.encode())
    for part in [ROOT / ".clang-tidy", *sorted(files)]:
        digest.update(str(part).encode() + b"\0" + part.read_bytes() + b"\0")
    return digest.hexdigest()


def clang_flags(command: str) -> list[str]:
    """Of `CC FLAG... -o OBJECT -c SOURCE`, without what only GCC knows."""
    words = shlex.split(command)
    return [word for word in words[1:words.index("-o")] if not word.startswith(GCC_ONLY)]


def tidy_one(path, command):
    stamp = STAMPS / (path.relative_to(ROOT).as_posix().replace("/", "-") + ".stamp")
    wanted = stamp_of(path, command)
    if stamp.exists() and stamp.read_text() == wanted:
        return path, None, ""
    flags = clang_flags(command) if command else DEFAULT_FLAGS
    done = run(*WITH_JEMALLOC, "clang-tidy", "-quiet", path, "--", *flags)
    if done.returncode == 0:
        stamp.write_text(wanted)
    return path, done.returncode, done.stdout


def tidy_files(files):
    known = commands()
    if not known:
        print("no compilation database: run scripts/build.sh release first")
        return 1
    STAMPS.mkdir(parents=True, exist_ok=True)
    work = [(path, known.get(path, "")) for path in files if path.suffix == ".c"]
    looked = failed = 0
    with concurrent.futures.ThreadPoolExecutor(JOBS) as pool:
        for path, code, output in pool.map(lambda job: tidy_one(*job), work):
            looked += code is not None
            if code:
                failed += 1
                # How the analyzer got there is for whoever runs clang-tidy on that file.
                kept = [line for line in output.split("\n")
                        if re.search(r": (error|warning):", line)]
                print(f"{path.relative_to(ROOT)}: clang-tidy:")  # A finding may be in a header.
                print("\n".join(dict.fromkeys(kept)) or output)
    print(f"clang-tidy: {looked} files looked at, {len(work) - looked} unchanged, {failed} failed")
    return 1 if failed else 0


def linted_files():
    return [*c_files(".c", ".h"), *sorted((ROOT / "examples").glob("**/*.[ch]"))]


def tidy_changed(records):
    files = linted_files()
    changed = lint_baseline.select(ROOT, files, reached)
    if len(changed) > CHANGED_MAX and not records:
        print(f"{len(changed)} files differ from {lint_baseline.BASELINE}, more than "
              f"{CHANGED_MAX}: run `make lint-baseline` and commit the result")
        return 1
    code = tidy_files(changed)
    if records and code == 0:
        lint_baseline.record(ROOT, files)
    return code


def selected_after(edits, addition="int added;\n"):
    """The files selected in a small tree once `edits` follow its baseline."""
    with tempfile.TemporaryDirectory() as directory:
        root = pathlib.Path(directory).resolve()
        (root / lint_baseline.BASELINE).parent.mkdir(parents=True)
        both = '#include "b.h"\n#include "c.h"\n'
        for name, text in {".clang-tidy": "", "a.c": both, "b.c": both, "b.h": "",
                           "c.h": ""}.items():
            (root / name).write_text(text)
        lint_baseline.record(root, root.glob("*.[ch]"))
        for name in edits:
            with open(root / name, "a") as file:
                file.write(addition)
        chosen = lint_baseline.select(root, sorted(root.glob("*.[ch]")), reached)
        return [path.name for path in chosen]


SELECTIONS = [
    ("nothing is selected when nothing changed", [], []),
    ("new and changed sources are selected", ["b.c", "new.c"], ["b.c", "new.c"]),
    ("a changed header selects its own source", ["b.h"], ["b.c"]),
    ("a changed header without a source selects one that includes it", ["c.h"], ["a.c"]),
    ("a header that a changed source includes selects no more", ["b.c", "c.h"], ["b.c"]),
    ("a changed .clang-tidy selects everything", [".clang-tidy"], ["a.c", "b.c"]),
    ("a comment or an include selects nothing", ["b.c"], [], '/* a */\n#include "b.h"\n'),
    ("a NOLINT comment selects its file", ["b.c"], ["b.c"], "/* NOLINT */\n"),
    ("a macro selects its file", ["b.c"], ["b.c"], "#define A 1\n"),
]

SELF_TEST = [
    ("clang-format accepts a formatted file", "format", 0, "int f(int a)\n{\n    return a;\n}\n"),
    ("clang-format refuses a brace at the end of the line", "format", 1,
     "int f(int a) {\n    return a;\n}\n"),
    ("clang-tidy accepts a clean file", "tidy", 0,
     "int f(int a);\nint f(int a)\n{\n    if (a > 1) {\n        return 2;\n    }\n"
     "    return a;\n}\n"),
    ("clang-tidy refuses an if without braces", "tidy", 1,
     "int f(int a);\nint f(int a)\n{\n    if (a > 1)\n        return 2;\n    return a;\n}\n"),
    ("clang-tidy refuses a null pointer that is followed", "tidy", 1,
     "int f(void);\nint f(void)\n{\n    int *a = 0;\n    return *a;\n}\n"),
]


def self_test():
    failed = 0
    print(f"1..{len(SELF_TEST) + len(SELECTIONS)}")
    for number, (name, tool, wanted, code) in enumerate(SELF_TEST, 1):
        with tempfile.TemporaryDirectory() as directory:
            path = pathlib.Path(directory) / "plant.c"
            path.write_text(code)
            if tool == "format":
                done = run("clang-format", f"--style=file:{ROOT}/.clang-format", "--dry-run",
                           "--Werror", path)
            else:
                done = run("clang-tidy", "-quiet", f"--config-file={ROOT}/.clang-tidy", path,
                           "--", "-std=c11")
        good = (done.returncode != 0) == bool(wanted)
        if not good:
            failed += 1
            print("# " + done.stdout.strip().replace("\n", "\n# "))
        print(f"{'ok' if good else 'not ok'} {number} - {name}")
    for number, (name, edits, wanted, *addition) in enumerate(SELECTIONS, len(SELF_TEST) + 1):
        good = selected_after(edits, *addition) == wanted
        failed += not good
        print(f"{'ok' if good else 'not ok'} {number} - {name}")
    return 1 if failed else 0


def main(arguments):
    if arguments == ["--self-test"]:
        return self_test()
    if arguments[:1] == ["format"]:
        return format_files(list(c_files(".c", ".h")), arguments[1:] == ["--fix"])
    if arguments in (["tidy", "--changed"], ["tidy", "--record"]):
        return tidy_changed(records=arguments[1] == "--record")
    if arguments[:1] == ["tidy"]:
        return tidy_files([pathlib.Path(name).resolve() for name in arguments[1:]]
                          or slices.chosen(linted_files()))
    print(__doc__, file=sys.stderr)
    return 2


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
