"""Checks the order of the folders within one subsystem of the node, for scripts/tidy.py.

A folder may depend on itself and on the folders before it. There are four ways to depend on a
folder, and a rule for each:

folder-order        calling one of its functions, or taking the address of one
folder-include      including one of its headers
folder-declaration  declaring one of its functions; a header declares only those of its own folder
folder-table        declaring a function pointer whose only target is one of its functions

A pointer with several targets, or in a struct that is filled in several places, is no dependency.
Nor is an event that goes to a higher subsystem.

request-part        looking into `of_NAME` of a request outside the router's folder NAME
"""
import collections
import re
from collections.abc import Iterator

Finding = tuple[str, int, str, str]  # File, line, rule, advice.

EXPORTED = re.compile(r"^(?:Q_\w+ )*(?!static)[a-z][^\n;(]*[ *](\w+)"
                      r"(?:\([^;{]*\)\n\{|(?:\[\w*\])? = \{)", re.M)
STATIC = re.compile(r"^(?:Q_\w+ )*static [^\n;(]*?(\w+)\(", re.M)
FUNCTION_BODY = re.compile(r"^\{\n.*?^\}", re.M | re.S)
STATIC_FUNCTION = re.compile(STATIC.pattern + r"[^;{]*^\{\n(.*?)^\}", re.M | re.S)
PROTOTYPE = re.compile(r"^(?!static|typedef)\w[^\n;(){}]*?(\w+)\([^;{]*\);", re.M)
INCLUDE = re.compile(r'^#include "([^"]+)"', re.M)
IDENTIFIER = re.compile(r"(?<![\w.>])(?<!struct )(?<!enum )\w+")
STRUCT = re.compile(r"^struct (\w+) \{\n.*?^\};", re.M | re.S)
POINTER_MEMBER = re.compile(r"\(\*(\w+)\)\(|\b\w+_fn (\w+);")
ASSIGNMENT = re.compile(r"(?:\.|->)(\w+) =\s+&?(\w+)\s*[,;}]")
INITIALIZER_TYPE = re.compile(r"struct (\w+)(?:\)| \w+(?:\[\w*\])? =)\s*$")
REQUEST_PART = re.compile(r"(?:\.|->)of_(\w+)\.")
MANUAL = "see docs/internals/node.md"


def folder_of(name: str) -> str:
    return name.removeprefix("src/node/").rpartition("/")[0]


def line_at(code: str, offset: int) -> int:
    return code.count("\n", 0, offset) + 1


def initializer_at(code: str, offset: int) -> tuple[int, str | None]:
    """The brace that encloses the offset, and the struct that it initializes, if that is named."""
    depth = 0
    while offset > 0 and depth >= 0:
        offset -= 1
        depth += (code[offset] == "}") - (code[offset] == "{")
    named = INITIALIZER_TYPE.search(code, max(offset - 200, 0), offset)
    return offset, named.group(1) if named else None


class Pointers:
    """The functions that the program stores in members of structs."""

    def __init__(self, codes: dict[str, str]) -> None:
        sources = {name: code for name, code in codes.items() if name.endswith(".c")}
        homes = {symbol: name for name, code in sources.items()
                 for symbol in EXPORTED.findall(code)}
        self.codes = codes
        self.stored = collections.defaultdict(list)
        for name, code in sources.items():
            own = set(STATIC.findall(code))
            for match in ASSIGNMENT.finditer(code):
                member, function = match.groups()
                home = name if function in own else homes.get(function)
                if home:
                    self.stored[member].append((name, match.start(), function, home))

    def targets(self, struct: str, member: str) -> set[tuple[str, str]]:
        """Each function that the member may hold, with the file that defines it."""
        return {(function, home) for name, offset, function, home in self.stored[member]
                if initializer_at(self.codes[name], offset)[1] in (struct, None)}

    def has_several_tables(self, struct: str, members: list[str]) -> bool:
        """Whether it is an interface, in which a member with one target is an optional one."""
        places = {(name, *initializer_at(self.codes[name], offset))
                  for member in members for name, offset, _, _ in self.stored[member]}
        return sum(initialized == struct for _, _, initialized in places) > 1


def used_by_adapter(code: str, adapter: str) -> set[str]:
    """The names that a static function uses, directly or through others of its file."""
    bodies = dict(STATIC_FUNCTION.findall(code))
    used, pending = {adapter}, [adapter]
    while pending:
        names = set(IDENTIFIER.findall(bodies.get(pending.pop(), ""))) - used
        used |= names
        pending += names
    return used - set(bodies)


class Subsystem:
    """`codes` are its files without comments and strings, and `order` its folders, lowest first."""

    def __init__(self, codes: dict[str, str], order: list[str]) -> None:
        self.unlisted = [name for name in codes if folder_of(name) not in order]
        self.codes = {name: code for name, code in codes.items() if name not in self.unlisted}
        self.rank = {name: order.index(folder_of(name)) for name in self.codes}
        self.homes = {symbol: name for name, code in self.codes.items()
                      for symbol in (EXPORTED if name.endswith(".c") else STATIC).findall(code)}

    def is_above(self, other: str | None, name: str) -> bool:
        return other is not None and self.rank.get(other, -1) > self.rank[name]

    def check_calls(self) -> Iterator[Finding]:
        for name in self.unlisted:
            yield name, 1, "folder-order", f"node/{folder_of(name)} needs its place in FOLDERS"
        for name, code in self.codes.items():
            own = set(STATIC.findall(code))
            spans = ([body.span() for body in FUNCTION_BODY.finditer(code)] if name.endswith(".h")
                     else [(0, len(code))])
            for use in (use for span in spans for use in IDENTIFIER.finditer(code, *span)):
                home = self.homes.get(use.group())
                if self.is_above(home, name) and use.group() not in own:
                    yield (name, line_at(code, use.start()), "folder-order",
                           f"{use.group()} is in {home}, a higher folder: {MANUAL}")

    def check_includes(self, texts: dict[str, str]) -> Iterator[Finding]:
        for name in self.codes:
            for include in INCLUDE.finditer(texts[name]):
                if self.is_above("src/" + include.group(1), name):
                    yield (name, line_at(texts[name], include.start()), "folder-include",
                           f"{include.group(1)} is of a higher folder: {MANUAL}")

    def check_declarations(self) -> Iterator[Finding]:
        for name, code in self.codes.items():
            for prototype in PROTOTYPE.finditer(code) if name.endswith(".h") else []:
                home = self.homes.get(prototype.group(1), name)
                if folder_of(home) != folder_of(name):
                    yield (name, line_at(code, prototype.start()), "folder-declaration",
                           f"{prototype.group(1)} is in {home}: declare it in that folder")

    def reached_through(self, pointers: Pointers, struct: str, member: str) -> dict[str, str]:
        """The functions that a pointer always leads to, with their files. A target in src/node
        itself is an adapter (events.c), and stands for the functions that it calls."""
        targets = pointers.targets(struct, member)
        if len(targets) != 1:
            return {}
        function, home = targets.pop()
        if home in self.codes:
            return {function: home}
        if folder_of(home) != "":
            return {}
        used = used_by_adapter(pointers.codes[home], function)
        return {symbol: self.homes[symbol] for symbol in sorted(used) if symbol in self.homes}

    def check_tables(self, pointers: Pointers) -> Iterator[Finding]:
        for name, code in self.codes.items():
            for struct in STRUCT.finditer(code):
                lines = {pointer.group(1) or pointer.group(2): line_at(code, pointer.start())
                         for pointer in POINTER_MEMBER.finditer(code, *struct.span())}
                if pointers.has_several_tables(struct.group(1), list(lines)):
                    continue
                for member, line in lines.items():
                    reached = self.reached_through(pointers, struct.group(1), member)
                    for function, home in reached.items():
                        if self.is_above(home, name):
                            yield (name, line, "folder-table",
                                   f"{member} always calls {function} in {home}, a higher "
                                   f"folder: {MANUAL}")


def check_request_parts(codes: dict[str, str], folders: list[str]) -> Iterator[Finding]:
    for name, code in codes.items():
        for use in REQUEST_PART.finditer(code):
            owner = f"router/{use.group(1)}"
            if owner in folders and folder_of(name) != owner:
                yield (name, line_at(code, use.start()), "request-part",
                       f"of_{use.group(1)} belongs to node/{owner}: call a function there")
