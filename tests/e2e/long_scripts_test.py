#!/usr/bin/python3
"""A long script causes no election and no timeouts, and only CPU time counts against it."""
# takes: 8 s
import signal
import time

from harness import Resp, Serve, case, contains, encode, equal, main

WAIT_S = 120
cluster = Serve(3, options=["--shards", "1", "--script-time-ms", "2500",
                            "--request-timeout-ms", "1500", "--prefer-leader-ms", "0",
                            "--election-min-ms", "1200", "--election-max-ms", "1500"])


def term():
    return cluster.status(1)["shards"][0]["term"]


@case("a runaway script is ended, and the requests behind it wait for that")
def runaway():
    cluster.start_all()
    leader = cluster.leader()
    follower = leader % 3 + 1
    with Resp(cluster.resp(follower), WAIT_S) as client:
        client.ok("SET", "n", 0)
        time.sleep(1)  # The keepalive thread learns of the links twice a second.
        before = term()
        # Printing a number takes longer than the steps that it counts as, so CPU time ends this.
        script = "redis.call('set', 'half', 1) while true do local text = tostring(1.5) end"
        client.send(encode("EVAL", script, 0) + encode("INCR", "n") + encode("EXISTS", "half"))
        contains(str(client.read()), "exceeded script-time-ms")
        equal([client.read(), client.read()], [1, 0])
        equal(term(), before)


@case("a script goes on after its process was stopped for longer than the limit")
def stopped():
    with Serve(1, options=["--shards", "1", "--script-time-ms", "1000"]) as alone:
        alone.start_all()
        with Resp(alone.resp(1), WAIT_S) as client:
            client.ok("SET", "n", 0)
            client.send(encode("EVAL", "for i = 1, 2e7 do end return redis.call('incr', 'n')", 0))
            for _ in range(6):
                time.sleep(0.005)
                alone.processes[1].send_signal(signal.SIGSTOP)
                time.sleep(0.3)
                alone.processes[1].send_signal(signal.SIGCONT)
            equal(client.read(), 1)


if __name__ == "__main__":
    main()
