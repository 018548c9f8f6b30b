/* One shard's part in transactions: the order of grants, and messages that come late or damaged. */
#include "base/err.h"
#include "base/prng.h"
#include "core/hlc/hlc.h"
#include "db/archive/entry_summary.h"
#include "db/cross_shard/lock_table.h"
#include "db/cross_shard/shard_commands.h"
#include "harness/test.h"

#define GROUP 1

struct shard {
    struct machine machine;
    struct buf reply;
    bool is_of_0_1; /* Its writes keep the layout of that release. */
    enum row_detail detail;
    uint64_t now_ms;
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
                                     .hlc = hlc_from_ms(shard->now_ms) + index,
                                     .payload = bytes_of(room, writer_size(&w))};
    buf_clear(&shard->reply);
    REQUIRE(machine_apply(&shard->machine, index, &entry, &shard->reply) == Q_OK);
    REQUIRE(machine_commit(&shard->machine) == Q_OK);
    locks_check(&shard->machine);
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
    const bool has_stamp = op_decides(op) || op == OP_COMMIT;
    if (has_stamp) {
        buf_append_uint(&head, stamp, 8);
    }
    const struct bytes args[] = {buf_bytes(&head), writes, bytes_of("\0\0\0\0\0\0\0\0", 8)};
    const int answer = apply(shard, op, op == OP_FORGET, args,
                             op_decides(op) ? 3
                             : has_stamp    ? 2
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
    struct reply_redirect why;
    (void)apply(&shard, OP_SET, 0, set, 2);
    EXPECT(reply_is_redirect(buf_bytes(&shard.reply), &why) && why.cause == REDIRECT_LOCKED);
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

TEST(the_writes_of_a_decision_stay_in_its_row_and_not_in_memory)
{
    static const uint8_t WRITES[100] = {1, 2, 3};
    struct shard shard;
    shard_open(&shard);
    EXPECT(lock(&shard, 11, 1) == ANSWER_OK);
    const struct attempt_id id = {11, 1};
    struct buf head = {0};
    struct buf given = {0};
    attempt_id_write(&head, id);
    buf_append_uint(&head, last_stamp(&shard), 8);
    buf_append_uint(&given, 7, 8);
    delivery_write(&given, &(struct delivery){2, 99, bytes_of(WRITES, sizeof WRITES)});
    const struct bytes args[] = {buf_bytes(&head), NOTHING, buf_bytes(&given)};
    EXPECT(apply(&shard, OP_DECIDE, 0, args, 3) == ANSWER_OK);
    for (int i = 0; i < 2; i++) {
        const struct lock_owner *decision = lock_owner_find(&shard.machine, id);
        EXPECT(buf_size(&decision->deliveries) == buf_size(&given) - sizeof WRITES);
        struct buf found = {0};
        EXPECT(lock_owner_read_deliveries(&shard.machine, decision, &found) == Q_OK);
        EXPECT(bytes_equal(buf_bytes(&found), buf_bytes(&given)));
        buf_deinit(&found);
        restart(&shard);
    }
    buf_deinit(&head);
    buf_deinit(&given);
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

/* SET k v, INCR n and RPUSH l x, as the commands of a group. */
static void write_commands(struct buf *out)
{
    const struct bytes args[] = {bytes_of("k", 1), bytes_of("v", 1), bytes_of("n", 1),
                                 bytes_of("l", 1), bytes_of("x", 1)};
    const struct request commands[] = {{.op = OP_SET, .args = args, .arg_count = 2},
                                       {.op = OP_INCRBY, .a = 1, .args = args + 2, .arg_count = 1},
                                       {.op = OP_RPUSH, .args = args + 3, .arg_count = 2}};
    struct buf changes = {0};
    for (size_t i = 0; i < 3; i++) {
        command_list_add(&changes, &commands[i]);
    }
    write_set_write(out,
                    &(struct write_set){.flags = WRITES_COMMANDS, .changes = buf_bytes(&changes)});
    buf_deinit(&changes);
}

TEST(damaged_commands_are_refused_whole_or_answered_once)
{
    size_t refused = 0;
    size_t whole = 0;
    for (uint64_t seed = 1; seed <= 300; seed++) {
        struct prng prng;
        struct shard shard;
        struct buf writes = {0};
        struct write_set set;
        prng_init(&prng, seed);
        shard_open(&shard);
        write_commands(&writes);
        writes.data[prng_below(&prng, buf_size(&writes))] ^= (uint8_t)(1U << prng_below(&prng, 8));
        const bool is_sound = write_set_read(buf_bytes(&writes), &set);
        for (int copy = 0; copy < 2; copy++) {
            EXPECT(conclude(&shard, OP_DECIDE_COMMANDS, 10, 0, buf_bytes(&writes)) ==
                   (is_sound ? ANSWER_OK : ANSWER_MALFORMED));
            EXPECT(answer_has_replies(buf_bytes(&shard.reply)) == (is_sound && copy == 0));
            restart(&shard);
        }
        EXPECT(is_sound || shard.machine.meta.layout.key_count == 0);
        refused += !is_sound;
        whole += shard.machine.meta.layout.key_count == 3;
        buf_deinit(&writes);
        shard_close(&shard);
    }
    EXPECT(refused > 0 && whole > 0);
}

TEST(an_archiver_counts_each_command_of_a_group)
{
    struct shard shard;
    struct buf writes = {0};
    shard_open(&shard);
    write_commands(&writes);
    const struct bytes args[] = {NOTHING, buf_bytes(&writes), NOTHING};
    for (size_t count = 2; count <= 3; count++) {
        uint8_t room[512];
        struct writer w = writer_of(room, sizeof room);
        request_encode(&(struct request){.op = count == 2 ? OP_COMMIT : OP_DECIDE_COMMANDS,
                                         .args = args,
                                         .arg_count = count},
                       &w);
        EXPECT(entry_step_count(bytes_of(room, writer_size(&w)), shard.machine.args) == 3);
    }
    buf_deinit(&writes);
    shard_close(&shard);
}

/* Page 1 of the transaction's collection with that index. */
static int stage(struct shard *shard, uint64_t number, int64_t index, size_t size)
{
    struct buf head = {0};
    attempt_id_write(&head, (struct attempt_id){number, 1});
    const struct bytes args[] = {buf_bytes(&head), bytes_of("\1\0\0\0\0\0\0\0\1\0\0\0p", size)};
    const int answer = apply(shard, OP_STAGE_PAGES, index, args, 2);
    buf_deinit(&head);
    return answer;
}

static bool has_page(const struct shard *shard, uint64_t id)
{
    uint8_t room[STORAGE_KEY_PAGE_SIZE];
    struct engine_value value;
    if (engine_get(shard->machine.engine, storage_key_page(room, GROUP, id, 1), &value) != Q_OK) {
        return false;
    }
    engine_value_release(shard->machine.engine, &value);
    return true;
}

TEST(staged_pages_outlive_only_a_commit_also_after_a_restart)
{
    static const struct {
        enum op op;
        bool commits;
    } ENDS[] = {{OP_DECIDE, true}, {OP_COMMIT, true}, {OP_COMMIT, false}, {OP_ABORT, false}};
    for (size_t i = 0; i < sizeof ENDS / sizeof ENDS[0]; i++) {
        struct shard shard;
        shard_open(&shard);
        EXPECT(stage(&shard, 10, 0, 13) == ANSWER_CHANGED && lock(&shard, 10, 1) == ANSWER_OK);
        const hlc_time stamp = last_stamp(&shard);
        EXPECT(stage(&shard, 10, 0, 12) == ANSWER_MALFORMED);
        EXPECT(stage(&shard, 10, TRANSFERS_MAX, 13) == ANSWER_MALFORMED);
        EXPECT(stage(&shard, 10, 0, 13) == ANSWER_OK);
        restart(&shard);
        EXPECT(stage(&shard, 10, TRANSFERS_MAX - 1, 13) == ANSWER_OK);
        (void)conclude(&shard, ENDS[i].op, 10, ENDS[i].commits ? stamp : 0, NOTHING);
        EXPECT(stage(&shard, 10, 0, 13) == ANSWER_CHANGED);
        /* Late copies of its messages make a row with other ids, which is then released. */
        (void)conclude(&shard, OP_FORGET, 10, 0, NOTHING);
        (void)lock(&shard, 10, 1);
        (void)stage(&shard, 10, 0, 13);
        (void)conclude(&shard, OP_COMMIT, 10, 0, NOTHING);
        EXPECT(has_page(&shard, 1) == ENDS[i].commits);
        EXPECT(has_page(&shard, TRANSFERS_MAX) == ENDS[i].commits);
        EXPECT(!has_page(&shard, TRANSFERS_MAX + 1));
        shard_close(&shard);
    }
}

/* ---- grants at release ---- */

/* Each letter is a key; a capital one is exclusive. */
struct ask {
    uint64_t number;
    uint32_t round;
    const char *keys;
    uint8_t flags;
    enum lock_scope scope;
};

static int read_answer(struct shard *shard, enum op op, const struct bytes *args, size_t count)
{
    const struct request request = {.op = op, .args = args, .arg_count = count};
    buf_clear(&shard->reply);
    REQUIRE(machine_read(&shard->machine, &request, &shard->reply) == Q_OK);
    struct reader r = reader_of(buf_bytes(&shard->reply));
    struct reply_item item;
    return reply_read(&r, &item) && item.kind == REPLY_BULK ? item.bytes.data[0] : -1;
}

static int send(struct shard *shard, enum op op, struct ask ask)
{
    struct buf head = {0};
    struct buf keys = {0};
    uint8_t options[5] = {ask.flags};
    lock_head_write(&head, &(struct lock_head){.id = {ask.number, 1},
                                               .age = ask.number,
                                               .round = ask.round,
                                               .scope = ask.scope});
    for (size_t i = 0; ask.keys[i] != '\0'; i++) {
        const char key = (char)(ask.keys[i] | 0x20);
        options[1] |= (uint8_t)((key == ask.keys[i]) << i);
        buf_append_sized(&keys, bytes_of(&key, 1));
    }
    const size_t size = op == OP_AWAIT || options[1] != 0 ? sizeof options : 1;
    const struct bytes args[] = {buf_bytes(&head), bytes_of(options, size), buf_bytes(&keys)};
    const int answer =
        op == OP_AWAIT ? read_answer(shard, op, args, 3) : apply(shard, op, 0, args, 3);
    buf_deinit(&head);
    buf_deinit(&keys);
    return answer;
}

static int acquire(
    struct shard *shard, uint64_t number, uint32_t round, const char *keys, uint8_t flags)
{
    return send(shard, OP_ACQUIRE, (struct ask){number, round, keys, flags, LOCK_KEYS});
}

static int await(struct shard *shard, uint64_t number, uint32_t round, uint8_t flags)
{
    return send(shard, OP_AWAIT, (struct ask){number, round, "", flags, LOCK_KEYS});
}

static void release(struct shard *shard, uint64_t number)
{
    REQUIRE(conclude(shard, OP_COMMIT, number, 0, NOTHING) == ANSWER_OK);
}

/* GET k, or SET k v. */
static bool is_turned_away(struct shard *shard, enum op op)
{
    const struct bytes args[] = {bytes_of("k", 1), bytes_of("v", 1)};
    struct reply_redirect why;
    (void)(op == OP_GET ? read_answer(shard, op, args, 1) : apply(shard, op, 0, args, 2));
    return reply_is_redirect(buf_bytes(&shard->reply), &why) && bytes_equal(why.key, args[0]);
}

TEST(a_release_grants_the_oldest_waiter_without_an_entry_of_its_own)
{
    struct shard shard;
    shard_open(&shard);
    EXPECT(acquire(&shard, 10, 1, "K", 0) == ANSWER_OK);
    EXPECT(acquire(&shard, 30, 1, "K", 0) == ANSWER_WAIT);
    EXPECT(acquire(&shard, 20, 1, "K", 0) == ANSWER_WAIT && await(&shard, 20, 1, 0) == ANSWER_WAIT);
    restart(&shard);
    release(&shard, 10);
    EXPECT(await(&shard, 20, 1, AWAIT_NEEDS_OWN_STAMP) == ANSWER_OK);
    EXPECT(await(&shard, 30, 1, 0) == ANSWER_WAIT && await(&shard, 10, 1, 0) == ANSWER_ABORTED);
    EXPECT(send(&shard, OP_AWAIT, (struct ask){20, 1, "KX", 0, LOCK_KEYS}) == ANSWER_CHANGED);
    EXPECT(conclude(&shard, OP_DECIDE, 20, last_stamp(&shard), NOTHING) == ANSWER_OK);
    EXPECT(await(&shard, 30, 1, 0) == ANSWER_OK);
    EXPECT(await(&shard, 30, 1, 0x80) == ANSWER_MALFORMED);
    EXPECT(acquire(&shard, 40, 1, "K", 0x80) == ANSWER_MALFORMED);
    shard_close(&shard);
}

TEST(a_holder_is_told_to_yield_and_a_copy_of_that_round_does_not_hide_the_loss)
{
    struct shard shard;
    shard_open(&shard);
    EXPECT(acquire(&shard, 20, 1, "K", 0) == ANSWER_OK);
    EXPECT(acquire(&shard, 30, 1, "K", 0) == ANSWER_WAIT);
    EXPECT(await(&shard, 20, 1, AWAIT_HOLDS) == ANSWER_WAIT);
    EXPECT(acquire(&shard, 10, 1, "K", 0) == ANSWER_WAIT);
    EXPECT(acquire(&shard, 20, 2, "X", 0) == ANSWER_OK);
    EXPECT(await(&shard, 20, 2, AWAIT_HOLDS) == ANSWER_CHANGED);
    EXPECT(acquire(&shard, 20, 3, "", ACQUIRE_YIELDS) == ANSWER_WAIT);
    EXPECT(await(&shard, 10, 1, 0) == ANSWER_OK);
    release(&shard, 10);
    EXPECT(acquire(&shard, 20, 3, "", ACQUIRE_YIELDS) == ANSWER_WAIT);
    EXPECT(await(&shard, 20, 3, 0) == ANSWER_OK);
    shard_close(&shard);
}

TEST(readers_share_a_key_and_do_not_starve_a_writer)
{
    struct shard shard;
    shard_open(&shard);
    EXPECT(acquire(&shard, 10, 1, "k", 0) == ANSWER_OK &&
           acquire(&shard, 20, 1, "k", 0) == ANSWER_OK);
    restart(&shard);
    EXPECT(!is_turned_away(&shard, OP_GET) && is_turned_away(&shard, OP_SET));
    EXPECT(acquire(&shard, 20, 2, "K", 0) == ANSWER_WAIT);
    EXPECT(acquire(&shard, 30, 1, "k", 0) == ANSWER_WAIT);
    EXPECT(acquire(&shard, 40, 1, "k", 0) == ANSWER_WAIT);
    release(&shard, 10);
    EXPECT(await(&shard, 20, 2, 0) == ANSWER_OK && is_turned_away(&shard, OP_GET));
    release(&shard, 20);
    EXPECT(await(&shard, 30, 1, 0) == ANSWER_OK && await(&shard, 40, 1, 0) == ANSWER_OK);
    EXPECT(await(&shard, 40, 1, AWAIT_NEEDS_OWN_STAMP) == ANSWER_CHANGED);
    shard_close(&shard);
}

TEST(nobody_sees_a_key_expire_under_a_shared_lock)
{
    struct shard shard;
    const struct bytes key = bytes_of("k", 1);
    shard_open(&shard);
    EXPECT(!is_turned_away(&shard, OP_SET));
    (void)apply(&shard, OP_EXPIRE, 100, &key, 1);
    EXPECT(acquire(&shard, 10, 1, "k", 0) == ANSWER_OK && !is_turned_away(&shard, OP_GET));
    restart(&shard);
    shard.now_ms = 200;
    EXPECT(acquire(&shard, 20, 1, "k", 0) == ANSWER_WAIT && is_turned_away(&shard, OP_GET));
    release(&shard, 10);
    EXPECT(send(&shard, OP_AWAIT, (struct ask){20, 1, "k", 0, LOCK_KEYS}) == ANSWER_CHANGED);
    EXPECT(acquire(&shard, 20, 2, "k", ACQUIRE_YIELDS) == ANSWER_OK);
    EXPECT(shard.machine.meta.layout.key_count == 0);
    shard_close(&shard);
}

TEST(a_reservation_stops_transactions_and_lets_commands_pass)
{
    struct shard shard;
    shard_open(&shard);
    EXPECT(acquire(&shard, 10, 1, "K", 0) == ANSWER_OK);
    EXPECT(acquire(&shard, 20, 1, "K", ACQUIRE_RESERVES) == ANSWER_WAIT);
    EXPECT(acquire(&shard, 21, 1, "K", ACQUIRE_RESERVES) == ANSWER_WAIT);
    EXPECT(acquire(&shard, 30, 1, "k", 0) == ANSWER_WAIT && is_turned_away(&shard, OP_SET));
    release(&shard, 10);
    EXPECT(await(&shard, 20, 1, 0) == ANSWER_OK && await(&shard, 21, 1, 0) == ANSWER_OK);
    release(&shard, 20);
    EXPECT(!is_turned_away(&shard, OP_SET) && await(&shard, 30, 1, 0) == ANSWER_WAIT);
    /* A pipeline may send writes early until the release is proposed. */
    const struct bytes set[] = {bytes_of("k", 1), bytes_of("v", 1)};
    const struct request write = {.op = OP_SET, .args = set, .arg_count = 2};
    const uint8_t id[16] = {21, [8] = 1};
    const struct bytes head = bytes_of(id, sizeof id);
    EXPECT(!locks_may_stop(&shard.machine, &write));
    locks_note_proposed(&shard.machine,
                        &(struct request){.op = OP_COMMIT, .args = &head, .arg_count = 1},
                        shard.machine.meta.applied_index + 1);
    EXPECT(locks_may_stop(&shard.machine, &write));
    release(&shard, 21);
    EXPECT(await(&shard, 30, 1, 0) == ANSWER_OK);
    shard_close(&shard);
}

/* Every entry is followed by locks_check. */
TEST(random_rounds_give_the_same_state_on_a_replica_that_keeps_restarting)
{
    static const char *const KEYS[] = {"K", "X", "KX", "XY", "", "k", "x", "kX", "Ky", "kxy"};
    struct shard shards[2];
    struct prng prng;
    prng_init(&prng, 1);
    shard_open(&shards[0]);
    shard_open(&shards[1]);
    for (uint32_t round = 1; round <= 3000; round++) {
        const uint64_t number = prng_between(&prng, 1, 9);
        const bool reserves = number % 4 == 0;
        const bool releases = prng_chance(&prng, 2, 5);
        struct ask ask = {number, round, KEYS[prng_below(&prng, reserves ? 5 : 10)], 0, LOCK_KEYS};
        ask.flags = reserves ? ACQUIRE_RESERVES : (uint8_t)prng_below(&prng, 2);
        ask.scope = prng_chance(&prng, 1, 20) ? LOCK_WRITES : LOCK_KEYS;
        for (size_t i = 0; i < 2; i++) {
            (void)(releases      ? conclude(&shards[i], OP_COMMIT, number, 0, NOTHING)
                   : number == 5 ? lock(&shards[i], number, round)
                                 : send(&shards[i], OP_ACQUIRE, ask));
        }
        REQUIRE(bytes_equal(buf_bytes(&shards[0].reply), buf_bytes(&shards[1].reply)));
        EXPECT(machine_hash(&shards[0].machine) == machine_hash(&shards[1].machine));
        restart(&shards[1]);
    }
    shard_close(&shards[0]);
    shard_close(&shards[1]);
}
