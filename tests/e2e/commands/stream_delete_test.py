#!/usr/bin/python3
# takes: 3 s
"""XDELEX, XACKDEL and the trimming policies: events, rights, and a comparison with Redis 8."""
import random

import e2e_path  # noqa: F401
from harness import Error, Resp, case, contains, encode, equal, main
from helpers.following import LIMIT_S, Importer, Redis
from helpers.migration_tools import events_until_deletion, new_cluster, send, subscribe
from helpers.redis_sources import REDIS_8

GROUPS = "g", "h", "i"
# With MAXLEN and ACKED, Redis may stop early at the end of a block.
NO_BLOCKS = "--stream-node-max-entries", 1


@case("only a command that deletes an entry sends an event")
def events():
    with new_cluster() as cluster:
        port = cluster.resp(1)
        with subscribe(port) as listener:
            send(port, "XADD s 1 f v; XADD s 2 f v; XADD s 3 f v; XGROUP CREATE s g 3;"
                       "XGROUP CREATE s h 1; XCLAIM s g c 0 1 2 FORCE")
            equal(send(port, "XTRIM s MAXLEN 0 ACKED; XACKDEL s g ACKED IDS 1 2;"
                             "XACKDEL s g ACKED IDS 1 1; XTRIM s MAXLEN 1 DELREF;"
                             "XDELEX s IDS 1 1; XDELEX s IDS 1 3; DEL s"),
                  [0, [2], [1], 1, [-1], [1], 1])
            equal(events_until_deletion(listener)[-4:],
                  ["xgroup-createconsumer", "xdel", "xtrim", "xdel"])


@case("they need write access to the key, also in a script")
def rights():
    script = "EVAL return(redis.call('XACKDEL',ARGV[1],'g','IDS',1,1)) 0"
    with new_cluster() as cluster:
        port = cluster.resp(1)
        equal(send(port, "ACL SETUSER u on >secret %W~w %R~r +@stream +eval"), ["OK"])
        replies = send(port, f"AUTH u secret; XDELEX w IDS 1 1; {script} w; XDELEX r IDS 1 1;"
                             f"{script} r")
        equal(replies[:3], ["OK", [-1], [-1]])
        contains(str(replies[3]), "NOPERM")
        contains(str(replies[4]), "can't access")


def random_commands(count):
    top = 1
    yield "XADD s 1 f v"
    for _ in range(count):
        group = random.choice(GROUPS)
        policy = random.choice(["", "KEEPREF", "DELREF", "ACKED", "ACKED"])
        near = [str(random.randint(max(top - 30, 1), top + 1)) for _ in range(random.randint(1, 6))]
        ids = " ".join(near)
        threshold = random.choice([f"MAXLEN {random.randrange(40)}", f"MINID {near[0]}"])
        for top in range(top + 1, top + random.randint(1, 5)):
            yield f"XADD s {policy} {threshold * (top % 50 == 0)} {top} f {'v' * 200}"
        yield random.choice([
            f"XGROUP CREATE s {group} 0", f"XACK s {group} {ids}", f"XTRIM s {threshold} {policy}",
            f"XREADGROUP GROUP {group} c COUNT 20 {random.choice(['', 'NOACK'])} STREAMS s >",
            f"XREADGROUP GROUP {group} d STREAMS s >", f"XDELEX s {policy} IDS {len(near)} {ids}",
            f"XACKDEL s {group} IDS {len(near)} {ids} {policy}", "XGROUP DESTROY s i"])
        yield f"XPENDING s {group}"


def replies_to(port, lines):
    with Resp(port, LIMIT_S) as client:
        client.send(b"".join(encode(*line.split()) for line in lines))
        replies = [client.read() for _ in lines]
    return [str(reply) if isinstance(reply, Error) else reply for reply in replies]


@case("random commands get the replies and events of Redis 8", long_only=True)
def against_redis():
    with Redis(*NO_BLOCKS, program=REDIS_8) as redis, new_cluster() as cluster, \
            subscribe(redis.port) as theirs, subscribe(cluster.resp(1)) as ours:
        for _ in range(50):
            lines = [*random_commands(150), "XRANGE s - +", "DEL s"]
            for line, got, wanted in zip(lines, replies_to(cluster.resp(1), lines),
                                         replies_to(redis.port, lines)):
                equal(got, wanted, line)
            equal(events_until_deletion(ours), events_until_deletion(theirs))


@case("the importer follows them", long_only=True)
def following():
    reads = ["XRANGE s - +", *(f"XPENDING s {group}" for group in GROUPS)]
    with Redis(*NO_BLOCKS, program=REDIS_8) as redis, new_cluster() as cluster, \
            Importer(redis.address, cluster) as importer:
        replies_to(redis.port, [*random_commands(300), "XTRIM s DELREF MAXLEN ~ 3 LIMIT 500"])
        importer.catch_up(redis)
        equal(replies_to(cluster.resp(1), reads), replies_to(redis.port, reads))


if __name__ == "__main__":
    main()
