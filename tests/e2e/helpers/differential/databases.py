"""MOVE, COPY to another database, and SWAPDB. They run in database 1, and move keys to 2."""
from . import lines

ONE_SHARD = True
LOOK = ("GET s; EXPIRETIME s; LRANGE l 0 -1; HGETALL h; ZRANGE z 0 -1; XRANGE x - +; XPENDING x g; "
        "SCARD t")
FIXED = lines(f"""
    SET s v EXAT 4102444800; RPUSH l a b; HSET h f v; ZADD z 1 a 0.5 b; XADD x 1-1 f v; SADD t a
    XGROUP CREATE x g 0; XREADGROUP GROUP g c STREAMS x >
    MOVE s 1; MOVE s x; MOVE s 99; MOVE s -1; MOVE s; MOVE none 2
    COPY s s DB 1; COPY s s DB 99; COPY s s DB x; COPY s s DB; COPY s s DB 2 NOW; COPY none s DB 2
    COPY l s DB 2; COPY h s DB 2; MOVE s 2; COPY s s DB 2 REPLACE; COPY s other REPLACE DB 1 DB 2
    MOVE l 2; MOVE h 2; MOVE z 2; MOVE x 2; MOVE t 2; {LOOK}
    SWAPDB 1 2; {LOOK}; SWAPDB 2 1; DBSIZE; SWAPDB 1 1; SWAPDB 1 99; SWAPDB x 1; SWAPDB 1 x
    SELECT 2; {LOOK}; GET other; MOVE other 0; FLUSHDB; SELECT 0; GETDEL other; SELECT 1
""")


def generators(draw):
    return [lambda: ("MOVE", draw.key(), "1")]
