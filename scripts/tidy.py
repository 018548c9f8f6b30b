#!/usr/bin/python3
"""House rules that neither the compiler nor clang knows: sizes, rooms, banned calls, comments.

usage: scripts/tidy.py [ROOT]        checks a tree, prints FILE:LINE: RULE: what to do instead
       scripts/tidy.py --self-test   plants one violation of each rule; TAP output

Every rule has a name, and every name has a plant in PLANTS: a rule without one does not pass.
"""
import collections
import pathlib
import re
import sys
import tempfile

import draw_order
import folder_order
from folder_order import EXPORTED, STATIC

LINE_MAX = 100
FUNCTION_MAX = 70
SOURCE_MAX = 800
HEADER_MAX = 300

# Which project headers a room may include: prefixes below src/ (or sim/ where that is named).
# ARCHITECTURE.md has the drawing and the reasons.
ROOMS = {
    "base": ["base/"],
    "core": ["base/", "core/"],
    "wire": ["base/", "wire/"],
    "store": ["base/", "store/"],
    "db": ["base/", "core/", "db/", "store/engine.h", "wire/rdb/"],
    "node": ["base/", "core/", "db/", "node/", "store/engine.h", "store/file.h", "store/wal/wal.h",
             "store/ingester.h", "store/wal/history.h", "store/wal/kept.h",
             "store/cache/cache_loader.h"],
    "front": ["base/", "db/", "front/", "node/", "wire/"],
    "tls": ["base/", "tls/"],
    "net": ["base/", "net/", "tls/", "wire/duplex.h", "wire/frame.h"],
    "cli": ["base/", "cli/", "client/transport.h", "core/cluster/slot.h", "db/command.h",
            "db/command_options.h", "db/reply_outcome.h", "db/types/type.h", "tls/", "wire/",
            "core/cluster/eviction_policy.h", "core/cluster/import_record.h", "core/cluster/map.h",
            "core/cluster/restore_mark.h",
            "db/archive/", "db/machine/keys.h"],
    "client": ["base/", "client/", "core/cluster/slot.h", "db/command.h", "db/command_options.h",
               "tls/", "wire/"],
    "server": ["base/", "core/", "wire/", "store/", "db/", "node/", "front/", "net/", "cli/",
               "server/", "tls/"],
    "sim": ["base/", "core/", "wire/", "store/", "db/", "node/", "front/", "sim/",
            "net/peer/greeting.h", "server/gate/", "server/threads/password_worker.h"],
}
# The node's subsystems (folders of src/node), from the lowest up; "" is the folder itself. Each may
# include and call those before it. docs/internals/node.md says what they do.
SUBSYSTEMS = ["context", "background", "links", "raft", "router", "leaderless",
              "control/state.h", "control/map",
              "control/health", "control/rebalance", "control/lifecycle", "control/disaster",
              "control/membership", "control/backup", "control", "", "offline", "compat"]
# The folders of src/node that make up a subsystem, from the lowest up. A file may depend on its own
# folder and on those before it (folder_order.py).
FOLDERS = {
    "raft": ["groups", "raft", "raft/log", "raft/eviction", "raft/checksum", "raft/snapshot",
             "raft/retention", "raft/apply", "raft/inspect", "raft/driver"],
    "router": ["router/request", "router/key_stats", "router/forward", "router/write",
               "router/read", "router/long_runs", "router/long_reads", "router/scripts",
               "router/scatter", "router/map", "router/cross_shard", "router/scan",
               "router/engine", "router/dispatch", "router/blocking", "router"],
}
NODE_API = ("node/parts.h", "node/env.h")
NODE_INTERNALS = ("node/context/context.h", "node/control/state.h",
                  "node/router/request/router_state.h", "node/router/request/shard_state.h")
# The pure part of base must not lean on base/os, and neither must the pure rooms.
NOT_OF_ROOM = {
    "base": ["base/os/"],
    "core": ["base/os/"],
    "wire": ["base/os/"],
    "db": ["base/os/clock.h", "base/os/file.h"],
    "node": ["base/os/clock.h", "base/os/file.h"],
    "front": ["base/os/clock.h", "base/os/file.h"],
    # These end the process, which is that of a user of the library.
    "client": ["base/os/heap.h", "base/os/buf.h", "base/os/log.h", "base/check.h"],
    "tls": ["base/os/heap.h", "base/os/buf.h", "base/os/log.h", "base/check.h"],
}

# Where a library may be seen: elsewhere we use our own interface to it.
LIBRARIES = {
    r"uv\.h": r"src/(net|server)/",
    r"rocksdb/.*": r"src/store/rocks/rocks\w*\.[ch]$",
    r"llhttp\.h": r"src/wire/http\w*\.[ch]$",
    r"lz4\.h": r"src/(node/raft/snapshot/message|.*/archive/(row_page|format/envelope))\.c$",
    r"lzf\.h": r"(src/wire/rdb/read\.c$|tests/)",
    r"jansson\.h": r"(src/(front|cli|server)|tests)/",
    r"ini\.h": r"src/(server|cli)/",
    r"editline/.*": r"src/cli/shell/line\.c$",
    r"curl/.*": r"src/cli/connect/curl_library\.h$",
    r"openssl/.*": r"src/(tls/|cli/cert/|cli/backup/store/s3_|server/threads/password_worker\.c$"
                   r"|base/os/binary_text\.c$|net/peer/secret\.c$)",
    r"sodium\.h": r"src/(cli/backup/store/|base/os/binary_text\.c$)",
    r"expat\.h": r"src/cli/backup/store/s3_xml\.c$",
    r"jemalloc/.*": r"src/server/memory/allocator\.c$",
    r"lua5\.1/.*": r"(src/db/script|tests)/",
    r"sha1\.h": r"src/db/script/source\.c$",
    r"xxhash\.h": r"src/base/hash\w*\.c$",
    r"cmocka\.h": r"tests/harness/test\.h$",
    r"hiredis/.*": r"tests/",
}
PURE_HEADERS = {"inttypes.h", "limits.h", "stdalign.h", "stdbool.h", "stddef.h", "stdint.h",
                "string.h"}
# db, node and front know no sockets, no threads, no files and no clock.
WORLD_HEADERS = re.compile(r"(pthread|semaphore|threads|unistd|fcntl|poll|signal|time|netdb)\.h"
                           r"|(sys|netinet|arpa|linux)/.*")

# keys/commands.c is the transport of a RESP session of its own.
OUTPUT_OWNERS = re.compile(r"src/front/(session/session|resp/reply_queue|http/keys/commands)\.[ch]")
ANYWHERE = {
    "strcpy": "memcpy with a size, or base/os/buf",
    "strncpy": "memcpy with a size, or base/os/buf",
    "strcat": "base/os/buf",
    "strncat": "base/os/buf",
    "sprintf": "snprintf, or buf_append_format",
    "vsprintf": "vsnprintf",
    "gets": "fgets",
    "strtok": "a loop over struct bytes",
    "atoi": "bytes_to_int64",
    "atol": "bytes_to_int64",
    "atoll": "bytes_to_int64",
    "atof": "bytes_to_int64",
    "strtol": "bytes_to_int64",
    "strtoll": "bytes_to_int64",
    "strtoul": "bytes_to_int64",
    "strtoull": "bytes_to_int64",
    "rand": "base/prng",
    "srand": "base/prng",
    "random": "base/prng",
    "alloca": "a fixed array, or heap_alloc",
}
# These reach the machine: only base/os may, the rest asks struct env or base/os.
OUTSIDE_OS = {
    "malloc": "heap_alloc",
    "calloc": "heap_alloc",
    "realloc": "heap_realloc",
    "free": "heap_free",
    "strdup": "heap_alloc and memcpy",
    "time": "env, or base/os/clock",
    "gettimeofday": "env, or base/os/clock",
    "clock_gettime": "env, or base/os/clock",
}


def blank(text, keep_strings=False):
    """The code with comments (and strings) replaced by spaces; lines keep their places."""
    pattern = r'/\*.*?\*/|//[^\n]*|"(?:\\.|[^"\\\n])*"|' + r"'(?:\\.|[^'\\\n])*'"

    def spaces(match):
        token = match.group(0)
        if keep_strings and token[0] in "\"'":
            return token
        if token.startswith("//"):
            return "//" + " " * (len(token) - 2)
        return re.sub(r"[^\n]", " ", token)

    return re.sub(pattern, spaces, text, flags=re.S)


def in_its_room(path):
    """A dialect has a folder for each room that it is in: compat/ring/front/a.h is of front."""
    return re.sub(r"^(src/)?compat/\w+/", r"\1", path)


def room_of(path):
    parts = in_its_room(path).split("/")
    if parts[0] == "src" and len(parts) > 2:
        return parts[1]
    return "sim" if parts[0] == "sim" else None


def subsystem_of(header):
    """Of a path below src/; None outside the node."""
    parts = header.split("/")
    if parts[0] != "node":
        return "compat" if in_its_room(header).startswith("node/") else None
    if header == "node/control/state.h":
        return "control/state.h"
    if parts[1] == "groups":  # The lowest folder of that subsystem (FOLDERS).
        return "raft"
    return "/".join(parts[1:-1][:2 if parts[1] == "control" else 1])


def subsystem_fault(path, header):
    """Why that file may not include that header; None if it may."""
    own, other = subsystem_of(path.removeprefix("src/")), subsystem_of(header)
    if other is None or header in NODE_API:
        return None
    if header.endswith("/private.h") and own != other:
        return f"{header} is private to its folder"
    if own is None:
        return f"{header} is the node's own" if header in NODE_INTERNALS else None
    if own not in SUBSYSTEMS or other not in SUBSYSTEMS:
        return "a new subsystem needs its place in SUBSYSTEMS"
    if SUBSYSTEMS.index(other) > SUBSYSTEMS.index(own):
        return f"{header} is above node/{own}"
    return None


def check_text(path, text):
    """Rules for every text file of ours, whatever its language."""
    if "\r" in text:
        yield 1, "line-end", "ends lines with CR LF; use LF"
    if text and not text.endswith("\n"):
        yield text.count("\n") + 1, "final-newline", "end the last line with a newline"
    is_prose = path.endswith(".md")
    for number, line in enumerate(text.split("\n"), 1):
        if len(line) > LINE_MAX and not is_prose:
            yield number, "line-length", f"{len(line)} columns; at most {LINE_MAX}"
        if line != line.rstrip():
            yield number, "trailing-space", "remove the space at the end of the line"
        if "\t" in line and not path.endswith("Makefile"):
            yield number, "tab", "indent with spaces"
        # Put together so that this file passes its own rule.
        if re.search(r"\b(FIX" + r"ME|XX" + r"X|TO" + r"DO)\b", line):
            yield number, "debt-marker", "write NEEDSWORK: what, and why it matters"


def check_links(path, text, root):
    """A relative link of a Markdown page must lead to a file of the tree."""
    for number, line in enumerate(text.split("\n"), 1):
        for target in re.findall(r"\]\(([^)#\s]+)[^)]*\)", line):
            if "://" in target or target.startswith("mailto:"):
                continue
            if not (root / path).parent.joinpath(target).exists():
                yield number, "broken-link", f"{target} does not exist"


def check_sizes(path, text, code):
    lines = text.count("\n")
    if path.endswith(".h") and lines > HEADER_MAX:
        yield lines, "header-length", f"{lines} lines; at most {HEADER_MAX}: split by topic"
    if path.endswith(".c") and lines > SOURCE_MAX:
        yield lines, "source-length", f"{lines} lines; at most {SOURCE_MAX}: split by topic"
    # clang-format puts the braces of every function, and of nothing else, alone in column 0.
    rows = code.split("\n")
    start = None
    for index, row in enumerate(rows):
        if row == "{":
            start = index
            while start > 0 and re.match(r"[^#}]*[^#};]$", rows[start - 1].rstrip() or ";"):
                start -= 1
        elif row == "}" and start is not None:
            size = index - start + 1
            if size > FUNCTION_MAX:
                name = re.search(r"(\w+)\s*\(", "".join(rows[start:index]))
                what = name.group(1) if name else "function"
                yield (start + 1, "function-length",
                       f"{what} has {size} lines; at most {FUNCTION_MAX}")
            start = None


def check_includes(path, code):
    room = room_of(path)
    for number, line in enumerate(code.split("\n"), 1):
        match = re.match(r'\s*#\s*include\s*(["<])([^">]+)[">]', line)
        if not match:
            continue
        quoted, header = match.group(1) == '"', match.group(2)
        if quoted and room in ROOMS:
            allowed = any(in_its_room(header).startswith(prefix) for prefix in ROOMS[room])
            inside_os = path.startswith("src/base/os/")
            refused = not inside_os and any(header.startswith(prefix)
                                            for prefix in NOT_OF_ROOM.get(room, []))
            if not allowed or refused:
                yield number, "layer", f"{room} may not include {header}: see ARCHITECTURE.md"
            elif fault := subsystem_fault(path, header):
                yield number, "subsystem", fault
        elif not quoted:
            yield from check_system_header(path, room, number, header)


def check_system_header(path, room, number, header):
    for library, place in LIBRARIES.items():
        if re.fullmatch(library, header):
            if not re.match(place, in_its_room(path)):
                yield number, "library", f"<{header}> stays behind its own room's interface"
            return
    pure = room in ("core", "wire") or (room == "base" and not path.startswith("src/base/os/"))
    if pure and header not in PURE_HEADERS:
        yield number, "pure-header", f"<{header}> reaches outside; {room} is pure"
    elif room in ("db", "node", "front") and WORLD_HEADERS.fullmatch(header):
        yield number, "world-header", f"<{header}> reaches the machine; ask struct env"


def check_code(path, text, code):
    banned = dict(ANYWHERE)
    if room_of(path) and not path.startswith("src/base/os/"):
        banned.update(OUTSIDE_OS)
    calls = re.compile(r"(?<![\w.>])(" + "|".join(banned) + r")\s*\(")
    for number, line in enumerate(code.split("\n"), 1):
        for match in calls.finditer(line):
            yield number, "banned-call", f"{match.group(1)}: use {banned[match.group(1)]}"
        if "Q_PLANT(" in line and path.startswith("src/") and path != "src/base/plant.h":
            yield number, "plant", "planted bugs are patches: see scripts/plant_patches.py"
        if (re.search(r"\b(session|reply_queue)_output\(", line) and room_of(path) == "front"
                and not OUTPUT_OWNERS.fullmatch(path)):
            yield number, "reply-queue", "write to a connection through front/resp/reply_queue.h"
        if "//" in line:
            yield number, "line-comment", "write /* ... */"
    if path.endswith(".h") and not text.startswith("/*"):
        yield 1, "header-comment", "the first line says in a sentence what the header is"


def check_file(root, path, text):
    yield from check_text(path, text)
    if path.endswith(".md"):
        yield from check_links(path, text, root)
    if path.endswith((".c", ".h")):
        code = blank(text)
        yield from check_sizes(path, text, code)
        yield from check_includes(path, blank(text, keep_strings=True))
        yield from check_code(path, text, code)


def files_of(root):
    """Everything of ours that is text; corpora and golden files have their own forms."""
    for place in ("src", "sim", "include", "tests", "scripts", "docs", ".ci", "."):
        directory = root / place
        pattern = "*" if place == "." else "**/*"
        for path in sorted(directory.glob(pattern)) if directory.is_dir() else []:
            name = path.relative_to(root).as_posix()
            if any(part in name for part in ("node_modules/", "__pycache__/", "/corpus/")):
                continue
            if path.is_file() and (path.suffix in (".c", ".h", ".py", ".sh", ".js", ".md", ".cmake")
                                   or path.name in ("Makefile", "CMakeLists.txt", "run")):
                yield name, path


def check_marks(texts):
    """A reachability mark is one place of the product or simulator: two would hide each other."""
    tables = sorted(name for name in texts if name.startswith("src/base/mark_rows"))
    places = collections.Counter()
    for name, text in texts.items():
        if name.startswith(("src/", "sim/")) and name.endswith(".c"):
            places.update(re.findall(r"\bQ_MARK(?:_IF)?\(\s*(\w+)", blank(text)))
    rows = [(table, number, re.match(r"\s*X\((\w+),", line)) for table in tables
            for number, line in enumerate(texts[table].split("\n"), 1)]
    for table, number, row in rows:
        if row and places[row.group(1)] != 1:
            yield table, number, "mark-place", (f"{row.group(1)} is marked in "
                                                f"{places[row.group(1)]} places; exactly one")


# What a file defines for other files: functions and constant tables.
def check_node_calls(texts):
    """Calls go down, and no part of the node takes the whole of it."""
    sources = {name: blank(text) for name, text in texts.items()
               if name.endswith(".c") and subsystem_of(name.removeprefix("src/")) in SUBSYSTEMS}
    rank = {name: SUBSYSTEMS.index(subsystem_of(name.removeprefix("src/"))) for name in sources}
    defined = {function: name for name, code in sources.items()
               for function in EXPORTED.findall(code)}
    for name, code in sources.items():
        whole = re.search(r"\bstruct node \*", code)
        if whole and rank[name] < SUBSYSTEMS.index(""):
            yield (name, code.count("\n", 0, whole.start()) + 1, "whole-node",
                   "take the struct of this part, or of one below it (node/parts.h)")
        own = set(STATIC.findall(code))
        for call in re.finditer(r"(?<![\w.>])(\w+)\(", code):
            home = defined.get(call.group(1))
            if home and rank[home] > rank[name] and call.group(1) not in own:
                yield (name, code.count("\n", 0, call.start()) + 1, "upward-call",
                       f"{call.group(1)} is in {home}: report an event (node/events.c)")


def check_folder_order(texts):
    codes = {name: blank(text) for name, text in texts.items()
             if name.startswith("src/") and name.endswith((".c", ".h"))}
    pointers = folder_order.Pointers(codes)
    for subsystem, order in FOLDERS.items():
        own = {name: code for name, code in codes.items()
               if subsystem_of(name.removeprefix("src/")) == subsystem}
        folders = folder_order.Subsystem(own, order)
        yield from folders.check_calls()
        yield from folders.check_includes(texts)
        yield from folders.check_declarations()
        yield from folders.check_tables(pointers)
    yield from folder_order.check_request_parts(codes, FOLDERS["router"])


def check_draws(texts):
    """A seed must give the same run with every compiler."""
    sources = {name: blank(text) for name, text in texts.items()
               if name.endswith((".c", ".h")) and room_of(name)}
    for name, number in draw_order.find(sources):
        yield name, number, "draw-order", "the compiler orders these draws: use a statement each"


def check_tree(root):
    texts = {}
    for name, path in files_of(root):
        texts[name] = path.read_bytes().decode("utf-8", errors="replace")
        for number, rule, advice in check_file(root, name, texts[name]):
            yield name, number, rule, advice
    yield from check_marks(texts)
    yield from check_node_calls(texts)
    yield from check_folder_order(texts)
    yield from check_draws(texts)


HEADER = "/* A header of the self-test. */\n"
MARKS = '#define Q_MARK_MAP(X) \\\n    X(A, "text")\n'
LONG_FUNCTION = "int long_one(void)\n{\n" + "    f();\n" * FUNCTION_MAX + "}\n"
DRAWS = ("static int pick(void)\n{\n    return prng_next(p);\n}\n\n"
         "void f(void)\n{\n    %s\n}\n")
FUNCTION_B = "int b(void)\n{\n}\n"
TABLE = HEADER + "struct table {\n    int (*run)(void);\n};\n"
ENTRY = "static const struct %s TABLE = {.run = %s};\n"
ADAPTER = ("static int helper(void)\n{\n    %s();\n}\n\n"
           "static int adapter(void)\n{\n    helper();\n}\n")
# rule -> files that break it and nothing else. Several trees where a rule has several sides.
PLANTS = [
    ("line-end", {"src/core/a.c": "int a;\r\nint b;\n"}, ["line-end", "trailing-space"]),
    ("final-newline", {"src/core/a.c": "int a;"}, None),
    ("line-length", {"src/core/a.c": "int a" + "a" * 100 + ";\n"}, None),
    ("trailing-space", {"src/core/a.c": "int a; \n"}, None),
    ("tab", {"src/core/a.c": "\tint a;\n"}, None),
    ("debt-marker", {"src/core/a.c": "/* FIX" + "ME: later. */\n"}, None),
    ("debt-marker", {"scripts/a.sh": "# TO" + "DO: later\n"}, None),
    ("broken-link", {"docs/a.md": "See [b](b.md#there).\n"}, None),
    ("header-length", {"src/core/a.h": HEADER + "int a;\n" * HEADER_MAX}, None),
    ("source-length", {"src/core/a.c": "int a;\n" * (SOURCE_MAX + 1)}, None),
    ("function-length", {"src/core/a.c": LONG_FUNCTION}, None),
    ("layer", {"src/base/a.c": '#include "core/raft/raft.h"\n'}, None),
    ("layer", {"src/base/a.c": '#include "base/os/heap.h"\n'}, None),
    ("layer", {"src/core/a.c": '#include "wire/resp.h"\n'}, None),
    ("layer", {"src/core/a.c": '#include "base/os/buf.h"\n'}, None),
    ("layer", {"src/wire/a.c": '#include "core/raft/raft.h"\n'}, None),
    ("layer", {"src/store/a.c": '#include "core/raft/raft.h"\n'}, None),
    ("layer", {"src/db/a.c": '#include "node/node.h"\n'}, None),
    ("layer", {"src/node/a.c": '#include "store/rocks/rocks.h"\n'}, None),
    ("layer", {"src/node/a.c": '#include "base/os/clock.h"\n'}, None),
    ("layer", {"src/front/a.c": '#include "core/raft/raft.h"\n'}, None),
    ("layer", {"src/net/a.c": '#include "front/session/session.h"\n'}, None),
    ("layer", {"src/net/a.c": '#include "wire/resp.h"\n'}, None),
    ("layer", {"src/cli/a.c": '#include "node/node.h"\n'}, None),
    ("layer", {"src/client/a.c": '#include "front/commands.h"\n'}, None),
    ("layer", {"src/client/a.c": '#include "base/os/heap.h"\n'}, None),
    ("layer", {"src/server/a.c": '#include "sim/world/world.h"\n'}, None),
    ("layer", {"src/core/a.c": '#include "harness/test.h"\n'}, None),
    ("layer", {"sim/a.c": '#include "net/loop.h"\n'}, None),
    ("subsystem", {"src/node/raft/a.c": '#include "node/router/request/requests.h"\n'}, None),
    ("subsystem", {"src/node/router/a.c": '#include "node/raft/private.h"\n'}, None),
    ("subsystem", {"src/front/a.c": '#include "node/context/context.h"\n'}, None),
    ("subsystem", {"src/node/raft/a.c": '#include "node/node.h"\n'}, None),
    ("subsystem", {"src/node/a.c": '#include "compat/common/node/policy.h"\n'}, None),
    ("whole-node", {"src/node/router/a.c": "struct node *node;\n"}, None),
    ("upward-call", {"src/node/links/a.c": "int a = node_b();\n",
                     "src/node/router/b.c": "int node_b(void)\n{\n}\n"}, None),
    ("upward-call", {"src/node/links/b.c": "int a = node_b();\n",
                     "src/node/router/b.c": "Q_NOINLINE int node_b(void)\n{\n}\n"}, None),
    ("folder-order", {"src/node/groups/a.c": "int a = b();\n",
                      "src/node/raft/b.c": "int b(void)\n{\n}\n"}, None),
    ("folder-order", {"src/node/raft/log/address.c": "int (*a)(void) = b;\n",
                      "src/node/raft/apply/b.c": "Q_FLATTEN int b(void)\n{\n}\n"}, None),
    ("folder-order", {"src/node/raft/a.h": HEADER + "static inline int a(void)\n{\n    b();\n}\n",
                      "src/node/raft/log/b.h": HEADER + "static inline int b(void)\n{\n}\n"}, None),
    ("folder-order", {"src/node/router/request/table.c": "const void *a = &B;\n",
                      "src/node/router/engine/b.c": "const struct b B = {0};\n"}, None),
    ("folder-order", {"src/node/raft/unlisted/a.c": "int a;\n"}, None),
    ("folder-include", {"src/node/raft/a.c": '#include "node/raft/log/b.h"\n',
                        "src/node/raft/log/b.h": HEADER}, None),
    ("folder-include", {"src/node/raft/log/a.h": HEADER + '#include "node/raft/apply/b.h"\n',
                        "src/node/raft/apply/b.h": HEADER}, None),
    ("folder-declaration", {"src/node/raft/a.h": HEADER + "int b(int c,\n      int d);\n",
                            "src/node/raft/log/b.c": FUNCTION_B}, None),
    ("folder-declaration", {"src/node/raft/apply/a.h": HEADER + "struct c *b(void);\n",
                            "src/node/raft/log/b.c": FUNCTION_B}, None),
    ("folder-table", {"src/node/raft/initializer.h": TABLE,
                      "src/node/raft/log/b.c": "static " + FUNCTION_B + ENTRY % ("table", "b"),
                      "src/node/links/c.c": "static " + FUNCTION_B + ENTRY % ("other", "b")}, None),
    ("folder-table", {"src/node/raft/assignment.h": HEADER + "struct a {\n    run_fn run;\n};\n",
                      "src/node/raft/log/b.c": FUNCTION_B,
                      "src/node/raft/driver/c.c": "void c(void)\n{\n    a->run = b;\n}\n"}, None),
    ("folder-table", {"src/node/raft/adapter.h": TABLE, "src/node/raft/log/b.c": FUNCTION_B,
                      "src/node/events.c": ADAPTER % "b" + ENTRY % ("table", "adapter")}, None),
    ("request-part", {"src/node/router/read/a.c": "int a = b->of_forward.c;\n"}, None),
    ("layer", {"src/compat/a/front/a.c": '#include "compat/a/server/b.h"\n'}, None),
    ("plant", {"src/core/a.c": "int a = Q_PLANT(B01);\n"}, None),
    ("library", {"src/front/a.c": "#include <uv.h>\n"}, None),
    ("library", {"src/store/wal/wal.c": "#include <rocksdb/c.h>\n"}, None),
    ("library", {"tests/unit/a_test.c": "#include <cmocka.h>\n"}, None),
    ("pure-header", {"src/core/a.c": "#include <stdio.h>\n"}, None),
    ("pure-header", {"src/wire/a.c": "#include <stdlib.h>\n"}, None),
    ("pure-header", {"src/base/a.c": "#include <time.h>\n"}, None),
    ("world-header", {"src/node/a.c": "#include <sys/socket.h>\n"}, None),
    ("reply-queue", {"src/front/a.c": "void *a = session_output(b);\n"}, None),
    ("banned-call", {"src/node/a.c": "int a = atoi(b);\n"}, None),
    ("banned-call", {"src/node/a.c": "void *a = malloc(1);\n"}, None),
    ("banned-call", {"src/server/a.c": "long a = time(NULL);\n"}, None),
    ("banned-call", {"tests/unit/a_test.c": "strcpy(a, b);\n"}, None),
    ("line-comment", {"src/core/a.c": "int a; // no\n"}, None),
    ("header-comment", {"src/core/a.h": "int a;\n"}, None),
    ("mark-place", {"src/base/mark_rows.h": HEADER + MARKS,
                    "src/core/a.c": "/* Q_MARK(A); */\n"}, None),
    ("mark-place", {"src/base/mark_rows.h": HEADER + MARKS, "src/core/a.c": "Q_MARK(A);\n",
                    "src/node/a.c": "Q_MARK_IF(A, b);\n"}, None),
    ("draw-order", {"sim/arguments.c": DRAWS % "g(prng_next(p), a ? 0 : h(pick()));"}, None),
    ("draw-order", {"sim/operands.c": DRAWS % "if (a) { b = pick() * pick(); }"}, None),
    ("draw-order", {"sim/initialiser.c": DRAWS % "a = (struct b){pick(), {pick()}};"}, None),
    ("draw-order", {"sim/assignment.c": DRAWS % "a[pick()] += b ? pick() : 0;"}, None),
    ("draw-order", {"src/core/a.c": DRAWS % "g(other(), pick());",
                    "src/base/b.c": "int other(void)\n{\n    prng_next(p);\n}\n"}, None),
]
CLEAN = {
    "src/core/raft/a.c": '#include "core/raft/a.h"\n\n#include "base/bytes.h"\n\n'
                         '#include <stdint.h>\n\n/* malloc( and // in a comment. */\n'
                         'const char *a = "http://atoi(";\n',
    "src/core/raft/a.h": HEADER + "int a;\n" * (HEADER_MAX - 1),
    "src/base/os/a.c": "#include <stdlib.h>\n\nvoid *a = malloc(1);\n",
    "src/wire/http.c": "#include <llhttp.h>\n",
    "src/node/a.c": '#include "store/engine.h"\n\nint b = a->time(1);\n',
    "src/node/long.c": LONG_FUNCTION.replace("    f();\n", "", 3),
    "src/node/raft/low.c": "int low(void)\n{\n    events->high();\n}\n",
    "src/node/raft/low.h": HEADER + "int low(void);\n",
    "src/node/raft/driver/high.c": '#include "node/raft/low.h"\n\n'
                                   "int high(void)\n{\n    low();\n}\n",
    # A pointer with two targets, an interface with optional members, and an event for the router.
    "src/node/raft/scheduler.h": HEADER + "struct job {\n    done_fn done;\n};\n",
    "src/node/raft/log/job.c": "static " + FUNCTION_B + "job->done = b;\n",
    "src/node/raft/apply/job.c": "static " + FUNCTION_B + "job->done = b;\n",
    "src/node/raft/engine.h": HEADER + "struct ops {\n    a_fn run;\n    a_fn stop;\n};\n",
    "src/node/raft/log/engine.c": "static " + FUNCTION_B + ENTRY % ("ops", "b"),
    "src/node/raft/apply/engine.c": "static " + FUNCTION_B + "struct ops OPS = {.stop = b};\n",
    "src/node/raft/events.h": TABLE,
    "src/node/events.c": ADAPTER % "route" + ENTRY % ("table", "adapter"),
    "src/node/router/route.c": "int route(void)\n{\n}\n",
    "sim/a.c": '#include "sim/world/world.h"\n',
    "sim/draws.c": DRAWS % "if (pick() && pick()) { a = pick() ? pick() : pick(pick()); } pick();",
    "sim/no_draws.c": DRAWS.replace("prng_next", "count") % "g(pick(), pick());",
    "src/base/mark_rows.h": HEADER + MARKS,
    "src/core/mark.c": "Q_MARK_IF(A, b);\n",
    "docs/a.md": "[This](a.md), [that](../src/wire/http.c#l1), [web](https://quorate.example/).\n",
}


def self_test():
    cases = [(f"tidy accepts a clean tree", CLEAN, [])]
    for rule, files, also in PLANTS:
        what = " ".join(next(iter(files.values())).strip().split("\n")[0].split())
        what = what.replace("#include ", "")[:30].replace("#", "")
        cases.append((f"tidy refuses {rule} in {next(iter(files))}: {what}", files, also or [rule]))
    failed = 0
    print(f"1..{len(cases)}")
    for number, (name, files, wanted) in enumerate(cases, 1):
        with tempfile.TemporaryDirectory() as directory:
            root = pathlib.Path(directory)
            for path, text in files.items():
                (root / path).parent.mkdir(parents=True, exist_ok=True)
                (root / path).write_bytes(text.encode())
            found = sorted({rule for _, _, rule, _ in check_tree(root)})
        if found != sorted(wanted):
            failed += 1
            print(f"# wanted {wanted}, found {found}")
        print(f"{'ok' if found == sorted(wanted) else 'not ok'} {number} - {name}")
    return 1 if failed else 0


def main(arguments):
    if arguments == ["--self-test"]:
        return self_test()
    root = pathlib.Path(arguments[0]) if arguments else pathlib.Path(__file__).parent.parent
    count = 0
    for name, number, rule, advice in check_tree(root):
        print(f"{name}:{number}: {rule}: {advice}")
        count += 1
    return 1 if count else 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
