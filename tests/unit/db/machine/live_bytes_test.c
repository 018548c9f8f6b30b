/* db/machine/live_bytes: the count equals a recount of every entry, whatever writes the keys. */
#include "base/prng.h"
#include "db/collection/page.h"
#include "db/collection/rows.h"
#include "db/machine/key_tally.h"
#include "harness/seeds.h"
#include "unit/db/machine/eviction_bench.h"

#define LINE_SIZE_MAX 2048
#define KEYS_PER_TYPE 3

/* ---- recounting ---- */

static uint64_t recount_collection(struct machine *machine, uint8_t tag, struct bytes contents)
{
    const unsigned data_trees = tag == VALUE_STREAM_TREE ? 7 : tag == VALUE_HASH_TREE ? 5 : 1;
    struct collection collection;
    collection_open_contents(&collection, machine, contents);
    uint64_t bytes = 0;
    for (size_t i = 0; i < COLLECTION_TREES_MAX; i++) {
        struct tree_entry entry;
        for (uint64_t rank = 0;
             (data_trees >> i & 1) != 0 && tree_at(&collection.trees[i], rank, &entry); rank++) {
            bytes += page_entry_size(entry.key, entry.value);
        }
    }
    REQUIRE(collection_close(&collection) == Q_OK);
    return bytes;
}

/* `of_rows` is what the rows of the counted keys record; `of_entries` reads all values, except
 * those in the layout of 0.1.0. */
struct recount {
    uint64_t of_rows;
    uint64_t of_entries;
    uint64_t partial_count;
};

static struct recount recount(struct machine *machine)
{
    struct recount sum = {0};
    for (uint64_t place = 0; place < KEY_PLACE_END;) {
        struct key_walk walk;
        key_walk_begin(&walk, machine, place);
        while (key_walk_next(&walk)) {
            struct reader r = reader_of(walk.row);
            struct value_header header;
            value_header_read(&r, &header);
            const struct bytes contents = read_bytes(&r, reader_left(&r));
            const struct live_size size = live_size_of(walk.key, walk.tag, contents);
            const uint64_t bytes =
                walk.key.size + (value_is_tree(walk.tag)
                                     ? recount_collection(machine, walk.tag, contents)
                                     : contents.size);
            REQUIRE(value_has_elements(walk.tag) ||
                    (size.is_partial ? size.bytes <= bytes : size.bytes == bytes));
            sum.of_entries += bytes;
            if (walk.place < machine->meta.layout.live.counted_to) {
                sum.of_rows += size.bytes;
                sum.partial_count += size.is_partial;
            }
        }
        place = walk.place;
        REQUIRE(key_walk_end(&walk) == Q_OK);
    }
    return sum;
}

static bool count_is_right(struct machine *machine)
{
    const struct recount sum = recount(machine);
    return machine_live_bytes(machine) == sum.of_rows &&
           machine->meta.layout.live.unmeasured_keys == sum.partial_count &&
           (!machine_live_bytes_are_complete(machine) || sum.of_rows == sum.of_entries);
}

/* Returns the number of OP_MAINTAIN entries until the count is complete. */
static size_t catch_up(struct bench *bench)
{
    size_t count = 0;
    for (; !machine_live_bytes_are_complete(&bench->machine); count++) {
        REQUIRE(count < 100000 && machine_needs_maintenance(&bench->machine));
        (void)write_one(bench, (struct request){.op = OP_MAINTAIN});
    }
    REQUIRE(count_is_right(&bench->machine));
    return count;
}

/* ---- random commands ---- */

/* A capital stands for one of a type's keys: Text, List, Hash, Set, Zset, X for a stream, or Any.
 * `#` is a small number, `~` one that may be negative, and `$` a text of any size. */
static const char *const OLD_LINES[] = {"set T $",
                                        "set A $ px #1",
                                        "append T $",
                                        "setrange T ## $",
                                        "incr T",
                                        "mset T $ T $",
                                        "getdel T",
                                        "rpush L $ $ $ $ $ $ $ $",
                                        "lpush L $ $ $ $",
                                        "lpop L #",
                                        "rpop L",
                                        "lset L ~ $",
                                        "ltrim L # -#",
                                        "hset H f# $ f## $",
                                        "hset H a## $ b## $ c## $",
                                        "hdel H f# f##",
                                        "hincrby H n# ###",
                                        "sadd S $ # ## ###",
                                        "srem S # ##",
                                        "spop S #",
                                        "del A",
                                        "pexpire A ##",
                                        "persist A",
                                        "rename A A"};

static const char *const NEW_LINES[] = {"setbit T #### 1",
                                        "bitop or T T T",
                                        "bitfield T set u8 ### 7",
                                        "pfadd T $ $",
                                        "linsert L before v $",
                                        "lrem L 0 v",
                                        "lmove L L left right",
                                        "ltrim L ~ ~",
                                        "sort S alpha store L",
                                        "sunionstore S S S",
                                        "smove S S #",
                                        "hpexpire H ## fields 2 f# f##",
                                        "hpersist H fields 1 f#",
                                        "zadd Z # $ ## m## # m## ## m###",
                                        "zadd Z ## a## ## b## ## c## ## d##",
                                        "zincrby Z # m##",
                                        "zrem Z m## a##",
                                        "zpopmin Z #",
                                        "zremrangebyrank Z ~ ~",
                                        "zremrangebyscore Z # ##",
                                        "zunionstore Z 2 Z Z",
                                        "xadd X * f $",
                                        "xadd X * f $ g $",
                                        "xadd X maxlen ## * f $",
                                        "xtrim X maxlen ##",
                                        "xgroup create X g 0 mkstream",
                                        "xreadgroup group g c# count # streams X >",
                                        "xautoclaim X g c# 0 0 count 5",
                                        "xgroup delconsumer X g c#",
                                        "xgroup destroy X g",
                                        "copy A A replace",
                                        "copy L L replace"};

static void append_random(struct prng *prng, char symbol, struct buf *line)
{
    static const char TYPES[] = "TLHSZX";
    if (symbol == '#' || symbol == '~') {
        buf_append_format(line, "%s%d", symbol == '~' && prng_chance(prng, 2, 3) ? "-" : "",
                          (int)prng_between(prng, 1, 9));
    } else if (symbol == '$') {
        for (uint64_t i = prng_below(prng, prng_chance(prng, 1, 8) ? 150 : 4) + 1; i > 0; i--) {
            buf_append_uint(line, 'v', 1);
        }
    } else if (symbol >= 'A' && symbol <= 'Z') {
        buf_append_format(line, "%c%d", symbol == 'A' ? TYPES[prng_below(prng, 6)] : symbol,
                          (int)prng_below(prng, KEYS_PER_TYPE));
    } else {
        buf_append_uint(line, (uint8_t)symbol, 1);
    }
}

/* Appends the encoded request of a random command. */
static void draw_command(struct bench shards[2], struct prng *prng, bool is_old, struct buf *out)
{
    struct bench *bench = &shards[0];
    const size_t old_count = sizeof OLD_LINES / sizeof *OLD_LINES;
    const size_t i = prng_below(prng, old_count + (is_old ? 0 : sizeof NEW_LINES / sizeof(char *)));
    struct buf text = {0};
    for (const char *at = i < old_count ? OLD_LINES[i] : NEW_LINES[i - old_count]; *at != '\0';
         at++) {
        append_random(prng, *at, &text);
    }
    buf_append_uint(&text, 0, 1);
    struct line line;
    if (!line_parse(bench, (const char *)buf_bytes(&text).data, &line)) {
        REQUIRE(i >= old_count && strncmp(NEW_LINES[i - old_count], "copy", 4) == 0);
        REQUIRE(line_parse(bench, "del A0", &line)); /* A key cannot be copied to itself. */
    }
    /* Counting delays the conversion from the old layout, in which SPOP picks other members. */
    if (line.request.op == OP_SPOP &&
        bench->machine.meta.list_count != shards[1].machine.meta.list_count) {
        REQUIRE(line_parse(bench, "srem S0 v", &line));
    }
    line.request.follows_version_3 = line.request.follows_version_4 = !is_old;
    struct writer w = writer_of(buf_reserve(out, LINE_SIZE_MAX), LINE_SIZE_MAX);
    request_encode(&line.request, &w);
    REQUIRE(!w.failed);
    buf_added(out, writer_size(&w));
    buf_deinit(&text);
}

/* Applies a command, or a transaction that any error undoes, to both shards. */
static void apply_random(struct bench shards[2], struct prng *prng, bool is_old)
{
    struct buf commands[3] = {{0}};
    struct bytes args[LINE_WORDS_MAX] = {T("k")};
    struct request request = {
        .op = OP_EXEC, .flags = REQUEST_ALL_OR_NONE, .args = args, .arg_count = 4};
    for (size_t i = 0; i < 3; i++) {
        draw_command(shards, prng, is_old, &commands[i]);
        args[1 + i] = buf_bytes(&commands[i]);
    }
    if (prng_chance(prng, 3, 4)) {
        REQUIRE(request_decode(buf_bytes(&commands[0]), &request, args) == Q_OK);
    }
    (void)apply(&shards[0], &request);
    (void)apply(&shards[1], &request);
    REQUIRE(bytes_equal(buf_bytes(&shards[0].reply), buf_bytes(&shards[1].reply)));
    for (size_t i = 0; i < 3; i++) {
        buf_deinit(&commands[i]);
    }
}

/* Applies an entry about eviction to the first shard. The second never has a policy. */
static void apply_eviction(struct bench shards[2], struct prng *prng)
{
    struct buf key = {0};
    struct buf victims = {0};
    append_random(prng, 'A', &key);
    struct request other = {.op = OP_TICK, .flags = REQUEST_USE_TREES};
    const struct bytes name = buf_bytes(&key);
    if (machine_may_evict(&shards[0].machine) && prng_chance(prng, 3, 4)) {
        (void)add_victim(&shards[0], name, &victims);
        (void)apply(&shards[0], &(struct request){.op = OP_EVICT, ARGS(buf_bytes(&victims))});
        other = (struct request){.op = OP_DEL, .args = &name, .arg_count = 1};
    } else {
        set_policy(&shards[0], prng_chance(prng, 1, 2) ? EVICTION_NONE : EVICTION_ALLKEYS_LRU);
    }
    (void)apply(&shards[1], &other);
    buf_deinit(&key);
    buf_deinit(&victims);
}

static void take_random_step(struct bench shards[2], struct prng *prng, bool is_old)
{
    const uint64_t choice = is_old ? 1000 : prng_below(prng, 1000);
    shards[0].ms = shards[1].ms += prng_below(prng, 2);
    if (choice < 30) {
        apply_eviction(shards, prng);
    } else if (choice < 130) {
        (void)apply(&shards[0], &(struct request){.op = OP_MAINTAIN});
        (void)apply(&shards[1], &(struct request){.op = OP_MAINTAIN});
    } else if (choice == 130) {
        (void)line_run(&shards[0], "flushdb");
        (void)line_run(&shards[1], "flushdb");
    } else {
        apply_random(shards, prng, is_old);
    }
}

static void commit_and_check(struct bench *bench, struct prng *prng)
{
    REQUIRE(machine_commit(&bench->machine) == Q_OK);
    if (prng_chance(prng, 1, 50)) {
        bench_restart(bench);
    }
    REQUIRE(count_is_right(&bench->machine));
}

TEST(the_count_equals_a_recount_after_random_commands_of_every_type)
{
    size_t complete_count = 0;
    size_t partial_count = 0;
    for (uint64_t seed = 0; seed < seeds_count(24, 400); seed++) {
        struct prng prng;
        prng_init(&prng, seed);
        struct bench shards[2];
        for (size_t i = 0; i < 2; i++) {
            bench_open(&shards[i]);
            shards[i].machine.purge_max = (uint32_t)(seed % 4);
        }
        for (size_t step = 0; step < 1500; step++) {
            if (step == 150) {
                bench_use_trees(&shards[0]);
                bench_use_trees(&shards[1]);
            }
            take_random_step(shards, &prng, step < 150);
            if (prng_chance(&prng, 1, 3)) {
                commit_and_check(&shards[0], &prng);
                complete_count += machine_live_bytes_are_complete(&shards[0].machine);
                partial_count += shards[0].machine.meta.layout.live.unmeasured_keys > 0;
            }
        }
        set_policy(&shards[0], EVICTION_VOLATILE_TTL);
        (void)catch_up(&shards[0]);
        bench_close(&shards[0]);
        bench_close(&shards[1]);
    }
    EXPECT(complete_count > 1000 && partial_count > 100);
}

/* ---- large shards and large collections ---- */

#define ELEMENT_SIZE 100
#define CELL_SIZE    (ELEMENT_SIZE + 2)

static void push_thousands(struct bench *bench, size_t thousands)
{
    static const uint8_t element[ELEMENT_SIZE];
    struct bytes args[1001] = {T("L")};
    for (size_t i = 1; i <= 1000; i++) {
        args[i] = bytes_of(element, sizeof element);
    }
    for (size_t i = 0; i < thousands; i++) {
        (void)write_one(bench, (struct request){.op = OP_RPUSH, .args = args, .arg_count = 1001});
    }
}

static bool has_list_of(const struct bench *bench, uint64_t count)
{
    return machine_live_bytes_are_complete(&bench->machine) &&
           machine_live_bytes(&bench->machine) == 1 + count * CELL_SIZE;
}

TEST(a_new_policy_counts_keys_in_bounded_steps)
{
    struct bench b;
    bench_open(&b);
    bench_use_trees(&b);
    for (uint32_t i = 0; i < 5 * MAINTAIN_ROWS; i++) {
        (void)apply(&b, &(struct request){.op = OP_SET, ARGS(bytes_of(&i, sizeof i), T("value"))});
    }
    set_policy(&b, EVICTION_ALLKEYS_LRU);
    EXPECT(machine_live_bytes(&b.machine) == (uint64_t)9 * MAINTAIN_ROWS);
    EXPECT(catch_up(&b) == 4 && machine_live_bytes(&b.machine) == (uint64_t)45 * MAINTAIN_ROWS);
    set_policy(&b, EVICTION_VOLATILE_LFU);
    EXPECT(catch_up(&b) == 0 && !machine_needs_maintenance(&b.machine));
    bench_close(&b);
}

TEST(a_large_collection_is_measured_in_steps_and_keeps_its_version)
{
    struct bench b;
    bench_open(&b);
    bench_use_trees(&b);
    push_thousands(&b, 40);
    struct buf victims = {0};
    EXPECT(add_victim(&b, T("L"), &victims));
    set_policy(&b, EVICTION_ALLKEYS_LRU);
    const uint64_t rows_read = b.machine.rows_read;
    (void)apply(&b, &(struct request){.op = OP_MAINTAIN});
    struct machine_change change;
    EXPECT(!machine_next_change(&b.machine, &(size_t){0}, &change));
    EXPECT(b.machine.rows_read - rows_read < MAINTAIN_ROWS + 64);
    EXPECT(catch_up(&b) >= 3 && has_list_of(&b, 40000));
    EXPECT(write_one(&b, (struct request){.op = OP_EVICT, ARGS(buf_bytes(&victims))}).integer == 1);
    EXPECT(machine_live_bytes(&b.machine) == 0 && b.machine.meta.layout.garbage_rows > 0);
    buf_deinit(&victims);
    bench_close(&b);
}

TEST(copies_of_an_unmeasured_collection_do_not_keep_it_from_being_measured)
{
    struct bench b;
    bench_open(&b);
    bench_use_trees(&b);
    push_thousands(&b, 20);
    set_policy(&b, EVICTION_ALLKEYS_LRU);
    char name[] = "a";
    while (key_place(T(name)) >= key_place(T("L"))) {
        name[0]++;
    }
    char line[32];
    (void)snprintf(line, sizeof line, "copy L %s replace", name);
    for (int i = 0; i < 8; i++) {
        (void)line_run(&b, line);
        (void)apply(&b, &(struct request){.op = OP_MAINTAIN});
    }
    struct eviction_candidate candidate;
    EXPECT(eviction_candidate_read(&b.machine, T("L"), &candidate) == Q_OK &&
           candidate.size == 1 + 20000 * CELL_SIZE);
    (void)catch_up(&b);
    EXPECT(machine_live_bytes(&b.machine) == 2 * candidate.size);
    bench_close(&b);
}

TEST(measuring_a_hash_does_not_hide_the_expiry_of_its_fields)
{
    struct bench b;
    bench_open(&b);
    bench_use_trees(&b);
    b.follows_version_3 = true;
    for (int i = 0; i < 500; i++) {
        char line[64];
        (void)snprintf(line, sizeof line, "hset h field%d value", i);
        (void)line_run(&b, line);
    }
    (void)line_run(&b, "hpexpire h 50 fields 1 field7");
    set_policy(&b, EVICTION_ALLKEYS_LRU);
    b.ms += 100;
    (void)apply(&b, &(struct request){.op = OP_MAINTAIN});
    struct machine_change change;
    EXPECT(machine_next_change(&b.machine, &(size_t){0}, &change) && change.op == OP_EXPIRE_FIELDS);
    EXPECT(catch_up(&b) > 0 && machine_live_bytes_are_complete(&b.machine));
    bench_close(&b);
}

TEST(a_range_removal_reads_its_smaller_side_or_leaves_that_to_later_entries)
{
    struct bench b;
    bench_open(&b);
    set_policy(&b, EVICTION_ALLKEYS_LRU);
    push_thousands(&b, 101);
    (void)line_run(&b, "ltrim L 1000 -1");
    EXPECT(has_list_of(&b, 100000));
    uint64_t rows_read = b.machine.rows_read;
    (void)line_run(&b, "ltrim L 0 49999");
    EXPECT(b.machine.rows_read - rows_read < 4500 && catch_up(&b) > 0 && has_list_of(&b, 50000));
    rows_read = b.machine.rows_read;
    (void)line_run(&b, "ltrim L 0 99");
    EXPECT(b.machine.rows_read - rows_read < 100 && has_list_of(&b, 100));
    bench_close(&b);
}

TEST(a_key_that_is_written_without_a_policy_stores_no_size)
{
    struct bench b;
    bench_open(&b);
    set_policy(&b, EVICTION_ALLKEYS_LRU);
    push_thousands(&b, 1);
    set_policy(&b, EVICTION_NONE);
    (void)line_run(&b, "lpop L");
    struct eviction_candidate candidate;
    EXPECT(eviction_candidate_read(&b.machine, T("L"), &candidate) == Q_OK && candidate.size == 1);
    set_policy(&b, EVICTION_ALLKEYS_LRU);
    EXPECT(catch_up(&b) == 1 && has_list_of(&b, 999));
    bench_close(&b);
}

static void lose_row(struct bench *bench, struct bytes row)
{
    const struct engine_operation deletion = {.kind = ENGINE_DELETE, .key = row};
    REQUIRE(bench->engine->ops->write(bench->engine, &deletion, 1) == Q_OK);
}

TEST(a_salvaged_shard_is_counted_again_without_its_lost_keys_and_pages)
{
    struct bench b;
    bench_open(&b);
    bench_use_trees(&b);
    push_thousands(&b, 1);
    (void)line_run(&b, "set lost value");
    set_policy(&b, EVICTION_ALLKEYS_LRU);
    struct storage_key key;
    uint8_t room[STORAGE_KEY_PAGE_SIZE];
    storage_key_of(&key, 1, T("lost"));
    lose_row(&b, storage_key_bytes(&key));
    lose_row(&b, storage_key_page(room, 1, b.machine.meta.layout.last_id, 1));
    EXPECT(key_tally_repair(&b.machine) == Q_OK);
    for (size_t i = 0; i < 2; i++) {
        (void)write_one(&b, (struct request){.op = OP_MAINTAIN});
    }
    const uint64_t count = machine_live_bytes(&b.machine) / CELL_SIZE;
    EXPECT(has_list_of(&b, count) && count >= 990 && count < 1000);
    bench_close(&b);
}
