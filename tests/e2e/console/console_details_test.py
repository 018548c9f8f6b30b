#!/usr/bin/python3
"""The web console in Chromium: looking changes nothing, any key can be found and read, and the
page fits small screens and limited users. The cases build on each other."""
# takes: 25 s
import functools
import json
import re

import e2e_path  # noqa: F401
from harness import Resp, Serve, case, equal, expect, http_get, main, resp, wait_until
from helpers.console_driver import Browser

server = Serve(3, options=["--shards", 1])


def ask(*words):
    return resp(server.resp(1), *words)


@functools.cache
def launch():
    browser = Browser()
    browser.faults = True
    server.start_all()
    return browser


def start(view=""):
    browser = launch()
    browser.open(f"http://127.0.0.1:{server.http(1)}/#/{view}")
    return browser


def statistics(node):
    """The counters of commands, hits, misses and requests, and the busiest keys."""
    lines = re.findall(r"^quorate_(?:commands_total|keyspace_(?:hits|misses)_total|"
                       r"request_\w+_count)\b.*",
                       http_get(server.http(node), "/metrics")[2].decode(), re.M)
    return lines, json.loads(http_get(server.http(node), "/v1/cluster/top-keys")[2])["busiest"]


@case("looking at a cache's keys changes no statistic, and does not keep them from being evicted")
def looking():
    launch()
    equal(http_get(server.http(1), "/v1/cluster/keyspaces/default", "PATCH",
                   {"Content-Type": "application/json"},
                   json.dumps({"quota": 2**30, "eviction": "allkeys-lfu"}))[0], 200)
    ask("SET", "page", "contents")
    ask("HSET", "cart", "figs", 2)
    equal(ask("GET", "page"), b"contents")

    def frequencies():
        return [ask("OBJECT", "FREQ", key) for key in ("page", "cart")]
    before = wait_until(lambda: all(isinstance(each, int) for each in frequencies()) and
                        frequencies(), 30, "the policy counts uses")
    counted = [statistics(node) for node in server.all_nodes()]
    expect(any("hits" in line and not line.endswith(" 0") for line in counted[0][0]), counted)
    browser = start()
    browser.look(view="keys?key=page", text="contents.*3 of 3 agree.*contents.*contents.*contents")
    browser.look(view="keys?key=cart", text="figs.*3 of 3 agree.*figs: 2.*figs: 2.*figs: 2")
    browser.look(view="keys?key=missing", text="This key does not exist")
    reads = json.dumps([["GET", "page"]] * 1000)
    for node in server.all_nodes():
        equal(http_get(server.http(node), "/v1/cluster/keyspaces/default/commands?observe=1",
                       "POST", {"Content-Type": "application/json"}, reads)[0], 200)
    equal([statistics(node) for node in server.all_nodes()], counted)
    expect(all(now <= then for now, then in zip(frequencies(), before)), (frequencies(), before))
    browser.run_commands(lines=["GET page"])
    expect(statistics(1) != counted[0], "a typed command counts")


@case("a prefix with any bytes or glob characters can be searched for")
def prefixes():
    browser = start()
    browser.searches_round_trip()
    for key in (b"\xff\x00:a", b"\xff\x01:b", "a*b:1", "axb:2", "App\\Models:1"):
        ask("SET", key, "v")
    equal(browser.find_all(r"\xff\x00"), [r"\xff\x00:a"])
    equal(browser.find_all(r"\xff*:b"), [r"\xff\x01:b"])
    equal(browser.find_all(r"a\*b"), ["a*b:1"])
    equal(browser.find_all("a*b:?"), ["a*b:1", "axb:2"])
    equal(browser.find_all(r"App\Models"), [r"App\Models:1"])


@case("elements of a large hash, set or sorted set can be searched for")
def elements():
    browser = start()
    names = [f"item:{i}" for i in range(3000)]
    ask("HSET", "hash", *(word for name in names for word in (name, "v")))
    ask("SADD", "set", *names)
    ask("ZADD", "zset", *(word for name in names for word in (1, name)))
    for key in ("hash", "set", "zset"):
        equal(sorted(browser.find_elements(key=key, text="item:299")),
              [name for name in sorted(names) if name.startswith("item:299")], key)
    equal(sorted(browser.find_elements(key="hash", text="*:1?3?")),
          [name for name in names if re.fullmatch(r"item:1\d3\d", name)])


@case("no page of a long string ends inside a character")
def characters():
    text = "ab" + "€" * 5500 + "a" + "😀" * 8200
    launch()
    ask("SET", "text", text)
    expect(start().read_string("text") == text, "the pages differ from the value")


@case("typing in a large binary value converts nothing, and saving changes only what was typed")
def large_binary():
    value = bytes(range(256)) * 256
    browser = start()
    ask("SET", "binary", value)
    browser.open_dialog(key="binary", opens="Edit value")
    equal(browser.conversions_while_typing("abc"), 0)
    browser.confirm(action="Save")
    expect(ask("GET", "binary") == b"abc" + value, "other bytes have changed")


@case("the names of the log's rows cover no entry, and Edit is in reach on a phone")
def small_screens():
    browser = start("raft")
    browser.look(where=".logs", text="SET")
    for width in (1280, 1024, 375):
        browser.log_fits(width)
    browser.look(view="usage", text="allkeys-lfu")
    browser.is_in_reach_on_phone("Edit default")
    ask("HSET", "wide", "field" * 20, "value" * 40)
    browser.look(view="keys?key=wide", where=".elements", text="value")
    browser.is_in_reach_on_phone("Edit " + "field" * 12)


@case("a reshard shows its percentage")
def reshard():
    browser = start()
    status = server.status(1)
    status["keyspaces"][0]["reshard"] = {"shards": 4, "percent": 37, "seconds_left": None}
    browser.pretend(status)
    browser.look(text="Resharding default to 4 shards37 %")
    browser.look(view="topology", text=r"1 → 4 \(37 %\)")
    browser.stop_pretending()


@case("a limited user finds all its prefixes, is told what it may not read, and why it must log in")
def limited_user():
    browser = start()
    browser.look(text="Healthy")
    with Resp(server.resp(1)) as admin:
        admin.ok("MSET", "shop:1", 1, "blog:1", 1)
        admin.ok("ACL", "SETUSER", "root", "on", ">secret", "~*", "+@all")
        admin.ok("ACL", "SETUSER", "app", "on", ">secret", "~shop:*", "%R~blog:*", "+@read",
                 "+info")
        admin.ok("AUTH", "root", "secret")
        admin.ok("ACL", "SETUSER", "default", "off")
        browser.look(text="The cluster needs a login now")
        browser.log_in(user="app", password="secret")
        browser.look(view="keys", where=".keys", text="shop:1")
        browser.follow("blog:")
        browser.look(where=".keys", text="blog:1")
        browser.look(view="keys?key=page", text="NOPERM.*ReplicasNo permission")
        expect("no answer" not in browser.text_of("main"))
        admin.ok("ACL", "SETUSER", "app", "resetpass", ">another")
        browser.look(text="Log in to Quorate.*Your login is no longer accepted")


if __name__ == "__main__":
    main()
