#!/usr/bin/python3
"""The documents say what the source and the program say: names, links, and the answers of HTTP.

Pages made from tables (commands.md, configuration.md) are compared by unit tests, shell lines are
run by readme_test.py; this is the rest that can be checked by machine.
"""
import functools
import json
import re

from harness import (ROOT, Resp, Serve, case, equal, expect, http_get, main, new_directory, run,
                     wait_until)

DOCS = ROOT / "docs"
PAGES = sorted([*ROOT.glob("*.md"), *DOCS.rglob("*.md")])


def sources(*rooms):
    for room in rooms or ("",):
        for path in sorted((ROOT / "src" / room).rglob("*.[ch]")):
            yield path, path.read_text()


def rows(page, column=0):
    """Words in backquotes of a column of all tables of a page."""
    found = []
    for line in (DOCS / page).read_text().split("\n"):
        cells = re.split(r"(?<!\\)\|", line)
        if line.startswith("|") and len(cells) > column + 2:
            found += re.findall(r"`([^`]+)`", cells[column + 1])
    return found


def same(source, page, what):
    missing, extra = sorted(source - page), sorted(page - source)
    expect(not missing, f"{what}: not in the documentation: {missing}")
    expect(not extra, f"{what}: not in the source: {extra}")


@case("every log event of the source is on the page of log lines, with its levels, and no other")
def events():
    used = {}
    call = re.compile(r'log_event\(\s*LOG_(\w+),\s*((?:[^",]*\?)?\s*"[^;]*?),\s*"', re.S)
    for path, text in sources():
        calls = len(re.findall(r"\blog_event\(LOG_", text))
        found = call.findall(text)
        equal(len(found), calls, f"{path}: calls of log_event that this test understands")
        for level, names in found:
            for name in re.findall(r'"(\w+)"', names + '"'):
                used.setdefault(name, set()).add(level.lower())
    shown = {}
    for line in (DOCS / "reference" / "logs.md").read_text().split("\n"):
        row = re.match(r"\| `(\w+)` \| ([a-z ]+) \|", line)
        if row:
            shown[row.group(1)] = set(row.group(2).split(" or "))
    expect(len(used) > 20, "the source logs something")
    same(set(used), set(shown), "events")
    for name, levels in used.items():
        equal(shown[name], levels, f"levels of {name}")


@case("every error prefix of the source is on the page of errors, and no other")
def prefixes():
    codes = (ROOT / "src" / "db" / "reply_outcome.h").read_text()
    used = set(re.findall(r"^ +X\(([A-Z]+), ", codes, re.M))
    for _, text in sources("db", "front", "node", "wire"):
        used |= set(re.findall(r'(?:error_format|reply_error|request_fail|refuse)\('
                               r'[^";]*?"([A-Z]{2,})"', text))
        for body in re.findall(r"^const char \*\w+_prefix\(.*\n\{([^}]*)", text, re.M):
            used |= set(re.findall(r'"([A-Z]{2,})"', body))
        used |= set(re.findall(r'"([A-Z]{3,}) [a-z]+ [^"]*"', "\n".join(
            line for line in text.split("\n")
            if re.match(r"#define TEXT_", line))))
    shown = {text.split(" ")[0] for text in rows("reference/errors.md")
             if re.match(r"[A-Z]{2,}\b", text)} - {"HELLO", "REQID", "MAXSTALE"}
    same(used, shown, "prefixes")


@case("every limit of base/limits.h is on a page of limits, and every name there exists")
def limits():
    names = {name for _, text in sources() for name in re.findall(r"\w+", text)}
    defined = set(re.findall(r"^#define (\w+) ", (ROOT / "src/base/limits.h").read_text(), re.M))
    shown = {*rows("reference/limits.md", 3), *rows("internals/limits.md", 3)}
    expect(not defined - shown, f"not on the page: {sorted(defined - shown)}")
    expect(shown <= names, f"no such names in the source: {sorted(shown - names)}")


@functools.cache
def anchors(page):
    return {re.sub(r"[^\w -]", "", title.lower()).replace(" ", "-")
            for title in re.findall(r"^#+ (.*)", page.read_text(), re.M)}


def broken_links(top, pages):
    """Links that lead to no file or heading below `top`."""
    for page in pages:
        text = re.sub(r"```.*?```", "", page.read_text(), flags=re.S)
        for target in re.findall(r"\]\((?!https?:)([^)\s]+)\)", text):
            path, _, anchor = target.partition("#")
            there = (page.parent / path).resolve() if path else page
            if (not there.exists() or not there.is_relative_to(top.resolve())
                    or (anchor and there.suffix == ".md" and anchor not in anchors(there))):
                yield f"{page.relative_to(top)}: {target}"


@case("the packaged manual has no broken link, and its guides need no checkout")
def packaged():
    top = new_directory().resolve() / "quorate"
    code, _, err = run([ROOT / "scripts" / "install_docs.sh", top])
    equal(code, 0, err)
    pages = sorted(top.rglob("*.md"))
    expect(len(pages) > len(list(DOCS.rglob("*.md"))), "the whole manual is installed")
    equal(list(broken_links(top, pages)), [])
    for page in pages:
        for name in re.findall(r"/usr/share/doc/quorate/([\w./-]*\w)", page.read_text()):
            expect((top / name).exists(), f"{page.name}: {name} is not installed")
    checkout = re.compile(r"(?<![\w/.])(?:build|examples|packaging|scripts|src|tests)/\S+|make run")
    for page in (top / "guide").glob("*.md"):
        if page.name != "installing.md":  # It explains how to build from the source.
            equal(checkout.findall(page.read_text()), [], page.name)
    for example in (top / "examples").glob("*.*"):
        equal(re.findall(r" (?:docs|packaging)/\S+", example.read_text()), [], example.name)


@case("links between documents lead somewhere, and the index names every page")
def links():
    equal(list(broken_links(ROOT, PAGES)), [])
    index = (DOCS / "README.md").read_text()
    missing = [name for name in (str(page.relative_to(DOCS)) for page in PAGES
                                 if DOCS in page.parents) if name not in index + "README.md"]
    expect(not missing, f"docs/README.md does not name {missing}")


@case("the commands that the README names exist, and those that it says are missing do not")
def commands():
    text = (ROOT / "README.md").read_text()
    lacking = re.search(r"It has no\s(.*?), and\s", text, re.S).group(1)
    there = {text.split()[0] for text in rows("reference/commands.md") if text[0].isupper()}
    absent = set(re.findall(r"`([A-Z][A-Z.]+)[ `]", lacking))
    named = set(re.findall(r"`([A-Z][A-Z.]+)[ `]", text)) - absent - {"OUTCOMEUNKNOWN", "REQID"}
    expect(named and absent, "the README names commands of both kinds")
    equal(named - there, set(), "not in the reference")
    equal(absent & there, set(), "said to be missing")


@case("the benchmarks that the manual names are listed, and an unknown name is refused")
def benchmarks():
    script = ROOT / "scripts" / "bench.sh"
    listed = set(re.findall(r"^  (\S+)", run([script, "list"])[1], re.M))
    named = {name for page in DOCS.rglob("*.md")
             for name in re.findall(r"make bench(?: NAME=|-)([\w-]+)", page.read_text())}
    equal(named - listed, {"list"})
    for program in re.findall(r"^    (tests/\S+)", script.read_text(), re.M):
        expect((ROOT / program).exists(), program)
    code, _, err = run([script, "nonsense"])
    equal((code, err.splitlines()[0]), (2, "bench: unknown benchmark 'nonsense'"))


@case("a command takes options exactly if the reference says so")
def options():
    text = (DOCS / "reference" / "commands.md").read_text().partition("## Group")[2]
    row = re.compile(r"^\| `([A-Z][A-Z_.]*)( [^`]*)?` \|.*\| ([a-z, ]*) \|$", re.M)
    found = [(name, syntax, said) for name, syntax, said in row.findall(text)
             if not re.match(r" [A-Z]", syntax)]  # Subcommands are left out.
    expect(len(found) > 200, "the reference lists commands")
    with Serve(1) as server:
        server.start_all()
        for name, syntax, said in found:
            with Resp(server.resp(1)) as client:
                arity = abs(client.command("COMMAND", "INFO", name)[0][1])
                words = ["0.01" if "timeout" in syntax else "1"] * (arity - 1)
                reply = client.command("Q.WITH", "LEVEL", "linearizable", name, *words)
            equal("takes no options" in str(reply), not said, f"{name}: {reply}")


def shape(value):
    """Names and types, so that two documents with other numbers are alike."""
    if isinstance(value, dict):
        return {key: shape(inner) for key, inner in value.items()}
    if isinstance(value, list):
        return [shape(value[0])] if value else []
    return type(value).__name__


def samples(heading):
    text = (DOCS / "reference" / "http.md").read_text()
    section = re.search(rf"^## {heading}\n(.*?)(?=^## |\Z)", text, re.M | re.S).group(1)
    return [json.loads(block) for block in re.findall(r"```json\n(.*?)```", section, re.S)]


@case("every metric of an alert is in the reference")
def alert_metrics():
    reference = (DOCS / "reference" / "metrics.md").read_text()
    for name in re.findall(r"\bquorate_\w+", (ROOT / "packaging" / "alerts.yml").read_text()):
        expect(f"`{name.removesuffix('_bucket')}`" in reference, name)


@case("the HTTP pages answer as documented, member by member")
def http():
    text = (ROOT / "src/front/http/native.c").read_text()
    pages = set(re.findall(r'HTTP_NEED_\w+, "(/[\w.]+)",', text))
    documented = re.findall(r"^## (/[\w.]+)$", (DOCS / "reference/http.md").read_text(), re.M)
    same(pages, set(documented), "HTTP pages")
    with Serve(1) as server:
        server.start_all()
        for path in ("/livez", "/version", "/readyz"):
            status, _, body = http_get(server.http(1), path)
            equal((status, json.dumps(json.loads(body))), (200, json.dumps(samples(path)[0])), path)
        wait_until(lambda: server.status(1)["map_group"]["leader"], 10, "a leader of the map")
        shown, real = samples("/status")[0], server.status(1)
        equal(shape(real), shape(shown), "/status")
        status, _, body = http_get(server.http(1), "/nope")
        equal((status, json.loads(body)), (404, samples("Errors")[0]), "/nope")
    with Serve(3) as server:
        server.start(1)
        status, _, body = wait_until(lambda: http_get(server.http(1), "/readyz"), 10, "an answer")
        equal(status, 503, "/readyz alone")
        equal(set(json.loads(body)), set(samples("/readyz")[1]), "/readyz alone")


if __name__ == "__main__":
    main()
