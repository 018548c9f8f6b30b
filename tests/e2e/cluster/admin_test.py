#!/usr/bin/python3
"""Administration: `quorate keyspace` and `quorate member` on four real nodes, and refusals."""
# time limit: 300 s
import json
import random
import re
import time

import e2e_path  # noqa: F401
from harness import (QUORATE, READY_LIMIT_S, ROOT, Resp, Serve, case, contains, equal, expect,
                     http_get, limits_case, main, new_directory, record_limit, resp, run, settled,
                     wait_until)

cluster = Serve(4, options=["--shards", "4"])


def quorate(*words, node=1, limit_s=60):
    """(exit code, stdout, stderr) of an administration command asked at a node."""
    return run([QUORATE, *words, "--http", f"127.0.0.1:{cluster.http(node)}"], limit_s=limit_s)


def fine(*words, node=1):
    code, out, err = quorate(*words, node=node)
    equal(code, 0, f"{words}: {err}")
    return out


def refused(*words, node=1, code=1):
    """The error text of a command that must fail, and say so."""
    got, out, err = quorate(*words, node=node)
    equal(got, code, f"{words}: {out} {err}")
    expect(err.startswith("quorate "), err)
    return err


def members(node=1):
    return {each["number"]: each for each in json.loads(fine("member", "list", "-o", "json",
                                                             node=node))}


def keys_are_there(node):
    for i in range(50):
        equal(settled(cluster.resp(node), "GET", f"key{i}"), b"value")


@case("four nodes form a cluster, and every one of them lists the same members")
def forms():
    cluster.start_all()
    for i in range(50):
        equal(settled(cluster.resp(1 + i % 4), "SET", f"key{i}", "value"), "OK")
    for node in cluster.all_nodes():
        listed = members(node)
        equal(sorted(listed), [1, 2, 3, 4])
        equal({each["state"] for each in listed.values()}, {"normal"})
    wait_until(lambda: all(each["alive"] for each in members().values()), 10, "all are alive")
    table = fine("member", "list").splitlines()
    equal(table[0].split()[:3], ["node", "state", "peer"])
    equal(len(table), 5)
    plain = [line.split("\t") for line in fine("member", "list", "-o", "plain").splitlines()]
    equal([line[0] for line in plain], ["1", "2", "3", "4"])
    equal({len(line) for line in plain}, {6})


@case("a keyspace is created at one node, seen at all, and selected by its number")
def create():
    out = fine("keyspace", "create", "carts", "--rf", "2", "--shards", "3", "--number", "1",
               "--floor", "local", "--value-size-max", "1M", "-o", "json", node=3)
    made = json.loads(out)
    equal((made["name"], made["number"], made["rf"], made["shards"], made["value_size_max"]),
          ("carts", 1, 2, 3, 1048576))
    for node in cluster.all_nodes():
        wait_until(lambda node=node: "carts" in fine("keyspace", "list", node=node), 5,
                   f"node {node} knows it")
    fine("keyspace", "create", "names", "--placement", "ranges", "--split", "h", "--split", "q")
    listed = [line.split("\t") for line in fine("keyspace", "list", "-o", "plain").splitlines()]
    equal([(line[0], line[4], line[5]) for line in listed],
          [("default", "slots", "4"), ("carts", "slots", "3"), ("names", "ranges", "3")])


@case("keyspace list shows the size of writes at once, before any flush")
def sizes():
    def size():
        words = ["keyspace", "list", "-o", "json", "--http", f"127.0.0.1:{alone.http(1)}"]
        return json.loads(run([QUORATE, *words])[1])[0]["size_bytes"]

    with Serve(1) as alone:
        alone.start_all()
        with Resp(alone.resp(1)) as client:
            for count in 1, 2, 3:
                client.ok("SET", count, random.randbytes(100000))
                expect(any(size() >= count * 100000 for _ in range(10)), "the size is old")


@case("alter accepts the flags that it cannot change, but does not offer them")
def unlisted_flags():
    help_text = run([QUORATE, "keyspace", "alter", "--help"])[1]
    (completions,) = [line for line in run([QUORATE, "completion", "bash"])[1].splitlines()
                      if "'keyspace alter') words=" in line]
    fish = "\n".join(line for line in run([QUORATE, "completion", "fish"])[1].splitlines()
                     if "from alter" in line).replace(" -l ", " --")
    manual = run([QUORATE, "manual"])[1].replace("\\-", "-")
    section = next(part for part in manual.split(".SS") if "--rename" in part)
    for text in (help_text, completions, fish, section):
        contains(text, "--rename")
        expect("--placement" not in text and "--virtual-nodes" not in text, text)
    expect("did you mean" not in refused("keyspace", "alter", "carts", "--placemen", code=2))
    contains(refused("keyspace", "alter", "carts", "--placement", "slots", code=2), "--placement")


@case("a mistyped command or flag, or another word for it, gets a suggestion")
def suggestions():
    meant = {"keyspace delete": "drop", "keyspace add": "create", "keyspace set": "alter",
             "keyspace ls": "list", "user add": "set", "user create": "set", "user rm": "delete",
             "member delete": "remove", "member join": "add", "--verison": "--version",
             "--hlep": "--help", "hlep": "help", "--data-dri=x": "--data-dir", "stauts": "status",
             "--status": "status", "set": "put", "keyspace --hlep": "--help",
             "keyspace list --hlep": "--help", "get --db 1": "--keyspace", "fly": None,
             "user fly": None}
    said = {}
    for line in meant:
        code, _, err = run([QUORATE, *line.split()])
        equal(code, 2, line)
        said[line] = err.partition("(did you mean ")[2].partition("?)")[0] or None
    equal({line: word for line, word in said.items() if word != meant[line]}, {})


@case("a flag or setting of Redis is refused with its equivalent, and without its value")
def redis_flags():
    equivalents = {"requirepass": "--admin-password-file", "port": "--listener",
                   "maxmemory": "--memory", "maxmemory-policy": "--eviction", "dir": "--data-dir",
                   "appendonly": "leave it out", "save": "quorate backup", "slaveof": "--join",
                   "protected-mode": "--insecure", "loglevel": "--log-level"}
    file = new_directory() / "redis.conf"
    for name, equivalent in equivalents.items():
        file.write_text(f"{name} hunter2\n")
        for words in ([f"--{name}", "hunter2"], [f"--{name}=hunter2"], ["--config", file],
                      ["serve", "--check-config", f"--{name}", "hunter2"]):
            code, _, err = run([QUORATE, *words])
            equal(code, 2, err)
            contains(err, equivalent)
            expect("of Redis; " in err and "hunter2" not in err, err)
    contains(run([QUORATE, "redis-server", "--port", "1"])[2], "write `serve`")
    for words in (["serve", "--maxmem"], ["status", "--port", "1"]):
        contains(run([QUORATE, *words])[2], "unknown flag")


@case("the advice for settings of Redis names only flags that exist")
def redis_advice():
    named = re.findall(r"--[a-z-]+", (ROOT / "src/server/config/redis_settings.c").read_text())
    helps = "".join(run([QUORATE, *words.split(), "--help"])[1]
                    for words in ("serve", "keyspace alter", "user set"))
    expect(named)
    equal(set(named) - set(re.findall(r"--[a-z-]+", helps)), set())


@case("what cannot be is refused with a sentence, and exit code 1")
def refusals():
    contains(refused("keyspace", "create", "carts"), "keyspace carts exists already")
    contains(refused("keyspace", "create", "x", "--number", "1"), "number 1 is that of keyspace")
    contains(refused("keyspace", "create", "cluster"), "is not a name for a keyspace")
    contains(refused("keyspace", "create", "x", "--rf", "7"), "7 replicas need as many nodes")
    contains(refused("keyspace", "create", "x", "--rf", "9"), "rf must be a number from 1 to 7")
    contains(refused("keyspace", "create", "x", "--placement", "full", "--shards", "2"),
             "placement full has exactly one shard")
    contains(refused("keyspace", "create", "x", "--level", "local", "--floor", "linearizable"),
             "is below the floor")
    contains(refused("keyspace", "create", "x", "--split", "b", "--split", "a"), "must ascend")
    contains(refused("keyspace", "alter", "nosuch", "--rf", "1"), "there is no keyspace")
    contains(refused("keyspace", "drop", "nosuch"), "there is no keyspace")
    contains(refused("keyspace", "drop", "default", "--force"), "connections begin in it")
    contains(refused("member", "drain", "9"), "there is no node 9")
    contains(refused("member", "drain", "9", "--undo"), "there is no node 9")
    contains(refused("member", "remove", "1"), "ask another one by --http")
    equal(len(fine("keyspace", "list", "-o", "plain").splitlines()), 3, "keyspaces")


@case("wrong usage is exit code 2 and names the flag")
def usage():
    for words, part in ((("member",), "usage"), (("member", "nosuch"), "unknown command"),
                        (("stauts",), "mean status?"), (("set", "k", "v"), "mean put?"),
                        (("member", "dran"), "mean drain?"), (("xyz",), "'xyz'; `quorate help`"),
                        (("get", "k", "--ulr", "x"), "mean --url?"),
                        (("put", "k", "v", "--ttl", "5"), "mean --expires-ms?"),
                        (("serve", "--data_dir", "x"), "mean --data-dir?"),
                        (("put", "n", "-5"), "put -- before"),
                        (("serve", "quorate.conf"), "follows --config"),
                        (("member", "drain"), "say N"),
                        (("member", "drain", "x"), "not the number"),
                        (("member", "replace", "1"), "say N HOST:PORT"),
                        (("keyspace", "create"), "say NAME"),
                        (("keyspace", "create", "a", "b"), "unexpected 'b'"),
                        (("keyspace", "create", "a", "--rf", "some"), "--rf"),
                        (("keyspace", "create", "a", "--shards", "4097"), "--shards"),
                        (("keyspace", "alter", "a"), "give at least one setting")):
        code, out, err = run([QUORATE, *words])
        equal(code, 2, f"{words}: {out} {err}")
        contains(err, part)
    for words in (("member", "--help"), ("member", "drain", "--help"), ("keyspace", "--help"),
                  ("help", "keyspace"), ("keyspace", "create", "--help")):
        code, out, _ = run([QUORATE, *words])
        equal(code, 0, words)
        contains(out, "examples:")
    code, _, err = run([QUORATE, "member", "list", "--http", "127.0.0.1:1"])
    equal(code, 1)
    contains(err, "127.0.0.1:1")


@case("HTTP names the bad field, wants JSON, and tells pages and methods apart")
def http():
    def ask(method, path, body=None, kind="application/json"):
        code, headers, text = http_get(cluster.http(2), f"/v1/cluster{path}", method=method,
                                       body=body, headers={"Content-Type": kind})
        return code, json.loads(text), headers
    code, document, _ = ask("GET", "")
    equal((code, len(document["nodes"]), len(document["shards"])), (200, 4, 10))
    for body in ('{"rf":', '{"name":"x","rf":"two"}', '{"name":"x","colour":"red"}', "[]"):
        code, document, _ = ask("POST", "/keyspaces", body)
        equal((code, document["error"]), (400, "bad_field"), body)
    contains(document["message"], "JSON object")
    equal(ask("POST", "/keyspaces", '{"name":"x"}', "text/plain")[0], 415)
    equal(ask("POST", "/keyspaces", "x" * 70000)[0], 413)
    equal(ask("POST", "/nodes/x/drain")[0], 404)
    equal(ask("POST", "/nodes/9/drain")[0], 409)
    code, _, headers = ask("PUT", "/keyspaces/carts")
    equal((code, headers["Allow"]), (405, "PATCH, DELETE"))


@case("a keyspace is altered, and dropped only when it is empty or forced")
def alter_and_drop():
    altered = json.loads(fine("keyspace", "alter", "carts", "--rf", "3", "--level", "local",
                              "--number", "none", "-o", "json"))
    equal((altered["rf"], altered["level"], altered["number"]), (3, "local", None))
    fine("keyspace", "alter", "carts", "--number", "1", "--level", "linearizable")
    fine("keyspace", "alter", "carts", "--rename", "baskets")
    contains(refused("keyspace", "drop", "carts"), "there is no keyspace")
    fine("keyspace", "drop", "names", node=2)
    wait_until(lambda: "names" not in fine("keyspace", "list"), 5, "it is gone everywhere")
    contains(fine("keyspace", "drop", "baskets", "--force"), "keyspace baskets is dropped")


@case("a node is drained: it holds nothing and stays, and gets replicas again after --undo")
def drain():
    fine("keyspace", "alter", "default", "--rf", "3")
    code, out, err = quorate("member", "drain", "2")
    equal(code, 0, err)
    contains(out, "of 3 voters live now, 3 of 3 after the change")
    contains(err, "holds replicas of 0 groups")
    two = members()[2]
    equal((two["state"], two["load"], two["alive"]), ("draining", 0, True))
    contains(fine("status"), "draining")
    keys_are_there(2)
    contains(fine("member", "drain", "2", "--undo", node=4), "is normal again")
    wait_until(lambda: members()[2]["load"] > 0, READY_LIMIT_S, "node 2 holds something again")


@case("a node is removed while it lives: what it held is elsewhere, and its number is gone")
def remove():
    out = json.loads(fine("member", "remove", "4", "-o", "json"))
    equal((out["node"], out["result"]), (4, "is removing"))
    expect(all(2 * row["live_after"] > row["voters_after"] for row in out["quorum"]), out)
    equal(sorted(members()), [1, 2, 3])
    cluster.processes[4].kill()
    keys_are_there(3)
    contains(refused("member", "remove", "4"), "there is no node 4")
    equal(sorted(members(2)), [1, 2, 3])


@case("the third of three nodes is not removed: its keyspace would lack a replica")
def too_few():
    error = refused("member", "remove", "3")
    contains(error, "keyspace default keeps 3 replicas, and only 2 nodes would be left")
    contains(error, "quorate member replace")
    contains(refused("member", "drain", "2", node=3), "cannot be drained")


@case("with one node down the live ones are not removed, unless forced, and then the map refuses")
def wrong_one():
    cluster.processes[3].kill()
    wait_until(lambda: not members()[3]["alive"], 15, "node 3 is known to be dead")
    error = refused("member", "remove", "2")
    contains(error, "not done: ")
    contains(error, f"3 (127.0.0.1:{cluster.peer(3)})")
    contains(error, "--force")
    error = refused("member", "remove", "2", "--force")
    contains(error, "forced although: ")
    contains(error, "only 2 nodes would be left")
    equal({each["state"] for each in members().values()}, {"normal"})


@case("without a majority of the map's voters a change is refused, and they are named")
def no_quorum():
    cluster.processes[2].kill()
    wait_until(lambda: not members()[2]["alive"], 15, "node 2 is known to be dead")
    began = time.monotonic()
    error = refused("keyspace", "create", "late")
    record_limit("seconds until the refusal", time.monotonic() - began, 7)
    for node in (2, 3):
        contains(error, f"{node} (127.0.0.1:{cluster.peer(node)})")
    contains(refused("member", "drain", "3"), "no majority")
    equal(sorted(members()), [1, 2, 3], "the map is still there to be read")


@case("when they are back, changes are made again")
def back():
    cluster.start(2)
    cluster.start(3)
    cluster.wait_ready([1, 2, 3])
    wait_until(lambda: quorate("keyspace", "create", "later", "--rf", "1")[0] == 0, 20, "a change")
    keys_are_there(1)
    equal(resp(cluster.resp(1), "PING"), "PONG")


limits_case("a change that lacks a majority is refused after about 5 s")

if __name__ == "__main__":
    main()
