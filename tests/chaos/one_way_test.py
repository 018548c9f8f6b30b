#!/usr/bin/python3
# takes: 15 s
"""Members that can connect to others while others cannot connect to them. Whichever node is asked,
status, doctor, top, the metrics, the alert and the view of `sharded` count the same ones as up."""
import http.client
import json
import re
import time

import yaml

from chaos import (ROOT, Process, case, contains, enter_own_network, equal, expect, main, run,
                   wait_until)
from harness import QUORATE, need, new_directory
from switched_cluster import HTTP_PORT, PEER_PORT, SwitchedCluster, address

LIMIT_S = 90
ALERTS = ROOT / "packaging" / "alerts.yml"
NODE_DOWN = "min by (job, node) (quorate_peer_alive) == 0"
scrapes = []  # Each distinct pair of what the nodes reported and who was down.


def get(node, path, port=HTTP_PORT):
    connection = http.client.HTTPConnection(address(node), port, timeout=10)
    try:
        connection.request("GET", path)
        return connection.getresponse().read().decode()
    finally:
        connection.close()


def gauges(node, name):
    rows = re.findall(rf'^{name}{{node="(\d+)"}} (\S+)', get(node, "/metrics"), re.M)
    return {int(number): float(value) for number, value in rows}


def tool(node, *words):
    """The exit code and the JSON of a subcommand that asks this node."""
    code, out, _ = run([QUORATE, *words, "-o", "json", "--http", f"{address(node)}:{HTTP_PORT}"])
    return code, json.loads(out)


def eventually(check, what):
    """A node that stalls is rightly reported, so a check may have to be made again."""
    def holds():
        try:
            check()
        except AssertionError as why:
            time.sleep(0.25)
            raise ValueError(why) from why
        return True
    wait_until(holds, LIMIT_S, what)


def expect_alert_for(scraped, down):
    """QuorateNodeDown. The last case has Prometheus itself evaluate it."""
    rules = yaml.safe_load(ALERTS.read_text())["groups"][0]["rules"]
    expression = next(rule["expr"] for rule in rules if rule["alert"] == "QuorateNodeDown")
    equal(expression, NODE_DOWN)
    equal({node for alive in scraped.values() for node in alive if alive[node] == 0}, down)
    if (scraped, down) not in scrapes:
        scrapes.append((scraped, down))


def expect_pages(cluster, asked, down, links):
    for node in asked:
        status = json.loads(get(node, "/status"))
        equal({each["number"] for each in status["nodes"] if each["state"] != "up"}, down,
              f"/status of node {node}")
        equal([(link["from"], link["to"]) for link in status["broken_links"]], links)
        contains(status["verdict"], f"{len(cluster.nodes) - len(down)}/{len(cluster.nodes)} nodes")
        members = json.loads(get(node, "/v1/cluster"))["nodes"]
        equal({each["number"] for each in members if not each["alive"]}, down, "/v1/cluster")
    scraped = {node: gauges(node, "quorate_peer_alive") for node in asked}
    for node in asked:
        equal({each for each, alive in scraped[node].items() if not alive}, down, "the metrics")
    expect_alert_for(scraped, down)


def expect_tools(node, cut_off, by):
    verdict = tool(node, "status")[1]["verdict"]
    contains(verdict, f"node {by[0]} cannot reach node {cut_off}")
    expect("more node may fail" not in verdict, verdict)
    code, told = tool(node, "doctor")
    equal(code, 1, "doctor")
    peers = [each for each in told["findings"] if each["check"] == "peers"]
    equal([each["node"] for each in peers], [cut_off] * len(by))
    for finding, source in zip(peers, by):
        contains(finding["text"],
                 f"node {source} cannot reach its peer address {address(cut_off)}:{PEER_PORT}")
    shown = tool(node, "top", "--every-ms", "100")[1]["nodes"]
    equal([(each["number"], each["state"]) for each in shown if each["state"] != "up"],
          [(cut_off, "cut off")])


@case("a member that the others cannot connect to is down at every node, and lags by seconds")
def unreachable():
    began = time.monotonic()
    with SwitchedCluster(3, ["--shards", "3"]) as cluster:
        for source in (1, 3):
            cluster.block(source, 2)
        eventually(lambda: expect_pages(cluster, cluster.nodes, {2}, [(1, 2), (3, 2)]), "all agree")
        for node in cluster.nodes:
            eventually(lambda: expect_tools(node, 2, (1, 3)), f"the tools at node {node}")
        eventually(lambda: contains(tool(1, "status")[1]["verdict"], "no further node may fail"),
                   "the verdict")
        lags = wait_until(lambda: [lag for node in (1, 3) for lag in
                                   [gauges(node, "quorate_peer_lag_seconds").get(2)] if lag],
                          LIMIT_S, "node 2 lags")
        expect(max(lags) <= time.monotonic() - began, f"older than the cluster: {lags}")
        for source in (1, 3):
            cluster.block(source, 2, blocked=False)
        eventually(lambda: expect_pages(cluster, cluster.nodes, set(), []), "all are up again")


@case("with five nodes and three replicas, those that reach both ends know of one broken link",
      long_only=True)
def one_link():
    with SwitchedCluster(5, ["--shards", "5"]) as cluster:
        cluster.block(4, 1)
        eventually(lambda: expect_pages(cluster, cluster.nodes, {1}, [(4, 1)]), "all agree")
        for node in cluster.nodes:
            eventually(lambda: expect_tools(node, 1, (4,)), f"the tools at node {node}")


@case("a member that hangs with its connections open is down in the metrics too", long_only=True)
def paused():
    with SwitchedCluster(3, ["--shards", "3"]) as cluster:
        cluster.pause(3, True)
        eventually(lambda: expect_pages(cluster, (1, 2), {3}, []), "the others agree")
        cluster.pause(3, False)
        eventually(lambda: expect_pages(cluster, cluster.nodes, set(), []), "all are up again")


class Sharded(SwitchedCluster):
    def start(self, node):
        self.processes[node] = Process(
            ["nsenter", "-t", self.hosts[node].pid, "-n", QUORATE, "serve", "--data-dir",
             self.directory / str(node)], self.directory, f"node{node}",
            env={"SHARD_COUNT": "1", "SOCKET_ADDRESS": f"{address(node)}:8090",
                 "VIEW": ",".join(f"{address(each)}:8090" for each in self.nodes)})

    def expect_view(self, members):
        for node in self.nodes:
            equal(sorted(json.loads(get(node, "/view", 8090)).get("view", [])),
                  [f"{address(each)}:8090" for each in members], f"the view of node {node}")

    def wait_ready(self):
        eventually(lambda: self.expect_view(self.nodes), "the view is whole")


@case("the view of `sharded` leaves such a member out at every node", long_only=True)
def sharded_view():
    with Sharded(3) as cluster:
        for source in (1, 3):
            cluster.block(source, 2, port=18090)
        eventually(lambda: cluster.expect_view((1, 3)), "all agree")
        for source in (1, 3):
            cluster.block(source, 2, blocked=False, port=18090)
        cluster.wait_ready()


@case("from those metrics, Prometheus raises the alert for exactly the members that are down",
      long_only=True)
def prometheus():
    promtool, path = need("promtool"), new_directory() / "alert_test.yml"
    expect(scrapes, "no earlier case has read the metrics")
    for scraped, down in scrapes:
        series = [{"series": f'quorate_peer_alive{{instance="{asked}",node="{node}"}}',
                   "values": str(value)}
                  for asked, alive in scraped.items() for node, value in alive.items()]
        wanted = [{"labels": f'{{node="{node}"}}', "value": 0} for node in down]
        path.write_text(yaml.safe_dump({"tests": [{
            "interval": "1m", "input_series": series,
            "promql_expr_test": [{"expr": NODE_DOWN, "exp_samples": wanted}]}]}))
        code, out, err = run([promtool, "test", "rules", path])
        equal(code, 0, out + err)


if __name__ == "__main__":
    enter_own_network("one-way reachability")
    main()
