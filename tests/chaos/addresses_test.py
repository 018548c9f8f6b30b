#!/usr/bin/python3
# takes: 25 s
"""Nodes on hosts of their own: advertised addresses, names, name servers, and new addresses."""
import json

from chaos import case, contains, enter_own_network, equal, expect, main, wait_until
from named_hosts import NamedHosts, address

enter_own_network("addresses")
hosts = NamedHosts(5)
FIRST = (1, 2, 3)
NAMES = "db1,db2,db3"


def by_name(host, *flags):
    """As the deployment guide and compose.yaml do."""
    return hosts.start(host, "--listen", "0.0.0.0", "--http", "0.0.0.0", "--peer", "0.0.0.0",
                       "--advertise", f"db{host}", *flags)


def by_number(host, network, *flags):
    listed = ",".join(address(each, network) for each in FIRST)
    return hosts.start(host, "--peer", address(host, network), "--cluster", listed, *flags)


def ok(host, *words):
    code, out, err = hosts.cli(host, *words)
    equal(code, 0, f"{words}: {out}{err}")
    return out


def answers(host, *flags):
    """doctor's finding on whether each node answers. Others depend on this machine's speed."""
    findings = json.loads(hosts.cli(host, "doctor", "-o", "json", *flags)[1])["findings"]
    return {each["node"]: each for each in findings if each["check"] == "answers"}


def peer_addresses(host):
    return sorted(each["address"] for each in json.loads(ok(host, "member", "list", "-o", "json")))


@case("listeners on 0.0.0.0 advertise the host's name, so backup, doctor and top reach every node")
def advertised():
    hosts.reset()
    for host in FIRST:
        by_name(host, "--cluster", NAMES, "--shards", "3", "--replication", "1")
    hosts.wait_up(3)
    contains(hosts.nodes[1].stderr(), "peer=0.0.0.0:7482 advertise=db1:7482")
    expect("warning" not in hosts.nodes[1].stderr(), hosts.nodes[1].stderr())
    ok(5, "put", "k", "v", "--url", "http://db1")
    for host, flags in (1, []), (5, ["--url", "redis://db2"]):
        wait_until(lambda host=host, flags=flags:
                   [each["result"] for each in answers(host, *flags).values()] == ["fine"] * 3,
                   30, "doctor reaches all nodes")
        top = ok(host, "top", "-o", "plain", "--every-ms", "100", "--timeout-ms", "15000", *flags)
        equal([line.split("\t")[2] for line in top.split("\n") if line.startswith("node")],
              ["up"] * 3)
        ok(host, "backup", hosts.data / f"backup{host}", *flags)


@case("a node that goes by its name is added, and replaces another, when its IP address is typed")
def alias():
    for host in 4, 5:
        node = by_name(host, "--await-invite")
        wait_until(lambda node=node: "event=serving" in node.stderr(), 30, "it listens")
    contains(ok(1, "member", "add", address(4)), "node 4 joins")
    contains(ok(1, "member", "add", address(4, 1), "--no-wait"), "node 4 joins")
    expect("voters" not in ok(1, "member", "add", "db4"), "a member has no forecast")
    ok(4, "member", "replace", "4", address(5), "--url", "db4,db1")
    equal(peer_addresses(1), [f"db{host}:7482" for host in (1, 2, 3, 5)])
    equal(ok(5, "get", "k"), "v\n")


@case("a peer port that other hosts cannot reach is refused, with the cause")
def refused():
    hosts.reset()
    for flags, cause in (
            (["--cluster", NAMES], "--advertise"),
            (["--cluster", NAMES, "--advertise", "db1"], "the peer port is on 127.0.0.1:7482"),
            (["--cluster", NAMES, "--peer", "db1"], "db1 resolves to 127.0.1.1:7482"),
            (["--join", address(2)], "told to connect to 127.0.0.1:7482"),
            (["--join", "db2", "--peer", "0.0.0.0"], "told to connect to 0.0.0.0:7482"),
            (["--cluster", "127.0.0.1:7482,n2=127.0.0.1:7492"], "a host has no '='"),
            (["--cluster", "127.0.0.1:7482,127.0.0.1:0"], "a fixed port"),
            (["--listen", "127.0.0.1:7481"], "listen and http both want port 7481"),
            (["--http", "0.0.0.0:7482"], "http and peer both want port 7482")):
        code, _, err = hosts.cli(1, *hosts.serve_words(1, *flags), "--check-config")
        equal(code, 2, flags)
        contains(err, cause)
    hosts.dns.names["db2"] = None
    for flags, warning in (
            (["--cluster", NAMES, "--advertise", "db1", "--peer", "127.0.0.1"], "peer port is on"),
            (["--cluster", "db1,db2", "--peer", "db1"], "resolves to 127.0.1.1"),
            (["--await-invite", "--peer", "db1"], "resolves to 127.0.1.1"),
            (["--listen", "db1"], "listen: db1 resolves to 127.0.1.1"),
            (["--join", f"{address(1)}:9000"], None)):
        code, _, err = hosts.cli(1, *hosts.serve_words(1, *flags), "--check-config")
        equal(code, 0, err)
        expect(warning in err if warning else err == "", f"{flags}: {err}")


@case("HTTP that stays on loopback is named as the cause, and no node stands in for another")
def loopback_http():
    hosts.reset()
    for host in FIRST:
        by_number(host, 0, "--shards", "3", "--replication", "1")
    hosts.wait_up(3)
    contains(hosts.nodes[1].stderr(), "say --http 0.0.0.0:7481")
    wait_until(lambda: [each["result"] for each in answers(1).values()] == ["fine", "note", "note"],
               30, "doctor examines one node")
    contains(answers(1)[3]["text"], "only on its own host")
    code, _, err = hosts.cli(1, "backup", hosts.data / "backup")
    equal(code, 1)
    contains(err, "start it with --http 0.0.0.0")
    top = ok(1, "top", "-o", "plain", "--every-ms", "100", "--timeout-ms", "15000")
    equal([line.split("\t")[2] for line in top.split("\n") if line.startswith("node")],
          ["up", "away", "away"])


@case("nodes are reached at the addresses that the URL lists, whatever they advertise")
def listed_addresses():
    hosts.reset()
    for host in FIRST:
        by_name(host, "--cluster", NAMES, "--shards", "3", "--replication", "1",
                "--listener", f"name=http,advertise=inside{host}")
    hosts.wait_up(3)
    url = "http://" + ",".join(address(host) for host in FIRST)
    equal([each["result"] for each in answers(5, "--url", url).values()], ["fine"] * 3)
    ok(5, "backup", hosts.data / "backup", "--url", url)
    contains(answers(5, "--url", address(1))[2]["text"], "inside2:7481")


def move_all(cells):
    hosts.reset()
    flags = ["--shards", "2", "--cells", str(cells)]
    for host in FIRST:
        by_number(host, 0, *flags)
    hosts.wait_up(3 * cells)
    ok(1, "put", "k", "v")
    for host in FIRST:
        equal(hosts.nodes[host].stop(), 0)
    for host in FIRST:
        by_number(host, 1, *flags)
    hosts.wait_up(3 * cells)
    wait_until(lambda: {each.split(":")[0] for each in peer_addresses(2)} ==
               {address(host, 1) for host in FIRST}, 60, "the map has the new addresses")
    equal(ok(3, "get", "k"), "v\n")
    expect("cluster_list_ignored" not in hosts.nodes[1].stderr())


@case("a cluster whose nodes all come back on new addresses re-forms")
def new_addresses():
    move_all(cells=1)


@case("so does one with several cells in each process", long_only=True)
def new_addresses_of_cells():
    move_all(cells=2)


@case("all addresses of a name are tried: one of another family, one that is silent, the right one")
def all_addresses():
    hosts.reset()
    for host in FIRST:
        hosts.write_hosts(host, "".join(f"::1 db{each}\n{address(each, 9)} db{each}\n"
                                        f"{address(each)} db{each}\n" for each in FIRST))
        by_name(host, "--cluster", NAMES)
    hosts.wait_up(3)


@case("a cluster forms although a name first led to the wrong node")
def stale_answer():
    hosts.reset(own_name=None)
    hosts.dns.names["db2"] = [address(3)]
    by_name(3, "--cluster", NAMES)
    first = by_name(1, "--cluster", NAMES)
    wait_until(lambda: "event=peer_connected peer=2" in first.stderr(), 30, "the wrong link is up")
    hosts.dns.names["db2"] = [address(2)]
    by_name(2, "--cluster", NAMES)
    hosts.wait_up(3)


@case("lookups that hang for minutes hold up neither a start, nor other peers, nor a redial")
def slow_dns():
    hosts.reset(own_name=None)
    hosts.dns.names.update(db1=None, db2=None)
    first = by_name(1, "--cluster", NAMES)
    by_name(3, "--cluster", NAMES)
    wait_until(lambda: "event=peer_connected peer=3" in first.stderr(), 25, "db3 is reached")
    wait_until(lambda: "no answer from the name server" in first.stderr(), 25, "db2 is missed")
    hosts.dns.names.update(db1=[address(1)], db2=[address(2)])
    by_name(2, "--cluster", NAMES)
    hosts.wait_up(3, limit_s=25)
    hosts.dns.names.update(db3=None)
    hosts.nodes[3].kill()
    wait_until(lambda: "event=peer_lost peer=3" in first.stderr(), 25, "db3 is lost")
    by_name(3, "--cluster", NAMES)
    hosts.wait_up(3, limit_s=25)


if __name__ == "__main__":
    main()
