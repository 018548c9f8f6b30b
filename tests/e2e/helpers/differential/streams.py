"""Streams. Ids are explicit and times are masked, because the two servers' clocks differ."""
from . import lines

FIXED = lines("""
    XADD s 0-0 f v; XADD s 1-x f v; XADD s - f v; XADD s 1-2-* f v; XADD s 1 f v f; XADD s 0-* f v
    XADD s 18446744073709551616 f v; XADD s 05-007 f v; XADD s 5-* f v; XADD s 4-* f v
    XADD s MAXLEN x 9 f v; XADD s MAXLEN -1 9 f v; XADD s MAXLEN 1 MINID 1 9 f v
    XADD s LIMIT 1 9 f v; XADD s MAXLEN 1 LIMIT 1 9 f v; XADD s MAXLEN ~ 1 LIMIT -1 9 f v
    XADD s MAXLEN = 5 NOMKSTREAM; XADD s MAXLEN ~ 1 9 f v; XADD none NOMKSTREAM 1 f v
    XADD top 18446744073709551615-18446744073709551615 f v; XADD top * f v; XRANGE top - +
    XADD far 99999999999999-18446744073709551615 f v; XADD far * f v
    XTRIM s LIMIT 0; XTRIM s LIMIT 1; XTRIM s MAXLEN ~; XTRIM s MINID +; XTRIM s MAXLEN 1 x
    XTRIM s MINID ~ 6; XTRIM none MAXLEN 0; TYPE s; XDEL s 1 x; XLEN s; XLEN none
    XRANGE s (- +; XRANGE s - (0-0; XRANGE s (18446744073709551615-18446744073709551615 +
    XRANGE s - + COUNT; XRANGE s - + COUNT x; XRANGE s ( +; XRANGE none - + COUNT 0
    XREAD STREAMS s s 0; XREAD COUNT 1 COUNT 2; XREAD STREAMS s >; XREAD STREAMS s +
    XREADGROUP GROUP g c STREAMS s s >; XREAD BLOCK 5 STREAMS none s + +
    XREAD NOACK STREAMS s 0; XREAD GROUP g c STREAMS s 0; XREAD BLOCK x STREAMS s 0
    XREAD BLOCK -1 STREAMS s 0; XREAD COUNT x STREAMS s 0; XREAD BLOCK 5 COUNT -1 STREAMS s 0
    XGROUP CREATE s g 0; XGROUP CREATE s h -; XGROUP CREATE s h 0 BOGUS; XGROUP
    XGROUP CREATE s h 0 ENTRIESREAD -2; XGROUP SETID s g 0 MKSTREAM; XGROUP SETID s g -
    XGROUP DESTROY s; XGROUP HELP x; XINFO HELP x; XINFO STREAM s x; XINFO STREAM s FULL COUNT
    XINFO STREAM s FULL COUNT x; XREADGROUP COUNT 1 COUNT 1 STREAMS s >
    XREADGROUP GROUP g c STREAMS s +
    XREADGROUP GROUP g c STREAMS s $; XREADGROUP GROUP g c STREAMS s >; XACK s g x
    XPENDING s g -; XPENDING s g IDLE 1 - +; XPENDING s g IDLE x - + 1; XPENDING s g - + x
    XPENDING s g x + 1; XPENDING s g IDLE 99999999 - + 9; XCLAIM s g d x 9; XCLAIM s g d 0 9 BOGUS
    XCLAIM s g d 0 9 IDLE x; XCLAIM s g d 0 9 TIME x; XCLAIM s g d 0 9 RETRYCOUNT x
    XCLAIM s g d 0 9 LASTID x; XCLAIM s g d 0 9 IDLE; XAUTOCLAIM s g d x 0; XAUTOCLAIM s g d 0 x
    XAUTOCLAIM s g d 0 0 COUNT 0; XAUTOCLAIM s g d 0 0 COUNT x; XAUTOCLAIM s g d 0 0 COUNT
    XSETID s x; XSETID s 99 x; XSETID s 99 ENTRIESADDED -1; XSETID s 99 MAXDELETEDID 100
    XTRIM s MAXLEN ~ 0 LIMIT 1; XTRIM s MAXLEN ~ 0; EXISTS s; XINFO STREAM s FULL
    """)

VARYING = (b"idle", b"seen-time", b"radix-tree-keys", b"radix-tree-nodes")
# redis_version_test.py compares these.
STANDALONE_ONLY = (b"inactive", b"active-time")


def without_time(pending):
    """A pending entry ends with a time and a count."""
    return [[*entry[:-2], entry[-1]] for entry in pending]


def masked(reply):
    if isinstance(reply, dict):
        reply = [word for pair in reply.items() for word in pair]
    if not isinstance(reply, list):
        return reply
    return [None if name in VARYING
            else without_time(item) if name == b"pending" and isinstance(item, list)
            else masked(item) for name, item in zip([None, *reply], reply)
            if name not in STANDALONE_ONLY and item not in STANDALONE_ONLY]


def normalize(reply, words):
    if words[0] == "XINFO":
        return type(reply), masked(reply)
    return without_time(reply) if words[0] == "XPENDING" and len(words) > 3 else reply


def generators(draw):
    source = draw.source
    clock = [1]

    def key():
        # Mostly keys that other families leave alone, so that groups live long enough.
        return source.choice(["{t}s"] * 12 + ["{t}u"] * 3 + [draw.tagged_key()])

    def group():
        return source.choice(["g", "g", "g", "g", "gg", ""])

    def consumer():
        return source.choice(["a", "ab", "b", ""])

    def old_id():
        ms = max(0, clock[0] - source.choice([0, 0, 1, 1, 2, 3, 5, 9, 30]))
        return source.choice([f"{ms}", f"{ms}-0", f"{ms}-1"])

    def new_id():
        clock[0] += source.randrange(2)
        return source.choice([f"{clock[0]}-*"] * 5 + [old_id()])

    def ids():
        return [old_id() for _ in range(source.randint(1, 4))]

    def end(open_end):
        return source.choice([open_end, open_end, old_id(), "(" + old_id() + "1"])

    def some(*options):
        return [word for option in options if source.randrange(3) == 0 for word in option]

    def count():
        return ("COUNT", source.choice([1, 1, 2, 3, 100, 0, -1]))

    def trim():
        return source.choice([("MAXLEN", source.choice([0, 3, 20, 80, 80])),
                              ("MINID", "=", max(0, clock[0] - source.choice([2, 20, 50])))])

    def add():
        return ("XADD", key(), *some(("NOMKSTREAM",)), *(trim() if source.random() < 0.1 else ()),
                new_id(), *[draw.value() for _ in range(2 * source.randint(1, 2))])

    def streams(*choices):
        keys = [key() for _ in range(source.choice([1, 1, 2]))]
        return ["STREAMS", *keys, *[source.choice([*choices, old_id()]) for _ in keys]]

    def read_group():
        return ("XREADGROUP", "GROUP", group(), consumer(), *some(count(), ("NOACK",)),
                *streams(">", ">", ">", "0"))

    def position():
        return [source.choice(["$", "0", old_id()]), *some(("ENTRIESREAD", source.randint(-1, 9)))]

    def idle():
        return source.choice([0, 0, -1, 50_000_000])

    return [
        add, add, add, add, add, read_group, read_group, read_group,
        lambda: source.choice([("XLEN", key()), ("XTRIM", key(), *trim())]),
        lambda: ("XDEL", key(), *ids()),
        lambda: ("XRANGE", key(), end("-"), end("+"), *some(count())),
        lambda: ("XREVRANGE", key(), end("+"), end("-"), *some(count())),
        lambda: ("XREAD", *some(count()), *streams("$", "0", "+")),
        lambda: ("XGROUP", "CREATE", key(), group(), *position(), *some(("MKSTREAM",))),
        lambda: source.choice([
            ("XGROUP", "SETID", key(), group(), *position()), ("XGROUP", "DESTROY", key(), group()),
            ("XGROUP", "CREATECONSUMER", key(), group(), consumer()),
            ("XGROUP", "DELCONSUMER", key(), group(), consumer()),
            ("XSETID", key(), old_id(), *some(("ENTRIESADDED", source.choice([0, 900])),
                                              ("MAXDELETEDID", old_id())))]),
        lambda: ("XACK", key(), group(), *ids()),
        lambda: ("XPENDING", key(), group()),
        lambda: ("XPENDING", key(), group(), *some(("IDLE", idle())), end("-"), end("+"),
                 source.choice([0, 2, 99]), *some((consumer(),))),
        lambda: ("XCLAIM", key(), group(), consumer(), idle(), *ids(),
                 *some(("FORCE",), ("JUSTID",), ("RETRYCOUNT", source.randint(-1, 7)),
                       source.choice([("IDLE", 90_000_000), ("TIME", 5), ("TIME", 2**62)]),
                       ("LASTID", old_id()))),
        lambda: ("XAUTOCLAIM", key(), group(), consumer(), idle(), end("-"),
                 *some(("COUNT", source.randint(1, 3)), ("JUSTID",))),
        lambda: source.choice([("XINFO", "GROUPS", key()), ("XINFO", "CONSUMERS", key(), group())]),
        lambda: ("XINFO", "STREAM", key(), *source.choice([(), ("FULL", *some(count()))])),
    ]
