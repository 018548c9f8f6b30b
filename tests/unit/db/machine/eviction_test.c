/* db/machine/eviction: which victims an entry takes, and what others see of that. */
#include "base/prng.h"
#include "core/cluster/slot.h"
#include "db/cross_shard/messages.h"
#include "db/machine/machine_private.h"
#include "db/machine/notify.h"
#include "unit/db/machine/eviction_bench.h"
#include "unit/db/machine/reshard_plan.h"

static void open_with(struct bench *bench, enum eviction_policy policy)
{
    bench_open(bench);
    bench->follows_version_3 = true;
    set_policy(bench, policy);
}

/* Returns the number of evicted keys, or -1 for an error. The entry is not committed. */
static int64_t apply_victims(struct bench *bench, const struct buf *victims)
{
    const struct reply_item item =
        apply(bench, &(struct request){.op = OP_EVICT, ARGS(buf_bytes(victims))});
    return item.kind == REPLY_INTEGER ? item.integer : -1;
}

static int64_t evict_all(struct bench *bench, struct buf *victims)
{
    const int64_t count = apply_victims(bench, victims);
    REQUIRE(machine_commit(&bench->machine) == Q_OK);
    buf_deinit(victims);
    return count;
}

/* Also checks that eviction_may_take predicts the result. */
static bool evicts(struct bench *bench, const char *key)
{
    struct eviction_candidate candidate;
    REQUIRE(eviction_candidate_read(&bench->machine, T(key), &candidate) == Q_OK);
    const bool may = eviction_may_take(&bench->machine, T(key), &candidate);
    const uint64_t before = machine_live_bytes(&bench->machine);
    struct buf victims = {0};
    REQUIRE(add_victim(bench, T(key), &victims) && evict_all(bench, &victims) == may);
    REQUIRE(machine_live_bytes(&bench->machine) == before - (may ? candidate.size : 0));
    REQUIRE((eviction_candidate_read(&bench->machine, T(key), &candidate) == Q_ENOTFOUND) == may);
    return may;
}

TEST(a_victim_is_taken_once_and_only_at_the_named_version)
{
    struct bench b;
    open_with(&b, EVICTION_ALLKEYS_LRU);
    (void)line_run(&b, "mset a 1 b 2 c 3");
    struct buf victims = {0};
    EXPECT(add_victim(&b, T("a"), &victims) && add_victim(&b, T("b"), &victims) &&
           add_victim(&b, T("c"), &victims) && add_victim(&b, T("a"), &victims));
    (void)line_run(&b, "set b 2");
    (void)line_run(&b, "del c");
    EXPECT(evict_all(&b, &victims) == 1);
    EXPECT(line_says(&b, RESP2, "mget a b c", "*3 $-1 $1 2 $-1"));
    EXPECT(machine_live_bytes(&b.machine) == 2);
    bench_close(&b);
}

TEST(nothing_is_evicted_without_a_policy_or_under_a_hold)
{
    struct bench b;
    bench_open(&b);
    (void)line_run(&b, "set k v");
    EXPECT(!evicts(&b, "k"));
    set_policy(&b, EVICTION_ALLKEYS_RANDOM);
    set_policy(&b, EVICTION_NONE);
    EXPECT(!evicts(&b, "k") && machine_live_bytes(&b.machine) == 0);
    set_policy(&b, EVICTION_ALLKEYS_RANDOM);
    (void)line_run(&b, "q.holdexpiry");
    EXPECT(!evicts(&b, "k"));
    (void)line_run(&b, "q.resumeexpiry");
    EXPECT(evicts(&b, "k"));
    bench_close(&b);
}

TEST(a_policy_from_an_older_map_is_ignored_even_after_a_restart_and_a_flush)
{
    struct bench b;
    open_with(&b, EVICTION_ALLKEYS_LFU);
    (void)line_run(&b, "set k v");
    (void)line_run(&b, "flushdb");
    bench_restart(&b);
    EXPECT(machine_eviction_policy(&b.machine) == EVICTION_ALLKEYS_LFU);
    EXPECT(machine_live_bytes_are_complete(&b.machine) && machine_live_bytes(&b.machine) == 0);
    (void)write_one(&b, (struct request){.op = OP_EVICTION_POLICY, .a = EVICTION_NONE, .b = 9});
    (void)line_run(&b, "set k v");
    (void)line_run(&b, "flushdb");
    bench_restart(&b);
    struct request late = {.op = OP_EVICTION_POLICY, .a = EVICTION_ALLKEYS_LFU, .b = 8};
    EXPECT(write_one(&b, late).kind == REPLY_STATUS);
    late.a = EVICTION_POLICY_MAX + 1;
    late.b = 10;
    EXPECT(write_one(&b, late).kind == REPLY_ERROR);
    EXPECT(machine_eviction_policy(&b.machine) == EVICTION_NONE &&
           machine_eviction_map_version(&b.machine) == 9);
    bench_close(&b);
}

TEST(a_volatile_policy_takes_only_keys_with_a_ttl_of_their_own)
{
    for (int policy = EVICTION_ALLKEYS_LRU; policy <= EVICTION_POLICY_MAX; policy++) {
        const bool takes_all = policy <= EVICTION_ALLKEYS_RANDOM;
        struct bench b;
        open_with(&b, (enum eviction_policy)policy);
        (void)line_run(&b, "set lasting v");
        (void)line_run(&b, "set timed v ex 100");
        (void)line_run(&b, "hset hash f v");
        EXPECT(line_says(&b, RESP2, "hexpire hash 100 fields 1 f", "*1 :1"));
        EXPECT(evicts(&b, "timed"));
        EXPECT(evicts(&b, "lasting") == takes_all && evicts(&b, "hash") == takes_all);
        EXPECT(b.machine.meta.expiring_count == (takes_all ? 0 : 2));
        bench_close(&b);
    }
}

TEST(locked_keys_stay_and_so_do_all_keys_while_writes_are_paused)
{
    for (int scope = LOCK_KEYS; scope <= LOCK_WRITES; scope++) {
        struct bench b;
        open_with(&b, EVICTION_ALLKEYS_LRU);
        (void)line_run(&b, "mset k v other v");
        struct buf head = {0};
        lock_head_write(
            &head,
            &(struct lock_head){
                .id = {1, 1}, .age = 1, .home = 1, .round = 1, .scope = (enum lock_scope)scope});
        const struct bytes keys = bytes_of("\1\0\0\0k", scope == LOCK_KEYS ? 5 : 0);
        const struct reply_item granted =
            write_one(&b, (struct request){.op = OP_LOCK, ARGS(buf_bytes(&head), keys)});
        EXPECT(granted.kind == REPLY_BULK && granted.bytes.data[0] == ANSWER_OK);
        EXPECT(!evicts(&b, "k") && evicts(&b, "other") == (scope == LOCK_KEYS));
        buf_deinit(&head);
        bench_close(&b);
    }
}

TEST(a_key_that_is_moving_to_another_shard_stays)
{
    struct bench b;
    open_with(&b, EVICTION_ALLKEYS_LRU);
    struct buf plan = make_plan();
    char key[16];
    (void)write_one(
        &b,
        (struct request){.op = OP_SET, ARGS(find_key(buf_bytes(&plan), key, sizeof key), T("v"))});
    const struct request freeze = {
        .op = OP_HAND_OVER, .a = GIVER, .b = (int64_t)SLOT_COUNT << 16, ARGS(buf_bytes(&plan))};
    EXPECT(write_one(&b, freeze).kind == REPLY_STATUS && !evicts(&b, key));
    buf_deinit(&plan);
    bench_close(&b);
}

static bool is_next_event(struct reader *r, const char *key, const char *event, char class)
{
    struct notification next;
    return notification_read(r, &next) && bytes_equal(next.key, T(key)) && next.events >> 8 == 0 &&
           strcmp(event_name(next.events), event) == 0 && event_class(T(event)) == class;
}

TEST(an_eviction_is_a_deletion_with_its_own_event_unless_the_key_has_expired)
{
    struct bench b;
    open_with(&b, EVICTION_ALLKEYS_LRU);
    b.machine.purge_max = 1;
    (void)line_run(&b, "set purged v px 1");
    (void)line_run(&b, "set late v px 2");
    (void)line_run(&b, "rpush list a b c d e f g h i");
    struct buf victims = {0};
    EXPECT(add_victim(&b, T("list"), &victims) && add_victim(&b, T("late"), &victims));
    b.ms += 10;
    b.machine.notifications = notifications_new();
    EXPECT(apply_victims(&b, &victims) == 1);
    struct reader r = notifications_take(&b.machine);
    EXPECT(is_next_event(&r, "purged", "expired", 'x') &&
           is_next_event(&r, "late", "expired", 'x'));
    EXPECT(is_next_event(&r, "list", "evicted", 'e') && reader_left(&r) == 0);
    static const enum op OPS[] = {OP_TICK, OP_EVICT, OP_TICK};
    size_t at = 0;
    for (size_t i = 0; i < 3; i++) {
        struct machine_change change;
        EXPECT(machine_next_change(&b.machine, &at, &change) && change.is_gone &&
               change.op == OPS[i]);
    }
    EXPECT(machine_live_bytes(&b.machine) == 0 && b.machine.meta.layout.garbage_rows > 0);
    notifications_free(b.machine.notifications);
    buf_deinit(&victims);
    bench_close(&b);
}

TEST(a_victim_after_an_expired_one_is_reported_as_evicted)
{
    struct bench b;
    open_with(&b, EVICTION_ALLKEYS_LRU);
    b.machine.purge_max = 1;
    (void)line_run(&b, "set purged v px 1");
    (void)line_run(&b, "set late v px 2");
    (void)line_run(&b, "set live v");
    struct buf victims = {0};
    EXPECT(add_victim(&b, T("late"), &victims) && add_victim(&b, T("live"), &victims));
    b.ms += 10;
    b.machine.notifications = notifications_new();
    EXPECT(apply_victims(&b, &victims) == 1);
    struct reader r = notifications_take(&b.machine);
    EXPECT(is_next_event(&r, "purged", "expired", 'x') &&
           is_next_event(&r, "late", "expired", 'x'));
    EXPECT(is_next_event(&r, "live", "evicted", 'e') && reader_left(&r) == 0);
    notifications_free(b.machine.notifications);
    buf_deinit(&victims);
    bench_close(&b);
}

TEST(a_list_that_is_malformed_or_too_long_evicts_nothing)
{
    struct bench b;
    open_with(&b, EVICTION_ALLKEYS_LRU);
    (void)line_run(&b, "set k v");
    struct buf victims = {0};
    EXPECT(add_victim(&b, T("k"), &victims));
    buf_append_uint(&victims, 0, 1);
    EXPECT(evict_all(&b, &victims) == -1);
    for (size_t extra = 2; extra-- > 0;) {
        for (size_t i = 0; i < EVICTION_VICTIMS_MAX + extra; i++) {
            EXPECT(add_victim(&b, T("k"), &victims));
        }
        EXPECT(evict_all(&b, &victims) == (extra > 0 ? -1 : 1));
    }
    bench_close(&b);
}

TEST(an_entry_stops_once_it_has_read_large_values)
{
    static const uint8_t value[EVICTION_READ_MAX / 2];
    static const char *const KEYS[] = {"a", "b", "c"};
    struct bench b;
    open_with(&b, EVICTION_ALLKEYS_LRU);
    struct buf victims = {0};
    for (size_t i = 0; i < 3; i++) {
        (void)write_one(
            &b, (struct request){.op = OP_SET, ARGS(T(KEYS[i]), bytes_of(value, sizeof value))});
        EXPECT(add_victim(&b, T(KEYS[i]), &victims));
    }
    EXPECT(evict_all(&b, &victims) == 2 && evicts(&b, "c"));
    bench_close(&b);
}

TEST(victims_are_read_as_they_were_written_and_a_cut_list_is_malformed)
{
    static const uint8_t name[KEY_SIZE_MAX + 1] = {1, 2, 3};
    for (uint64_t seed = 0; seed < 100; seed++) {
        struct prng prng;
        prng_init(&prng, seed);
        struct eviction_victim written[8];
        struct buf victims = {0};
        const size_t count = prng_between(&prng, 1, 8);
        for (size_t i = 0; i < count; i++) {
            written[i].key = bytes_of(name, KEY_SIZE_MAX >> prng_below(&prng, 20));
            written[i].version = prng_next(&prng);
            eviction_victim_append(&victims, written[i]);
        }
        const struct bytes all = buf_bytes(&victims);
        struct reader r = reader_of(all);
        struct eviction_victim read;
        for (size_t i = 0; i < count; i++) {
            EXPECT(eviction_victim_next(&r, &read) && read.version == written[i].version &&
                   bytes_equal(read.key, written[i].key));
        }
        EXPECT(reader_is_done(&r) && eviction_victim_count(all) == count);
        EXPECT(eviction_victim_count(bytes_of(all.data, all.size - 1)) == SIZE_MAX);
        eviction_victim_append(&victims, (struct eviction_victim){bytes_of(name, sizeof name), 1});
        EXPECT(eviction_victim_count(buf_bytes(&victims)) == SIZE_MAX);
        buf_deinit(&victims);
    }
}
