/* front/resp_expiry: times and conditions as the node gets them, and what is refused. */
#include "unit/front/fake_node.h"

#include <stdio.h>

/* The request that a command became; answered, so that the next one is not held. */
static const struct request *sent(struct bench *bench, const char *command)
{
    const size_t before = bench->node.submitted;
    bench_send(bench, command);
    REQUIRE(bench->node.submitted == before + 1);
    fake_answer_status(&bench->node, before, "OK");
    buf_clear(session_output(bench->session));
    return &bench->node.requests[before].copy;
}

static bool is(struct bytes bytes, const char *text)
{
    return bytes_equal(bytes, bytes_of_text(text));
}

TEST(times_of_set_reach_the_node_in_milliseconds)
{
    struct bench *bench = bench_new(SESSION_RESP);
    const struct {
        const char *command;
        uint32_t flags;
        int64_t a;
    } rows[] = {
        {"set k v ex 10\r\n", REQUEST_EXPIRES, 10000},
        {"set k v PX 10\r\n", REQUEST_EXPIRES, 10},
        {"set k v exat 10\r\n", REQUEST_EXPIRES | REQUEST_ABSOLUTE, 10000},
        {"set k v pxat 10\r\n", REQUEST_EXPIRES | REQUEST_ABSOLUTE, 10},
        {"set k v keepttl xx\r\n", REQUEST_KEEP_TTL | REQUEST_XX, 0},
        {"set k v nx get px 7\r\n", REQUEST_EXPIRES | REQUEST_NX | REQUEST_RETURN_OLD, 7},
        {"set k v ex 1 ex 2\r\n", REQUEST_EXPIRES, 2000},
        {"setex k 10 v\r\n", REQUEST_EXPIRES, 10000},
        {"psetex k 10 v\r\n", REQUEST_EXPIRES, 10},
    };
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        const struct request *r = sent(bench, rows[i].command);
        EXPECT(r->op == OP_SET && r->flags == rows[i].flags && r->a == rows[i].a);
        EXPECT(r->arg_count == 2 && is(r->args[0], "k") && is(r->args[1], "v"));
    }
    const struct request *r = sent(bench, "set k v px 7 ifeq old\r\n");
    EXPECT(r->arg_count == 3 && is(r->args[1], "v") && is(r->args[2], "old") && r->a == 7);
    r = sent(bench, "set k v ifeq ex ex 7\r\n");
    EXPECT(is(r->args[2], "ex") && r->a == 7000);
    bench_free(bench);
}

TEST(getex_getdel_persist_and_expire_become_requests)
{
    struct bench *bench = bench_new(SESSION_RESP);
    const struct request *r = sent(bench, "getex k\r\n");
    EXPECT(r->op == OP_GETEX && r->flags == 0 && r->arg_count == 1);
    r = sent(bench, "getex k px 5\r\n");
    EXPECT(r->flags == REQUEST_EXPIRES && r->a == 5);
    r = sent(bench, "getex k exat 5\r\n");
    EXPECT(r->flags == (REQUEST_EXPIRES | REQUEST_ABSOLUTE) && r->a == 5000);
    r = sent(bench, "getex k persist\r\n");
    EXPECT(r->flags == REQUEST_PERSIST && r->a == 0);
    EXPECT(sent(bench, "getdel k\r\n")->op == OP_GETDEL);
    EXPECT(sent(bench, "persist k\r\n")->op == OP_PERSIST);
    r = sent(bench, "expire k 10\r\n");
    EXPECT(r->op == OP_EXPIRE && r->a == 10000 && r->flags == 0 && r->arg_count == 1);
    r = sent(bench, "pexpire k -10 nx\r\n");
    EXPECT(r->a == -10 && r->flags == REQUEST_NX);
    r = sent(bench, "expireat k 10 xx gt\r\n");
    EXPECT(r->a == 10000 && r->flags == (REQUEST_ABSOLUTE | REQUEST_XX | REQUEST_GT));
    r = sent(bench, "pexpireat k 10 LT reqid 1-a\r\n");
    EXPECT(r->a == 10 && r->flags == (REQUEST_ABSOLUTE | REQUEST_LT) && is(r->request_id, "1-a"));
    bench_free(bench);
}

TEST(ttl_and_its_kin_name_their_unit)
{
    struct bench *bench = bench_new(SESSION_RESP);
    const struct request *r = sent(bench, "ttl k\r\n");
    EXPECT(r->op == OP_TTL && r->a == 1000 && r->flags == 0);
    EXPECT(sent(bench, "pttl k level local\r\n")->a == 1);
    r = sent(bench, "expiretime k\r\n");
    EXPECT(r->a == 1000 && r->flags == REQUEST_ABSOLUTE);
    r = sent(bench, "pexpiretime k\r\n");
    EXPECT(r->a == 1 && r->flags == REQUEST_ABSOLUTE);
    bench_free(bench);
}

TEST(options_that_contradict_each_other_are_refused)
{
    struct bench *bench = bench_new(SESSION_RESP);
    const char *wrong[] = {"set k v ex\r\n",           "set k v ex 1 px 1\r\n",
                           "set k v ex 1 keepttl\r\n", "set k v keepttl pxat 1\r\n",
                           "set k v persist\r\n",      "getex k keepttl\r\n",
                           "getex k ex\r\n",           "getex k ex 1 persist\r\n",
                           "getex k nx\r\n",           "set k v ex 1 what\r\n"};
    for (size_t i = 0; i < sizeof wrong / sizeof wrong[0]; i++) {
        EXPECT(bench_says(bench, wrong[i], "-ERR syntax error\r\n"));
    }
    const char *nx[] = {"expire k 1 nx xx\r\n", "expire k 1 gt nx\r\n", "expire k x lt nx\r\n"};
    for (size_t i = 0; i < sizeof nx / sizeof nx[0]; i++) {
        EXPECT(
            bench_says(bench, nx[i],
                       "-ERR NX and XX, GT or LT options at the same time are not compatible\r\n"));
    }
    EXPECT(bench_says(bench, "expire k 1 gt lt\r\n",
                      "-ERR GT and LT options at the same time are not compatible\r\n"));
    EXPECT(bench_says(bench, "expire k 1 gt bogus\r\n", "-ERR Unsupported option bogus\r\n"));
    EXPECT(bench->node.submitted == 0);
    bench_free(bench);
}

TEST(times_that_are_none_or_too_large_are_refused_by_name)
{
    struct bench *bench = bench_new(SESSION_RESP);
    const struct {
        const char *command;
        const char *name;
    } rows[] = {
        {"set k v ex 0\r\n", "set"},
        {"set k v px -1\r\n", "set"},
        {"set k v exat 0\r\n", "set"},
        {"set k v ex 9223372036854776\r\n", "set"},
        {"setex k 0 v\r\n", "setex"},
        {"psetex k -5 v\r\n", "psetex"},
        {"getex k pxat 0\r\n", "getex"},
        {"expire k 9223372036854776\r\n", "expire"},
        {"expire k -9223372036854776\r\n", "expire"},
        {"expireat k 9223372036854776\r\n", "expireat"},
        {"pexpire k 9223372036854775807\r\n", "pexpire"},
    };
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        char text[128];
        (void)snprintf(text, sizeof text, "-ERR invalid expire time in '%s' command\r\n",
                       rows[i].name);
        EXPECT(bench_says(bench, rows[i].command, text));
    }
    const char *not_numbers[] = {"set k v ex ten\r\n", "setex k x v\r\n", "expire k 1.5\r\n",
                                 "pexpireat k 9223372036854775808\r\n"};
    for (size_t i = 0; i < sizeof not_numbers / sizeof not_numbers[0]; i++) {
        EXPECT(
            bench_says(bench, not_numbers[i], "-ERR value is not an integer or out of range\r\n"));
    }
    EXPECT(bench->node.submitted == 0);
    bench_free(bench);
}

TEST(the_largest_times_are_taken)
{
    struct bench *bench = bench_new(SESSION_RESP);
    char command[128];
    (void)snprintf(command, sizeof command, "set k v px %lld\r\n", (long long)TTL_MS_MAX);
    EXPECT(sent(bench, command)->a == TTL_MS_MAX);
    (void)snprintf(command, sizeof command, "psetex k %lld v\r\n", (long long)TTL_MS_MAX + 1);
    EXPECT(bench_says(bench, command, "-ERR invalid expire time in 'psetex' command\r\n"));
    EXPECT(sent(bench, "pexpireat k 9223372036854775807\r\n")->a == INT64_MAX);
    EXPECT(sent(bench, "pexpire k -9223372036854775808\r\n")->a == INT64_MIN);
    EXPECT(sent(bench, "expireat k 9223372036854775\r\n")->a == INT64_C(9223372036854775000));
    bench_free(bench);
}
