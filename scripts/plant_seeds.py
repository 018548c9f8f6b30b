"""Reads and writes tests/mutants/seeds.txt, which says where to look for each planted bug."""
import dataclasses
from pathlib import Path

PATH = Path(__file__).resolve().parent.parent / "tests" / "mutants" / "seeds.txt"


@dataclasses.dataclass
class Hint:
    seed: int = 1  # The one that caught the plant last.
    options: str = ""  # For `quorate-sim --set`, in all seeds of the search.


def read() -> dict[str, Hint]:
    rows = [line.split() for line in PATH.read_text().splitlines()
            if line.strip() and not line.startswith("#")]
    return {name: Hint(int(seed), " ".join(options)) for name, seed, *options in rows}


def record(seeds: dict[str, int]) -> None:
    """Replaces the seeds of these plants, and keeps their options and the heading."""
    hints = read()
    for name, seed in seeds.items():
        hints.setdefault(name, Hint()).seed = seed
    lines = [line for line in PATH.read_text().splitlines() if line.startswith("#")]
    lines += [f"{name} {hint.seed} {hint.options}".strip() for name, hint in sorted(hints.items())]
    PATH.write_text("\n".join(lines) + "\n")
