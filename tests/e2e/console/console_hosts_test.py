#!/usr/bin/python3
"""The web console on four nodes with host names of their own, TLS and a password, and on the kinds
of keyspace that console_test.py does not have. The names lead to loopback in the browser only."""
# long only: a second browser and cluster
import base64
import functools
import json
import ssl
import urllib.request

import e2e_path  # noqa: F401
from harness import QUORATE, Serve, case, equal, main, run, wait_until
from helpers.console_driver import Browser

server = Serve(4, options=["--shards", "4"])
CERTS = server.directory / "certs"


def call(path, value=None, node=1):
    request = urllib.request.Request(
        f"https://127.0.0.1:{server.http(node)}{path}",
        None if value is None else json.dumps(value).encode(),
        {"Authorization": "Basic " + base64.b64encode(b"admin:secret").decode(),
         "Content-Type": "application/json"})
    context = ssl.create_default_context(cafile=CERTS / "ca.crt")
    with urllib.request.urlopen(request, timeout=30, context=context) as answer:
        return json.load(answer)


def commands(keyspace, *lines):
    return call(f"/v1/cluster/keyspaces/{keyspace}/commands", lines)["results"]


@functools.cache
def start():
    (server.directory / "password").write_text("secret")
    for words in (["ca"], ["node", "db", *(f"db{node}.test" for node in server.all_nodes())]):
        equal(run([QUORATE, "cert", *words, "--dir", CERTS])[0], 0)
    # Chromium has no flag for a CA, but trusts a certificate by the hash of its public key.
    key_hash = run(["sh", "-c", "openssl pkey -in db.key -pubout -outform der | "
                    "openssl dgst -sha256 -binary | base64"], cwd=CERTS)[1].strip()
    browser = Browser([f"--ignore-certificate-errors-spki-list={key_hash}",
                       "--host-resolver-rules=MAP *.test 127.0.0.1"])
    for node in server.all_nodes():
        server.start(node, tls_ca=CERTS / "ca.crt", tls_cert=CERTS / "db.crt",
                     tls_key=CERTS / "db.key", admin_password_file=server.directory / "password",
                     listener=f"name=http,advertise=db{node}.test:{server.http(node)}")
    for node in server.all_nodes():
        wait_until(lambda node=node: call("/readyz", node=node), 60, f"node {node} is ready")
    call("/v1/cluster/keyspaces", {"name": "names", "splits": ["g", "p"]})
    call("/v1/cluster/keyspaces", {"name": "baskets", "conflicts": "siblings", "shards": 1})
    browser.faults = True  # The page learns from a 401 that it needs a login.
    browser.open(f"https://db1.test:{server.http(1)}/")
    browser.log_in(user="admin", password="secret")
    browser.faults = False
    return browser


@case("a page of one host shows all nodes, and offers no lab")
def all_nodes():
    browser = start()
    browser.every_node_answers(4)
    equal(browser.hosts_requested(), [f"db{node}.test" for node in server.all_nodes()])
    browser.look(where="nav", text="^OverviewUsageTopologyRaftKeysCommands$")
    browser.activity_has("^Node 4 started$")
    equal(browser.run_commands(lines=["ACL WHOAMI"]), [["admin"]])
    shard = next(one for one in call("/status")["shards"] if 1 not in one["replicas"])
    browser.look(view=f"raft?shard={shard['id']}", text="(follower.*){2}only under.*won term")


@case("key ranges are shown in order, and siblings are merged by an edit")
def keyspaces():
    browser = start()
    browser.look(view="topology?keyspace=names", text="start to g.*g to p.*p to end")
    browser.audit(True)
    browser.look(view="keys?keyspace=names", text="No keys")
    commands("baskets", ["Q.REPLACE", "cart", "", "apples"], ["Q.REPLACE", "cart", "", "pears"])
    browser.look(view="keys?keyspace=baskets&key=cart", text="pearsapples.*2 siblings")
    browser.change(key="cart", keyspace="baskets", opens="Edit value", action="Save",
                   fields={"Value": "both"})
    wait_until(lambda: commands("baskets", ["Q.SIBLINGS", "cart"])[0][1:] == ["both"], 20,
               "one sibling")


@case("where every read may repair, the page shows the copies and asks before it reads",
      long_only=True)
def high_floor():
    browser = start()
    call("/v1/cluster/keyspaces", {"name": "strict", "engine": "leaderless", "shards": 1,
                                   "level": "quorum", "floor": "quorum"})
    wait_until(lambda: commands("strict", ["SET", "k", "kept"]) == ["OK"], 30, "a write")
    browser.look(view="keys?keyspace=strict&key=k", where="main:not(:has(.browser))",
                 text="may repair.*3 of 3 agree.*kept")
    browser.press("Read at level quorum")
    browser.look(where=".value-box", text="kept")


@case("after the death of its host, the page writes through another")
def other_host():
    browser = start()
    commands("default", ["SET", "k", "before"])
    status = call("/status")
    browser.faults = True
    browser.see_from(1)  # After a slow answer the page may have moved to another node.
    server.processes[1].kill()
    browser.look(text="Node 1 stopped answering")
    browser.change(key="k", opens="Edit value", action="Save", fields={"Value": "after"})
    browser.look(where=".value-box", text="after")

    status["moves"] = {"done": 1, "left": 3, "seconds_left": 12}
    status["keyspaces"][0]["reshard"] = {"shards": 8, "percent": 37, "seconds_left": None}
    status["upgrade"]["finalized"] = False
    browser.pretend(status)
    browser.look(view="overview", text="1 of 4 shards, about 12 s left.*to 8 shards37 %.*finalize")


if __name__ == "__main__":
    main()
