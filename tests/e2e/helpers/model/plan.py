"""A plan is a configuration and a list of steps, all plain JSON and fixed by a seed.

A request step is [interface, node, command, ...]; an event is [name, argument, ...], and so is each
of the PROBES that surround an event. Nodes are numbered from 1, and a replacement takes over the
number of the node that it replaces.
"""
import json
import random

from helpers.model.listing import WAYS

KEYS = ["k0", "k1", "k2", "k3", "k4/../k0", "k5 ключ"]
SPLITS = ["k1", "k2", "k3", "k4", "k5"]
MEMBERS = ["a", "b", "c", "é"]
NUMBERS = ["0", "1", "5", "-3", "40"]
VALUES = [*NUMBERS, "", "x", "two\r\nlines", "東京"]
LONG_TTL_S = 100000

# These send the commands of a step one at a time; the others send them together.
SEQUENTIAL = ("resp", "http", "library")
INTERFACES = (*SEQUENTIAL, "pipeline", "batch")
HTTP_COMMANDS = ("GET", "SET", "PSETEX", "DEL", "INCRBY", "APPEND")
# Steps of listings and of writes with a request id: methods of Execution.
PROBES = ("list_begin", "list_page", "list_rest", "id_first", "id_again", "id_misuse")
ID_TEMPLATES = ["SET K V", "INCRBY K N", "APPEND K V", "DEL K", "RPUSH K V", "MSET K V O N",
                "DEL K O"]

# (weight, template). K is the step's key and O any key; M a member, N a number, V a value.
COMMON = [
    (6, "GET K"), (5, "SET K V"), (3, "SET K N"), (7, "DEL K"), (6, "INCRBY K N"), (1, "INCR K"),
    (1, "DECR K"), (2, f"PSETEX K {LONG_TTL_S}000 N"), (1, f"SET K V EX {LONG_TTL_S}"),
    (1, "SET K V PXAT 1"), (2, "TTL K"), (2, "EXISTS K"), (2, "TYPE K"), (1, "STRLEN K"),
    (1, "GETRANGE K 0 1"), (1, "MGET K O"), (1, "MSET K V O N"), (1, "DEL K O"), (1, "EXISTS K O"),
    (5, "SADD K M"), (2, "SADD K M M"), (5, "SREM K M"), (3, "SMEMBERS K"), (1, "SCARD K"),
    (1, "SISMEMBER K M"), (5, "HSET K M V"), (1, "HSET K M V M N"), (4, "HDEL K M"),
    (3, "HGETALL K"), (1, "HGET K M"), (1, "HMGET K M M"), (1, "HLEN K"), (1, "HEXISTS K M"),
    (1, "HKEYS K"), (1, "HVALS K"),
]
RAFT_ONLY = [
    (3, "APPEND K V"), (3, "RPUSH K V V"), (1, "LPUSH K V"), (2, "LPOP K"), (1, "RPOP K 2"),
    (2, "LRANGE K 0 -1"), (1, "LTRIM K 1 -1"), (1, "SET K V NX"), (1, "SET K V XX GET"),
    (1, "SET K N KEEPTTL"), (1, "GETDEL K"), (1, f"EXPIRE K {LONG_TTL_S}"), (1, "PERSIST K"),
    (1, "HINCRBY K M N"), (1, "HSETNX K M V"), (1, "SETRANGE K 0 x"),
    (1, "RPUSH K V after twelve-or-more-bytes"),
]


def is_request(step):
    return step[0] in INTERFACES


def key_positions(command):
    if command[0] == "MSET":
        return range(1, len(command), 2)
    return range(1, len(command) if command[0] in ("MGET", "DEL", "EXISTS") else 2)


def keys_of(command):
    return [command[i] for i in key_positions(command)]


def fits_http(command):
    return (command[0] in HTTP_COMMANDS and len(keys_of(command)) == 1
            and (command[0] != "SET" or len(command) == 3))


def draw_configuration(rng):
    nodes = rng.choice([1, 3, 3, 5, 5, 5, 7, 7])
    engine = rng.choice(["raft", "leaderless", "leaderless"])
    placement = rng.choice(["slots", "slots", "ring", "mod", "ranges", "full"])
    config = {"nodes": nodes, "engine": engine, "placement": placement}
    if engine == "raft":
        config["level"] = rng.choice(["linearizable", "causal"])
    else:
        config["level"] = rng.choice(["causal", "causal", "quorum", "all"])
        config["conflicts"] = rng.choice(["lww", "siblings"])
    if placement != "full":
        config["rf"] = draw_replication_factor(rng, nodes)
    if placement == "ranges":
        config["splits"] = sorted(rng.sample(SPLITS, rng.randint(1, 3)))
    elif placement != "full":
        config["shards"] = rng.choice([1, 2, 3, 4, 8])
    return config


def draw_replication_factor(rng, nodes):
    return rng.choice([rf for rf in (1, 2, 3, 3, 3, 5) if rf <= nodes])


def draw_command(rng, config, key, family):
    """`family` is a prefix that most commands of a run share, so that types often match."""
    templates = COMMON
    if config["engine"] == "raft" or rng.random() < 0.03:
        templates = COMMON + RAFT_ONLY
    weights = [weight * (6 if text.startswith(family) else 1) for weight, text in templates]
    return filled(rng, rng.choices(templates, weights)[0][1], key)


def filled(rng, template, key):
    choices = {"K": [key], "O": KEYS, "M": MEMBERS, "N": NUMBERS, "V": VALUES}
    return [rng.choice(choices.get(word, [word])) for word in template.split()]


def draw_requests(rng, config):
    """A short run of steps on one key, which is where a lagging replica shows."""
    key = rng.choice(KEYS)
    family = rng.choice([("SADD", "SREM", "SMEMBERS", "DEL"), ("H", "DEL"), HTTP_COMMANDS])
    steps = []
    for _ in range(rng.randint(2, 6)):
        commands = [draw_command(rng, config, key, family) for _ in range(rng.choice([1, 1, 2, 3]))]
        possible = ["resp", "resp", "library"]
        if all(fits_http(command) for command in commands):
            possible += ["http", "http", "batch", "batch"]
        # Order is promised per key.
        if len(commands) > 1 and all(keys_of(command) == [key] for command in commands):
            possible.append("pipeline")
        steps.append([rng.choice(possible), rng.randint(1, config["nodes"]), *commands])
    return steps


def draw_event(rng, config):
    node = rng.randint(1, config["nodes"])
    events = [["restart", node, rng.choice(["kill", "term"])],
              ["replace", node, rng.choice(["dead", "alive"])], ["restore"]]
    if config["nodes"] > 1:
        events += [["pause", node, rng.choice([100, 400, 1500]), rng.choice([0, 0, 32])]] * 3
    if config["placement"] != "full":
        events.append(["rf", draw_replication_factor(rng, config["nodes"])])
    if config["placement"] == "ranges":
        events.append(["split", rng.choice(SPLITS)])
    elif config["placement"] != "full":
        events.append(["reshard", rng.choice([1, 2, 3, 5, 8])])
    return rng.choice(events)


def draw_probes(rng, config):
    """The steps before an event, right after it, and after the requests that follow it."""
    def node():
        return rng.randint(1, config["nodes"])

    def route(command):
        http = ["http", "batch"] if fits_http(command) else []
        return [rng.choice(["resp", "library", *http]), node()]

    before = [["list_begin", rng.choice(WAYS)], *(["list_page", node()] for _ in range(2))]
    during = [["list_page", node()] for _ in range(2)]
    after = [["list_rest", node()]]
    if config["engine"] == "raft":
        key = rng.choice(KEYS)
        first = filled(rng, rng.choice(ID_TEMPLATES), key)
        other = filled(rng, rng.choice([template for template in ID_TEMPLATES[:5]
                                        if not template.startswith(first[0])]), key)
        before += [["id_first", *route(first), first], ["id_again", *route(first)]]
        during += [["id_again", *route(first)], ["id_misuse", *route(other), other]]
        after += [["id_misuse", *route(other), other], ["id_again", *route(first)]]
    return before, during, after


def draw(seed):
    """(configuration, steps)."""
    rng, probe_rng = random.Random(seed), random.Random(f"probes {seed}")
    config = draw_configuration(rng)
    steps = []
    for phase in range(rng.randint(1, 5)):
        before, during, after = draw_probes(probe_rng, config)
        steps += [*before, *([draw_event(rng, config)] if phase > 0 else []), *during]
        for _ in range(25):
            steps += draw_requests(rng, config)
        steps += after
    return config, steps


def to_text(config, steps):
    return "".join(json.dumps(line, ensure_ascii=False) + "\n" for line in [config, *steps])


def from_text(text):
    """Lines may have the `# ` of TAP output before them."""
    lines = [json.loads(line.lstrip("# ")) for line in text.splitlines() if line.strip("# ")]
    return lines[0], lines[1:]
