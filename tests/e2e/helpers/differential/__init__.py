"""The command families of commands_vs_redis_test.py, one module each. A module may have:

FIXED                    command lines, run in order on an empty database
generators(draw)         a list of functions, each of which returns a random command line
normalize(reply, words)  the reply with what may differ taken out; it sees every family's replies
ONE_SHARD                true: it runs in database 1, which has one shard, and not in the mixed run
PEER                     "valkey-server": its commands follow Valkey, so it runs only beside that
"""
import importlib
import pkgutil


class Draw:
    """Random arguments. All families use the same few keys, so that types collide."""

    def __init__(self, source):
        self.source = source

    def key(self):
        return self.source.choice(["k1", "k2", "k3", "k4", b"\x00\xff", "", "{t}x"])

    def tagged_key(self):
        """For commands on several keys: some are in one hash slot, and some in other shards."""
        return self.source.choice(["{t}x", "{t}y", "{t}z", "k1", "k2"])

    def value(self):
        return self.source.choice(["", "x", "42", "-1", "9223372036854775807", "text", b"\r\n",
                                   "y" * 300])

    def number(self):
        return str(self.source.choice([0, 1, -1, 2, -2, 5, -5, 100, -100, 2**63 - 1, -2**63]))


def lines(text):
    """Command lines for FIXED, separated by semicolons or line ends."""
    return [tuple(line.split()) for line in text.replace("\n", ";").split(";") if line.strip()]


def families(peer="redis-server"):
    """The modules that are compared with that server, by name."""
    modules = {name: importlib.import_module(f"{__name__}.{name}")
               for name in sorted(module.name for module in pkgutil.iter_modules(__path__))}
    return {name: module for name, module in modules.items()
            if getattr(module, "PEER", "redis-server") == peer}
