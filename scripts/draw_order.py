"""Finds C expressions with two random draws whose order the language leaves to the compiler.

gcc and clang evaluate arguments, operands and initialisers in different orders, so a seed that
reaches such an expression gives a different run with each. A draw is a call of prng_next, or of a
function that leads to one. Calls through pointers are not followed. scripts/tidy.py applies this.
"""
import collections
import dataclasses
import re
from collections.abc import Iterator

TOKEN = re.compile(r"\w+|&&|\|\||[=!<>]=|\S")
DEFINITION = re.compile(r"^(?:[A-Z_]+ )?(static )?(?:\w[^\n;(]*[ *])?(\w+)\([^;{]*\)\n(\{\n.*?^\})",
                        re.M | re.S)
CALL = re.compile(r"(?<![\w.>])(\w+)\(")
# From the lowest precedence up: separators, and whether they order what they separate.
LEVELS = [({";"}, True), ({","}, False), ({"="}, False), ({"?", ":", "&&", "||"}, True)]


@dataclasses.dataclass
class Term:
    """A token, or a pair of brackets with its contents."""
    text: str
    offset: int
    draws: bool = False


def unordered(terms: list[Term], level: int = 0) -> Iterator[int]:
    """The offset of each draw among `terms` that is not ordered with an earlier one."""
    parts: list[list[Term]] = [[term] for term in terms]
    is_ordered = False
    if level < len(LEVELS):
        separators, is_ordered = LEVELS[level]
        parts = [[]]
        for term in terms:
            if term.text in separators:
                parts.append([])
            else:
                parts[-1].append(term)
    drawing = [part for part in parts if any(term.draws for term in part)]
    if not is_ordered:
        yield from (part[0].offset for part in drawing[1:])
    if level < len(LEVELS):
        for part in drawing:
            yield from unordered(part, level + 1)


def check_body(body: str, drawing: set[str]) -> Iterator[int]:
    stack: list[list[Term]] = [[]]
    for token in TOKEN.finditer(body):
        text = token.group()
        if text in "([{":
            stack[-1].append(Term(text, token.start()))
            stack.append([])
        elif text in ")]}" and len(stack) > 1:
            inside = stack.pop()
            yield from unordered(inside)
            group = stack[-1][-1]
            is_call = text == ")" and len(stack[-1]) > 1 and stack[-1][-2].text in drawing
            group.draws = is_call or any(term.draws for term in inside)
            if text == "}" and any(term.text == ";" for term in inside):
                group.text = ";"  # A block ends a statement, unlike an initialiser.
        else:
            stack[-1].append(Term(text, token.start()))


def find(sources: dict[str, str]) -> Iterator[tuple[str, int]]:
    """File and line of each such expression. `sources` has C code without comments and strings."""
    definitions = {path: list(DEFINITION.finditer(code)) for path, code in sources.items()}
    # A function is (file, name) if only that file can call it, and otherwise ("", name).
    private = {path: {found[2] for found in definitions[path] if found[1] and path.endswith(".c")}
               for path in sources}

    def resolve(path: str, name: str) -> tuple[str, str]:
        return (path if name in private[path] else "", name)

    callers = collections.defaultdict(set)
    for path in sources:
        for found in definitions[path]:
            for name in CALL.findall(found[3]):
                callers[resolve(path, name)].add(resolve(path, found[2]))
    drawing = {("", "prng_next")}
    waiting = list(drawing)
    while waiting:
        added = callers[waiting.pop()] - drawing
        drawing |= added
        waiting += added
    for path, code in sources.items():
        for found in definitions[path]:
            calls = [name for name in CALL.findall(found[3]) if resolve(path, name) in drawing]
            offsets = check_body(found[3], set(calls)) if len(calls) > 1 else iter(())
            for line in sorted({code.count("\n", 0, found.start(3) + at) + 1 for at in offsets}):
                yield path, line
