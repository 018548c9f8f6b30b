/* Replies, changes, counted work and stored rows do not depend on where a replica's batches end. */
#include "base/hash.h"
#include "base/prng.h"
#include "db/machine/caches.h"
#include "harness/seeds.h"
#include "unit/db/line.h"

#include <stdio.h>

#define ENTRIES      1500
#define COMMANDS_MAX 4
#define LINE_SIZE    1024

/* `#` stands for a number, and `%` for a value of some size. */
/* clang-format off */
static const char *const COMMON[] = {
    "LPUSH list % % %", "RPUSH list %", "RPOP list", "LSET list # %", "LMOVE list list LEFT RIGHT",
    "ZADD zset # m# # m# # m#", "ZINCRBY zset # m#", "ZREM zset m#", "SADD set m# m# m#",
    "SREM set m#", "HSET hash f# % f# #", "HINCRBY hash f# 1", "HDEL hash f#", "XADD stream * f %"};
static const char *const RARE[] = {
    "LPOP list 20", "LTRIM list 9 -9", "LREM list 1 v", "LMOVE list other LEFT LEFT", "SPOP set 9",
    "ZPOPMIN zset 9", "ZREMRANGEBYRANK zset 5 30", "ZADD zset +inf m1", "ZINCRBY zset -inf m1",
    "ZUNIONSTORE other 2 zset set", "SINTERSTORE set set set", "COPY list other REPLACE",
    "RENAME other list", "SADD list wrong", "HPEXPIRE hash # FIELDS 2 f# f#", "PEXPIRE set #",
    "XTRIM stream MAXLEN 20", "DEL other", "LINSERT list AFTER v %", "SMOVE set other m#"};
/* clang-format on */

enum { ALONE, SHORT, LONG, REPLICAS };
/* The mean number of entries in a batch. The first replica also has no page cache. */
static const uint64_t BATCH_SIZES[REPLICAS] = {1, 5, 200};

struct run {
    struct bench replicas[REPLICAS];
    struct prng prng;
    uint64_t undone_count;
    uint64_t refused_count;
};

static void draw_line(struct prng *prng, char out[LINE_SIZE])
{
    const char *form = prng_below(prng, 12) == 0
                           ? RARE[prng_below(prng, sizeof RARE / sizeof *RARE)]
                           : COMMON[prng_below(prng, sizeof COMMON / sizeof *COMMON)];
    for (; *form != '\0'; form++) {
        if (*form == '#') {
            out += snprintf(out, 4, "%u", (unsigned)prng_below(prng, 200));
            continue;
        }
        const size_t size = *form == '%' ? 1 + prng_below(prng, 3) * prng_below(prng, 100) : 1;
        memset(out, *form == '%' ? 'v' : *form, size);
        out += size;
    }
    *out = '\0';
}

/* Of the last entry's reply, and of what the change feed is told. */
static uint64_t outcome_of(const struct bench *bench)
{
    uint64_t hash = hash_bytes(buf_bytes(&bench->reply));
    struct machine_change change;
    for (size_t at = 0; machine_next_change(&bench->machine, &at, &change);) {
        hash = hash_bytes_seeded(change.key, hash + 2 * (uint64_t)change.op + change.is_gone);
    }
    return hash;
}

static size_t rows_written(const struct machine *machine)
{
    return machine->overlay.operation_count - machine->entry_start;
}

static void apply_everywhere(struct run *run, const struct request *request)
{
    const struct bench *first = &run->replicas[ALONE];
    for (struct bench *bench = run->replicas; bench < run->replicas + REPLICAS; bench++) {
        bench->ms++;
        (void)apply(bench, request);
        REQUIRE(outcome_of(bench) == outcome_of(first));
        REQUIRE(rows_written(&bench->machine) == rows_written(&first->machine));
        REQUIRE(bench->machine.rows_read == first->machine.rows_read);
    }
    run->refused_count += reply_is_error(buf_bytes(&first->reply), "TOOBIG");
    for (size_t i = 0; i < REPLICAS; i++) {
        if (prng_below(&run->prng, BATCH_SIZES[i]) == 0) {
            REQUIRE(machine_commit(&run->replicas[i].machine) == Q_OK);
        }
    }
}

static void draw_request(struct run *run, char text[LINE_SIZE], struct line *out_line)
{
    draw_line(&run->prng, text);
    REQUIRE(line_parse(&run->replicas[ALONE], text, out_line));
    out_line->request.follows_version_3 = true;
}

/* One in three ends with an error, which undoes it. */
static void apply_transaction(struct run *run)
{
    static uint8_t encoded[COMMANDS_MAX][2 * LINE_SIZE];
    struct bytes args[1 + COMMANDS_MAX] = {T("list")};
    const bool fails = prng_below(&run->prng, 3) == 0;
    for (size_t i = 0; i < COMMANDS_MAX; i++) {
        char text[LINE_SIZE];
        struct line line;
        draw_request(run, text, &line);
        if (fails && i + 1 == COMMANDS_MAX) {
            REQUIRE(line_parse(&run->replicas[ALONE], "LSET absent 0 v", &line));
        }
        struct writer w = writer_of(encoded[i], sizeof encoded[i]);
        request_encode(&line.request, &w);
        REQUIRE(!w.failed);
        args[1 + i] = bytes_of(encoded[i], writer_size(&w));
    }
    run->undone_count += fails;
    apply_everywhere(run, &(struct request){.op = OP_EXEC,
                                            .flags = REQUEST_ALL_OR_NONE,
                                            .follows_version_3 = true,
                                            .args = args,
                                            .arg_count = 1 + COMMANDS_MAX});
}

static void apply_next(struct run *run)
{
    const uint64_t kind = prng_below(&run->prng, 1000);
    if (kind < 100) {
        apply_transaction(run);
    } else if (kind < 110) {
        /* The low limits stop commands half way, in their changes or while they are saved. */
        const uint64_t limit = kind < 105 ? 0 : 6000 + prng_below(&run->prng, 40000);
        apply_everywhere(run, &(struct request){.op = OP_MEMORY_LIMIT, .a = (int64_t)limit});
    } else {
        char text[LINE_SIZE];
        struct line line;
        draw_request(run, text, &line);
        if (kind == 110) {
            REQUIRE(line_parse(&run->replicas[ALONE], "FLUSHDB", &line));
        }
        apply_everywhere(run, &line.request);
    }
}

static void run_seed(struct run *run, uint64_t seed)
{
    seeds_announce(seed);
    prng_init(&run->prng, seed);
    for (struct bench *bench = run->replicas; bench < run->replicas + REPLICAS; bench++) {
        bench_open(bench);
        bench->machine.purge_max = seed % 3 == 0 ? 0 : 4;
        bench->machine.caches->pages_size_max >>= seed % 4 == 3 ? 7 : 0;
        bench_use_trees(bench);
    }
    machine_caches_free(run->replicas[ALONE].machine.caches);
    run->replicas[ALONE].machine.caches = NULL;
    for (int i = 0; i < ENTRIES; i++) {
        apply_next(run);
    }
    for (struct bench *bench = run->replicas; bench < run->replicas + REPLICAS; bench++) {
        REQUIRE(machine_commit(&bench->machine) == Q_OK);
        REQUIRE(machine_hash(&bench->machine) == machine_hash(&run->replicas[ALONE].machine));
    }
    for (struct bench *bench = run->replicas; bench < run->replicas + REPLICAS; bench++) {
        bench_close(bench);
    }
}

TEST(replicas_agree_wherever_their_batches_end)
{
    struct run run = {0};
    for (uint64_t seed = 0; seed < seeds_count(8, 400); seed++) {
        run_seed(&run, seed);
    }
    EXPECT(run.undone_count > 0 && run.refused_count > 0);
}

/* Counts the engine's point reads. */
static struct engine_ops counting_ops;
static const struct engine_ops *plain_ops;
static uint64_t get_count;

static int count_get(struct engine *engine, struct bytes key, struct engine_value *out_value)
{
    get_count++;
    return plain_ops->get(engine, key, out_value);
}

static void apply_line(struct bench *bench, const char *text)
{
    struct line line;
    REQUIRE(line_parse(bench, text, &line));
    (void)apply(bench, &line.request);
}

TEST(a_batch_does_not_read_the_inner_pages_of_a_collection_again)
{
    struct bench bench;
    bench_open(&bench);
    bench.machine.purge_max = 4; /* Tiny pages. */
    bench_use_trees(&bench);
    for (int i = 0; i < 100; i++) {
        (void)line_run(&bench, "RPUSH list a b c d");
    }
    plain_ops = bench.engine->ops;
    counting_ops = *plain_ops;
    counting_ops.get = count_get;
    bench.engine->ops = &counting_ops;
    /* LSET changes no count, so it writes no inner page. */
    for (int i = 0; i < 10; i++) {
        get_count = 0;
        const uint64_t rows_read = bench.machine.rows_read;
        apply_line(&bench, i % 2 == 0 ? "LSET list 200 x" : "LSET list 200 y");
        EXPECT(bench.machine.rows_read - rows_read >= 4);
        EXPECT(i < 2 ? get_count > 0 : get_count == 0);
    }
    bench.engine->ops = plain_ops;
    bench_close(&bench);
}
