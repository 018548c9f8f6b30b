#!/usr/bin/python3
# takes: 3 s
"""--log-format json, with clients' text in the events."""
import json
import random

import e2e_path  # noqa: F401
from harness import Resp, Serve, case, equal, expect, main, wait_until

PIECES = ('"', "\\", " ", "=", "\n", "\\u0041", ' user="root" ', '","level":"', "}", "7")


def without_duplicates(pairs):
    equal(len(dict(pairs)), len(pairs), f"a member is repeated in {pairs}")
    return dict(pairs)


@case("every line is one JSON object, whose members a client's text cannot change")
def members():
    texts = ["".join(random.choices(PIECES, k=random.randint(1, 20))) for _ in range(50)]
    with Serve(1, ["--shards", "1", "--log-format", "json"]) as cluster:
        cluster.start_all()
        with Resp(cluster.resp(1)) as client:
            for text in (*texts, b"\xff\"" * 2000):
                client.command("CONFIG", "SET", text, "value")

        def commands():
            lines = cluster.processes[1].stderr().split("\n")[:-1]
            events = [json.loads(line, object_pairs_hook=without_duplicates)
                      for line in lines if line.startswith("{")]
            found = [event for event in events if event["event"] == "admin_command"]
            return found if len(found) > len(texts) else None
        *events, long = wait_until(commands, 20, "all commands are logged")
    for text, event in zip(texts, events):
        equal((event["level"], event["user"], event["command"]),
              ("info", "default", f"config set {text}"))
        expect(event["fields"].startswith("user=default client="), event)
    expect(long["command"].endswith("..."), long)


if __name__ == "__main__":
    main()
