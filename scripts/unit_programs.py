"""The unit tests, and the programs that scripts/unit_tests.cmake links them into."""
import re
from pathlib import Path

TESTS = Path(__file__).resolve().parent.parent / "tests"
STANDALONE = re.compile("|".join(
    re.findall(r"^[^#\n].*", (TESTS / "standalone.txt").read_text(), re.M)))
# Up to this many tests are linked one by one, which is quicker than compiling their whole layers.
SINGLE_PROGRAMS_MAX = 10


def sources() -> dict[str, Path]:
    """Every test file and fuzz target by its name: unit_a_b for tests/unit/a/b_test.c."""
    paths = [path for place in ("unit", "wire", "scenario")
             for path in (TESTS / place).rglob("*_test.c")] + [*TESTS.glob("fuzz/*_fuzz.c")]
    return {re.sub(r"[/.]", "_", re.sub(r"_(test|fuzz)\.c$", "", str(path.relative_to(TESTS)))):
            path for path in sorted(paths)}


def program_of(name: str, chosen_count: int) -> str:
    """The build target and program of a test, when `chosen_count` tests are to run."""
    if STANDALONE.match(name) or chosen_count <= SINGLE_PROGRAMS_MAX:
        return f"test_{name}"
    return "tests_" + name.removeprefix("unit_").partition("_")[0]
