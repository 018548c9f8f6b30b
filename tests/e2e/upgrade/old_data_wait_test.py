#!/usr/bin/env python3
# takes: 45 s
# time limit: 900 s
"""A member with data from before 0.7.0 waits until its peers run this release too.

The old running peers are the real 0.7.0, on the directories of earlier releases.
"""
import hashlib
import json
import shutil
import signal

import e2e_path  # noqa: F401
from harness import QUORATE, case, contains, equal, expect, http_get, main, resp, run, wait_until
from helpers import old_clusters, released, tls_harness
from helpers.old_clusters import LIMIT_S, OLDEST, data_version, version_at, wait_for
from helpers.old_facts import read_all


class Old(released.Mixed):
    """Three stopped nodes of an earlier release, on other ports than they had."""

    def __init__(self, release="0.3.0", name="locks", nodes=3, options=()):
        super().__init__(nodes, [*old_clusters.OPTIONS, *options])
        self.facts = old_clusters.unpack(release, name, self.directory)
        self.version = int(release[2])

    def cluster(self):
        return ",".join(f"127.0.0.1:{self.peer(node)}" for node in (1, 2, 3))

    def files(self, node):
        return {path: hashlib.sha256(path.read_bytes()).digest()
                for path in self.data_directory(node).rglob("*")
                if path.is_file() and path.name != "LOCK"}

    def versions(self):
        return [data_version(self.data_directory(node)) for node in (1, 2, 3)]

    def says(self, node, *parts):
        """Waits until the node is not ready, with all these parts in its reason."""
        def reason():
            status, _, body = http_get(self.http(node), "/readyz")
            return status == 503 and all(part in body.decode() for part in parts)
        wait_for(reason, f"node {node} says {parts}")

    def quorate(self, node, *words, program=QUORATE):
        def attempt():
            code, output, errors = run([program, *words, "--http", f"127.0.0.1:{self.http(node)}"])
            if code != 0:
                raise ValueError(output + errors)
            return True
        wait_for(attempt, words)

    def expect_open(self, nodes):
        self.wait_ready(nodes)
        for node in nodes:
            wait_for(lambda node=node: version_at(self.http(node)) == OLDEST, f"node {node} opens")
        read_all(self.resp(nodes[-1]), self.facts)

    def run_released(self, nodes=(1, 2, 3)):
        for node in nodes:
            self.start_released(node)
        self.wait_ready(nodes)

    def stop_all(self):
        old_clusters.stop_all([one for one in self.processes.values() if one.is_running()])


@case("two of three wait, alive and not ready, change no file, and stop on a signal")
def two_of_three():
    with Old() as cluster:
        before = [cluster.files(1), cluster.files(2)]
        first, second = cluster.start(1), cluster.start(2)
        wait_until(lambda: "event=old_data_waits" in first.stderr(), LIMIT_S, "it logs")
        cluster.says(1, 'detail":"node 3 ', "has not answered", "--upgrade-without")
        equal(http_get(cluster.http(1), "/livez")[0], 200)
        code, _, errors = run(cluster.command(1))
        expect(code == 3 and "is in use" in errors, errors)
        equal([first.stop(signal.SIGTERM), second.stop(signal.SIGINT)], [0, 0])
        equal([cluster.files(1), cluster.files(2)], before)


@case("a member that is named as lost is not waited for, and opens when it returns after all")
def lost_member():
    with Old() as cluster:
        code, _, errors = run(cluster.command(1, upgrade_without="3,x"))
        expect(code == 2 and "upgrade-without" in errors, errors)
        for node in (1, 2):
            cluster.start(node, upgrade_without=3)
        cluster.expect_open((1, 2))
        equal(cluster.versions(), [OLDEST, OLDEST, cluster.version])
        cluster.start(3)
        cluster.expect_open((1, 2, 3))


@case("a node that has crashed after raising VERSION serves nothing alone, and releases its peers")
def crash_after_raise():
    with Old() as cluster:
        (cluster.data_directory(2) / "VERSION").write_text(f"quorate-data {OLDEST}\n")
        cluster.start(2)
        wait_for(lambda: "being upgraded" in str(resp(cluster.resp(2), "GET", "key")), "a refusal")
        contains(cluster.status(2)["waiting_for"], "being upgraded")
        expect(not cluster.is_ready(2))
        cluster.start(1)
        cluster.expect_open((1, 2))


@case("beside an older release a node waits, rolls back, and opens once 0.7.0 is finalized")
def beside_older_release():
    with Old("0.1.0", "reshard") as cluster:
        cluster.run_released((1, 2))
        before = cluster.files(3)
        cluster.start(3)
        cluster.says(3, "node 1 ", "node 2 ", "runs an older release")
        wait_for(lambda: "old_data_waits" in cluster.processes[3].stderr(), "it has waited")
        read_all(cluster.resp(1), cluster.facts)
        equal(cluster.processes[3].stop(), 0)
        equal((cluster.versions(), cluster.files(3)), ([1, 1, 1], before))
        cluster.run_released((3,))
        equal(cluster.processes[3].stop(), 0)

        cluster.start(3)
        cluster.says(3, "runs an older release")
        cluster.quorate(1, "upgrade", "finalize", program=released.program())
        cluster.expect_open((1, 2, 3))


@case("a joiner stores no old map, and comes in when the members are upgraded")
def joiner():
    with Old(nodes=4) as cluster:
        cluster.run_released()
        contact = f"127.0.0.1:{cluster.peer(1)}"
        cluster.start(4, cluster=None, join=contact)
        cluster.says(4, "no longer supports")
        expect(not (cluster.data_directory(4) / "map").exists())
        equal(cluster.versions(), [cluster.version] * 3)
        old_clusters.stop_all([cluster.processes[node] for node in (1, 2, 3)])
        for node in (1, 2, 3):
            cluster.start(node)
        cluster.expect_open((1, 2, 3, 4))


@case("an empty node answers for the member whose address it has, and replaces it")
def lost_disk():
    with Old() as cluster:
        cluster.run_released()
        for node in (1, 2):
            wait_for(lambda node=node: f":{cluster.peer(3)}" in json.dumps(
                old_clusters.cluster_map(cluster, node)), "the map has the new address")
        cluster.stop_all()
        shutil.rmtree(cluster.data_directory(3))
        for node in (1, 2, 3):
            cluster.start(node)
        cluster.expect_open((1, 2, 3))
        equal(old_clusters.cluster_map(cluster, 3)["self"], 4)


@case("a node that was removed, while it ran or while it was down, is told so and does not wait")
def removed_nodes():
    with Old(nodes=5) as cluster:
        cluster.run_released()
        joins = {"cluster": None, "join": f"127.0.0.1:{cluster.peer(1)}"}
        for node in (4, 5):
            cluster.start_released(node, **joins)
            cluster.wait_ready([node])
        cluster.processes[5].stop()
        for node in (4, 5):
            cluster.quorate(1, "member", "remove", node, program=released.program())
        wait_for(lambda: not cluster.processes[4].is_running() and all(
            len(old_clusters.cluster_map(cluster, node)["nodes"]) == 3 for node in (1, 2, 3)),
                 "both have left")
        cluster.stop_all()
        equal(cluster.start(4, **joins).wait(LIMIT_S), 1)
        for node in (1, 2, 3):
            cluster.start(node)
        equal(cluster.start(5, **joins).wait(LIMIT_S), 1)
        for node in (4, 5):
            contains(cluster.processes[node].stderr(), "left the cluster")
        cluster.expect_open((1, 2, 3))


@case("the cells of a process wait together, and open together")
def cells():
    with Old(options=["--cells", 2]) as cluster:
        cluster.run_released()
        wait_for(lambda: all([one["state"] for one in old_clusters.cluster_map(cluster, node)
                              ["nodes"]] == ["normal"] * 6 for node in (1, 2, 3)), "six members")
        cluster.stop_all()
        before = cluster.files(1)
        for node in (1, 2):
            cluster.start(node)
        cluster.says(1, "has not answered")
        wait_for(lambda: "old_data_waits" in cluster.processes[1].stderr(), "it has waited")
        equal(cluster.files(1), before)
        cluster.start(3)
        cluster.expect_open((1, 2, 3))
        equal({data_version(cluster.data_directory(node) / "cell-2") for node in (1, 2, 3)},
              {OLDEST})


@case("members with TLS hear each other while they wait")
def with_tls():
    authority = tls_harness.Authority()
    with tls_harness.TlsServe(3, tls_harness.context(authority.ca), authority.flags()) as cluster:
        old_clusters.unpack("0.3.0", "locks", cluster.directory)
        cluster.start_all()
        equal({data_version(cluster.data_directory(node)) for node in (1, 2, 3)}, {OLDEST})


@case("the only old directory that is left is recovered, and opens with its functions")
def recovery():
    with Old("0.3.0", "script-numbers") as cluster:
        cluster.run_released()
        library = "#!lua name=kept\nredis.register_function('seven', function() return 7 end)"
        wait_for(lambda: resp(cluster.resp(1), "FUNCTION", "LOAD", "REPLACE", library) == b"kept",
                 "the library is loaded")
        wait_for(lambda: resp(cluster.resp(1), "SET", "key", "kept") == "OK", "a write")
        equal(resp(cluster.resp(1), "Q.WITH", "LEVEL", "linearizable", "GET", "key"), b"kept")
        cluster.stop_all()
        cluster.recover_alone(1)
        equal(data_version(cluster.data_directory(1)), OLDEST)
        cluster.start(1)
        cluster.wait_ready([1])
        equal([resp(cluster.resp(1), "GET", "key"), resp(cluster.resp(1), "FCALL", "seven", 0)],
              [b"kept", 7])
        equal(version_at(cluster.http(1)), OLDEST)


@case("a recovery that 0.7.0 began on an old directory is finished, which ends the way back")
def interrupted_recovery():
    with Old("0.3.0", "script-numbers") as cluster:
        cluster.run_released()
        wait_for(lambda: resp(cluster.resp(1), "SET", "key", "kept") == "OK", "a write")
        equal(resp(cluster.resp(1), "Q.WITH", "LEVEL", "linearizable", "GET", "key"), b"kept")
        cluster.stop_all()
        directory, plan = cluster.data_directory(1), cluster.directory / "plan.json"
        recover = [released.program(), "recover"]
        plan.write_text(run([*recover, "plan", "--data-dir", directory, "-o", "json"], LIMIT_S)[1])
        (directory / "map.new").mkdir()
        contains(run([*recover, "apply", "--data-dir", directory, plan], LIMIT_S)[2],
                 "apply the same plan again")
        (directory / "map.new").rmdir()
        code, _, errors = cluster.run_recover("apply", 1, plan)
        equal((code, data_version(directory)), (0, OLDEST), errors)
        cluster.start(1)
        cluster.wait_ready([1])
        equal(resp(cluster.resp(1), "GET", "key"), b"kept")


@case("recover says how an old directory installs its staged snapshot without its peers")
def recovery_with_staged_snapshot():
    with Old("0.1.0", "snapshot-install") as cluster:
        code, _, errors = cluster.run_recover("plan", 3)
        expect(code == 1 and "--upgrade-without all" in errors, errors)
        process = cluster.start(3, upgrade_without="all")
        wait_for(lambda: "event=serving" in process.stderr(), "the snapshot is installed")
        equal(process.stop(), 0)
        cluster.recover_alone(3)
        cluster.start(3)
        cluster.wait_ready([3])
        equal(version_at(cluster.http(3)), OLDEST)


@case("founders of two releases form no cluster, and the newer one says why")
def mixed_founders():
    with released.Mixed(2) as cluster:
        cluster.start_released(1)
        process = cluster.start(2)
        wait_for(lambda: "different releases" in process.stderr(), "the refusal")
        for node in (1, 2):
            wait_for(lambda node=node: cluster.status(node)["waiting_for"], "it still waits")
        equal([data_version(cluster.data_directory(2)), version_at(cluster.http(1))], [1, 0])


if __name__ == "__main__":
    main()
