#!/usr/bin/python3
"""Completion for shells and the manual page, as `make install` puts them in place."""
import re

import e2e_path  # noqa: F401
from harness import QUORATE, ROOT, case, equal, expect, main, need, new_directory, run

WORDS = [
    (("g",), ["get"]),
    (("lo",), ["lock"]),
    (("watch", "--exi"), ["--existing"]),
    (("member", ""), ["list", "add", "drain", "replace", "remove", "may-stop", "reconcile"]),
    (("member", "dr"), ["drain"]),
    (("member", "drain", "--ht"), ["--http"]),
    (("get", "key", "--out"), ["--output"]),
    (("get", "--output", ""), ["table", "json", "plain"]),
    (("get", "-o", "j"), ["json"]),
    (("keyspace", "create", "x", "--engine", ""), ["raft", "leaderless"]),
    (("status", "--timeout-ms", ""), []),
]


def install():
    directory = new_directory()
    code, _, err = run(["cmake", "--install", ROOT / "build" / "release", "--prefix", "/usr"],
                       env={"DESTDIR": str(directory)})
    equal(code, 0, err)
    return directory / "usr"


@case("the units are installed for the installed program, with the alerts and the dashboard")
def service():
    prefix = new_directory()
    code, _, err = run(["cmake", "--install", ROOT / "build" / "release", "--prefix", prefix,
                        "--component", "service"])
    equal(code, 0, err)
    for unit in [*ROOT.glob("packaging/*.service"), *ROOT.glob("packaging/*.timer")]:
        equal((prefix / "lib/systemd/system" / unit.name).read_text(),
              unit.read_text().replace("/usr/bin/quorate", f"{prefix}/bin/quorate"))
    for name in ("lib/sysusers.d/quorate.conf", "share/quorate/quorate.conf",
                 "share/quorate/alerts.yml", "share/quorate/grafana-dashboard.json"):
        expect((prefix / name).is_file(), name)
    plan = run(["make", "--dry-run", "--directory", ROOT, "install"])[1]
    expect("libquorate" in plan and "quorate-sim" not in plan, plan)


@case("bash completes commands, flags and their values")
def bash():
    script = install() / "share" / "bash-completion" / "completions" / "quorate"
    for words, wanted in WORDS:
        asked = ('source "$0"; COMP_WORDS=(quorate "$@"); COMP_CWORD=$#; _quorate; '
                 'echo "${COMPREPLY[@]}"')
        code, out, err = run(["bash", "-c", asked, script, *words])
        equal((code, out.split(), err), (0, wanted, ""), str(words))


@case("the completion script for fish names every command, and flags with their values")
def fish():
    out = run([QUORATE, "completion", "fish"])[1]
    commands = re.findall(r"^  ([\w-]+) ", run([QUORATE, "help"])[1].split("commands:")[1]
                          .split("examples:")[0], re.M)
    for command in commands:
        expect(command == "help" or f"-a {command} -d" in out, command)
    expect("-l bootstrap -d" in out and "-x -a 'all majority never'" in out,
           "flags with their values")
    equal(run([QUORATE, "completion", "tcsh"])[0], 2)


@case("--help of every command is wrapped, and has examples and every flag of its table")
def helps():
    tables = {}  # What fish is told is made from them.
    for line in run([QUORATE, "completion", "fish"])[1].splitlines():
        if flag := re.search(r"' -l (\S+) -d", line):
            command = tuple(re.findall(r"seen_subcommand_from ([\w-]+)", line))
            tables.setdefault(command, []).append(flag.group(1))
    expect(("member", "drain") in tables and ("serve",) in tables, tables)
    # Without a subcommand it is the ring's, whose help is asked for by its profile.
    tables["inspect", "--profile", "ring"] = tables.pop(("inspect",))
    for command, flags in tables.items():
        code, out, err = run([QUORATE, *command, "--help"])
        equal((code, err), (0, ""), str(command))
        expect("examples:" in out, command)
        equal(set(flags) - set(re.findall(r"--([\w-]+)", out)), set(), str(command))
        equal([line for line in out.partition("examples:")[0].splitlines() if len(line) > 80], [])


@case("serve --help has the reference's groups, common settings first, and every default")
def serve_help():
    out = run([QUORATE, "serve", "--help"])[1]
    reference = (ROOT / "docs/reference/configuration.md").read_text().split("\n## ")[1]
    headings = re.findall(r"^(\w.*):$", out, re.M)
    equal(headings[0], "common settings")
    equal(headings, re.findall(r"^### (.*)", reference.lower(), re.M) + ["examples"])
    rows = {name: " ".join(text.split())
            for name, text in re.findall(r"^  --([\w-]+)(.*(?:\n {20}.*)*)", out, re.M)}
    described = re.findall(r"^- `--([\w-]+)`( \(.*?\))?: (.*)", reference, re.M)
    equal(list(rows), [name for name, _, _ in described] + ["help"])
    for name, values, text in described:
        expect(text.removesuffix("; not in the file") in rows[name], rows[name])
        if default := re.search(r"default `(.*)`", values):
            expect(rows[name].endswith(f"(default {default[1]})"), rows[name])
    expect(rows["scripts"].endswith("(default true)"), rows["scripts"])
    expect(rows["insecure"].endswith("(default false)"), rows["insecure"])


@case("the manual page has every command")
def manual():
    text = (install() / "share" / "man" / "man1" / "quorate.1").read_text()
    for word in (r"quorate serve", r"quorate member drain N", r"\-\-heartbeat\-ms",
                 "quorate watch [PREFIX]", r"quorate lock NAME \-\- COMMAND"):
        expect(word in text, word)


@case("groff formats the manual page without a warning")
def manual_is_sound():
    groff = need("groff")
    page = install() / "share" / "man" / "man1" / "quorate.1"
    code, _, err = run([groff, "-man", "-Tutf8", "-ww"], stdin=page.read_bytes(),
                       env={"LC_ALL": "C.UTF-8"})
    equal((code, err), (0, ""))


main()
