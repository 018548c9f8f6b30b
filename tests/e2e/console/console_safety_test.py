#!/usr/bin/python3
"""The web console in Chromium never leads an operator to lose data: its dialogs announce what will
happen, act on what the address names, and survive lost replies and other writers."""
# takes: 70 s
import functools
import json
import re

import e2e_path  # noqa: F401
from harness import Resp, Serve, case, contains, encode, equal, expect, http_get, main, wait_until
from helpers.console_driver import Browser

MIB = 2**20
JSON = {"Content-Type": "application/json"}
server = Serve(3, options=["--shards", 2])


def call(method, path, value):
    status, _, body = http_get(server.http(1), f"/v1/cluster/keyspaces{path}", method, JSON,
                               json.dumps(value), limit_s=60)
    equal(status, 200, body)
    return json.loads(body)


def ask(keyspace, *words):
    with Resp(server.resp(1)) as client:
        client.ok("SELECT", keyspace)
        return client.command(*words)


def create(name, **settings):
    call("POST", "", {"name": name, "shards": 2, **settings})
    wait_until(lambda: ask(name, "DBSIZE") == 0, 30, f"{name} is served")


def fill(keyspace, commands):
    with Resp(server.resp(1)) as client:
        client.ok("SELECT", keyspace)
        client.send(b"".join(encode(*words) for words in commands))
        equal([reply for reply in (client.read() for _ in commands)
               if isinstance(reply, Exception)], [])


def rule_of(name):
    (keyspace,) = [each for each in server.status(1)["keyspaces"] if each["name"] == name]
    return keyspace.get("quota"), keyspace.get("eviction")


@functools.cache
def launch():
    browser = Browser()
    browser.faults = True
    server.start_all()
    create("staging")
    create("carts", engine="leaderless")
    return browser


def start(view=""):
    browser = launch()
    browser.open(f"http://127.0.0.1:{server.http(1)}/#/{view}")
    return browser


def open_quota(keyspace, quota, policy):
    browser = start("usage")
    browser.press(f"Edit {keyspace}")
    browser.pick(label="Eviction policy", value=policy)
    browser.fill(Quota=quota)
    return browser


@case("the quota dialog announces what a new policy then deletes, however well the data compress")
def announced_eviction():
    launch()
    create("cache")
    value = json.dumps({"items": [{"name": "a product", "price": 100}] * 110})
    fill("cache", [("SET", f"page:{i}", value) for i in range(2000)] +
         [("RPUSH", f"list:{i % 200}", *[value[:200]] * 10) for i in range(2000)])
    fill("cache", [words for i in range(500) for words in (
        ("ZADD", "zset", i, i), ("HSET", "hash", i, i), ("SADD", "set", i),
        ("XADD", "stream", "*", "n", i), ("SETBIT", "bitmap", 4000 * i, 1))])
    for node in server.all_nodes():  # A stop flushes the data, which compresses them.
        server.processes[node].stop()
        server.start(node)
    server.wait_ready()
    browser = open_quota("cache", "4M", "volatile-lru")
    browser.look(where="dialog .notice", text="quota of 4 MiB it refuses writes that add data")
    browser.pick(label="Eviction policy", value="allkeys-lru")
    browser.look(where="dialog .notice", text=r"deletes about [\d.]+ MiB")
    browser.picture("quota")
    held, deleted = map(float, re.findall(r"about ([\d.]+) MiB", browser.text_of("dialog")))
    expect(11 < held < 13 and abs(deleted - (held - 4)) < 0.1, (held, deleted))

    forecast = call("POST", "/cache/forecast", {"quota": 4 * MIB, "eviction": "allkeys-lru"})
    call("PATCH", "/cache", {"quota": 100 * MIB, "eviction": "allkeys-lru"})

    def live_bytes():
        return server.status(1)["keyspace_eviction"]["cache"]["live_bytes"]
    wait_until(lambda: live_bytes() == forecast["bytes"], 30, "the policy counts the same bytes")
    call("PATCH", "/cache", {"quota": 0, "eviction": "noeviction"})
    browser.confirm(action="Save")
    wait_until(lambda: 3.5 * MIB < live_bytes() <= 4 * MIB, 30, "the announced amount is gone")

    # Without a policy, a quota limits the stored size.
    stored = call("POST", "/cache/forecast", {"eviction": "noeviction"})
    expect(stored["bytes"] != live_bytes(), stored)
    equal((stored["evicted_bytes"], stored["refuses_writes"]), (0, stored["bytes"] >= 4 * MIB))


@case("the quota dialog does not overwrite a change that it has not shown")
def stale_quota():
    browser = open_quota("staging", "3G", "noeviction")
    call("PATCH", "/staging", {"quota": 5 << 30})
    browser.confirm(action="Save", error="Somebody else has set a quota of 5 GiB")
    browser.picture("quota-conflict")
    equal(rule_of("staging"), (5 << 30, None))
    browser.patch_first(quota=7 << 30)
    browser.confirm(action="Save anyway", error="has changed")
    equal(rule_of("staging"), (7 << 30, None))
    browser.confirm(action="Save anyway", error="Somebody else has set a quota of 7 GiB")
    browser.confirm(action="Save anyway")
    equal(rule_of("staging"), (3 << 30, None))


@case("the quota dialog leaves alone another keyspace that has taken the name")
def renamed_keyspace():
    launch()
    create("pages")
    browser = open_quota("pages", "1M", "allkeys-lru")
    browser.look(where="dialog .notice", text="within this quota")
    call("PATCH", "/pages", {"name": "old-pages"})
    create("pages")
    browser.confirm(action="Save", error="dropped or renamed")
    equal((rule_of("pages"), rule_of("old-pages")), ((None, None), (None, None)))
    for name in ("pages", "old-pages"):
        equal(http_get(server.http(1), f"/v1/cluster/keyspaces/{name}", "DELETE")[0], 200)


@case("a copied address and the Back button lead to the keyspace that was shown")
def keyspace_in_address():
    browser = start("keys")
    browser.pick(label="Keyspace", value="staging")
    browser.follow("Commands")
    browser.look(text="Command in staging")
    browser.reopen_as_new_tab()
    browser.look(text="Command in")
    contains(browser.text_of("main"), "Command in staging")

    browser = start("commands")
    browser.look(text="Command in default")
    browser.pick(label="Keyspace", value="staging")
    browser.look(text="Command in staging")
    browser.type_command("FLUSHDB")
    browser.look(where="dialog", text="Keyspace staging")
    browser.go_back()
    browser.dialog_closes()
    browser.look(text="Command in default")
    browser.look(view="raft?shard=4000", text="No such shard")
    browser.look(view="topology?keyspace=nowhere", text="No such keyspace")


@case("after a lost reply, trying again adds or removes one element")
def lost_reply():
    browser = start()
    ask("default", "RPUSH", "jobs", "same", "same", "same")
    for opens, action, word, length in (("Remove 0", "Remove", "LREM", 2),
                                        ("Add element", "Add", "RPUSH", 3)):
        browser.open_dialog(key="jobs", opens=opens)
        browser.lose_reply_to(word)
        browser.confirm(action=action, error="The outcome is unknown")
        browser.picture("unknown")
        equal(ask("default", "LLEN", "jobs"), length)
        browser.confirm(action="Try again")
        equal(ask("default", "LLEN", "jobs"), length)


@case("after a lost reply, a write that has no request id cannot be sent again")
def lost_reply_without_id():
    browser = start()
    ask("carts", "Q.WITH", "LEVEL", "all", "HSET", "cart", "figs", 1)
    browser.open_dialog(key="cart", keyspace="carts", opens="Remove figs")
    browser.lose_reply_to("HDEL")
    browser.confirm(action="Remove", error="The outcome is unknown.*check before")
    equal(browser.can_submit(), False)
    browser.look(view="commands?keyspace=staging", text="Command in staging")
    browser.type_command("FLUSHDB")
    browser.lose_reply_to("FLUSHDB")
    browser.confirm(action="Delete all keys", error="The outcome is unknown.*check before")
    equal(browser.can_submit(), False)


@case("a draft outlasts a change and a deletion of its key, and is saved only after a warning")
def draft():
    browser = start()
    ask("default", "SET", "note", "first")
    browser.open_dialog(key="note", opens="Edit value")
    browser.fill(Value="my draft")
    ask("default", "DEL", "note")
    browser.key_is_read_again()
    equal(browser.field("Value"), "my draft")
    browser.confirm(action="Save", error="The value is gone")
    ask("default", "SET", "note", "second")
    browser.confirm(action="Save anyway", error="The value is now: second")
    browser.picture("draft")
    equal(ask("default", "GET", "note"), b"second")
    browser.confirm(action="Save anyway")
    equal(ask("default", "GET", "note"), b"my draft")


@case("a deletion and a new TTL stop at a key that has changed since it was shown")
def stale_key():
    browser = start("keys?keyspace=default&key=lease")
    ask("default", "SET", "lease", "ann")
    browser.press("Refresh")
    browser.look(where=".value-box", text="ann")
    browser.press("Set TTL")
    ask("default", "EXPIRE", "lease", 5000)
    browser.confirm(action="Save", error="another TTL")
    expect(ask("default", "TTL", "lease") > 0)
    browser.confirm(action="Cancel")
    browser.press("Delete key")
    ask("default", "SET", "lease", "bob")
    browser.confirm(action="Delete", error="The value is now: bob")
    browser.picture("delete")
    equal(ask("default", "EXISTS", "lease"), 1)
    browser.confirm(action="Delete anyway")
    equal(ask("default", "EXISTS", "lease"), 0)


@case("a key can be deleted while its keyspace is full")
def full_keyspace():
    browser = start()
    create("small")
    ask("small", "HSET", "large", "field", "x" * 100000)
    call("PATCH", "/small", {"quota": 1})
    wait_until(lambda: "NOSPACE" in str(ask("small", "SET", "a", 1)), 30, "it is full")
    browser.change(key="large", keyspace="small", opens="Delete key", action="Delete")
    equal(ask("small", "EXISTS", "large"), 0)
    call("PATCH", "/small", {"quota": 0})


@case("the checkbox for escapes changes no byte")
def escapes():
    browser = start()
    for key, value in (("path", rb"C:\\x41 \x41"), ("bytes", b"\xff\\ \x00")):
        ask("default", "SET", key, value)
        for count in (1, 2):
            browser.open_dialog(key=key, opens="Edit value")
            for _ in range(count):
                browser.toggle_escapes()
            browser.picture("escapes")
            browser.confirm(action="Save")
            equal(ask("default", "GET", key), value)


@case("the headline names a node's full disk, not the lag that follows from it")
def full_disk():
    browser = start()
    server.processes[3].stop()
    server.start(3, disk_reserve="1P")
    browser.look(where=".verdict", text="Low on disk.*Node 3 is short of disk space")


if __name__ == "__main__":
    main()
