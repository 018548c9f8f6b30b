#!/usr/bin/python3
# takes: 5 s
"""Nodes that listen on [::] serve both address families, and tools reach them over either."""
import socket

import e2e_path  # noqa: F401
from harness import (QUORATE, Resp, Serve, Skip, case, contains, equal, main, new_directory, run,
                     wait_until)


def require_ipv6():
    try:
        with socket.socket(socket.AF_INET6) as probe:
            probe.bind(("::1", 0))
    except OSError:
        raise Skip("this machine has no IPv6") from None


@case("one set of flags serves members, clients and tools of both families")
def both_families():
    require_ipv6()
    hosts = {1: "[::1]", 2: "[::1]", 3: "127.0.0.1"}
    with Serve(3, ["--shards", 3, "--insecure"]) as cluster:
        members = ",".join(f"{host}:{cluster.peer(node)}" for node, host in hosts.items())
        for node, host in hosts.items():
            cluster.start(node, cluster=members, advertise=f"{host}:{cluster.peer(node)}",
                          listen=f"[::]:{cluster.resp(node)}", http=f"[::]:{cluster.http(node)}",
                          peer=f"[::]:{cluster.peer(node)}",
                          listener=f"name=client,advertise={host} name=http,advertise={host}")
        for node in hosts:
            wait_until(lambda: cluster.is_ready(node), 60, f"node {node} is ready")
        for url in (f"redis://[::1]:{cluster.resp(3)}", f"http://127.0.0.1:{cluster.http(1)}"):
            for words in (("put", "k", "v"), ("status",), ("top", "--once"),
                          ("backup", new_directory() / "backup")):
                code, out, err = run([QUORATE, *words, "--url", url], 60)
                equal(code, 0, out + err)
        with Resp(cluster.resp(1)) as client:
            contains(client.ok("CLIENT", "INFO").decode(),
                     f" addr=127.0.0.1:{client.socket.getsockname()[1]} ")


if __name__ == "__main__":
    main()
