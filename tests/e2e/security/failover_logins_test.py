#!/usr/bin/python3
# takes: 15 s
"""What a planned stop costs the clients of a closed cluster: they hear of the new master before
their connections close, and their logins need no hash at another or a restarted node."""
import base64
import contextlib
import json
import select
import signal

import e2e_path  # noqa: F401
from harness import (Resp, Serve, case, encode, equal, expect, http_get, main, new_directory,
                     wait_until)

LIMIT_S = 60
AS_ADMIN = {"Authorization": b"Basic " + base64.b64encode(b"admin:of admin")}
DECOYS = [f"decoy{number}" for number in range(12)]
password = new_directory() / "password"
password.write_text("of admin\n")
# A busy machine must neither cause an election nor use up the time for the stop.
cluster = Serve(3, ["--admin-password-file", password, "--drain-ms", 30000, "--heartbeat-ms", 250,
                    "--election-min-ms", 2000, "--election-max-ms", 2500])


def admin(node):
    client = Resp(cluster.resp(node), LIMIT_S)
    wait_until(lambda: client.command("AUTH", "admin", "of admin") == "OK", LIMIT_S, "admin is in")
    return client


def started():
    if not cluster.processes:
        cluster.start_all()
        wait_until(lambda: all("peer_secret_settled" in process.stderr()
                               for process in cluster.processes.values()), LIMIT_S, "the secret")
        with admin(1) as client:
            for user in ("shop", "bank"):
                client.ok("ACL", "SETUSER", user, "on", f">of {user}")
            for user in DECOYS:
                client.ok("ACL", "SETUSER", user, "on")
            client.ok("ACL", "SETUSER", DECOYS[0], "on")  # A change waits for all nodes.
    return cluster


def expect_no_queue(node):
    """A node hashes in the order of arrival, so logins that overtake guesses were not hashed."""
    with contextlib.ExitStack() as stack:
        clients = [stack.enter_context(Resp(cluster.resp(node), LIMIT_S)) for _ in DECOYS]
        for client, user in zip(clients, DECOYS):
            client.send(encode("AUTH", user, "a guess"))
        for user in ("shop", "bank"):
            with Resp(cluster.resp(node), LIMIT_S) as client:
                client.ok("AUTH", user, f"of {user}")
        answered = select.select([client.socket for client in clients], [], [], 0)[0]
        expect(len(answered) < len(clients), "the logins have waited for all guesses")


@case("logins wait for no hash at another node, nor at one that has restarted")
def logins():
    started().processes[1].kill()
    expect_no_queue(2)
    cluster.processes[2].kill()
    for node in (1, 2):
        cluster.start(node)
    cluster.wait_ready()
    expect_no_queue(1)


@case("all nodes announce a stopping master's successor before it closes its connections")
def announcement():
    def recorded():
        with admin(1) as client:
            address = client.ok("SENTINEL", "get-master-addr-by-name", "mymaster")
        shards = json.loads(http_get(cluster.http(1), "/v1/cluster", headers=AS_ADMIN)[2])["shards"]
        return address and shards[0].get("master")

    def is_named(node):
        address = subscribers[node].ok("SENTINEL", "get-master-addr-by-name", "mymaster")
        return address and int(address[1]) == cluster.resp(master)

    started()
    master = wait_until(recorded, LIMIT_S, "a recorded master")
    subscribers = {node: admin(node) for node in cluster.all_nodes()}
    for node, subscriber in subscribers.items():
        wait_until(lambda: is_named(node), LIMIT_S, f"node {node} names the master")
        subscriber.ok("SUBSCRIBE", "+switch-master")
    cluster.processes[master].send_signal(signal.SIGTERM)
    own = subscribers.pop(master)
    event = own.read()
    equal(int(event[2].split()[2]), cluster.resp(master), "the former master")
    equal(own.file.read(), b"", "what follows the event")
    for subscriber in subscribers.values():
        equal(subscriber.command("PING"), event, "what has come before the answer to PING")
    equal(cluster.processes[master].wait(LIMIT_S), 0)


if __name__ == "__main__":
    main()
