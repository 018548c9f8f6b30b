/* One shard's part in transactions: the order of grants, and messages that come late or damaged. */
#include "base/err.h"
#include "base/prng.h"
#include "db/cross_shard/lock_table.h"
#include "harness/test.h"

#define GROUP 1

struct shard {
    struct machine machine;
    struct buf reply;
    bool is_of_0_1; /* Its writes keep the layout of that release. */
    enum row_detail detail;
};

static void shard_open(struct shard *shard)
{
    *shard = (struct shard){0};
    REQUIRE(machine_init(&shard->machine, memory_engine_new(), GROUP) == Q_OK);
}

static void shard_close(struct shard *shard)
{
    struct engine *engine = shard->machine.engine;
    machine_deinit(&shard->machine);
    engine->ops->close(engine);
    buf_deinit(&shard->reply);
}

static void restart(struct shard *shard)
{
    struct engine *engine = shard->machine.engine;
    machine_deinit(&shard->machine);
    REQUIRE(machine_init(&shard->machine, engine, GROUP) == Q_OK);
}

/* Returns the first byte of a bulk, or -1. */
static int apply(struct shard *shard, enum op op, int64_t a, const struct bytes *args, size_t count)
{
    const struct request request = {.op = op,
                                    .flags = shard->is_of_0_1 ? 0 : REQUEST_USE_TREES,
                                    .a = a,
                                    .args = args,
                                    .arg_count = count};
    uint8_t room[512];
    struct writer w = writer_of(room, sizeof room);
    request_encode(&request, &w);
    const raft_index index = shard->machine.meta.applied_index + 1;
    const struct raft_entry entry = {.kind = RAFT_ENTRY_COMMAND,
                                     .term = 1,
                                     .hlc = index,
                                     .payload = bytes_of(room, writer_size(&w))};
    buf_clear(&shard->reply);
    REQUIRE(machine_apply(&shard->machine, index, &entry, &shard->reply) == Q_OK);
    REQUIRE(machine_commit(&shard->machine) == Q_OK);
    struct reader r = reader_of(buf_bytes(&shard->reply));
    struct reply_item item;
    return reply_read(&r, &item) && item.kind == REPLY_BULK ? item.bytes.data[0] : -1;
}

/* Of the key "k". The lower number is the older. */
static int lock(struct shard *shard, uint64_t number, uint32_t round)
{
    struct buf head = {0};
    lock_head_write(&head, &(struct lock_head){
                               .id = {number, 1}, .age = number, .home = GROUP, .round = round});
    const struct bytes args[] = {buf_bytes(&head), bytes_of("\1\0\0\0k", 5)};
    const int answer = apply(shard, OP_LOCK, shard->detail, args, 2);
    buf_deinit(&head);
    return answer;
}

static int conclude(
    struct shard *shard, enum op op, uint64_t number, hlc_time stamp, struct bytes writes)
{
    struct buf head = {0};
    attempt_id_write(&head, (struct attempt_id){number, 1});
    const bool has_stamp = op == OP_DECIDE || op == OP_COMMIT;
    if (has_stamp) {
        buf_append_uint(&head, stamp, 8);
    }
    const struct bytes args[] = {buf_bytes(&head), writes, bytes_of("\0\0\0\0\0\0\0\0", 8)};
    const int answer = apply(shard, op, op == OP_FORGET, args,
                             op == OP_DECIDE ? 3
                             : has_stamp     ? 2
                                             : 1);
    buf_deinit(&head);
    return answer;
}

static const struct bytes NOTHING = {(const uint8_t *)"", 0};

/* SET k v. */
static void write_k(struct buf *out)
{
    struct buf changes = {0};
    key_change_write(&changes, &(struct key_change){.key = bytes_of("k", 1),
                                                    .row = bytes_of("S\0\0\0\0\0\0\0\0\0v", 11),
                                                    .op = OP_SET});
    write_set_write(out, &(struct write_set){.changes = buf_bytes(&changes)});
    buf_deinit(&changes);
}

static hlc_time last_stamp(const struct shard *shard)
{
    return shard->machine.meta.shard_time;
}

TEST(a_waiting_holder_yields_to_an_older_transaction_also_after_a_restart)
{
    struct shard shard;
    shard_open(&shard);
    EXPECT(lock(&shard, 20, 1) == ANSWER_OK && lock(&shard, 10, 1) == ANSWER_WAIT);
    restart(&shard);
    const struct bytes set[] = {bytes_of("k", 1), bytes_of("x", 1)};
    struct reply_elsewhere why;
    (void)apply(&shard, OP_SET, 0, set, 2);
    EXPECT(reply_is_elsewhere(buf_bytes(&shard.reply), &why) && why.cause == ELSEWHERE_LOCKED);
    EXPECT(lock(&shard, 20, 1) == ANSWER_OK); /* A copy of its first round changes nothing. */
    EXPECT(lock(&shard, 20, 2) == ANSWER_WAIT && lock(&shard, 30, 1) == ANSWER_WAIT);
    EXPECT(lock(&shard, 10, 2) == ANSWER_OK);
    EXPECT(conclude(&shard, OP_COMMIT, 10, 0, NOTHING) == ANSWER_OK);
    EXPECT(lock(&shard, 30, 2) == ANSWER_WAIT && lock(&shard, 20, 3) == ANSWER_OK);
    shard_close(&shard);
}

TEST(a_home_never_commits_what_it_has_aborted_and_never_denies_a_commit)
{
    struct shard shard;
    shard_open(&shard);
    EXPECT(conclude(&shard, OP_ABORT, 10, 0, NOTHING) == ANSWER_ABORTED);
    EXPECT(lock(&shard, 10, 1) == ANSWER_ABORTED && lock(&shard, 11, 1) == ANSWER_OK);
    const hlc_time stamp = last_stamp(&shard);
    EXPECT(conclude(&shard, OP_DECIDE, 11, stamp, NOTHING) == ANSWER_OK);
    restart(&shard);
    EXPECT(conclude(&shard, OP_ABORT, 11, 0, NOTHING) == ANSWER_OK);
    EXPECT(conclude(&shard, OP_DECIDE, 11, stamp, NOTHING) == ANSWER_OK);
    EXPECT(conclude(&shard, OP_FORGET, 11, 0, NOTHING) == ANSWER_OK);
    EXPECT(conclude(&shard, OP_DECIDE, 11, stamp, NOTHING) == ANSWER_FORGOTTEN);
    EXPECT(shard.machine.meta.layout.lock_rows == 0);
    shard_close(&shard);
}

TEST(a_commit_that_is_repeated_behind_a_late_lock_writes_nothing)
{
    struct shard shard;
    struct buf writes = {0};
    const struct bytes key = bytes_of("k", 1);
    shard_open(&shard);
    write_k(&writes);
    EXPECT(lock(&shard, 10, 1) == ANSWER_OK);
    const hlc_time stamp = last_stamp(&shard);
    EXPECT(conclude(&shard, OP_COMMIT, 10, stamp, buf_bytes(&writes)) == ANSWER_OK);
    EXPECT(apply(&shard, OP_GETDEL, 0, &key, 1) == 'v');
    EXPECT(lock(&shard, 10, 1) == ANSWER_OK);
    EXPECT(conclude(&shard, OP_COMMIT, 10, stamp, buf_bytes(&writes)) == ANSWER_OK);
    EXPECT(shard.machine.meta.layout.key_count == 0 && !shard.machine.has_locks);
    buf_deinit(&writes);
    shard_close(&shard);
}

/* With a list "k" of release 0.1.0 that takes three steps to convert. */
static void shard_open_with_old_list(struct shard *shard)
{
    const struct bytes push[] = {bytes_of("k", 1), bytes_of("x", 1)};
    shard_open(shard);
    shard->is_of_0_1 = true;
    for (size_t i = 0; i < 6; i++) {
        (void)apply(shard, OP_RPUSH, 0, push, 2);
    }
    shard->is_of_0_1 = false;
    shard->machine.purge_max = 2;
    REQUIRE(shard->machine.meta.list_count == 1);
}

TEST(an_old_collection_is_overwritten_without_being_converted)
{
    struct shard shard;
    struct buf writes = {0};
    const struct bytes key = bytes_of("k", 1);
    shard_open_with_old_list(&shard);
    write_k(&writes);
    shard.detail = ROWS_WITHOUT_VALUES;
    EXPECT(lock(&shard, 10, 1) == ANSWER_OK);
    EXPECT(conclude(&shard, OP_COMMIT, 10, last_stamp(&shard), buf_bytes(&writes)) == ANSWER_OK);
    EXPECT(shard.machine.meta.list_count == 0 && apply(&shard, OP_GETDEL, 0, &key, 1) == 'v');
    buf_deinit(&writes);
    shard_close(&shard);
}

TEST(a_lock_converts_an_old_collection_whose_elements_it_needs)
{
    struct shard shard;
    shard_open_with_old_list(&shard);
    for (uint32_t round = 1; round <= 3; round++) {
        EXPECT(lock(&shard, 10, round) == ANSWER_WAIT);
    }
    EXPECT(lock(&shard, 10, 4) == ANSWER_OK && shard.machine.meta.list_count == 0);
    shard_close(&shard);
}

TEST(a_damaged_write_set_is_refused_whole_or_applied_whole)
{
    size_t refused = 0;
    for (uint64_t seed = 1; seed <= 300; seed++) {
        struct prng prng;
        struct shard shard;
        struct buf writes = {0};
        struct write_set set;
        prng_init(&prng, seed);
        shard_open(&shard);
        write_k(&writes);
        writes.data[prng_below(&prng, buf_size(&writes))] ^= (uint8_t)(1U << prng_below(&prng, 8));
        const bool is_sound = write_set_read(buf_bytes(&writes), &set);
        EXPECT(lock(&shard, 10, 1) == ANSWER_OK);
        EXPECT(conclude(&shard, OP_COMMIT, 10, last_stamp(&shard), buf_bytes(&writes)) ==
               (is_sound ? ANSWER_OK : ANSWER_MALFORMED));
        EXPECT(shard.machine.has_locks == !is_sound);
        EXPECT(shard.machine.meta.layout.key_count == is_sound);
        refused += !is_sound;
        buf_deinit(&writes);
        shard_close(&shard);
    }
    EXPECT(refused > 0);
}

TEST_MAIN(CASE(a_waiting_holder_yields_to_an_older_transaction_also_after_a_restart),
          CASE(a_home_never_commits_what_it_has_aborted_and_never_denies_a_commit),
          CASE(a_commit_that_is_repeated_behind_a_late_lock_writes_nothing),
          CASE(an_old_collection_is_overwritten_without_being_converted),
          CASE(a_lock_converts_an_old_collection_whose_elements_it_needs),
          CASE(a_damaged_write_set_is_refused_whole_or_applied_whole))
