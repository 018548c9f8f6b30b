#!/usr/bin/python3
# takes: 85 s
# time limit: 600 s
"""The Raft view's timers and its six experiments, in Chromium on real nodes."""
import contextlib
import functools
import json
import pathlib
import re
import sys

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent.parent / "e2e"))

from helpers.console_driver import Browser  # noqa: E402
from dev_cluster import Cluster  # noqa: E402
from harness import (LONG, case, contains, equal, expect, free_base_port, http_get,  # noqa: E402
                     main, note, wait_until)

# The sentences that a replay must have, in this order, if the page says that it shows its subject.
# A screenshot shows the step of the group `key`.
SUBJECTS = {
    "Election after a timeout": r"cuts off node.*Node (\d) times out without hearing from a leader"
                                r"(?P<key>).*Node \1 [^\n]*votes for itself"
                                r".*Node \1 [^\n]*wins term",
    "Split vote": r"time out at once.*Node (\d) [^\n]*candidate in term (\d+)\b"
                  r".*Node (?!\1)\d [^\n]*candidate in term \2\b.*(?P<key>already voted)"
                  r".*times out.*wins term (?!\2\b)",
    "Candidate with a shorter log": r"makes node (\d) time out.*refuses node \1 its pre-vote"
                                    r"[^\n]*(?P<key>behind).*Node (?!\1)\d [^\n]*wins term",
    "Write without a majority": r"Node (\d) appends entry \d+ \(\w+ raft-lab\S* alone\)"
                                r".*Node \1 (?P<key>has not heard from a majority)",
    "Deposed leader's entry": r"Node (\d) appends entry \d+ \(\w+ raft-lab\S* alone\).*wins term"
                              r".*(?P<key>restores every link)"
                              r".*Node \1 replaces its uncommitted entr",
    "Terms without pre-vote": r"cuts off node (\d).*Node \1 [^\n]*becomes a pre-candidate"
                              r".*switches pre-vote off"
                              r"(.*?Node \1 times out[^\n]*becomes a candidate){3}(?P<key>)"
                              r".*reconnects node \1.*Node (?!\1)\d [^\n]*steps down.*wins term",
}
ROUTINE = r"^Node \d (gets a heartbeat from node \d|learns that node \d has its entry \d+)\.$"


@functools.cache
def browser():
    started = Browser()
    started.faults = True
    return started


class Group:
    """The Raft group that the view opens on, as its nodes report it."""

    def __init__(self, cluster, count):
        self.cluster = cluster
        self.nodes = range(1, count + 1)

    def get(self, node, path):
        status, _, body = http_get(self.cluster.console + 10 * (node - 1), path)
        equal(status, 200, path)
        return json.loads(body)

    def state(self, node):
        return self.get(node, "/v1/cluster/shards/1")["raft"]

    def trace(self, node):
        return self.get(node, "/v1/cluster/shards/1/trace")

    def leader(self):
        def find():
            leaders = {self.state(node)["leader"] for node in self.nodes}
            return len(leaders) == 1 and leaders.pop()
        return wait_until(find, 30, "all nodes follow one leader")

    def is_healed(self):
        lab = self.cluster.lab("", "GET")
        return lab["pre_vote"] and not (lab["cut_links"] or lab["holds_timers"] or lab["lease"])


@contextlib.contextmanager
def opened(count, *flags):
    with Cluster("--nodes", count, "--base-port", free_base_port(count), *flags) as cluster:
        browser().open(f"http://127.0.0.1:{cluster.console}/#/raft?shard=1")
        try:
            yield Group(cluster, count)
        finally:
            browser().step("open", "about:blank")


def raft_keys(count, *flags):
    return opened(count, "--profile", "raft-keys", "--port", free_base_port(), *flags)


def worded(node, state):
    return f"Node {node}{state['role']}term {state['term']} · vote {state['voted_for'] or '–'}"


def check_terms_and_votes(group, steps):
    for node in group.nodes:
        shown = [step["peers"][node - 1] for step in steps]
        changes = [text for text, old in zip(shown, [None, *shown]) if text != old]
        recorded = iter(worded(node, each["state"]) for each in group.trace(node)["events"])
        expect(all(text in recorded for text in changes), f"node {node} never was {changes}")
        # A vote is final, and the replica itself is a witness apart from its record.
        now = group.state(node)
        for term, vote in re.findall(r"term (\d+) · vote (\d+)", " ".join(changes)):
            expect((int(term), int(vote)) == (now["term"], now["voted_for"])
                   or int(term) < now["term"], f"node {node}: {changes}, but now {now}")


def run_experiment(group, title):
    """Checks what the page shows and leaves behind. Returns whether it showed the subject."""
    conclusion, key_steps, steps = browser().run_experiment(title)
    expect(group.is_healed() and "restored" not in conclusion, conclusion)
    equal(http_get(group.cluster.console, "/v1/default/raft-lab")[0], 404)
    check_terms_and_votes(group, steps)
    story = "\n".join(step["text"] for step in steps)
    expect(story.startswith("The lab") and "alone, committed" not in str(steps), story)
    is_shown = conclusion.startswith("What to notice.")
    if is_shown:
        subject = re.search(SUBJECTS[title], story, re.S)
        expect(subject, f"{conclusion}\n{story}")
        summary = "\n".join(step["text"] for step in key_steps)
        expect(re.search(SUBJECTS[title], summary, re.S), summary)
        expect(not re.search(ROUTINE, summary, re.M), summary)
        print(f"# {title}: {len(key_steps)} key steps of {len(steps)}")
        for step in steps:
            if re.search(r"^Node \d times out", step["text"]):
                expect(step["timers"][int(step["text"][5]) - 1].startswith("0 of"), step)
        browser().seek(steps[story.count("\n", 0, subject.start("key"))]["at"])
        browser().group_fits()
        browser().replay_fits_phone()
        browser().picture(f"{title.split()[0].lower()}-{len(group.nodes)}")
    else:
        contains(conclusion, "The nodes did something else.")
        note(f"{title}: {conclusion}\n{story}")
    browser().press("Back to live")
    return is_shown


def run_experiments(group):
    for title in SUBJECTS:
        if LONG:
            shown = sum(run_experiment(group, title) for _ in range(10))
            print(f"# {title}, {len(group.nodes)} nodes: {shown} of 10")
            expect(shown >= 9, f"{title} showed its subject in {shown} of 10 runs")
        else:  # A busy machine can cause an election of its own.
            expect(any(run_experiment(group, title) for _ in range(3)), title)


@case("each experiment shows its subject with the nodes' own terms and votes, and restores all")
def three_nodes():
    with raft_keys(3) as group:
        run_experiments(group)
        browser().group_fits()
        browser().tabs_are_apart()
        browser().picture("experiments", whole=True)


@case("the experiments work on five nodes", long_only=True)
def five_nodes():
    with raft_keys(5) as group:
        run_experiments(group)


@case("the experiments work without a profile, where leaders hand over", long_only=True)
def without_profile():
    with opened(3, "--", "--shards", 1) as group:
        run_experiments(group)


@case("an experiment says when the nodes do something else, and heals when its page closes")
def surprises():
    with raft_keys(3) as group:
        browser().skip_next_fault("isolate")
        conclusion, _, _ = browser().run_experiment("Write without a majority")
        equal(conclusion, "The nodes did something else. The write was acknowledged.")
        expect(group.is_healed())
        browser().audit(True)
        browser().press("Back to live")
        group.cluster.lab("/links/1/2/cut")
        browser().look(where=".replay [role=status]", text="first press Heal")
        browser().press("Heal")
        browser().switch_pre_vote(False)
        expect(not group.cluster.lab("", "GET")["pre_vote"])
        browser().look(where=".replay [role=status]", text="first press Heal")
        browser().switch_pre_vote(True)
        browser().press("Write without a majority")
        wait_until(lambda: group.cluster.lab("", "GET")["cut_links"], 30, "the experiment's cut")
        browser().open("about:blank")
        wait_until(group.is_healed, 30, "the lab is healed")


@case("the lab undoes an experiment that is cancelled or whose browser is killed, and nothing else")
def abandoned():
    def lab():
        return group.cluster.lab("", "GET")

    def start():
        browser().press("Terms without pre-vote")
        term = group.state(1)["term"]
        wait_until(lambda: not lab()["pre_vote"], 60, "pre-vote is off")
        return term

    # With these timeouts the experiment outlasts a lease that is not renewed.
    with raft_keys(3, "--", "--election-min-ms", 4000, "--election-max-ms", 4500) as group:
        start()
        browser().press("Cancel")
        wait_until(group.is_healed, 30, "the lab is healed")
        equal(lab()["faults"][-1]["action"], "heal")
        term = start()
        (alone,) = [node["number"] for node in lab()["nodes"] if node["isolated"]]
        wait_until(lambda: group.state(alone)["term"] >= term + 2, 30, "the term rises")
        others = [node for node in group.nodes if node != alone]
        group.cluster.lab("/links/{}/{}/cut".format(*others))
        browser().kill()
        browser.cache_clear()
        wait_until(lambda: lab()["lease"] is None, 60, "the lease expires")
        state = lab()
        equal((state["cut_links"], state["pre_vote"], state["faults"][-1]["action"]),
              ([others], True, "expire"))
        equal([fault["action"] for fault in state["faults"]].count("expire"), 1)


@case("an experiment keeps its record and its timers when the page opens another group")
def another_group():
    def actions():
        return [fault["action"] for fault in group.cluster.lab("", "GET")["faults"]]

    with raft_keys(3) as group:
        browser().press("Split vote")
        browser().look(view="raft?shard=0", where=".replay", text="Replay")
        wait_until(lambda: "heal" in actions(), 90, "the experiment ends")
        equal(actions(), ["hold", "isolate", "timeout", "heal"])
        wait_until(lambda: group.get(1, "/v1/cluster/shards/0/trace")["recording"], 30,
                   "the opened group is recorded")


@case("timers run down on the screen, and a click makes one node or several time out")
def timers():
    def fired(node):
        return sum(event.get("outcome") == "fired" for event in group.trace(node)["events"])

    with raft_keys(3, "--", "--quiet-after-ms", 0, "--heartbeat-ms", 1000,
                   "--election-min-ms", 3000, "--election-max-ms", 4000) as group:
        leader = group.leader()
        first, second = (node for node in group.nodes if node != leader)
        term = group.state(leader)["term"]
        browser().look(where=".peer", text=f"Node {leader}leader.*no timer")
        drawn = browser().timer_runs_down(first)
        expect(drawn in [each["timeout_ms"] for each in group.trace(first)["timers"]], drawn)
        browser().act_on(node=first, action=f"Time out node {first}")
        wait_until(lambda: fired(first), 30, "the node times out")
        equal((group.leader(), group.state(first)["term"], fired(second)), (leader, term, 0),
              "pre-vote keeps one node from deposing the leader")
        browser().look(where=".group [role=status]",
                       text=f"Node {first} timed out, but heard from the leader, node {leader},")
        browser().add_to_selection(second)
        browser().press(f"Time out nodes {first} and {second}")
        wait_until(lambda: (fired(first), fired(second)) == (2, 1), 30, "both time out")
        browser().look(where=".group [role=status]",
                       text=rf"Nodes {first} and {second} timed out(\. Node \d won|, but heard)")


if __name__ == "__main__":
    main()
