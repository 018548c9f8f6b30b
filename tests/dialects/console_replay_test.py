#!/usr/bin/python3
# takes: 15 s
"""The console's Raft screen and its replay in Chromium, on five nodes of raft-keys. The cases build
on each other."""
import functools
import json
import pathlib
import re
import sys

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent.parent / "e2e"))

from helpers.console_driver import Browser  # noqa: E402
from dev_cluster import Cluster  # noqa: E402
from harness import (case, contains, equal, expect, free_base_port, http_get,  # noqa: E402
                     main, wait_until)

NODES = range(1, 6)
PORT = free_base_port()


@functools.cache
def start():
    browser = Browser()
    browser.faults = True
    # With these timeouts, a leader that is cut off still takes a write on a busy machine.
    cluster = Cluster("--profile", "raft-keys", "--nodes", 5, "--port", PORT, "--",
                      "--election-min-ms", 1000, "--election-max-ms", 2000).__enter__()
    browser.open(f"http://127.0.0.1:{cluster.console}/#/raft")
    return browser, cluster


def state_of(node):
    """A node's own role, term and vote, worded as in the circle."""
    raft = json.loads(http_get(start()[1].console + 10 * (node - 1),
                               "/v1/cluster/shards/1")[2])["raft"]
    term = re.search(rb"'raft_term': (\d+)", http_get(PORT + node - 1, "/admin/status")[2])[1]
    return f"Node {node}{raft['role']}term {int(term)} · vote {raft['voted_for'] or '–'}"


def replay(incident, nodes):
    """The steps since the incident, once the last one equals the state of these nodes."""
    browser = start()[0]

    def read():
        steps = browser.read_replay(incident)
        if all(steps[-1]["peers"][node - 1] == state_of(node) for node in nodes):
            return steps
        return browser.press("Back to live")
    return wait_until(read, 60, "the replay ends in the nodes' own terms and votes")


def find(steps, *patterns):
    """The step of the last pattern, which the others must precede in their order."""
    rest = iter(steps)
    for pattern in patterns:
        step = next((step for step in rest if re.search(pattern, step["text"])), None)
        expect(step, "\n".join([f"no {pattern} in:", *(each["text"] for each in steps)]))
    return step


def settle():
    browser = start()[0]

    def is_settled():
        states = [state_of(node) for node in NODES]
        return "".join(states).count("follower") == 4 and browser.peers() == states
    wait_until(is_settled, 60, "the circle shows the nodes' own states")
    return browser.leader(None)


@case("five nodes fit the screen, and the keyboard alone writes, cuts a link and runs a replay",
      long_only=True)
def keyboard():
    browser = start()[0]
    settle()
    for body in ({"type": "PUT", "value": ["cat"]}, {"type": "APPEND", "value": "dog"}):
        equal(http_get(PORT, "/keys/pets", "POST", body=json.dumps(body))[0], 204)
    browser.look(where=".logs", text="(PUT pets cat, committed.*){5}")
    browser.replay_by_keyboard()
    equal(json.loads(http_get(PORT, "/keys/raft-demo")[2]), ["v1"])
    browser.press("Back to live")
    browser.group_fits()
    browser.picture("live")


@case("an election is replayed with the nodes' own terms and votes")
def election():
    browser = start()[0]
    old = settle()
    browser.act_on(node=old, action=f"Kill node {old}")
    new = browser.leader(old)
    steps = replay(f"kills node {old}", set(NODES) - {old})
    won = find(steps, f"^Node {new} .*becomes a pre-candidate", f"grants node {new} its pre-vote",
               f"^Node {new} .*votes for itself", f"^Node {new} asks nodes .* for a vote",
               f"grants node {new} its vote", f"^Node {new} .*wins term")
    term = re.search(r"wins (term \d+)", won["text"])[1]
    expect(sum(peer.endswith(f"{term} · vote {new}") for peer in won["peers"]) >= 3, won)
    contains(won["peers"][old - 1], "killed")
    browser.seek(won["at"])
    browser.group_fits()
    browser.picture("election")
    browser.audit(True)
    browser.press("Back to live")
    browser.act_on(node=old, action=f"Start node {old}")


@case("a write without a majority is never committed, and the next leader's log replaces it",
      long_only=True)
def deposed():
    browser = start()[0]
    old = settle()
    browser.act_on(node=old, action="Cut off and write")
    new = browser.leader(old)
    browser.look(where=".group [role=alert]", text=r"^The write became entry \d+ of term")
    browser.look(where=".peer", text=f"Node {old}pre-candidate")
    browser.group_fits()
    browser.picture("minority")
    equal(http_get(PORT + new - 1, "/keys/pets", "POST",
                   body='{"type": "APPEND", "value": "fish"}')[0], 204)
    browser.press("Heal")
    browser.look(where=".logs", text="(APPEND pets fish, committed.*){5}")
    steps = replay(f"cuts off node {old}", NODES)
    alone = find(steps, rf"^Node {old} appends entry \d+ \(APPEND raft-demo v2\)",
                 f"^Node {old} has not heard from a majority.*steps down")
    equal(["v2, uncommitted" in log for log in alone["logs"]], [node == old for node in NODES])
    replaced = find(steps, "restores every link", f"^Node {old} replaces its uncommitted entr")
    expect("v2" not in str(replaced["logs"]) and "v2, committed" not in str(steps))
    equal(json.loads(http_get(PORT + old - 1, "/keys/raft-demo")[2]), ["v1"])
    browser.seek(replaced["at"] - 1)
    browser.picture("deposed")
    browser.press("Back to live")


@case("a follower that loses only its link to the leader is told why it gets no votes",
      long_only=True)
def refused():
    browser = start()[0]
    leader = settle()
    follower = leader % 5 + 1
    browser.press("Cut the link between node {} and node {}".format(*sorted([leader, follower])))
    browser.look(where=".peer", text=f"Node {follower}pre-candidate")
    find(replay("cuts the link", NODES), f"^Node {follower} times out",
         f"refuses node {follower} its pre-vote .* its leader, node {leader}, is alive")


if __name__ == "__main__":
    main()
