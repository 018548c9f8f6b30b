"""Pipelined writes to one large collection, and a rate limiter's script."""
import mix

from . import loads
from .turns import KVROCKS, QUORATE_3, REDIS, Entry, Row, under

PIPELINE = 16
KEYS = 1000
ALWAYS_NEW = 10**10
POPS_PER_S_MAX = 1000000  # A turn fails if the list runs empty.
PUSHED_AT_ONCE = 2000


def pipelined(commands, keys=1):
    return loads.generator(commands=commands, keys=keys, pipeline=PIPELINE)


def fill_list(system, seconds):
    with system.client(system.leader()) as client:
        length = client.ok("LLEN", "list")
        while length < POPS_PER_S_MAX * seconds:
            length = client.ok("LPUSH", "list",
                               *(b"%016d" % (length + i) for i in range(PUSHED_AT_ONCE)))
    system.settle()


def delete_strings(system, _seconds):
    """The limiter keeps its sorted sets under the generator's keys."""
    with system.client(system.leader()) as client:
        client.ok("DEL", *(f"bench:{key:010}" for key in range(KEYS)))


def row(title, load, before=None):
    """With few strings, so that these rows share systems only with each other."""
    turn = under(load, before=before)
    return Row(f"{title}, pipeline {PIPELINE}",
               [Entry(name.lower(), name, kind, turn) for name, kind in
                (("Quorate", QUORATE_3), ("Redis", REDIS), ("Kvrocks", KVROCKS))], keys=KEYS)


ROWS = {
    "zadd": row("ZADD", pipelined("ZADD scores {number} {key}", mix.LARGE)),
    "pfadd": row("PFADD", pipelined("PFADD visitors {key}", ALWAYS_NEW)),
    "limiter": row("a rate limiter's script",
                   loads.script(mix.LIMITER, "{time}", keys=KEYS, pipeline=PIPELINE),
                   before=delete_strings),
    "sadd": row("SADD", pipelined("SADD members {key}", ALWAYS_NEW)),
    "rpop": row("RPOP", pipelined("RPOP list"), before=fill_list),
}
