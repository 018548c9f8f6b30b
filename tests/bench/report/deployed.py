"""What a user would deploy: three Quorate nodes, or a Valkey primary with two replicas."""
import functools

from . import loads
from .systems import CLOUD, Quorate, Redis
from .turns import QUORATE_3, REDIS, Entry, short

# The kinds of Quorate, of three Valkeys and of one.
ON_THIS_MACHINE = QUORATE_3, functools.partial(Redis, 3), REDIS
IN_A_CLOUD = tuple(functools.partial(kind, nodes, latencies=CLOUD)
                   for kind, nodes in ((Quorate, 3), (Redis, 3), (Redis, 1)))
CLOUD_TITLE = "1 ms for a sync and 0.5 ms between nodes"
TITLES = {"quorate": "Quorate", "replicated": "three Valkeys",
          "waitaof": "three Valkeys with WAITAOF", "redis": "one Valkey"}


def entries(turn, load, confirmed=None, kinds=ON_THIS_MACHINE, other_turn=short):
    """turn(load) is the turn of Quorate and of three Valkeys, which targets compare. The other
    peers have other_turn(load). The load `confirmed`, if there is one, adds WAITAOF."""
    quorate, replicated, single = kinds
    return [Entry(name, TITLES[name], kind, own_turn(each)) for name, kind, own_turn, each in (
        ("quorate", quorate, turn, load), ("replicated", replicated, turn, load),
        ("waitaof", replicated, other_turn, confirmed), ("redis", single, other_turn, load))
        if each]


def sets(turn, kinds=ON_THIS_MACHINE, other_turn=short, **flags):
    return entries(turn, loads.generator(reads=0, **flags),
                   loads.confirmed("SET {key} {value}", **flags), kinds, other_turn)


def gets(turn, kinds=ON_THIS_MACHINE, **flags):
    return entries(turn, loads.generator(reads=100, **flags), kinds=kinds)
