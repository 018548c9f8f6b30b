#!/usr/bin/python3
# takes: 15 s
"""A restarted node leads and counts only once it has applied its log, so others do not notice."""
import e2e_path  # noqa: F401
from harness import LONG, Serve, case, equal, expect, main, note, resp
from helpers.rolling_restarts import prepare, restart


@case("in rolling restarts under expensive writes, the other nodes' clients get no error")
def rolling():
    with Serve(3, ["--shards", 1, "--prefer-leader-ms", 1000]) as cluster:
        cluster.start_all()
        prepare(cluster, 10000)
        visits = 0
        for number in range(20 if LONG else 3):
            # The first backlog of the long run takes longer to apply than a request may wait.
            seen = restart(cluster, number % 3 + 1, 40 if LONG and number == 0 else 2)
            note(f"node {seen.node} missed {seen.missed} unions; the longest wait was "
                 f"{seen.longest_wait(False):.2f} s before its start, "
                 f"and {seen.longest_wait(True):.2f} s after")
            equal(seen.errors, [])
            expect(seen.waits, "no client was served")
            visits += len(seen.waits)
        equal(int(resp(cluster.resp(1), "GET", "{z}visits")), visits)


if __name__ == "__main__":
    main()
