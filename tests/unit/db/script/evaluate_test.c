/* From a script to its entry, what that entry does, and the registry. */
#include "base/prng.h"
#include "core/cluster/slot.h"
#include "db/machine/notify.h"
#include "db/script/computed.h"
#include "db/script/evaluate.h"
#include "db/script/registry.h"
#include "unit/db/line.h"

struct scripted {
    struct bench bench;
    struct sandbox *sandbox;
    struct evaluation_host host;
    struct evaluation evaluation;
    struct request entry;
    const char *rights[3];
};

static void scripted_open(struct scripted *s)
{
    *s = (struct scripted){.host = {.term = 1, .value_size_max = 1000}, .rights = {"", "", ""}};
    bench_open(&s->bench);
    s->sandbox = sandbox_new(&(struct script_limits){.time_ms = 5, .memory = (size_t)1 << 22});
}

static void scripted_close(struct scripted *s)
{
    evaluation_deinit(&s->evaluation);
    sandbox_free(s->sandbox);
    bench_close(&s->bench);
}

/* For the bench's next entry. Its one declared key is {t}a. */
static void evaluate(struct scripted *s, const char *code)
{
    const struct script_sha sha = script_sha_of(T(code));
    const struct request request = {.op = OP_SCRIPT,
                                    ARGS(script_sha_bytes(&sha), T(code), T(s->rights[0]),
                                         T(s->rights[1]), T(s->rights[2]), T("1"), T("{t}a"))};
    const uint64_t before = machine_hash(&s->bench.machine);
    evaluation_deinit(&s->evaluation);
    s->evaluation =
        (struct evaluation){.sandbox = s->sandbox, .machine = &s->bench.machine, .host = &s->host};
    const hlc_time stamp = (s->bench.ms << HLC_COUNTER_BITS) + s->bench.index + 1;
    REQUIRE(evaluate_write(&s->evaluation, &request, stamp, &s->entry) == Q_OK);
    REQUIRE(machine_hash(&s->bench.machine) == before);
}

static bool entry_says(struct scripted *s, const char *part)
{
    (void)write_one(&s->bench, s->entry);
    struct buf printed = {0};
    resp_print_reply(&printed, RESP2, NULL, buf_bytes(&s->bench.reply));
    const bool has = memmem(printed.data, printed.end, part, strlen(part)) != NULL;
    if (!has) {
        print_message("replied: %.*s\n", (int)printed.end, printed.data);
    }
    buf_deinit(&printed);
    return has;
}

static bool says(struct scripted *s, const char *code, const char *part)
{
    evaluate(s, code);
    return entry_says(s, part);
}

TEST(the_entry_repeats_the_writes_and_holds_neither_script_nor_reads)
{
    struct scripted s;
    scripted_open(&s);
    EXPECT(says(&s,
                "redis.call('sadd', 's', 'x', 'y', 'z') redis.call('get', 'unwritten') "
                "redis.call('set', 'd', 1) redis.call('del', 'unwritten', 'd') "
                "local m = redis.call('spop', 's') redis.call('set', 'm', m, 'px', 50) "
                "return redis.call('sismember', 's', m)",
                ":0"));
    const struct bytes writes = s.entry.args[EFFECTS_WRITES];
    EXPECT(memmem(writes.data, writes.size, "unwritten", 9) == NULL);
    EXPECT(says(&s, "return redis.call('sismember', 's', redis.call('get', 'm'))", ":0"));
    s.bench.ms += 50;
    EXPECT(says(&s, "return {redis.call('exists', 'm'), redis.call('scard', 's')}", ":0\r\n:2"));
    EXPECT(says(&s, "return redis.call('time')", "1700000000\r\n$5\r\n50004"));
    scripted_close(&s);
}

TEST(a_script_cannot_call_a_command_of_a_later_cluster_version)
{
    static const char CODE[] = "return redis.call('hrandfield', 'h')";
    struct scripted s;
    scripted_open(&s);
    const uint16_t version = op_cluster_version(command_rows[CMD_HRANDFIELD].op);
    s.host.cluster_version = (uint16_t)(version - 1);
    EXPECT(says(&s, CODE, "HRANDFIELD needs cluster version"));
    s.host.cluster_version = version;
    EXPECT(says(&s, CODE, "$-1"));
    scripted_close(&s);
}

TEST(numbers_become_their_shortest_text_unless_the_keyspace_has_legacy_numbers)
{
    static const char CODE[] = "local z, t = 0, {} for i, n in ipairs({19.99, 0.1 + 0.2, z, -z}) "
                               "do t[i] = redis.call('echo', n) end return table.concat(t, ' ')";
    struct scripted s;
    scripted_open(&s);
    EXPECT(says(&s, CODE, "\n19.99 0.30000000000000004 0 0\r"));
    s.host.has_legacy_numbers = true;
    EXPECT(says(&s, CODE, "\n19.989999999999998 0.30000000000000004 0 -0\r"));
    scripted_close(&s);
}

TEST(an_entry_does_nothing_at_another_place_time_or_state)
{
    static const char CODE[] = "redis.call('set', 'b', 1) return redis.call('incr', 'a')";
    struct scripted s;
    scripted_open(&s);
    evaluate(&s, CODE);
    (void)write_one(&s.bench, (struct request){.op = OP_TICK});
    EXPECT(entry_says(&s, "-TRYAGAIN"));
    evaluate(&s, CODE);
    s.bench.ms++;
    EXPECT(entry_says(&s, "-TRYAGAIN"));
    evaluate(&s, CODE);
    EXPECT(line_says(&s.bench, RESP2, "SET a 5", "+OK"));
    s.entry.a++;
    s.entry.b++;
    EXPECT(entry_says(&s, "-TRYAGAIN"));
    EXPECT(line_says(&s.bench, RESP2, "MGET a b", "*2 $1 5 $-1"));
    scripted_close(&s);
}

TEST(a_script_that_is_ended_writes_nothing_and_one_that_fails_keeps_its_writes)
{
    struct scripted s;
    scripted_open(&s);
    EXPECT(says(&s, "redis.call('set', 'a', 1) while true do end", "script-time-ms"));
    EXPECT(says(&s, "redis.call('set', 'a', 1) string.rep('x', 1e8)", "script-memory-max"));
    EXPECT(line_says(&s.bench, RESP2, "EXISTS a", ":0"));
    EXPECT(says(&s, "redis.call('set', 'a', 1) error({err = 'ELSEWHERE 1'})", "-ELSEWHERE 1"));
    EXPECT(reply_error_text(buf_bytes(&s.bench.reply)).size == 0); /* Not the node's own. */
    EXPECT(line_says(&s.bench, RESP2, "EXISTS a", ":1"));
    EXPECT(says(&s, "redis.call('set', 'a', ('x'):rep(1001))", "-TOOBIG a value"));
    EXPECT(says(&s, "redis.call('setrange', 'a', 1000, 'x')", "-TOOBIG a value"));
    EXPECT(says(&s, "redis.call('get', ('x'):rep(20000))", "-TOOBIG a key"));
    scripted_close(&s);
}

TEST(a_script_that_writes_too_much_is_told_the_limit)
{
    struct scripted s;
    scripted_open(&s);
    sandbox_free(s.sandbox);
    s.sandbox = sandbox_new(&(struct script_limits){.time_ms = 60000, .memory = (size_t)1 << 24});
    s.host.value_size_max = 1000000;
    EXPECT(says(&s, "local v = ('x'):rep(1e6) for i = 1, 40 do redis.call('set', i, v) end",
                "exceed 32 MiB; nothing was done"));
    EXPECT(line_says(&s.bench, RESP2, "EXISTS 1", ":0"));
    scripted_close(&s);
}

TEST(a_script_that_scans_and_deletes_sees_its_own_writes_at_every_cursor)
{
    struct scripted s;
    scripted_open(&s);
    EXPECT(says(&s,
                "for i = 1, 100 do redis.call('set', i, 1) end local cursor, removed = 0, 0 "
                "repeat local page = redis.call('scan', cursor, 'count', 7) cursor = page[1] "
                "removed = removed + redis.call('del', unpack(page[2])) until cursor == '0' "
                "return {removed, #redis.call('keys', '*')}",
                ":100\r\n:0"));
    scripted_close(&s);
}

/* Copying all earlier writes for each page would exceed the limit on steps. */
TEST(each_walk_of_a_script_pays_only_for_the_writes_since_the_last_one)
{
    struct scripted s;
    scripted_open(&s);
    bench_use_trees(&s.bench);
    sandbox_free(s.sandbox);
    s.sandbox = sandbox_new(&(struct script_limits){.time_ms = 30, .memory = (size_t)1 << 22});
    EXPECT(says(&s, "for i = 1, 2000 do redis.call('set', i, 1, 'ex', 999) end return 1", ":1"));
    EXPECT(says(&s,
                "local cursor = 0 repeat local page = redis.call('scan', cursor, 'count', 2) "
                "cursor = page[1] redis.call('del', '', unpack(page[2])) until cursor == '0' "
                "local function seen() return #redis.call('keys', '*') .. redis.call('dbsize') end "
                "local text = seen() redis.call('mset', 'a', 1, 'b', 1) text = text .. seen() "
                "redis.call('flushdb') redis.call('set', 'c', 1) return text .. seen()",
                "002211"));
    scripted_close(&s);
}

static bool share_a_slot(void *context, struct bytes key, struct bytes other)
{
    (void)context;
    return slot_of_key(key) == slot_of_key(other);
}

TEST(the_slot_rule_and_the_acl_hold_inside_a_script)
{
    struct scripted s;
    scripted_open(&s);
    EXPECT(says(&s, "return redis.call('mset', 'a', 1, 'b', 2)", "+OK"));
    EXPECT(s.evaluation.is_cross_slot);
    s.host.are_together = share_a_slot;
    EXPECT(says(&s, "return redis.call('incr', '{t}undeclared')", ":1"));
    EXPECT(says(&s, "return redis.call('get', 'a')", "-CROSSSLOT"));
    EXPECT(says(&s, "return redis.call('keys', '*')", "needs a keyspace of one shard"));
    s.host.are_together = NULL;
    s.rights[0] = "getset keys mget sort xinfo|stream ";
    s.rights[1] = "~a* ~c ";
    EXPECT(says(&s, "return redis.call('mget', 'a', 'c')", "*2"));
    EXPECT(says(&s, "return redis.call('get', 'a')", "can't run this command"));
    EXPECT(says(&s, "return redis.call('xinfo', 'stream', 'c')", "no such key"));
    EXPECT(says(&s, "return redis.call('xinfo', 'groups', 'c')", "can't run this command"));
    EXPECT(says(&s, "return redis.call('mget', 'a', 'b')", "can't access"));
    EXPECT(says(&s, "return redis.call('keys', '*')", "can't access"));
    EXPECT(says(&s, "return redis.call('keys', 'a*')", "*1"));
    EXPECT(says(&s, "return redis.call('sort', 'c', 'get', '*')", "denied"));
    scripted_close(&s);
}

static void store_numbered(struct bench *bench, int64_t number, enum script_queue queue)
{
    uint8_t text[20];
    const struct bytes body = bytes_of(text, bytes_from_int64(number, text));
    const struct script_sha sha = script_sha_of(body);
    (void)apply(bench, &(struct request){
                           .op = OP_SCRIPT_STORE, .a = queue, ARGS(script_sha_bytes(&sha), body)});
}

static bool fetch_says(struct bench *bench, const char *body, const char *wanted)
{
    const struct script_sha sha = script_sha_of(T(body));
    REQUIRE(machine_commit(&bench->machine) == Q_OK);
    (void)read_one(bench, (struct request){.op = OP_SCRIPT_FETCH, ARGS(script_sha_bytes(&sha))});
    return reply_prints(bench, RESP2, NULL, wanted);
}

TEST(evaluated_scripts_displace_only_each_other_and_a_flush_takes_all)
{
    struct bench bench;
    bench_open(&bench);
    store_numbered(&bench, -1, SCRIPT_QUEUE_LOADED);
    for (int64_t i = 0; i <= SCRIPT_QUEUE_COUNT_MAX; i++) {
        store_numbered(&bench, i, SCRIPT_QUEUE_EVALUATED);
        store_numbered(&bench, i, SCRIPT_QUEUE_EVALUATED);
    }
    EXPECT(fetch_says(&bench, "-1", "*2 :0 $2 -1") && fetch_says(&bench, "1", "*2 :0 $1 1"));
    EXPECT(fetch_says(&bench, "0", "*2 :0 $-1"));
    (void)write_one(&bench, (struct request){.op = OP_SCRIPT_FLUSH});
    EXPECT(fetch_says(&bench, "-1", "*2 :1 $-1") && fetch_says(&bench, "1", "*2 :1 $-1"));
    bench_close(&bench);
}

/* The reply, events and changes of the entry, which is committed. Returns the rows that it read. */
static uint64_t apply_and_describe(struct scripted *s,
                                   struct notifications *notifications,
                                   struct buf *out)
{
    struct machine *machine = &s->bench.machine;
    const uint64_t rows_read = machine->rows_read;
    machine->notifications = notifications;
    (void)apply(&s->bench, &s->entry);
    buf_clear(out);
    buf_append(out, buf_bytes(&s->bench.reply));
    struct reader events = notifications_take(machine);
    buf_append(out, read_bytes(&events, reader_left(&events)));
    buf_append_uint(out, notifications_expired_count(notifications), 8);
    buf_append_uint(out, machine->overlay_has_expiry, 1);
    struct machine_change change;
    for (size_t at = 0; machine_next_change(machine, &at, &change);) {
        buf_append(out, change.key);
        buf_append_format(out, " %d %d,", (int)change.op, change.is_gone);
    }
    machine->notifications = NULL;
    REQUIRE(machine_commit(machine) == Q_OK);
    return machine->rows_read - rows_read;
}

static void draw_script(struct prng *prng, struct buf *code)
{
    static const char *const CALLS[] = {"'set', k, n",
                                        "'set', k, n, 'px', n",
                                        "'pexpire', k, n",
                                        "'del', k",
                                        "'get', k",
                                        "'rpush', k, n, n, n, n, n, n",
                                        "'lpop', k",
                                        "'ltrim', k, 5, -1",
                                        "'zadd', k, n, n, 1, 'a', 2, 'b'",
                                        "'zpopmin', k",
                                        "'hset', k, n, n",
                                        "'rename', k, 'k0'",
                                        "'xadd', k, '*', 'f', n",
                                        "'mset', k, n, 'k1', n",
                                        "'lmove', k, 'k2', 'left', 'right'"};
    buf_clear(code);
    for (uint64_t i = prng_below(prng, 6); i > 0; i--) {
        buf_append_format(code, "local k, n = 'k%d', %d redis.pcall(%s) ", (int)prng_below(prng, 6),
                          1 + (int)prng_below(prng, 30),
                          CALLS[prng_below(prng, sizeof CALLS / sizeof CALLS[0])]);
    }
    const uint64_t end = prng_below(prng, 40);
    buf_append_text(code, end == 0   ? "redis.pcall('flushdb')"
                          : end == 1 ? "string.rep('x', 1e8)"
                                     : "return 1");
    buf_append_uint(code, 0, 1);
}

TEST(copying_what_a_script_computed_equals_executing_its_entry)
{
    struct scripted both[2];
    struct notifications *notifications[2];
    struct buf outcomes[2] = {0};
    uint64_t rows_read[2] = {0};
    struct buf code = {0};
    struct prng prng;
    prng_init(&prng, 1);
    for (size_t i = 0; i < 2; i++) {
        scripted_open(&both[i]);
        both[i].bench.machine.purge_max = 2;
        notifications[i] = notifications_new();
    }
    both[0].bench.machine.computed = computed_new();
    for (int round = 0; round < 1500; round++) {
        const uint64_t ms = prng_below(&prng, 3);
        if (round % 10 == 0) {
            evaluate(&both[0], "redis.call('set', 'never', 'proposed')");
        }
        draw_script(&prng, &code);
        for (size_t i = 0; i < 2; i++) {
            both[i].bench.ms += ms;
            evaluate(&both[i], (const char *)buf_bytes(&code).data);
            rows_read[i] += apply_and_describe(&both[i], notifications[i], &outcomes[i]);
        }
        REQUIRE(bytes_equal(buf_bytes(&outcomes[0]), buf_bytes(&outcomes[1])));
        REQUIRE(machine_hash(&both[0].bench.machine) == machine_hash(&both[1].bench.machine));
    }
    EXPECT(rows_read[0] < rows_read[1] / 2);
    computed_free(both[0].bench.machine.computed);
    for (size_t i = 0; i < 2; i++) {
        scripted_close(&both[i]);
        notifications_free(notifications[i]);
        buf_deinit(&outcomes[i]);
    }
    buf_deinit(&code);
}
