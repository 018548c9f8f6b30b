/* A shard with a key of each type in tiny pages, and commands that go through many of those pages.
 */
#ifndef Q_TESTS_UNIT_DB_MACHINE_FILLED_H
#define Q_TESTS_UNIT_DB_MACHINE_FILLED_H

#include "unit/db/rows.h"

#define ELEMENTS 120

/* clang-format off */
static const char *const LINES[] = {
    "COPY list to REPLACE", "COPY hash to REPLACE", "COPY zset to REPLACE",
    "COPY stream to REPLACE", "SUNIONSTORE to set odd", "SUNIONSTORE to set list",
    "SDIFFSTORE to set odd", "SDIFFSTORE to odd set", "SINTERSTORE to set odd",
    "ZUNIONSTORE to 2 zset set", "ZINTERSTORE to 2 zset odd", "ZDIFFSTORE to 2 zset odd",
    "ZRANGESTORE to zset 0 -1", "SORT set ALPHA GET # GET # STORE to", "SORT list ALPHA",
    "GEOSEARCHSTORE to zset FROMLONLAT 0 0 BYRADIUS 30000 km", "LREM list 0 e1", "LPOP list 100",
    "LMOVE list to LEFT LEFT", "LMPOP 1 list LEFT COUNT 50", "LINSERT list AFTER e1 x",
    "LSET list 50 x", "LTRIM list 9 -9", "SPOP set 60", "SMOVE set odd m2", "HDEL hash f1 f50 f99",
    "HEXPIRE hash 100 FIELDS 3 f1 f50 f99", "HGETDEL hash FIELDS 2 f3 f70", "HINCRBY hash f1 1",
    "ZPOPMIN zset 70", "ZREMRANGEBYRANK zset 3 100", "ZADD zset 500 m1 0 m99",
    "XREADGROUP GROUP g c STREAMS stream >", "XAUTOCLAIM stream g d 0 0", "XTRIM stream MAXLEN 3",
    "XCLAIM stream g d 0 1-1 90-1 FORCE", "XGROUP DELCONSUMER stream g c", "XACK stream g 1-1",
    "XDEL stream 5-1", "SETBIT bits 900000 1", "BITOP NOT to bits", "RENAME hash to",
    "XTRIM stream MAXLEN 3 DELREF", "XTRIM stream MAXLEN 3 ACKED", "BITOP OR bits bits none",
    "XNACK stream g FAIL IDS 2 1-1 90-1 FORCE", "XREADGROUP GROUP g d CLAIM 0 STREAMS stream >",
    "BITOP ONE to bits bits", "BITOP DIFF1 to none bits", "SET bits x IFDNE 0000000000000000",
    "XACKDEL stream g ACKED IDS 2 1-1 30-1", "XDELEX stream DELREF IDS 2 1-1 90-1", "DEL zset to"};
static const char *const READS[] = {
    "LRANGE list 0 -1", "HGETALL hash", "SMEMBERS set", "SRANDMEMBER set -300", "SUNION set odd",
    "ZRANGE zset 0 -1", "ZINTERCARD 2 zset odd LIMIT 500", "ZUNION 2 zset set", "ZSCAN zset 0",
    "XRANGE stream - +", "XINFO STREAM stream FULL", "XPENDING stream g", "XREAD STREAMS stream 0",
    "DUMP stream", "DUMP hash", "DUMP zset", "GET bits", "LPOS list e1 COUNT 0", "HSCAN hash 0",
    "HRANDFIELD hash 50 WITHVALUES", "XINFO CONSUMERS stream g", "DIGEST bits"};
/* clang-format on */
static const char *const KEYS[] = {"to", "list", "set", "odd", "hash", "zset", "stream", "bits"};

static inline bool never(void *context)
{
    (void)context;
    return false;
}

static inline void open_filled(struct bench *b)
{
    bench_open(b);
    b->follows_version_3 = true;
    b->machine.purge_max = 2; /* Tiny pages. */
    bench_use_trees(b);
    for (int i = 0; i < ELEMENTS; i++) {
        (void)line_format(b, "RPUSH list e%d", i % 3);
        (void)line_format(b, "SADD set m%d", i);
        (void)line_format(b, "SADD odd m%d", 2 * i + 1);
        (void)line_format(b, "HSET hash f%d %d", i, i);
        (void)line_format(b, "ZADD zset %d m%d", i, i);
        (void)line_format(b, "XADD stream %d-1 f v", i);
    }
    (void)line_run(b, "XGROUP CREATE stream g 0");
    (void)line_run(b, "XREADGROUP GROUP g c COUNT 40 STREAMS stream >");
    (void)line_run(b, "SETBIT bits 90000 1");
    (void)line_run(b, "RPUSH to old");
}

/* A replica in the state of `origin`, which then applies a limit. */
static inline void open_limited(struct bench *b, const struct bench *origin, int64_t limit)
{
    *b = (struct bench){.engine = memory_engine_branch(origin->engine),
                        .index = origin->index,
                        .ms = origin->ms,
                        .follows_version_3 = true,
                        .bitmap_size_max = BITMAP_SIZE_MAX};
    REQUIRE(machine_init(&b->machine, b->engine, 1) == Q_OK);
    b->machine.purge_max = 2;
    (void)write_one(b, (struct request){.op = OP_MEMORY_LIMIT, .a = limit});
}

/* The last reply, and what clients see of all keys. */
static inline struct buf outcome_of(struct bench *b)
{
    struct buf all = {0};
    buf_append(&all, buf_bytes(&b->reply));
    for (size_t i = 0; i < sizeof KEYS / sizeof *KEYS; i++) {
        buf_append(&all, line_format(b, "DUMP %s", KEYS[i]).bytes);
    }
    return all;
}

#endif
