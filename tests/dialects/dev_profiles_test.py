#!/usr/bin/python3
# takes: 40 s
"""`quorate dev --profile`: the sessions of docs/systems, and stopping and starting single nodes."""
import json
import pathlib
import re
import socket
import sys

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent.parent / "e2e"))

from dev_cluster import FIRST_PORTS, Cluster  # noqa: E402
from harness import (FOUND_AT_ONCE, LONG, QUORATE, ROOT, Skip, case,  # noqa: E402
                     contains, equal, expect, free_base_port, http_get, is_free, main,
                     new_directory, run, wait_until)
from system_pages import paste, session_of  # noqa: E402


def register(name):
    @case(f"{name} answers the printed requests, has a console, and follows its page twice")
    def session():
        if not all(is_free(FIRST_PORTS[name] + i) for i in range(7)):
            raise Skip("the page's ports are in use")
        before, rest = session_of(name)
        contains((ROOT / "README.md").read_text(), f"`make run PROFILE={name}`")
        with Cluster("--profile", name, env=None if LONG else FOUND_AT_ONCE) as cluster:
            write, read = cluster.hints[:2]
            paste([(write, ""), (read, "hello")], cluster.directory)
            status = json.loads(http_get(cluster.console, "/status")[2])
            views = [f"topology?keyspace={keyspace['name']}" for keyspace in status["keyspaces"]]
            linked = re.search(r"/#/(\S+)", cluster.banner).group(1)
            expect(linked in (["raft"] if name == "raft-keys" else views), linked)
            paste(rest, cluster.directory)
            equal(cluster.process.wait(), 0)
        if LONG:
            with Cluster("--profile", name, directory=cluster.directory) as again:
                paste(list(zip(again.hints[1:], ("hello", "is down", "is ready"))), again.directory)
        other_data = cluster.directory / "quorate-dev" / "nodes" / "1" / "data"
        other_data.mkdir()
        for command, _ in before:
            equal(run(["bash", "-c", command], cwd=cluster.directory)[0], 0, command)
        expect(other_data.exists(), "the page deletes the data of the cluster without a profile")
        with Cluster("--profile", name, directory=cluster.directory,
                     env=None if LONG else FOUND_AT_ONCE) as again:
            paste(rest, again.directory)
            equal(again.process.wait(), 0)


for profile in FIRST_PORTS:
    register(profile)


@case("a stopped node stays down, and start reports a node that fails; with TLS")
def single_nodes():
    with Cluster("--nodes", 1, "--tls", "--base-port", free_base_port()) as cluster:
        top = cluster.directory / "quorate-dev"
        equal((top / "dev.control").stat().st_mode & 0o777, 0o600)
        pid = (top / "nodes/1/pid").read_text()
        contains(cluster.dev("kill", 1, 2, code=1), "there is no node 2; the nodes are 1 to 1")
        contains(cluster.dev("start", 2, code=1), "there is no node 2")
        for words in (["kill"], ["start"], ["stop", "x"], ["go", 1]):
            contains(cluster.dev(*words, code=2), "with node numbers")
        contains(cluster.dev("start", 1), "node 1 is ready")
        equal((top / "nodes/1/pid").read_text(), pid, "a running node is left alone")
        client = {"QUORATE_TLS_CA": str(top / "certs/ca.crt"), "QUORATE_PASSWORD": "other"}
        contains(cluster.dev("stop", 1, env=client), "node 1 is down")
        with socket.create_server(("127.0.0.1", cluster.console - 1)):
            contains(cluster.dev("start", 1, code=1), "node 1 did not start")
            cluster.dev("kill", 1)
        contains(cluster.dev("start", 1), "node 1 is ready")
    contains(cluster.dev("kill", 1, code=1), "no cluster runs in")


@case("status finds the cluster without its first node, and make run takes another NODES")
def found_and_resized():
    if not is_free(7481):
        raise Skip("the default port is in use")
    port = free_base_port()
    with Cluster("--profile", "raft-keys", "--port", port) as cluster:
        top = cluster.directory
        cluster.dev("kill", 1)
        wait_until(lambda: "2/3 nodes" in run([QUORATE, "status"], cwd=top)[1], 30, "a status")
        wait_until(lambda: run([QUORATE, "put", "k", "v"], cwd=top)[0] == 0, 30, "a write")
    for name, target in (("scripts/run.sh", ROOT / "scripts/run.sh"),
                         ("build/release/quorate", QUORATE)):
        (top / name).parent.mkdir(parents=True)
        (top / name).symlink_to(target)
    try:
        code, out, err = run([top / "scripts/run.sh", 1, "", "raft-keys", port, "--detach"], 60)
        equal(code, 0, out + err)
        contains(out, "--dir quorate-dev/raft-keys-1")
    finally:
        run([QUORATE, "dev", "stop", "--dir", top / "quorate-dev/raft-keys-1"])


@case("a later start keeps added and removed nodes, and refuses another shape", long_only=True)
def saved_layout():
    port = free_base_port()
    profile = ("--profile", "partitioned")

    def change(kind, node):
        path = f"/kvs/view_update?type={kind}&ip_port=127.0.0.1:{port + node - 1}"
        equal(http_get(port + 1, path, "PUT", limit_s=30)[0], 200)

    with Cluster(*profile, "--port", port, "--nodes", 3, env={"K": "1"}) as cluster:
        for key in range(20):
            path = f"/kvs?key=k{key}&value=v&causal_payload="
            wait_until(lambda path=path: http_get(port, path, "PUT")[0] in (200, 201), 30, path)
        contains(cluster.dev("start", 5, code=1), "the next number adds one")
        with socket.create_server(("127.0.0.1", port + 3)):
            contains(cluster.dev("start", 4, code=1), f"port {port + 3}, which node 4 needs")
        cluster.dev("start", 4)
        change("add", 4)
        change("remove", 1)
        wait_until(lambda: b"invited" in http_get(cluster.console, "/readyz")[2], 30, "1 is idle")
    contains(cluster.dev(*profile, "--nodes", 5, code=1), "created with --nodes=3, not 5")
    contains(cluster.dev(*profile, code=1, env={"K": "2"}), "created with K=1, not 2")
    contains(cluster.dev(*profile, code=1, env={"K": "x"}), "K in the environment")
    with Cluster(*profile, directory=cluster.directory) as again:
        expect(re.search("^node 1: .* not in the view$", again.banner, re.M), again.banner)
        for key in range(20):
            equal(http_get(port + 3, f"/kvs?key=k{key}&causal_payload=")[0], 200)
    (cluster.directory / "quorate-dev/nodes/partitioned.json").write_text("{")
    contains(cluster.dev(*profile, code=1), "partitioned.json is damaged")


@case("five nodes of raft-keys run beside another cluster, and the lab cuts one off",
      long_only=True)
def lab():
    port = free_base_port()
    with Cluster("--profile", "raft-keys", "--nodes", 1, "--port", port + 10) as other, \
            Cluster("--profile", "raft-keys", "--nodes", 5, "--port", port) as cluster:
        expect(other.console != cluster.console)
        contains(cluster.dev("--profile", "sharded", "--port", port, "--dir", "other", code=1),
                 f"port {port} is in use")
        cluster.lab("/nodes/5/isolate")
        wait_until(lambda: http_get(port + 4, "/keys/a")[0] == 503, 30, "node 5 has no majority")
        wait_until(lambda: http_get(port, "/keys/a")[0] == 404, 30, "the others serve")
        cluster.lab("/heal")
        cluster.dev("kill", 1, 2, 3, 4, 5)
        contains(cluster.dev("start", 5), "node 5 runs, but is not ready")
        contains(cluster.dev("start", 1, 2, 3, 4), "node 4 is ready")


@case("with --tls, the printed requests use https", long_only=True)
def https():
    for name in ("raft-keys", "partitioned", "sharded"):
        with Cluster("--profile", name, "--tls", "--nodes", 3,
                     "--port", free_base_port()) as cluster:
            contains(cluster.hints[2], "https://")
            paste(list(zip(cluster.hints, ("", "", "hello", "is down", "is ready"))),
                  cluster.directory)
            if name != "raft-keys":
                cluster.dev("start", 4)
    contains(cluster.dev("--profile", "ring", "--tls", code=1), "have no TLS")


@case("a detached manager prints commands that work, without its token", long_only=True)
def detached():
    top = new_directory()
    directory = top / "it's here"
    code, out, err = run([QUORATE, "dev", "--profile", "replicas", "--port", free_base_port(),
                          "--dir", directory, "--detach", "--throw-away", "--", "--token=secret"])
    try:
        equal(code, 0, out + err)
        expect("secret" not in out, out)
        hints = zip(re.findall(r"^  (.*)", out, re.M), ("success", "hello", "is down", "is ready"))
        paste([("QUORATE_TOKEN=secret", ""), *hints], top)
    finally:
        equal(run([QUORATE, "dev", "stop", "--dir", directory]), (0, "", ""))


if __name__ == "__main__":
    main()
