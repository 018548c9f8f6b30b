#!/usr/bin/python3
"""The web console in Chromium, against one cluster of `quorate dev`. The cases build on each other.

What needs no browser is in console_api_test.py, and times are in tests/bench/console.py.
"""
# takes: 70 s
import base64
import functools
import json
import random

import e2e_path  # noqa: F401
from harness import Dev, Resp, case, equal, expect, http_get, main, resp, wait_until
from helpers.console_driver import Browser

MARKUP = "<img src=x onerror=\"document.title='broken'\"><script>alert(1)</script>"
dev = Dev(3, options=["--", "--slow-log-us", "1"])


@functools.cache
def start():
    browser = Browser()
    dev.start()
    with Resp(dev.resp(1)) as client:
        client.command("MSET", *(word for i in range(60) for word in (f"user:{i}", i)))
        client.command("SET", "greeting", "hello", "EX", 3600)
        client.command("SET", "long", "".join(f"{i:08}" for i in range(5000)))
        client.command("SET", "binary", b"\xff\x00a\\b\r\n")
        client.command("SET", MARKUP, MARKUP)
        client.command("HSET", "markup", MARKUP, MARKUP)
        client.command("RPUSH", "list", *["same"] * 60)
        client.command("SADD", "set", *range(60))
        client.command("HSET", "hash", *(word for i in range(60) for word in (i, "v")))
        client.command("ZADD", "zset", *(word for i in range(60) for word in (i, i)))
        for i in range(60):
            client.command("XADD", "stream", f"{i + 1}-0", "n", i)
    browser.open(url(1))
    return browser


def url(node):
    return f"http://127.0.0.1:{dev.http(node)}/"


def ask(*words):
    return resp(dev.resp(1), *words)


def shard_of(keyspace):
    return next(one["id"] for one in dev.status(1)["shards"] if one["keyspace"] == keyspace)


def wait_for_all_nodes(browser):
    wait_until(lambda: all(dev.is_ready(node) for node in dev.all_nodes()), 30, "all are ready")
    browser.look(where=".tools", text="Healthy")


@case("any bytes come back from their text, and the views compute their data rightly")
def codecs():
    pieces = [bytes([byte]) for byte in b"\\x0%aF\"' \n\t\r\0\x7f\x80\xc3\xe2\xed\xf4\xff"]
    pieces += [text.encode() for text in "é€😀\u202e\ufeff\x85"]
    start().bytes_round_trip([
        base64.b64encode(b"".join(random.choices(pieces, k=random.randrange(9)))).decode()
        for _ in range(2000)])
    start().charts_have_gaps()
    start().worst_finding_leads()
    start().users_are_added_up()
    start().timeouts_are_explained()
    start().incidents_are_merged()
    start().list_entries_are_named_by_request()
    start().lab_errors_are_sentences()
    start().prefixes_are_grouped()
    start().unknown_field_ttls_stop_an_edit()
    start().long_replies_are_cut()


@case("every view shows the cluster, passes axe, and fits a phone")
def views():
    browser = start()
    browser.look(text="3/3 nodes.*May still fail1 node")
    browser.every_node_answers(3)
    browser.look(text="Access: the cluster is open")
    browser.look(text="Slow log.*XADD")
    browser.look(where=".charts", text=r"Requests per second\d.*Across shards.*Disk use\d")
    browser.audit(True)
    ask("SET", "<b>large", "x" * 3 * 2**20)
    browser.look(view="usage", text="Largest keys.*<b>large stringdefault3 MiB.*Keyspaces.*default")
    browser.look(text=r"UserConnectionsRequests.*Refuseddefault\d")
    browser.audit(True)
    ask("DEL", "<b>large")
    browser.look(view="topology", text="slots 0–1023")
    browser.cells(kind="leader", count=16)
    equal(browser.locate("user:42")[0], str(ask("CLUSTER", "KEYSLOT", "user:42")))
    browser.audit(True)
    browser.look(view="raft", text="won term")
    browser.audit(True)
    browser.look(view="keys?key=zset", text="60 members.*3 of 3 agree")
    browser.audit(True)
    browser.set_up_lab()
    browser.audit(True)
    equal(browser.hosts_requested(), ["127.0.0.1"])


@case("an administrator gives a keyspace a quota and an eviction policy, and removes them")
def eviction():
    def settings():
        (keyspace,) = [each for each in dev.status(1)["keyspaces"] if each["name"] == "default"]
        return keyspace.get("quota"), keyspace.get("eviction")

    browser = start()
    browser.set_eviction(keyspace="default", quota="much", policy="volatile-ttl", error="512M")
    browser.set_eviction(keyspace="default", quota="0", policy="volatile-ttl",
                         error="Enter one, or choose noeviction")
    sizes = {"512": 512, "7 b": 7, "0.5G": 1 << 29, " .3 mib": 314572, "2Gi": 2 << 30,
             "1PB": 1 << 50, "1.5": None, "1.5B": None, "1.G": None, "-1": None, "1iB": None}
    equal(browser.parse_quotas(list(sizes)), list(sizes.values()))
    browser.set_eviction(keyspace="default", quota="1.0G", policy="volatile-ttl")
    browser.look(text=r"Quotas and eviction.*default1 GiBvolatile-ttl [\d.]+ [KM]iB0")
    equal(settings(), (1 << 30, "volatile-ttl"))
    browser.set_eviction(keyspace="default", quota="512", policy="volatile-ttl",
                         warning=r"holds about .*iB.* 512 B it deletes about \d+ B.*and refuses")
    browser.look(view="overview", where=".verdict", text="Cache full.*default is.*OOM")
    browser.set_eviction(keyspace="default", quota="512", policy="noeviction",
                         warning="refuses writes that add data")
    browser.look(text="Quotas and eviction.*default512 B Full")
    browser.look(view="overview", where=".verdict", text="Keyspace full.*default is.*NOSPACE")
    browser.set_eviction(keyspace="default", quota="0", policy="noeviction")
    wait_until(lambda: settings() == (None, None), 30, "the policy is gone")
    wait_for_all_nodes(browser)
    ask("SET", "greeting", "hello", "EX", 3600)  # The policy has evicted this key.
    equal(ask("GET", "greeting"), b"hello")
    browser.look(view="usage", text=r"Hit ratios.*default\d+\.\d %\d")


@case("a search finds all keys, and every type is read to its end in pages", long_only=True)
def paging():
    browser = start()
    equal(sorted(browser.find_all("user:*")), sorted(f"user:{i}" for i in range(60)))
    for key in ("list", "set", "hash", "zset"):
        equal(sorted(map(int, browser.read_elements(key))), list(range(60)), key)
    equal(browser.read_elements("stream"), [f"{i + 1}-0" for i in range(60)])
    equal(browser.read_string("long").encode(), ask("GET", "long"))


@case("keys are created, edited and deleted, and an edit changes no other byte", long_only=True)
def editing():
    change = start().change
    change(key="binary", opens="Edit value", action="Save")
    equal(ask("GET", "binary"), b"\xff\x00a\\b\r\n")
    change(key="binary", opens="Set TTL", action="Save", fields={"Seconds": "-1"}, error="positive")
    change(key="binary", opens="Set TTL", action="Save", fields={"Seconds": "5000"})
    expect(4000 < ask("TTL", "binary") <= 5000)
    change(key="list", opens="Edit 1", action="Save", fields={"Element": "other"})
    change(key="list", opens="Remove 2", action="Remove")
    equal((ask("LRANGE", "list", 0, 2), ask("LLEN", "list")), ([b"same", b"other", b"same"], 59))
    change(key="zset", opens="Edit 3", action="Save", fields={"Score": "x"}, error="float")
    change(key="set", opens="Delete key", action="Delete")
    start().look(where=".detail:focus", text="This key does not exist")
    equal(ask("EXISTS", "set"), 0)
    start().create(type="zset", fields={"Key": "scores", "Member": "ann", "Score": "7"})
    equal(ask("ZSCORE", "scores", "ann"), b"7")
    change(key="probe", keyspace="lab-leaderless", opens="Set TTL", action="Save",
           fields={"Seconds": "5000"})
    start().look(text="TTL1 h 23 min")
    for keyspace, seconds in (("lab-leaderless", ""), ("default", ""), ("default", "60")):
        dialog = {"key": f"brief{seconds}", "keyspace": keyspace, "opens": "Set TTL",
                  "fields": {"Seconds": seconds}}
        with Resp(dev.resp(1)) as client:
            client.ok("SELECT", keyspace)
            client.ok("SET", dialog["key"], "v")
            start().open_dialog(**dialog)
            equal(client.command("DEL", dialog["key"]), 1)
            start().submit_dialog(**dialog, action="Save", error="Somebody else")


@case("an edit neither overwrites a newer value nor revives a deleted one")
def stale_edit():
    browser = start()
    ask("HSET", "account[1]", "balance", 100)
    ask("ZADD", "ranks", 3.3, "ann", 4, "bob")
    balance = {"key": "account[1]", "opens": "Edit balance", "fields": {"Value": "101"}}
    for dialog, meanwhile, read, wanted in (
            (balance, ("HSET", "account[1]", "balance", 250), ("HGET", "account[1]", "balance"),
             b"250"),
            ({"key": "ranks", "opens": "Edit ann"}, ("ZREM", "ranks", "ann"), ("ZCARD", "ranks"),
             1)):
        browser.open_dialog(**dialog)
        ask(*meanwhile)
        browser.submit_dialog(**dialog, action="Save", error="Somebody else")
        equal(ask(*read), wanted)
    equal(ask("HEXPIRE", "account[1]", 3600, "FIELDS", 1, "balance"), [1])
    browser.change(**balance, action="Save")
    expect(ask("HTTL", "account[1]", "FIELDS", 1, "balance")[0] > 0)
    browser.change(key="account[1]", opens="Add field", action="Add", error="exists already",
                   fields={"Field": "balance", "Value": "0"})
    browser.change(key="ranks", opens="Add member", action="Add",
                   fields={"Member": "cy", "Score": "1"})
    equal(ask("ZSCORE", "ranks", "cy"), b"1")
    equal(ask("HGET", "account[1]", "balance"), b"101")
    equal(browser.find_all("account[1]"), ["account[1]"])
    ask("SET", "json", '{"id":12345678901234567890,"a":[],"t":"{,"}')
    equal(browser.read_string("json"),
          '{\n  "id": 12345678901234567890,\n  "a": [],\n  "t": "{,"\n}')


@case("keys are browsed by prefix, in order, whatever characters the prefix has")
def prefixes():
    start()
    for key in ("a[1]:x/10", "a[1]:x/9", "a[1]:y:lone", "a[1]:z", "a1:other"):
        ask("SET", key, "v")
    equal(start().browse(["a[1]:"]), ["a[1]:x/2 keys", "a[1]:y:lonestring", "a[1]:zstring"])
    equal(start().browse(["a[1]:", "a[1]:x/"]), ["a[1]:x/9string", "a[1]:x/10string"])


@case("the command line prints replies exactly, and runs nothing of what it refuses")
def command_line():
    browser = start()
    exchanges = {r'SET typed "a b\xff"': ["OK"], "GET typed": [r"a b\xff"], "GET none": ["(nil)"],
                 "INCRBY big 9223372036854775807": ["(integer) 9223372036854775807"],
                 "XRANGE stream - + COUNT 1": ["1) 1) 1-0", "   2) 1) n", "      2) 0"],
                 "HVALS markup": [f"1) {MARKUP}"], "PING": ["PONG"]}
    equal(browser.run_commands(lines=list(exchanges)), list(exchanges.values()))
    browser.recalls("PING")
    browser.audit(True)
    browser.refuses_commands(text="DEL typed\nGET O'Brien", error="in line 2, the quote")
    browser.faults = True
    browser.refuses_commands(text="DEL typed\nBLPOP l 0", error="BLPOP: this command can block")
    browser.open(url(1))  # The log of the failed request cannot come after this.
    browser.faults = False
    equal(ask("GET", "typed"), b"a b\xff")


@case("the command line asks before a flush behind Q.WITH, but not for data that reads like one")
def flush_behind_options():
    browser = start()
    browser.run_commands(lines=["q.with level linearizable WITHMETA flushdb EXTRA"],
                         confirms="Delete all keys")
    equal(browser.run_commands(lines=["Q.WITH LEVEL local GET FLUSHDB"]), [["(nil)"]])


@case("the chosen keyspace lasts, and a flush or swap first names its keyspaces and their sizes")
def chosen_keyspace():
    browser = start()
    size = ask("DBSIZE")
    equal(http_get(dev.http(1), "/v1/cluster/keyspaces", "POST",
                   {"Content-Type": "application/json"},
                   json.dumps({"name": "staging", "number": 7, "shards": 1}))[0], 200)
    wait_until(lambda: http_get(dev.http(1), "/v1/staging/a", "PUT", body="1")[0] < 300, 30,
               "the keyspace takes writes")
    browser.open(url(1))
    browser.choose_and_leave(view="keys", keyspace="staging")
    browser.asks_first(line="FLUSHDB", question="undone.Keyspace staging: 1 keyCancel")
    for line in "FLUSHALL", "SWAPDB 0 7":
        browser.asks_first(line=line, question=f"default: {size} keys.*staging: 1 key")
    browser.run_commands(lines=["FLUSHDB"], confirms="Delete all keys")
    equal((ask("DBSIZE"), http_get(dev.http(1), "/v1/staging/a")[0]), (size, 404))
    equal(http_get(dev.http(1), "/v1/cluster/keyspaces/staging", "DELETE")[0], 200)
    browser.open(url(1))
    browser.follow("Keys")
    browser.look(text="No such keyspace")
    browser.look(view="commands?keyspace=default", text="Command in default")


@case("a score is shown and edited in its shortest form, and the keyboard can skip to its key")
def scores():
    browser = start()
    ask("ZADD", "marks", 3.3, "ann", "inf", "bob")
    browser.look(view="keys?key=marks", where=".elements", text=r"ann\s*3\.3\s*Edit.*bob\s*inf")
    browser.skips_to_key()
    browser.change(key="marks", opens="Edit ann", action="Save")
    equal(float(ask("ZSCORE", "marks", "ann")), 3.3)


@case("a key that contains markup stays text")
def markup():
    start().markup_stays_text(markup=MARKUP, hash="markup")
    equal(start().step("policyRefusesMarkup", None)["result"], "TypeError")


@case("a value is found and edited by keyboard alone, and keeps its TTL")
def keyboard():
    start().open(url(1))
    start().edit_by_keyboard(key="greeting", value="typed")
    equal(ask("GET", "greeting"), b"typed")
    expect(ask("TTL", "greeting") > 0)


@case("the leader that served the page is killed: the next one shows, and no write is lost")
def failover():
    browser = start()
    browser.look(view="lab", text="Start writing")
    old = browser.leader(None)
    browser.faults = True
    browser.open_lab_slowly(url(old))
    browser.press("Start writing")
    browser.counters(Acknowledged=3)
    browser.see_from(old)
    browser.fault(action="Kill", node=old, state="killed")
    new = browser.leader(old)
    browser.look(text=f"Node {old} stopped answering")
    browser.see_from(old)  # The notice names the chosen node, not the last one that answered.
    browser.look(text=f"Node {old} stopped answering")
    before = browser.counters(Unknown=1)
    after = browser.counters(Checked=before["Acknowledged"] + 3)
    equal(after["Lost"], 0)
    browser.look(view="overview", text="Degraded.*May still fail0 nodes")
    browser.activity_has(f"^Node {old} became unreachable, seen from node")
    browser.activity_has(f"was elected leader of .*, after node {old}$")
    browser.look(view="topology", text="Nodes by shards")
    browser.cells(kind="down", count=16)
    browser.fault(action="Start", node=old, state="running")
    browser.press("Stop writing")
    wait_for_all_nodes(browser)
    browser.look(view=f"raft?shard={shard_of('lab-raft')}", text=f"Node {new} won term")


@case("the workload counts an acknowledged write that disappears")
def lost_write():
    start()
    keys = json.loads(http_get(dev.http(1), "/v1/lab-raft?prefix=run:&limit=1000")[2])["keys"]
    for key in keys:
        http_get(dev.http(1), f"/v1/lab-raft/{key}", method="DELETE")
    expect(start().counters(Lost=1)["Lost"] <= len(keys))


@case("replicas diverge in a partition, which refuses edits, and converge when it heals",
      long_only=True)
def partition():
    browser = start()
    browser.fault(action="Cut off", node=3, state="cut off")
    browser.see_from(3)
    browser.look(where="[role=alert]", text="No quorum")
    wait_until(lambda: http_get(dev.http(1), "/v1/lab-raft/probe?level=linearizable")[0] == 200,
               30, "the majority has a leader")
    browser.write_probe(engine="raft", node=1, value="majority")
    browser.reads(node=1, answers=["majority"] * 3)
    browser.reads(node=3, answers=["refused", "refused", "apple stale"])
    browser.write_probe(engine="raft", node=3, value="minority", fails=True)
    browser.write_probe(engine="leaderless", node=1, value="left")
    browser.write_probe(engine="leaderless", node=3, value="right")
    browser.reads(node=1, answers=["refused", "left", "refused", "left"])
    browser.reads(node=3, answers=["refused", "refused", "right", "right"])
    browser.look(view="keys?keyspace=lab-leaderless&key=probe",
                 text="copies differ.*left.*left.*right")
    for opens, fields in (("Edit value", {"Value": "edited"}), ("Set TTL", {"Seconds": "600"})):
        browser.change(key="probe", keyspace="lab-leaderless", opens=opens, fields=fields,
                       action="Save", error="could not be checked")
    shard = f"raft?shard={shard_of('lab-leaderless')}"
    browser.look(view=shard, text="Backlog for node 31 write")
    browser.look(view="lab", text="Partition: 1, 2 \\| 3")
    browser.press("Heal")
    browser.reads(node=3, answers=["majority"] * 3)
    browser.look(view="keys?keyspace=lab-leaderless&key=probe",
                 text="3 of 3 agree.*right.*right.*right")
    browser.look(view=shard, text="probeNode 3Node 1left")
    wait_for_all_nodes(browser)


@case("an edit of a leaderless string or field is saved, unless the value has changed")
def leaderless_edit():
    browser = start()
    with Resp(dev.resp(1)) as client:
        client.ok("SELECT", "lab-leaderless")
        client.ok("CLIENT", "LEVEL", "all")
        for write, read, opens in ((("SET", "note"), ("GET", "note"), "Edit value"),
                                   (("HSET", "cart", "figs"), ("HGET", "cart", "figs"),
                                    "Edit figs")):
            dialog = {"key": write[1], "keyspace": "lab-leaderless", "opens": opens,
                      "fields": {"Value": "edited"}}
            client.command(*write, "old")
            browser.change(**dialog, action="Save")
            equal(client.command(*read), b"edited")
            browser.open_dialog(**dialog)
            client.command(*write, "newer")
            browser.submit_dialog(**dialog, action="Save", error="Somebody else")
            equal(client.command(*read), b"newer")


@case("when no node answers the page is stale, and the lab can still resume them", long_only=True)
def stale():
    browser = start()
    for node in dev.all_nodes():
        browser.fault(action="Pause", node=node, state="paused")
    browser.look(text="This page is stale")
    for node in dev.all_nodes():
        browser.fault(action="Resume", node=node, state="running")
    wait_for_all_nodes(browser)


@case("users log in, and a read-only user cannot write")
def users():
    browser = start()
    browser.faults = True  # Requests without a login are refused.
    with Resp(dev.resp(1)) as client:
        client.ok("ACL", "SETUSER", "root", "on", ">secret", "~*", "+@all")
        client.ok("ACL", "SETUSER", "reader", "on", ">pässword", "~user:*", "+@read")
        client.command("ACL", "SETUSER", "default", "off")
    browser.look(text="Log in to Quorate")
    browser.open(url(1))
    browser.log_in(user="reader", password="wrong", error="username-password")
    browser.audit(False)
    browser.log_in(user="reader", password="pässword")
    browser.look(where=".keys", text="user:")
    browser.look(view="keys?key=user:7", text="Typestring")
    expect(browser.cannot_write("user:7")["results"][0]["error"].startswith("NOPERM"))
    browser.look(view="keys?key=greeting", text="NOPERM")
    read, write, admin = browser.run_commands(lines=["GET user:7", "FLUSHDB", "ACL LIST"],
                                              confirms="Delete all keys")
    equal((read, write[0][:14], admin[0][:14]), (["7"], "(error) NOPERM", "(error) NOPERM"))
    browser.look(view="overview", text="No permission")
    browser.log_out("reader")
    browser.log_in(user="root", password="secret")
    browser.every_node_answers(3)
    browser.look(view="keys?key=user:7", where=".value-box", text="^7$")


if __name__ == "__main__":
    main()
