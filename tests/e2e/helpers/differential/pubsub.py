"""Pub/sub without subscribers, and the server commands that came with it."""
from helpers.differential import lines

FIXED = lines("""
PUBLISH news hello; PUBLISH news; SPUBLISH news hello
PUBSUB NUMSUB; PUBSUB NUMSUB a b a; PUBSUB NUMPAT; PUBSUB NUMPAT x; PUBSUB SHARDNUMSUB a
PUBSUB CHANNELS; PUBSUB CHANNELS a*; PUBSUB channels a b; PUBSUB SHARDCHANNELS
UNSUBSCRIBE; PUNSUBSCRIBE a*; SUNSUBSCRIBE
SET a 1; RPUSH b 1; FLUSHDB x; FLUSHDB ASYNC SYNC; FLUSHALL x; DBSIZE; FLUSHDB SYNC; DBSIZE; GET a
CONFIG SET nosuch 1; CONFIG SET hash-max-listpack-entries x; CONFIG SET lazyfree-lazy-user-del x
CONFIG SET hash-max-ziplist-value 1kb; CONFIG GET hash-max-listpack-value
CONFIG SET hash-max-ziplist-value 64; CONFIG GET maxmemory-policy
CLIENT LIST TYPE x; CLIENT LIST ID x; CLIENT KILL TYPE pubsub; CLIENT KILL USER x
CLIENT KILL SKIPME x; LATENCY LATEST; LATENCY RESET
""")
