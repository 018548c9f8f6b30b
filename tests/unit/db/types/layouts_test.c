/* Lists, hashes and sets give the same replies in rows and in trees, and cost what is in them. */
#include "base/hash.h"
#include "base/prng.h"
#include "unit/db/line.h"

#include <stdio.h>

#define LINE_SIZE 96

enum storage {
    ROWS,
    TREES,
    DEEP_TREES, /* Pages of 4 entries. */
    LAYOUT_COUNT
};

static void open_as(struct bench *bench, enum storage layout)
{
    bench_open(bench);
    bench->machine.purge_max = layout == DEEP_TREES ? 2 : 0;
    if (layout != ROWS) {
        bench_use_trees(bench);
    }
}

/* In a form, L and S are keys of lists and sets, v is a value, n a small integer, and e an end. */
static void draw_line(struct prng *prng, const char *form, char text[LINE_SIZE])
{
    size_t size = 0;
    for (const char *at = form; *at != '\0'; at++) {
        const bool is_word = at > form && at[-1] == ' ' && (at[1] == ' ' || at[1] == '\0');
        const int number = (int)prng_below(prng, 60);
        char *out = text + size;
        if (is_word && (*at == 'L' || *at == 'S')) {
            size += (size_t)snprintf(out, LINE_SIZE - size, "%c%d", *at, number % 3);
        } else if (is_word && (*at == 'v' || *at == 'n')) {
            size += (size_t)snprintf(out, LINE_SIZE - size, "%d", number - 30);
        } else if (is_word && *at == 'e') {
            size += (size_t)snprintf(out, LINE_SIZE - size, "%s", number < 30 ? "LEFT" : "RIGHT");
        } else {
            text[size++] = *at;
        }
    }
    text[size] = '\0';
}

/* The first forms only fill keys, so that there are keys in rows for the new commands to meet. */
#define FILLING_FORMS 4
static const char *const FORMS[] = {
    "RPUSH L v v v v v v v v",
    "LPUSH L v v v v v v v v",
    "SADD S v v v v v v v v",
    "HSET hash v v v v",
    "LPOP L",
    "RPOP L 3",
    "LSET L n v",
    "LTRIM L 2 -3",
    "LINDEX L n",
    "LRANGE L n n",
    "LPOS L v RANK -1 COUNT 0",
    "LINSERT L AFTER v v",
    "LREM L n v",
    "LMOVE L L e e",
    "LMPOP 2 L L e COUNT 2",
    "SREM S v v v",
    "SMEMBERS S",
    "SSCAN S 0 COUNT 7",
    "SMOVE S S v",
    "SINTER S S",
    "SUNION S S",
    "SDIFF S S S",
    "SINTERCARD 2 S S LIMIT 5",
    "SDIFFSTORE S S S",
    "SUNIONSTORE S S S",
    "HDEL hash v",
    "HINCRBY hash v n",
    "HSCAN hash 0 COUNT 100",
    "COPY L L REPLACE",
    "COPY S S REPLACE",
    "COPY hash other REPLACE",
    "HSCAN other 0 COUNT 100",
    "SORT L DESC LIMIT n 9",
    "SORT S STORE L",
    "PEXPIREAT L 4000000000000",
    "PEXPIREAT S 4000000000000",
    "PEXPIRETIME L",
    "PEXPIRETIME S",
};

static bool run_seed(uint64_t seed)
{
    struct bench benches[LAYOUT_COUNT];
    struct prng prng;
    prng_init(&prng, seed);
    bool is_same = true;
    for (int layout = 0; layout < LAYOUT_COUNT; layout++) {
        open_as(&benches[layout], (enum storage)layout);
    }
    for (int step = 0; step < 200 && is_same; step++) {
        char text[LINE_SIZE];
        const size_t forms = step < 40 ? FILLING_FORMS : sizeof FORMS / sizeof FORMS[0];
        draw_line(&prng, FORMS[prng_below(&prng, forms)], text);
        for (int layout = 0; layout < LAYOUT_COUNT; layout++) {
            (void)line_run(&benches[layout], text);
            is_same = is_same && bytes_equal(buf_bytes(&benches[layout].reply),
                                             buf_bytes(&benches[ROWS].reply));
            if (!is_same) {
                print_message("seed %d, layout %d: %s\n", (int)seed, layout, text);
            }
        }
    }
    for (int layout = 0; layout < LAYOUT_COUNT; layout++) {
        bench_close(&benches[layout]);
    }
    return is_same;
}

TEST(random_commands_are_answered_alike_in_every_layout)
{
    for (uint64_t seed = 1; seed <= 20; seed++) {
        EXPECT(run_seed(seed));
    }
}

static const char *const RELEASED_FORMS[] = {
    "RPUSH L v v v",      "LPUSH L v v",
    "RPUSHX L v",         "LPOP L",
    "RPOP L n",           "LPOP L 0",
    "LSET L n v",         "LTRIM L n n",
    "LRANGE L n n",       "LINDEX L n",
    "SADD S v v v v v v", "SADD L v",
    "SREM S v v",         "SPOP S",
    "SPOP S 3",           "SPOP S 0",
    "SRANDMEMBER S n",    "SSCAN S 0 COUNT 2",
    "SMEMBERS S",         "HSET hash v v v v",
    "HSETNX hash v v",    "HDEL hash v v v",
    "HINCRBY hash v n",   "HINCRBYFLOAT hash v 9e19",
    "HGETALL hash",       "PEXPIRE L 30",
    "PEXPIRE S 30",
};

/* The expected hash comes from the code that had only rows. */
TEST(entries_on_rows_give_the_replies_and_the_state_of_release_0_1_0)
{
    struct bench bench;
    struct prng prng;
    uint64_t hash = 0;
    open_as(&bench, ROWS);
    prng_init(&prng, 1);
    for (int step = 0; step < 4000; step++) {
        char text[LINE_SIZE];
        const size_t form = prng_below(&prng, sizeof RELEASED_FORMS / sizeof RELEASED_FORMS[0]);
        draw_line(&prng, RELEASED_FORMS[form], text);
        bench.ms++;
        (void)line_run(&bench, text);
        hash = hash_bytes_seeded(buf_bytes(&bench.reply), hash);
        hash ^= step % 20 == 0 ? machine_hash(&bench.machine) : 0;
    }
    EXPECT(hash == UINT64_C(0xaa46122c8fb79fbc));
    bench_close(&bench);
}

/* Point reads and written rows of `rounds` times two commands, in which %d is the round. */
static uint64_t rows_of_churn(struct bench *bench, const char *const forms[2], int from, int rounds)
{
    uint64_t rows = 0;
    for (int i = 2 * from; i < 2 * (from + rounds); i++) {
        char text[LINE_SIZE];
        const char *mark = strchr(forms[i % 2], '%');
        const int size = mark != NULL ? (int)(mark - forms[i % 2]) : LINE_SIZE;
        (void)snprintf(text, sizeof text, "%.*s%.0d", size, forms[i % 2],
                       mark != NULL ? i / 2 + 1 : 0);
        struct line line;
        REQUIRE(line_parse(bench, text, &line));
        const uint64_t read = bench->machine.rows_read;
        REQUIRE(apply(bench, &line.request).kind != REPLY_ERROR);
        rows += bench->machine.rows_read - read + bench->machine.overlay.operation_count;
        REQUIRE(machine_commit(&bench->machine) == Q_OK);
    }
    return rows;
}

TEST(churn_costs_no_more_rows_after_ten_times_as_much)
{
    static const char *const pairs[][2] = {{"SADD k %", "SPOP k"},
                                           {"HSETNX k f %", "HDEL k f"},
                                           {"LPUSH k %", "RPOP k"},
                                           {"RPUSH k %", "LREM k -1 %"},
                                           {"LPUSH k %", "LTRIM k 0 299"}};
    for (size_t i = 0; i < 2 * (sizeof pairs / sizeof pairs[0]); i++) {
        const char *const *pair = pairs[i / 2];
        const bool is_small = i % 2 == 0 || pair[0][0] == 'H';
        struct bench bench;
        open_as(&bench, TREES);
        (void)rows_of_churn(&bench, (const char *const[]){pair[0], pair[0]}, 9000,
                            is_small ? 1 : 300);
        const uint64_t first = rows_of_churn(&bench, pair, 0, 100);
        (void)rows_of_churn(&bench, pair, 100, 1000);
        const uint64_t later = rows_of_churn(&bench, pair, 1100, 100);
        EXPECT(first >= 200 && later <= (uint64_t)200 * 8);
        EXPECT(later <= first + first / 4 || pair[1][1] == 'T'); /* The trimmed list grows first. */
        bench_close(&bench);
    }
}

TEST(a_small_hash_keeps_its_insertion_order)
{
    struct bench bench;
    open_as(&bench, DEEP_TREES);
    EXPECT(line_says(&bench, RESP2, "HSET h z 1 y 2 a 3 m 4 b 5 x 6", ":6"));
    EXPECT(line_says(&bench, RESP2, "HDEL h y", ":1"));
    EXPECT(line_says(&bench, RESP2, "HSET h y 7 z 8", ":1"));
    EXPECT(line_says(&bench, RESP2, "COPY h g", ":1"));
    EXPECT(line_says(&bench, RESP2, "HKEYS g", "*6 $1 z $1 a $1 m $1 b $1 x $1 y"));
    EXPECT(line_says(&bench, RESP2, "HVALS h", "*6 $1 8 $1 3 $1 4 $1 5 $1 6 $1 7"));
    for (int count = 7; count <= 130; count++) {
        char text[LINE_SIZE];
        (void)snprintf(text, sizeof text, "HSET h %d v", count);
        (void)line_run(&bench, text);
        (void)line_run(&bench, "HKEYS h");
        struct reader r = reader_of(buf_bytes(&bench.reply));
        struct reply_item item;
        int64_t last = 0;
        int items = -1;
        for (; reply_read(&r, &item); items++) {
            last = item.kind == REPLY_BULK && bytes_to_int64(item.bytes, &last) ? last : 0;
        }
        EXPECT(items == count && (last == count) == (count <= 128));
    }
    EXPECT(line_says(&bench, RESP2, "HDEL g z a m b x y", ":6"));
    EXPECT(line_says(&bench, RESP2, "EXISTS g", ":0"));
    bench_close(&bench);
}

TEST(floats_pass_twenty_digits_only_after_the_switch)
{
    struct bench bench;
    open_as(&bench, ROWS);
    EXPECT(line_says(&bench, RESP2, "INCRBYFLOAT f 1e20",
                     "-ERR the sum would have more than 20 digits before the point"));
    bench_use_trees(&bench);
    EXPECT(line_says(&bench, RESP2, "INCRBYFLOAT f 1e20", "$21 100000000000000000000"));
    EXPECT(line_says(&bench, RESP2, "INCRBYFLOAT f -0.5", "$22 99999999999999999999.5"));
    EXPECT(line_says(&bench, RESP2, "HINCRBYFLOAT h f -2e20", "$22 -200000000000000000000"));
    EXPECT(line_is_refused(&bench, "HINCRBYFLOAT h f +inf", "-ERR value is NaN or Infinity"));
    bench_close(&bench);
}
