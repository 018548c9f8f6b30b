/* db/machine/notify: the keyspace notifications of commands, as Redis 7.0 sends them. */
#include "db/machine/notify.h"
#include "unit/db/line.h"

static void open_collecting(struct bench *bench)
{
    bench_open(bench);
    bench->machine.notifications = notifications_new();
}

static void close_collecting(struct bench *bench)
{
    notifications_free(bench->machine.notifications);
    bench_close(bench);
}

/* Applies the request. `wanted`: "event:key" of each, joined by spaces. A shard has `new` only once
 * it counts its keys. */
static bool request_causes(struct bench *bench, const struct request *request, const char *wanted)
{
    (void)apply(bench, request);
    struct buf text = {0};
    struct reader r = notifications_take(&bench->machine);
    struct notification notification;
    while (notification_read(&r, &notification)) {
        for (event_list events = notification.events; events != 0; events >>= 8) {
            buf_append_format(&text, "%s%s:", buf_size(&text) > 0 ? " " : "", event_name(events));
            buf_append(&text, notification.key);
        }
    }
    REQUIRE(machine_commit(&bench->machine) == Q_OK);
    const bool is_same = bytes_equal(buf_bytes(&text), T(wanted));
    if (!is_same) {
        print_message("events: %.*s\n", (int)buf_size(&text), (const char *)buf_bytes(&text).data);
    }
    buf_deinit(&text);
    return is_same;
}

static bool causes(struct bench *bench, const char *text, const char *wanted)
{
    struct line line;
    REQUIRE(line_parse(bench, text, &line));
    return request_causes(bench, &line.request, wanted);
}

static bool transaction_causes(struct bench *bench,
                               uint32_t flags,
                               const char *const lines[3],
                               const char *wanted)
{
    uint8_t encoded[3][128];
    struct bytes args[4] = {T("k")};
    for (size_t i = 0; i < 3; i++) {
        struct line line;
        REQUIRE(line_parse(bench, lines[i], &line));
        struct writer w = writer_of(encoded[i], sizeof encoded[i]);
        request_encode(&line.request, &w);
        args[1 + i] = bytes_of(encoded[i], writer_size(&w));
    }
    const struct request exec = {.op = OP_EXEC, .flags = flags, .args = args, .arg_count = 4};
    return request_causes(bench, &exec, wanted);
}

TEST(strings_and_expiry_have_the_events_of_redis)
{
    struct bench bench;
    open_collecting(&bench);
    EXPECT(causes(&bench, "set k v", "set:k"));
    EXPECT(causes(&bench, "set k v nx", ""));
    EXPECT(causes(&bench, "set k v ex 100", "set:k expire:k"));
    EXPECT(causes(&bench, "getex k persist", "persist:k"));
    EXPECT(causes(&bench, "getex k ex 5", "expire:k"));
    EXPECT(causes(&bench, "mset a 1 b 2", "set:a set:b"));
    EXPECT(causes(&bench, "rename k a", "rename_from:k rename_to:a"));
    EXPECT(causes(&bench, "expire a -1", "del:a"));
    EXPECT(causes(&bench, "del a b", "del:b"));
    close_collecting(&bench);
}

TEST(the_command_that_empties_a_collection_precedes_del)
{
    struct bench bench;
    open_collecting(&bench);
    EXPECT(causes(&bench, "rpush l a b", "rpush:l"));
    EXPECT(causes(&bench, "lpop l", "lpop:l"));
    EXPECT(causes(&bench, "rpop l", "rpop:l del:l"));
    EXPECT(causes(&bench, "hset h f v", "hset:h"));
    EXPECT(causes(&bench, "hdel h other", ""));
    EXPECT(causes(&bench, "hdel h f", "hdel:h del:h"));
    close_collecting(&bench);
}

TEST(an_expired_key_is_announced_once_whoever_removes_it)
{
    struct bench bench;
    open_collecting(&bench);
    bench.machine.purge_max = 1;
    EXPECT(causes(&bench, "set a 1 px 10", "set:a expire:a"));
    EXPECT(causes(&bench, "set b 1 px 20", "set:b expire:b"));
    bench.ms += 100;
    EXPECT(causes(&bench, "incr b", "expired:a expired:b incrby:b"));
    close_collecting(&bench);
}

TEST(a_transaction_has_the_events_of_each_command_unless_it_is_undone)
{
    struct bench bench;
    open_collecting(&bench);
    const char *const twice[] = {"set k 1", "incr k", "del k"};
    EXPECT(transaction_causes(&bench, 0, twice, "set:k incrby:k del:k"));
    const char *const failing[] = {"set k x", "append k y", "incr k"};
    EXPECT(transaction_causes(&bench, REQUEST_ALL_OR_NONE, failing, ""));
    EXPECT(transaction_causes(&bench, 0, failing, "set:k append:k"));
    close_collecting(&bench);
}

TEST(a_key_is_new_when_it_is_created_and_not_when_it_is_overwritten)
{
    struct bench bench;
    open_collecting(&bench);
    bench_use_trees(&bench);
    EXPECT(causes(&bench, "rpush l a", "new:l rpush:l"));
    EXPECT(causes(&bench, "mset a 1 l 2 b 3 a 4", "new:a set:a set:l new:b set:b set:a"));
    EXPECT(causes(&bench, "sadd s m", "new:s sadd:s"));
    EXPECT(causes(&bench, "set s x", "set:s"));
    EXPECT(causes(&bench, "rename a s", "new:s rename_from:a rename_to:s"));
    close_collecting(&bench);
}

TEST(a_time_in_the_past_gives_fields_the_events_of_valkey)
{
    struct bench bench;
    open_collecting(&bench);
    bench_use_trees(&bench);
    EXPECT(causes(&bench, "hsetex h ex 100 fields 4 a 1 b 2 c 3 d 4", "new:h hset:h hexpire:h"));
    EXPECT(causes(&bench, "hsetex h pxat 1 fields 1 a 5", "hset:h hexpire:h hexpired:h"));
    EXPECT(causes(&bench, "hgetex h pxat 1 fields 1 b", "hexpired:h"));
    EXPECT(causes(&bench, "hexpire h 0 fields 1 c", "hexpired:h"));
    EXPECT(causes(&bench, "hsetex h ex 0 fields 1 d 5", "hset:h hexpire:h hexpired:h del:h"));
    close_collecting(&bench);
}
