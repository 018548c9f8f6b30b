/* front/resp/options: the Q.WITH prefix, trailing options, and data that looks like an option.
 */
#include "base/prng.h"
#include "front/commands.h"
#include "harness/test.h"
#include "node/context/causal.h"
#include "unit/front/fake_node.h"

#include <stdio.h>

#define WORDS_MAX 12

static void make_token(const struct bench *bench, uint64_t other, char out[CAUSAL_TEXT_MAX])
{
    const struct cluster_map *map = node_map(bench->node.parts.ctx);
    const struct token token = {.map_version = 3, .seen = 9};
    causal_print((map != NULL ? map->cluster_id : 0) + other, &token, out);
}

/* The request that the input sent so far has caused; it is answered. */
static const struct request *take_request(struct bench *bench, size_t before)
{
    if (bench->node.submitted != before + 1) {
        (void)bench_got(bench, ""); /* Prints the refusal. */
    }
    REQUIRE(bench->node.submitted == before + 1);
    fake_answer_status(&bench->node, before, "OK");
    buf_clear(session_output(bench->session));
    return &bench->node.requests[before].copy;
}

static const struct request *sent(struct bench *bench, const char *line)
{
    const size_t before = bench->node.submitted;
    bench_send(bench, line);
    bench_send(bench, "\r\n");
    return take_request(bench, before);
}

static bool is(struct bytes bytes, const char *text)
{
    return bytes_equal(bytes, bytes_of_text(text));
}

static const char *const LISTS[] = {
    "HSET h n x AFTER 2026-01-02T10:00", "HSET h STATE done REQID 1700000000000-a",
    "RPUSH l THE WORD LEVEL causal",     "SADD s a b c WITHMETA",
    "MGET {a}1 {a}2 {a}3 MAXSTALE 5",    "DEL a b c LEVEL quorom"};

TEST(a_list_is_all_data_on_a_port_for_applications)
{
    struct bench *bench = bench_new(SESSION_RESP);
    bench->front.listeners[0].mode = LISTENER_STANDALONE;
    for (size_t i = 0; i < sizeof LISTS / sizeof LISTS[0]; i++) {
        const struct request *r = sent(bench, LISTS[i]);
        EXPECT(r->arg_count == 5 && r->level == LEVEL_DEFAULT && r->request_id.size == 0);
    }
    EXPECT(sent(bench, "GET k LEVEL local")->level == LEVEL_LOCAL);
    bench_free(bench);
}

static bool is_refused_for_its_end(struct bench *bench, const char *line)
{
    const size_t before = bench->node.submitted;
    struct buf *output = session_output(bench->session);
    bench_send(bench, line);
    bench_send(bench, "\r\n");
    const struct bytes reply = buf_bytes(output);
    const bool names_prefix = reply.size > 0 && memmem(reply.data, reply.size, "Q.WITH", 6) != NULL;
    buf_clear(output);
    return names_prefix && bench->node.submitted == before;
}

TEST(the_port_of_the_tools_refuses_a_list_that_ends_like_an_option)
{
    struct bench *bench = bench_new(SESSION_RESP);
    for (size_t i = 0; i < sizeof LISTS / sizeof LISTS[0]; i++) {
        EXPECT(is_refused_for_its_end(bench, LISTS[i]));
    }
    EXPECT(is_refused_for_its_end(bench, "WATCH k LEVEL linearizable"));
    /* Neither required arguments nor names in lower case are meant as options. */
    EXPECT(sent(bench, "HSET h LEVEL one")->arg_count == 3);
    EXPECT(sent(bench, "SADD s WITHMETA")->arg_count == 2);
    EXPECT(sent(bench, "HSET h n x level 5")->arg_count == 5);
    EXPECT(sent(bench, "WATCH {level} level {level}b")->arg_count == 3);
    bench_free(bench);
}

TEST(the_text_of_a_condition_or_pattern_is_no_option)
{
    struct bench *bench = bench_new(SESSION_RESP);
    EXPECT(is(sent(bench, "SET k v IFEQ WITHMETA")->args[2], "WITHMETA"));
    EXPECT(is(sent(bench, "SET k v IFNE level GET")->args[2], "level"));
    EXPECT(is(sent(bench, "SET k v IFEQ after KEEPTTL REQID 1-a")->args[2], "after"));
    EXPECT(is(sent(bench, "DELEX k IFEQ withmeta")->args[1], "withmeta"));
    EXPECT(sent(bench, "SET k v IFEQ IFEQ LEVEL linearizable")->level == LEVEL_LINEARIZABLE);
    bench_free(bench);
}

TEST(the_prefix_carries_options_and_makes_arguments_literal)
{
    struct bench *bench = bench_new(SESSION_RESP);
    const struct request *r = sent(bench, "q.with maxstale 7 level LOCAL mget a LEVEL local");
    EXPECT(r->op == OP_MGET && r->level == LEVEL_LOCAL && r->max_stale_ms == 7);
    EXPECT(r->arg_count == 3);
    r = sent(bench, "Q.WITH REQID 5-a HSET h path /a REQID 6-b");
    EXPECT(is(r->request_id, "5-a") && r->arg_count == 5);
    r = sent(bench, "Q.WITH RPUSH l a LEVEL linearizable");
    EXPECT(r->level == LEVEL_DEFAULT && r->arg_count == 4);
    EXPECT(sent(bench, "Q.WITH LEVEL local MEMORY USAGE k")->level == LEVEL_LOCAL);
    EXPECT(sent(bench, "Q.WITH LEVEL local DBSIZE")->level == LEVEL_LOCAL);
    EXPECT(bench_says(bench, "COMMAND GETKEYS Q.WITH LEVEL local MGET a LEVEL local\r\n",
                      "*3\r\n$1\r\na\r\n$5\r\nLEVEL\r\n$5\r\nlocal\r\n"));
    bench_free(bench);
}

TEST(a_wrong_prefix_is_refused_with_its_cause)
{
    static const char *const cases[][2] = {
        {"Q.WITH\r\n", "-ERR wrong number of arguments for 'q.with' command"},
        {"Q.WITH LEVEL\r\n", "-ERR Q.WITH needs a command"},
        {"Q.WITH LEVEL local\r\n", "-ERR Q.WITH needs a command"},
        {"Q.WITH LEVEL local LEVEL local GET k\r\n", "-ERR Q.WITH: LEVEL is given twice"},
        {"Q.WITH LEVEL local PING\r\n", "-ERR Q.WITH: 'PING' takes no options"},
        {"Q.WITH Q.WITH GET k\r\n", "-ERR Q.WITH: 'Q.WITH' takes no options"},
        {"Q.WITH LEVL local GET k\r\n", "-ERR unknown command 'LEVL'"},
        {"Q.WITH LEVEL all RPUSH l a\r\n", "-LEVEL 'all' is not possible"},
        {"Q.WITH AFTER nonsense SADD s a\r\n", "-ERR that is no token of this cluster"},
        {"Q.WITH REQID 1-a MGET a\r\n", "-ERR REQID is for writes"},
        {"Q.WITH MAXSTALE 5 MGET a\r\n", "-ERR MAXSTALE needs LEVEL local"},
        {"Q.WITH WITHMETA SADD s a\r\n", "-ERR WITHMETA is for"},
        {"Q.WITH GET k LEVEL local\r\n", "-ERR wrong number of arguments for 'get' command"},
        {"CLIENT TRAILING-OPTIONS maybe\r\n", "-ERR syntax error"},
    };
    struct bench *bench = bench_new(SESSION_RESP);
    struct buf *output = session_output(bench->session);
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        bench_send(bench, cases[i][0]);
        buf_chop_to(output, strnlen(cases[i][1], buf_size(output)));
        EXPECT(bench_got(bench, cases[i][1]));
    }
    EXPECT(bench->node.submitted == 0);
    bench_free(bench);
}

TEST(a_transaction_sees_the_command_inside_the_prefix)
{
    struct bench *bench = bench_new(SESSION_RESP);
    EXPECT(bench_says(bench, "MULTI\r\nQ.WITH RPUSH l a REQID 1-a\r\n", "+OK\r\n+QUEUED\r\n"));
    const struct request *r = sent(bench, "Q.WITH REQID 2-b EXEC");
    EXPECT(r->op == OP_EXEC && is(r->request_id, "2-b"));
    EXPECT(bench_says(bench, "MULTI\r\nQ.WITH PING\r\nEXEC\r\n",
                      "+OK\r\n-ERR Q.WITH: 'PING' takes no options\r\n"
                      "-EXECABORT Transaction discarded because of previous errors.\r\n"));
    bench_free(bench);
}

TEST(connection_and_listener_turn_trailing_options_off)
{
    static const char LINE[] = "RPUSH l a LEVEL linearizable";
    struct bench *bench = bench_new(SESSION_RESP);
    EXPECT(bench_says(bench, "CLIENT TRAILING-OPTIONS\r\n", "$2\r\non\r\n"));
    EXPECT(bench_says(bench, "client trailing-options off\r\n", "+OK\r\n"));
    EXPECT(sent(bench, LINE)->arg_count == 4);
    EXPECT(bench_says(bench, "COMMAND GETKEYS DEL a REQID 1-a\r\n",
                      "*3\r\n$1\r\na\r\n$5\r\nREQID\r\n$3\r\n1-a\r\n"));
    EXPECT(bench_says(bench, "RESET\r\n", "+RESET\r\n"));
    EXPECT(is_refused_for_its_end(bench, LINE));
    bench->front.listeners[0].ignores_trailing = true;
    EXPECT(bench_says(bench, "CLIENT TRAILING-OPTIONS\r\n", "$3\r\noff\r\n"));
    EXPECT(sent(bench, LINE)->arg_count == 4);
    EXPECT(sent(bench, "Q.WITH LEVEL local GET k")->level == LEVEL_LOCAL);
    EXPECT(bench_says(bench, "CLIENT TRAILING-OPTIONS ON\r\n", "+OK\r\n"));
    EXPECT(is_refused_for_its_end(bench, LINE));
    bench_free(bench);
}

static void note_if_trailing(const struct command *command, struct buf *names)
{
    if (command->arity < 0 && command_takes_trailing_options(command)) {
        buf_append_format(names, "%s ", command->name);
    }
}

/* This list must never grow. */
TEST(only_released_commands_of_variable_arity_take_trailing_options)
{
    struct buf names = {0};
    size_t count = 0;
    const struct command *all = commands_all(&count);
    for (size_t i = 0; i < count; i++) {
        note_if_trailing(&all[i], &names);
        for (size_t j = 0; j < all[i].subcommand_count; j++) {
            note_if_trailing(&all[i].subcommands[j], &names);
        }
    }
    EXPECT(is(buf_bytes(&names),
              "delex getex set expire expireat pexpire pexpireat scan lpop rpop hscan spop "
              "srandmember sscan zrank zrevrank usage "));
    buf_deinit(&names);
}

TEST(no_command_is_named_like_an_option)
{
    static const char *const names[] = {"LEVEL", "MAXSTALE", "REQID", "AFTER", "WITHMETA"};
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++) {
        EXPECT(commands_find(bytes_of_text(names[i])) == NULL);
    }
}

enum form { FORM_PREFIX, FORM_TRAILING_OFF, FORM_STANDALONE, FORM_COUNT };

/* Draws data that looks like options, sends it in one of the forms, and compares the request. */
static bool survives_random_line(struct prng *prng)
{
    static const char *const commands[] = {"RPUSH", "SADD", "SREM", "HDEL", "DEL", "MGET", "HMGET"};
    struct bench *bench = bench_new(SESSION_RESP);
    char token[CAUSAL_TEXT_MAX];
    make_token(bench, 0, token);
    const char *const pool[] = {"LEVEL",        "level", "REQID", "AFTER", "MAXSTALE",
                                "WITHMETA",     "local", "all",   "7-id",  "Q.WITH",
                                "linearizable", "5",     token};
    const enum form form = (enum form)prng_below(prng, FORM_COUNT);
    const bool has_level = form == FORM_PREFIX && prng_chance(prng, 1, 2);
    const size_t count = (size_t)prng_between(prng, 2, WORDS_MAX);
    const char *words[WORDS_MAX];
    if (form == FORM_STANDALONE) {
        bench->front.listeners[0].mode = LISTENER_STANDALONE;
    }
    if (form == FORM_TRAILING_OFF) {
        REQUIRE(bench_says(bench, "CLIENT TRAILING-OPTIONS OFF\r\n", "+OK\r\n"));
    }
    bench_send(bench, form == FORM_PREFIX ? "Q.WITH " : "");
    bench_send(bench, has_level ? "LEVEL linearizable " : "");
    bench_send(bench, commands[prng_below(prng, sizeof commands / sizeof commands[0])]);
    for (size_t i = 0; i < count; i++) {
        words[i] = pool[prng_below(prng, sizeof pool / sizeof pool[0])];
        bench_send(bench, " ");
        bench_send(bench, words[i]);
    }
    /* Whatever the data is, it is never refused as a bad option. */
    const struct request *r = sent(bench, "");
    bool is_intact = r->arg_count == count && r->request_id.size == 0 && r->max_stale_ms == 0 &&
                     r->level == (has_level ? LEVEL_LINEARIZABLE : LEVEL_DEFAULT);
    for (size_t i = 0; is_intact && i < r->arg_count; i++) {
        is_intact = is(r->args[i], words[i]);
    }
    bench_free(bench);
    return is_intact;
}

TEST(random_data_reaches_the_node_unchanged)
{
    struct prng prng;
    prng_init(&prng, 42);
    for (size_t i = 0; i < 3000; i++) {
        EXPECT(survives_random_line(&prng));
    }
}
