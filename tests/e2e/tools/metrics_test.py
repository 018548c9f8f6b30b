#!/usr/bin/python3
"""/metrics as Prometheus reads it, the page that documents it, alarms and dashboard, and
`quorate doctor`, which says in words what is wrong."""
import contextlib
import json
import os
import re
import signal
import struct
import urllib.parse
import urllib.request

import yaml

import e2e_path  # noqa: F401
from harness import (QUORATE, ROOT, Dev, Process, Resp, case, contains, equal, expect,
                     free_base_port, http_get, main, need, new_directory, run, wait_until)
from helpers.doctor import wrong_findings

dev = Dev(3, options=["--no-restart"])
SAMPLE = re.compile(r'([a-z0-9_]+)(?:\{((?:[a-z]+="[^"\n]*",?)*)\})? (-?[\d.e+-]+)')


def page(node):
    """{(name, labels): value}, and {family: type}. Every line must be what the format allows."""
    status, _, body = http_get(dev.http(node), "/metrics")
    equal(status, 200)
    samples, families, current = {}, {}, None
    for line in body.decode().split("\n")[:-1]:
        if line.startswith("# HELP "):
            current = line.split()[2]
            expect(current not in families, f"{current} twice")
        elif line.startswith("# TYPE "):
            equal(line.split()[2], current)
            families[current] = line.split()[3]
        else:
            found = SAMPLE.fullmatch(line)
            expect(found, line)
            expect(found.group(1).startswith(current), f"{line} under {current}")
            expect(found.group(1, 2) not in samples, f"{line} twice")
            samples[found.group(1, 2)] = float(found.group(3))
    return samples, families


def doctor(*wrong):
    """Its report once just these (node, check) are wrong, as an election is for a moment."""
    def report():
        code, out, err = run([QUORATE, "doctor", "--http", f"127.0.0.1:{dev.http(1)}", "-o",
                              "json"])
        if sorted((each["node"] or 0, each["check"]) for each in wrong_findings(out)) != [*wrong]:
            raise ValueError(out)
        told = json.loads(out)
        found = any(finding["result"] == "wrong" for finding in told["findings"])
        equal(code, 1 if found else 0, out + err)
        contains(told["verdict"], "Something is wrong" if found else "Nothing is wrong")
        return told
    return wait_until(report, 30, f"the doctor finds {wrong}")


@case("requests are counted and timed, by operation and level")
def requests():
    dev.start()
    with Resp(dev.resp(1)) as connection:
        for number in range(20):
            connection.ok("SET", f"k{number}", "v")
        connection.ok("GET", "k1", "LEVEL", "local")
    equal(http_get(dev.http(1), "/v1/default/k1")[0], 200)
    samples, families = page(1)
    equal(families["quorate_request_seconds"], "histogram")
    equal(samples["quorate_request_seconds_count", 'op="set",level="linearizable"'], 20)
    equal(samples["quorate_request_seconds_count", 'op="get",level="local"'], 1)
    equal(samples["quorate_request_seconds_count", 'op="get",level="linearizable"'], 1)
    steps = [value for (name, labels), value in samples.items()
             if name == "quorate_request_seconds_bucket" and labels.startswith('op="set"')]
    expect(steps == sorted(steps) and steps[-1] == 20, str(steps))
    expect(samples["quorate_log_write_seconds_count", None] > 0, "the log is timed")
    expect(samples["quorate_commands_total", None] >= 21, "commands are counted")


@case("errors are counted by their first word, whoever is told of them")
def errors():
    with Resp(dev.resp(1)) as connection:
        connection.ok("RPUSH", "list", "a")
        contains(str(connection.command("GET", "list")), "WRONGTYPE")
        contains(str(connection.command("INCR", "k1")), "ERR")
    expect(http_get(dev.http(1), "/v1/default/list")[0] >= 400, "HTTP says so, too")
    samples, _ = page(1)
    equal(samples["quorate_errors_total", 'error="WRONGTYPE"'], 2)
    equal(samples["quorate_errors_total", 'error="other"'], 1)
    equal(samples["quorate_errors_total", 'error="BUSY"'], 0)


@case("the reference has every metric, and no other")
def reference():
    text = (ROOT / "docs" / "reference" / "metrics.md").read_text()
    documented = dict(re.findall(r"^\| `(\w+)` \| (\w+) \|", text, re.M))
    equal(documented, page(1)[1])


def alarms():
    """[(expression, text that names labels)] of packaging/alerts.yml."""
    rules = yaml.safe_load((ROOT / "packaging" / "alerts.yml").read_text())["groups"][0]["rules"]
    return [(rule["expr"], rule["annotations"]["summary"]) for rule in rules]


def panels():
    """The same of the dashboard, whose variables are filled in."""
    board = json.loads((ROOT / "packaging" / "grafana-dashboard.json").read_text())
    found = [(target["expr"], target["legendFormat"])
             for panel in board["panels"] for target in panel.get("targets", [])]
    found += [(note["expr"], note["titleFormat"]) for note in board["annotations"]["list"]]
    return [(expression.replace("$instance", ".*").replace("$__rate_interval", "10s"), text)
            for expression, text in found]


def make_leaderless():
    """A keyspace whose metrics are only there when there is one."""
    run([QUORATE, "keyspace", "create", "merging", "--engine", "leaderless", "--quota", "1G",
         "--http", f"127.0.0.1:{dev.http(1)}"])
    wait_until(lambda: any(name == "quorate_backlog_seconds" for name, _ in page(1)[0]), 20,
               "a backlog is told of")


@case("applying is timed, in raft and in leaderless shards")
def applying():
    make_leaderless()
    for path, here in (("/v1/default/applied", "local"), ("/v1/merging/applied", "one")):
        before = page(1)[0]
        for value in (b"%d" % i for i in range(10)):
            equal(http_get(dev.http(1), path, method="PUT", body=value)[0], 200)
            wait_until(lambda: http_get(dev.http(1), f"{path}?level={here}")[2] == value, 10,
                       "node 1 has applied it")
        after = page(1)[0]
        count, seconds = (after[name, None] - before[name, None]
                          for name in ("quorate_apply_seconds_count", "quorate_apply_seconds_sum"))
        expect(count >= 10 and seconds > 0, f"{path}: {count} batches in {seconds} s")


def samples_of_cluster():
    """Of all nodes, as Prometheus sees them: only a node that leads a shard reports lag."""
    samples = [sample for node in dev.all_nodes() for sample in page(node)[0]]
    return samples if any(name == "quorate_peer_lag_entries" for name, _ in samples) else None


@contextlib.contextmanager
def registered_archive():
    """The lag has samples only while the cluster has an archive."""
    url = f"http://127.0.0.1:{dev.http(1)}/v1/cluster/archives/test"
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
    report = urllib.request.Request(url, struct.pack("<BQQ", 1, 60000, 0),
                                    {"Content-Type": "application/octet-stream"}, method="PUT")
    opener.open(report, timeout=20).close()
    yield
    opener.open(urllib.request.Request(url, method="DELETE"), timeout=20).close()


@case("alarms and dashboard use metrics and labels that there are, and no others")
def used():
    make_leaderless()
    # These have samples only during a fault or an import, or with a keyspace setting.
    labels = {"quorate_refill_snapshot_attempts": {"shard", "node", "state"},
              "quorate_shard_time_ahead_seconds": {"shard"},
              "quorate_shard_ids_refused_from_seconds": {"shard"},
              "quorate_keyspace_live_bytes": {"keyspace"},
              "quorate_keyspace_out_of_memory": {"keyspace"},
              "quorate_keyspace_spans_zones": {"keyspace"},
              "quorate_keyspace_expiry_held": {"keyspace"}}
    expect(set(labels) <= set(page(1)[1]), "they are declared")
    with registered_archive():
        samples = wait_until(samples_of_cluster, 20, "a leader reports its followers' lag")
    for name, text in samples:
        labels.setdefault(name, set()).update(re.findall(r"(\w+)=", text or ""))
    expressions = alarms() + panels()
    for name in ("keyspace_size_bytes", "keyspace_quota_bytes", "backup_timestamp_seconds",
                 "archive_lag_seconds"):
        expect(any(name in expression for expression, _ in panels()), f"no panel shows {name}")
    expect(len(expressions) > 40, "all of them were found")
    for expression, text in expressions:
        names = re.findall(r"\b(?:quorate|process)_\w+", expression)
        if any(name.startswith("quorate_tls_") for name in names):
            continue  # This cluster has no TLS; alerts_test.py holds them against the reference.
        expect(names and set(names) <= set(labels), f"no such metric: {expression}")
        known = {"job", "instance"}.union(*(labels[name] for name in names))
        for name, chosen in re.findall(r"\b(quorate_\w+|process_\w+)\{([^}]*)\}", expression):
            wrong = set(re.findall(r"(\w+) *[=!]", chosen)) - labels[name] - {"instance"}
            expect(not wrong, f"{name} has no {wrong}: {expression}")
        grouped = re.findall(r"\bby \(([^)]*)\)", expression)
        kept = {word.strip() for group in grouped for word in group.split(",")}
        expect(kept <= known, f"no such label: {expression}")
        kept = kept if grouped else known
        kept = kept | set(re.findall(r'count_values\("(\w+)"', expression))
        shown = set(re.findall(r"\{\{ *(?:\$labels\.)?(\w+) *\}\}", text))
        expect(shown <= kept, f"{shown - kept} is not left of {expression}")


@case("each check that the doctor can find wrong has a shipped alert")
def alert_for_each_check():
    shipped = set(re.findall(r"alert: Quorate(\w+)", (ROOT / "packaging/alerts.yml").read_text()))
    table = (ROOT / "docs/reference/cli.md").read_text().split("| check | is wrong when |")[1]
    listed = set()
    for row in table.split("\n\n")[0].splitlines()[2:]:
        _, checks, when, alerts, _ = row.split("|")
        names = set(re.findall(r"\w+", alerts))
        expect(when.startswith(" never") or names and names <= shipped, row)
        listed.update(re.findall(r"[\w-]+", checks) if names else ())
    source = "".join(path.read_text() for path in (ROOT / "src/cli/admin/doctor").glob("*.c"))
    failing = set(re.findall(r'"([\w-]+)",[^,"]*\bDOCTOR_WRONG\b', source))
    expect(len(failing) > 10 and failing <= listed, f"no alert for {failing - listed}")


def is_up(port):
    with contextlib.suppress(OSError):
        return http_get(port, "/-/ready")[0] == 200
    return False


@case("Prometheus takes all of that, and finds data for every panel", long_only=True)
def prometheus():
    need("prometheus")
    make_leaderless()
    port, directory = free_base_port(1), new_directory()
    (directory / "prometheus.yml").write_text(json.dumps({
        "global": {"scrape_interval": "1s"},
        "rule_files": [str(ROOT / "packaging" / "alerts.yml")],
        "scrape_configs": [{"job_name": "quorate", "static_configs": [
            {"targets": [f"127.0.0.1:{dev.http(node)}" for node in dev.all_nodes()]}]}]}))
    Process(["prometheus", f"--config.file={directory}/prometheus.yml",
             f"--storage.tsdb.path={directory}/data", f"--web.listen-address=127.0.0.1:{port}"],
            directory, "prometheus")

    def ask(path):
        status, _, body = http_get(port, path)
        return json.loads(body)["data"] if status == 200 else {}

    def data(expression):
        return ask("/api/v1/query?" + urllib.parse.urlencode({"query": expression})).get("result")

    code, out, err = run([QUORATE, "backup", directory / "backup", "--http",
                          f"127.0.0.1:{dev.http(1)}"])
    equal(code, 0, out + err)
    with Resp(dev.resp(1)) as connection, registered_archive():
        def scraped():
            connection.ok("SET", "a", "b")
            return data("quorate_info") and data("rate(quorate_info[5s])")
        wait_until(lambda: is_up(port) and scraped(), 30, "all is scraped")
        for expression, _ in panels():
            connection.ok("SET", "a", "b")
            wait_until(lambda: scraped() and data(expression), 15, f"data for {expression}")
    rules = ask("/api/v1/rules")["groups"][0]["rules"]
    equal(len(rules), len(alarms()))
    code, out, err = run([need("promtool"), "check", "metrics"],
                         stdin=http_get(dev.http(1), "/metrics")[2])
    equal(code, 0, out + err)


@case("the doctor finds nothing wrong with a cluster that is well, and a node that is gone")
def well_and_ill():
    told = doctor()
    equal({finding["result"] for finding in told["findings"]} - {"note", "wrong"}, {"fine"})
    equal(len({finding["node"] for finding in told["findings"]} - {None}), 3)
    brief, whole = (run([QUORATE, "doctor", "--http", f"127.0.0.1:{dev.http(1)}", *flags])[1]
                    for flags in ((), ("--all",)))
    expect(not re.search("^fine", brief, re.M) and re.search("^fine", whole, re.M), brief + whole)
    contains(brief, " checks passed; --all shows them\n")
    os.kill(dev.pid_of(3), signal.SIGKILL)
    told = doctor((3, "answers"), (3, "peers"))
    contains(next(finding["text"] for finding in told["findings"]
                  if (finding["node"], finding["check"]) == (3, "answers")), "start it")
    equal(run([QUORATE, "doctor", "--http", "127.0.0.1:1"])[0], 1)


main()
