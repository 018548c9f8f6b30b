"""Builds the libraries that tests and benchmarks load into a program with LD_PRELOAD."""
import functools

from harness import ROOT, equal, need, new_directory, run

FOLDERS = [ROOT / "tests/e2e/helpers/preload", ROOT / "tests/bench/preload"]


@functools.cache
def preload(name):
    """Compiles NAME.c once for each script, and returns the library's path as text."""
    [source] = [path for folder in FOLDERS for path in folder.glob(f"{name}.c")]
    library = new_directory() / f"{name}.so"
    code, _, errors = run([need("cc"), "-O2", "-shared", "-fPIC", "-o", library, source])
    equal(code, 0, errors)
    return str(library)
