"""Pipelined writes to collections, and a rate limiter's script."""
import functools

import mix
from harness import encode

from . import deployed, loads
from .turns import (KVROCKS, QUORATE_3, REDIS, Entry, Row, headline, short, sustained, target_row,
                    under)

PIPELINE = 16
KEYS = 1000  # So few strings that these rows share systems only with each other.
HASHES = 100000
FIELDS = " ".join(f"field{number} {{value}}" for number in range(5))
ALWAYS_NEW = 10**10
PUSHED_AT_ONCE = 2000
POPS_PER_S_MAX = 2000000
POPS_MARGIN = 3  # Times the rate of a short trial. A turn fails if the list runs empty.
TRIAL_SHARE = 1 / 60


def delete(*keys):
    """For `before`. Each turn then begins with the same data, however fast the last one was."""
    def before(system, _seconds):
        with system.client(system.leader()) as client:
            client.ok("DEL", *keys)
        system.settle()
    return before


# Hashes and the limiter's sorted sets are under the generator's keys.
delete_strings = delete(*(f"bench:{key:010}" for key in range(KEYS)))


def fill_list(system, seconds):
    """Adds to what LPUSH or the last turn has left."""
    def fill(wanted):
        push = encode("LPUSH", "list", *(b"%016d" % each for each in range(PUSHED_AT_ONCE)))
        with system.client(system.leader()) as client:
            length = client.ok("LLEN", "list")
            while length < wanted + PUSHED_AT_ONCE:
                client.send(push)
                length = client.read()

    fill(POPS_PER_S_MAX * seconds * TRIAL_SHARE)
    system.settle()  # A log rewrite would slow the trial, and the list would be too short.
    trial = loads.generator(commands="RPOP list", pipeline=PIPELINE)
    rate = trial(system, system.ports("leader"), seconds * TRIAL_SHARE)["ops_per_s"]
    fill(POPS_MARGIN * max(rate, POPS_PER_S_MAX / 20) * seconds)


def deployed_row(title, commands, before=None, names=("quorate", "replicated"), turn=sustained,
                 **flags):
    """`commands` is a template of template_load.c."""
    entries = deployed.entries(functools.partial(turn, before=before),
                               loads.generator(commands=commands, pipeline=PIPELINE, **flags),
                               loads.confirmed(commands, PIPELINE, **flags),
                               other_turn=functools.partial(short, before=before))
    return target_row(f"{title}, pipeline {PIPELINE}", entries, keys=KEYS).only(names)


def single_servers_row(title, load, before=None):
    turn = under(load, before=before)
    return Row(f"{title}, pipeline {PIPELINE}",
               [Entry(name.lower(), name, kind, turn) for name, kind in
                (("Quorate", QUORATE_3), ("Redis", REDIS), ("Kvrocks", KVROCKS))], keys=KEYS)


HSET = deployed_row("HSET of five fields", f"HSET {{key}} {FIELDS}", delete_strings, keys=HASHES,
                    value_size=16, names=deployed.TITLES, turn=headline)
ZADD = deployed_row("ZADD", "ZADD scores {number} {key}", names=deployed.TITLES, keys=mix.LARGE,
                    turn=headline)
SADD = deployed_row("SADD", "SADD members {key}", delete("members"), keys=ALWAYS_NEW)
LPUSH = deployed_row("LPUSH", "LPUSH list {key}", delete("members", "list"), keys=ALWAYS_NEW)
RPOP = deployed_row("RPOP", "RPOP list", fill_list)
PFADD = single_servers_row("PFADD", loads.generator(commands="PFADD visitors {key}",
                                                    keys=ALWAYS_NEW, pipeline=PIPELINE))
LIMITER = single_servers_row("a rate limiter's script",
                             loads.script(mix.LIMITER, "{time}", keys=KEYS, pipeline=PIPELINE),
                             before=delete_strings)
