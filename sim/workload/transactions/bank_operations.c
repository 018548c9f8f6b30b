/* Builds the commands of the bank clients, and reports their replies to the bank checker. */
#include "base/check.h"
#include "base/err.h"
#include "db/script/source.h"
#include "sim/workload/transactions/bank_client.h"
#include "sim/world/clock.h"
#include "sim/world/world.h"

#include <stdarg.h>
#include <stdio.h>

#define ATTEMPTS_MAX 10

/* Scripts have no spaces, which would split them into words. KEYS[1] is the line's hash tag. The
 * transfer script writes values computed from its reads, and replies like the MULTI form of a
 * transfer. */
#define TRANSFER_SCRIPT                                                                            \
    "local\tk,call=KEYS[1],redis.call;"                                                            \
    "local\tadd=function(s,d)local\tv=(call('GET',k..s)or(0))+d;call('SET',k..s,v);return(v)end;"  \
    "return{add('a',-ARGV[1]),add('b',ARGV[1]),add('n',1),call('RPUSH',k..'l',ARGV[2]),"           \
    "call('LINDEX',k..'l',-1),call('MGET',k..'a',k..'b')}"
#define AUDIT_SCRIPT                                                                               \
    "local\tk,call=KEYS[1],redis.call;"                                                            \
    "return{call('GET',k..'n'),call('GET',k..'a'),call('GET',k..'b')}"

/* ---- commands ---- */

/* Appends one command, whose words are separated by single spaces. */
static void __attribute__((format(printf, 2, 3)))
send_command(struct bank_client *client, const char *format, ...)
{
    char text[512];
    va_list arguments;
    va_start(arguments, format);
    const int size = vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    Q_CHECK(size > 0 && (size_t)size < sizeof text);
    resp_append_words(&client->request, text);
    client->reply_count++;
}

static void send_exec(struct bank_client *client)
{
    if (client->request_id[0] == '\0') {
        send_command(client, "EXEC");
    } else {
        send_command(client, "EXEC REQID %s", client->request_id);
    }
}

static void send_count(struct bank_client *client)
{
    const unsigned line = (unsigned)client->ticket.line;
    if (!client->executes) {
        send_command(client, "WATCH {t%u}n", line);
        send_command(client, "GET {t%u}n", line);
        return;
    }
    send_command(client, "MULTI");
    send_command(client, "SET {t%u}n %lld", line, (long long)client->seen + 1);
    send_command(client, "GET {t%u}n", line);
    send_exec(client);
}

static void send_transfer_script(struct bank_client *client)
{
    const struct script_sha sha = script_sha_of(bytes_of_text(TRANSFER_SCRIPT));
    const bool is_by_sha = client->form == BANK_CLIENT_EVALSHA;
    const bool is_in_multi = client->form == BANK_CLIENT_EVAL_IN_MULTI;
    const struct bytes script = is_by_sha ? script_sha_bytes(&sha) : bytes_of_text(TRANSFER_SCRIPT);
    char options[96] = "";
    if (is_in_multi) {
        send_command(client, "MULTI");
    } else if (client->request_id[0] != '\0') {
        (void)snprintf(options, sizeof options, "Q.WITH REQID %s ", client->request_id);
    }
    send_command(client, "%s%s %.*s 1 {t%u} %lld %llu", options, is_by_sha ? "EVALSHA" : "EVAL",
                 (int)script.size, (const char *)script.data, (unsigned)client->ticket.line,
                 (long long)client->amount, (unsigned long long)client->ticket.change);
    if (is_in_multi) {
        send_exec(client);
    }
}

static void send_transfer(struct bank_client *client)
{
    const unsigned line = (unsigned)client->ticket.line;
    if (client->form != BANK_CLIENT_COMMANDS) {
        send_transfer_script(client);
        return;
    }
    send_command(client, "MULTI");
    send_command(client, "INCRBY {t%u}a %lld", line, (long long)-client->amount);
    send_command(client, "INCRBY {t%u}b %lld", line, (long long)client->amount);
    send_command(client, "INCR {t%u}n", line);
    send_command(client, "RPUSH {t%u}l %llu", line, (unsigned long long)client->ticket.change);
    send_command(client, "LRANGE {t%u}l -1 -1", line);
    send_command(client, "MGET {t%u}a {t%u}b", line, line);
    send_exec(client);
}

/* Whether an audit is a script that might write, and turns out not to. */
static bool audits_by_eval(const struct bank_client *client)
{
    return client->world->options.no_ops && client->form != BANK_CLIENT_COMMANDS &&
           !client->is_local;
}

static void send_audit(struct bank_client *client)
{
    const unsigned line = (unsigned)client->ticket.line;
    if (client->form != BANK_CLIENT_COMMANDS) {
        send_command(client, "%s%s " AUDIT_SCRIPT " 1 {t%u}",
                     client->is_local ? "Q.WITH LEVEL local " : "",
                     audits_by_eval(client) ? "EVAL" : "EVAL_RO", line);
        return;
    }
    if (client->in_transaction) {
        send_command(client, "MULTI");
        send_command(client, "GET {t%u}n", line);
        send_command(client, "MGET {t%u}a {t%u}b", line, line);
        send_command(client, "EXEC");
        return;
    }
    send_command(client, "%sMGET {t%u}n {t%u}a {t%u}b",
                 client->is_local ? "Q.WITH LEVEL local " : "", line, line, line);
}

/* One command of an edge-case transaction that must have no effect. `answer` is the expected prefix
 * of the reply; "?" accepts any reply. */
struct odd_line {
    const char *command; /* May have one %u, for the line's number. */
    const char *answer;
};
static const struct odd_line ODD[][6] = {
    {{"MULTI", "OK"}, {"INCRBY {t%u}a 1000", "QUEUED"}, {"DISCARD", "OK"}},
    {{"MULTI", "OK"},
     {"INCRBY {t%u}a 1000", "QUEUED"},
     {"SET elsewhere 1", "QUEUED"},
     {"DISCARD", "OK"}},
    {{"MULTI", "OK"},
     {"INCRBY {t%u}a 1000", "QUEUED"},
     {"SELECT 99", "ERR 'select' is not possible"},
     {"INCRBY {t%u}b 1000", "QUEUED"},
     {"EXEC", "EXECABORT "}},
    {{"MULTI", "OK"}, {"INCRBY {t%u}a 1000", "QUEUED"}, {"RESET", "RESET"}},
    {{"WATCH {t%u}a", "?"}, {"WATCH {t%u}a elsewhere", "?"}, {"UNWATCH", "OK"}},
    {{"MULTI", "OK"}, {"INCRBY {t%u}a 1000", "QUEUED"}}, /* Then disconnects. */
};
#define ODD_COUNT  (sizeof ODD / sizeof ODD[0])
#define ODD_LEAVES (ODD_COUNT - 1)

static void send_odd(struct bank_client *client)
{
    char number[16];
    (void)snprintf(number, sizeof number, "%u", (unsigned)client->ticket.line);
    for (const struct odd_line *line = ODD[client->edge_case]; line->command != NULL; line++) {
        const char *text = line->command;
        const char *hole = strstr(text, "%u");
        if (hole == NULL) {
            send_command(client, "%s", text);
        } else {
            send_command(client, "%.*s%s%s", (int)(hole - text), text, number, hole + 2);
        }
    }
}

/* Uses a new key each time, so that no earlier write with unknown outcome can recreate the key. */
static void send_delete(struct bank_client *client)
{
    char key[48];
    (void)snprintf(key, sizeof key, "{t%u}w%u-%u", (unsigned)client->ticket.line, client->number,
                   client->ops_left);
    if (client->watches_absent) {
        send_command(client, "WATCH %s", key);
        send_command(client, "SET %s 1", key);
    } else {
        send_command(client, "SET %s 1", key);
        send_command(client, "WATCH %s", key);
    }
    send_command(client, "DEL %s", key);
    if (client->watches_absent && prng_chance(&client->prng, 1, 2)) {
        send_command(client, "TYPE %s", key); /* The read makes DEL apply before EXEC. */
    }
    send_command(client, "MULTI");
    send_command(client, "DEL %s", key);
    send_command(client, "EXEC");
}

static void send_close(struct bank_client *client)
{
    const unsigned line = (unsigned)client->ticket.line;
    send_command(client, "MGET {t%u}n {t%u}a {t%u}b", line, line, line);
    send_command(client, "LRANGE {t%u}l 0 -1", line);
}

void bank_client_send(struct bank_client *client)
{
    buf_clear(&client->request);
    client->reply_count = 0;
    client->watch_failed = client->executes && client->watch_failed;
    switch (client->op) {
    case BANK_OP_COUNT: send_count(client); break;
    case BANK_OP_TRANSFER: send_transfer(client); break;
    case BANK_OP_AUDIT: send_audit(client); break;
    case BANK_OP_ODD: send_odd(client); break;
    case BANK_OP_DELETE: send_delete(client); break;
    case BANK_OP_LOAD: send_command(client, "SCRIPT LOAD " TRANSFER_SCRIPT); break;
    case BANK_OP_CLOSE: send_close(client); break;
    case BANK_OP_NONE: Q_CHECK(false);
    }
}

const char *bank_client_text(const struct bank_client *client)
{
    static const char *const FORMS[] = {[BANK_CLIENT_EVAL] = "EVAL",
                                        [BANK_CLIENT_EVALSHA] = "EVALSHA",
                                        [BANK_CLIENT_EVAL_IN_MULTI] = "MULTI EVAL EXEC"};
    if (client->form != BANK_CLIENT_COMMANDS) {
        return client->op == BANK_OP_AUDIT && !audits_by_eval(client) ? "EVAL_RO"
                                                                      : FORMS[client->form];
    }
    switch (client->op) {
    case BANK_OP_COUNT: return client->executes ? "MULTI SET GET EXEC" : "WATCH GET";
    case BANK_OP_TRANSFER: return "MULTI INCRBY INCRBY INCR RPUSH LRANGE MGET EXEC";
    case BANK_OP_AUDIT: return client->in_transaction ? "MULTI GET MGET EXEC" : "MGET";
    case BANK_OP_ODD: return "a transaction without effect";
    case BANK_OP_DELETE:
        return client->watches_absent ? "WATCH SET DEL MULTI DEL EXEC"
                                      : "SET WATCH DEL MULTI DEL EXEC";
    case BANK_OP_LOAD: return "SCRIPT LOAD";
    case BANK_OP_CLOSE: return "MGET LRANGE";
    case BANK_OP_NONE: break;
    }
    return "";
}

/* ---- drawing operations ---- */

static void draw_request_id(struct bank_client *client)
{
    const struct world *world = client->world;
    /* A change with unknown outcome weakens the check, so most changes get a request id and are
     * retried until the outcome is known. But only without one can a failed WATCH go unlogged. */
    if (!prng_chance(&client->prng, world->options.no_ops ? 60 : 95, 100)) {
        return;
    }
    (void)snprintf(client->request_id, sizeof client->request_id, "%llu-t%u-%u",
                   (unsigned long long)(SIM_WALL_BASE_MS + world->now_us / MILLISECOND),
                   client->number, client->ops_left);
}

/* Returns a number that changes when any node begins a Raft term, or when the cluster map
 * changes. */
static uint64_t leadership_stamp(const struct world *world)
{
    uint64_t stamp = world->maps.map->version;
    for (group_id group = GROUP_FIRST; group < world->group_end; group++) {
        for (node_id id = 1; id <= world->options.node_count; id++) {
            stamp += world->oracles[group].mirrors[id].durable_term;
        }
    }
    return stamp;
}

/* Whether EXEC may fail without a conflict: WATCH of an absent key fails if the leader's history of
 * changes does not reach back to the WATCH. */
static bool may_lack_history(const struct bank_client *client)
{
    const struct world *world = client->world;
    return client->has_watched_absent &&
           (world->options.changes_size > 0 || world->maps.map->keyspaces[0].next_count > 0 ||
            leadership_stamp(world) != client->leadership);
}

/* Turns some operations into variants that run scripts or watch an absent key. */
static void draw_variant(struct bank_client *client)
{
    const struct world *world = client->world;
    if (client->op == BANK_OP_DELETE && world->options.watch_absent) {
        client->watches_absent = prng_chance(&client->prng, 1, 2);
    }
    const bool is_audit = client->op == BANK_OP_AUDIT && !client->in_transaction;
    if (!world->options.scripts || (client->op != BANK_OP_TRANSFER && !is_audit)) {
        return;
    }
    client->form = (enum bank_client_form)prng_below(
        &client->prng, is_audit ? BANK_CLIENT_EVAL + 1 : BANK_CLIENT_EVAL_IN_MULTI + 1);
    client->is_loaded = world->has_loaded_script;
    if (client->form == BANK_CLIENT_EVALSHA && !client->is_loaded &&
        prng_chance(&client->prng, 1, 2)) {
        client->op = BANK_OP_LOAD;
        client->form = BANK_CLIENT_COMMANDS;
    }
}

void bank_client_draw(struct bank_client *client)
{
    struct world *world = client->world;
    client->was_unknown = false;
    client->is_repeat = false;
    client->executes = false;
    client->watch_failed = false;
    client->is_local = false;
    client->in_transaction = false;
    client->watches_absent = false;
    client->has_watched_absent = false;
    client->leadership = leadership_stamp(world);
    client->form = BANK_CLIENT_COMMANDS;
    client->attempts = 0;
    client->request_id[0] = '\0';
    if (world->phase == PHASE_CLOSING) {
        client->op = BANK_OP_CLOSE;
        client->ticket = bank_begin(&world->bank, world->bank_closed);
        return;
    }
    client->ops_left--;
    world->operations_done++;
    const size_t line = (size_t)prng_below(&client->prng, BANK_LINES);
    const uint64_t kind = prng_below(&client->prng, 16);
    client->ticket = bank_begin(&world->bank, line);
    if (kind == 0) {
        client->op = BANK_OP_ODD;
        client->edge_case = (uint8_t)prng_below(&client->prng, ODD_COUNT);
    } else if (kind < 5) {
        client->op = BANK_OP_AUDIT;
        client->is_local = kind == 1;
        client->in_transaction = kind == 2;
    } else if (kind == 5 && world->options.watch_deletes) {
        client->op = BANK_OP_DELETE;
    } else {
        client->op = line < BANK_COUNTERS ? BANK_OP_COUNT : BANK_OP_TRANSFER;
        draw_request_id(client);
    }
    draw_variant(client);
    if (client->op == BANK_OP_TRANSFER) {
        client->executes = true;
        client->amount = (int64_t)prng_between(&client->prng, 1, 99);
        bank_ask(&world->bank, &client->ticket);
    }
}

/* ---- replies ---- */

static bool starts_with(struct bytes text, const char *prefix)
{
    const size_t size = strlen(prefix);
    return text.size >= size && memcmp(text.data, prefix, size) == 0;
}

static void report_reply(struct bank_client *client, const struct resp_reply *reply)
{
    violation_report(&client->world->violation, "protocol", "teller %u: %s: was answered %.*s",
                     client->number, bank_client_text(client),
                     (int)(reply->text.size > 200 ? 200 : reply->text.size),
                     (const char *)reply->text.data);
}

static void finish_operation(struct bank_client *client)
{
    client->op = BANK_OP_NONE;
    client->executes = false;
}

/* Handles an unknown outcome: retries the change with its request id if possible, and otherwise
 * reports it as unknown. */
static void mark_unknown(struct bank_client *client)
{
    client->was_unknown = true;
    const bool tries = client->request_id[0] != '\0' && client->attempts < ATTEMPTS_MAX &&
                       client->world->phase <= PHASE_CONVERGE;
    if (tries) {
        client->executes = client->op == BANK_OP_TRANSFER;
        return;
    }
    if (!client->is_repeat) {
        bank_doubted(&client->world->bank, &client->ticket);
    }
    finish_operation(client);
}

/* Handles an attempt that had no effect. An earlier attempt may still be unknown. */
static void mark_refused(struct bank_client *client)
{
    if (client->was_unknown) {
        mark_unknown(client);
        return;
    }
    if (!client->is_repeat) {
        bank_refused(&client->world->bank, &client->ticket);
    }
    finish_operation(client);
}

/* Parses exactly `count` comma-separated numbers; "(nil)" is 0. Returns false for any other
 * text. */
static bool numbers_of(struct bytes text, int64_t *out, size_t count)
{
    size_t at = 0;
    for (size_t i = 0; i < count; i++) {
        size_t end = at;
        while (end < text.size && text.data[end] != ',') {
            end++;
        }
        const struct bytes word = bytes_of(text.data + at, end - at);
        out[i] = 0;
        if (!bytes_equal(word, bytes_of_text("(nil)")) && !bytes_to_int64(word, &out[i])) {
            return false;
        }
        at = end + 1;
    }
    return at == text.size + 1;
}

static void succeed(struct bank_client *client, const struct resp_reply *reply)
{
    struct bank *bank = &client->world->bank;
    const size_t line = client->ticket.line;
    int64_t n[7] = {0};
    int64_t number = 0;
    if (client->op == BANK_OP_COUNT) {
        if (!starts_with(reply->text, "OK,") ||
            !numbers_of(bytes_of(reply->text.data + 3, reply->text.size - 3), n, 1)) {
            report_reply(client, reply);
            return;
        }
        number = n[0];
    } else {
        /* The reply is: a, b, n, list length, last change, a again, b again. */
        if (!numbers_of(reply->text, n, 7) || n[0] != n[5] || n[1] != n[6] || n[2] != n[3] ||
            (uint64_t)n[4] != client->ticket.change) {
            violation_report(&client->world->violation, "bank",
                             "line %zu: replies of one EXEC contradict each other: %.*s", line,
                             (int)reply->text.size, (const char *)reply->text.data);
            return;
        }
        number = n[2];
    }
    if (client->is_repeat) {
        check_repeat(&client->world->violation, bytes_of_text(client->request_id),
                     buf_bytes(&client->first_answer), reply->text);
        finish_operation(client);
        return;
    }
    bank_done(bank, &client->ticket, number);
    if (client->op == BANK_OP_TRANSFER) {
        bank_saw_balances(bank, line, number, n[0], n[1]);
    }
    if (client->request_id[0] == '\0' || client->world->phase != PHASE_FIRE ||
        !prng_chance(&client->prng, 1, 3)) {
        finish_operation(client);
        return;
    }
    /* Repeat the request: it must get the same reply and have no second effect. */
    buf_clear(&client->first_answer);
    buf_append(&client->first_answer, reply->text);
    client->is_repeat = true;
    client->was_unknown = false;
    client->attempts = 0;
    client->executes = client->op == BANK_OP_TRANSFER;
}

/* Handles the reply to the EXEC, or the script, of a change. */
static void handle_exec(struct bank_client *client, const struct resp_reply *reply)
{
    if (client->watch_failed) {
        if (reply->kind != RESP_ERROR || !starts_with(reply->text, "EXECABORT ")) {
            report_reply(client, reply);
        }
        mark_refused(client);
    } else if (reply->kind == RESP_ARRAY) {
        succeed(client, reply);
    } else if (reply->kind == RESP_NIL && client->op == BANK_OP_COUNT) {
        /* Some attempt found the watched key changed. That outcome is final for the request id. */
        if (client->is_repeat) {
            report_reply(client, reply);
        } else if (may_lack_history(client)) {
            bank_refused(&client->world->bank, &client->ticket);
        } else {
            bank_nil(&client->world->bank, &client->ticket);
        }
        finish_operation(client);
    } else if (reply->kind == RESP_ERROR && starts_with(reply->text, "OUTCOMEUNKNOWN")) {
        mark_unknown(client);
    } else if (reply->kind == RESP_ERROR && starts_with(reply->text, "REQIDEXPIRED ")) {
        client->attempts = ATTEMPTS_MAX;
        mark_refused(client);
    } else if (resp_is_error(reply, "NOSCRIPT ") && client->is_loaded) {
        violation_report(&client->world->violation, "bank",
                         "node %u does not know a script that was loaded", client->host);
    } else if (resp_is_refusal(reply) || resp_is_error(reply, "NOSCRIPT ")) {
        mark_refused(client);
    } else {
        report_reply(client, reply);
    }
}

static void handle_change(struct bank_client *client, uint32_t at, const struct resp_reply *reply)
{
    if (at + 1 == client->reply_count) {
        handle_exec(client, reply);
    } else if (reply->kind != RESP_STATUS ||
               !bytes_equal(reply->text, bytes_of_text(at == 0 ? "OK" : "QUEUED"))) {
        report_reply(client, reply);
    }
}

/* Handles the replies to the WATCH and GET that precede a change. */
static void handle_watch(struct bank_client *client, uint32_t at, const struct resp_reply *reply)
{
    if (at == 0) {
        client->watch_failed = resp_is_refusal(reply);
        if (!client->watch_failed && reply->kind != RESP_STATUS) {
            report_reply(client, reply);
        }
        return;
    }
    client->seen = 0;
    client->has_watched_absent |= reply->kind == RESP_NIL;
    const bool has_read = reply->kind == RESP_NIL ||
                          (reply->kind == RESP_BULK && bytes_to_int64(reply->text, &client->seen));
    if (!has_read && !resp_is_refusal(reply)) {
        report_reply(client, reply);
        return;
    }
    /* After a failed WATCH, half of the operations continue, to check that EXEC does nothing. */
    if (!has_read || (client->watch_failed && prng_chance(&client->prng, 1, 2))) {
        client->watch_failed = false;
        client->leaves = true; /* The next EXEC on this connection would be aborted. */
        client->attempts++;
        if (client->ticket.change == 0) {
            finish_operation(client);
        } else if (client->is_repeat) {
            mark_unknown(client);
        } else {
            mark_refused(client);
        }
        return;
    }
    if (client->ticket.change == 0) {
        bank_ask(&client->world->bank, &client->ticket);
    }
    if (!client->is_repeat) {
        bank_saw(&client->world->bank, &client->ticket, client->seen, true);
    }
    client->executes = true;
}

static void handle_audit(struct bank_client *client, uint32_t at, const struct resp_reply *reply)
{
    if (at + 1 < client->reply_count) {
        handle_change(client, at, reply);
        return;
    }
    int64_t n[3] = {0};
    if (reply->kind == RESP_ARRAY && numbers_of(reply->text, n, 3)) {
        bank_saw(&client->world->bank, &client->ticket, n[0], !client->is_local);
        bank_saw_balances(&client->world->bank, client->ticket.line, n[0], n[1], n[2]);
    } else if (!resp_is_refusal(reply) && !((client->in_transaction || audits_by_eval(client)) &&
                                            starts_with(reply->text, "OUTCOMEUNKNOWN"))) {
        report_reply(client, reply);
    }
    finish_operation(client);
}

static bool is_answer(const struct resp_reply *reply, const char *answer)
{
    return answer[0] == '?' || starts_with(reply->text, answer);
}

static void handle_odd(struct bank_client *client, uint32_t at, const struct resp_reply *reply)
{
    if (!is_answer(reply, ODD[client->edge_case][at].answer)) {
        report_reply(client, reply);
    }
    if (at + 1 == client->reply_count) {
        client->leaves = client->edge_case == ODD_LEAVES;
        finish_operation(client);
    }
}

static void handle_delete(struct bank_client *client, uint32_t at, const struct resp_reply *reply)
{
    if (at + 1 < client->reply_count) {
        /* The check needs SET, WATCH and DEL to have succeeded. */
        const bool is_done = at == 2 ? reply->kind == RESP_INTEGER && reply->integer == 1
                                     : reply->kind == RESP_STATUS;
        client->watch_failed = client->watch_failed || !is_done;
        return;
    }
    if (!client->watch_failed && reply->kind == RESP_ARRAY) {
        violation_report(&client->world->violation, "bank",
                         "teller %u: EXEC was applied though a watched key had been deleted",
                         client->number);
    }
    finish_operation(client);
}

static void handle_load(struct bank_client *client, const struct resp_reply *reply)
{
    if (reply->kind == RESP_BULK) {
        client->world->has_loaded_script = true;
    } else if (!resp_is_refusal(reply) && !resp_is_error(reply, "OUTCOMEUNKNOWN")) {
        report_reply(client, reply);
    }
    finish_operation(client);
}

static void handle_close(struct bank_client *client, uint32_t at, const struct resp_reply *reply)
{
    struct world *world = client->world;
    const size_t line = client->ticket.line;
    if (resp_is_refusal(reply)) {
        client->watch_failed = true; /* The line will be read again. */
    }
    if (reply->kind != RESP_ARRAY && !resp_is_refusal(reply)) {
        report_reply(client, reply);
    }
    int64_t n[3] = {0};
    if (at == 0 && !client->watch_failed) {
        if (!numbers_of(reply->text, n, 3)) {
            report_reply(client, reply);
            return;
        }
        bank_closing(&world->bank, line, n[0]);
        bank_saw_balances(&world->bank, line, n[0], n[1], n[2]);
    }
    if (at == 1) {
        if (!client->watch_failed && line >= BANK_COUNTERS) {
            bank_closing_list(&world->bank, line, reply->text);
        }
        world->bank_closed += client->watch_failed ? 0 : 1;
        finish_operation(client);
    }
}

void bank_client_on_reply(struct bank_client *client, uint32_t at, const struct resp_reply *reply)
{
    world_trace(client->world, "teller %u <- node %u: %.*s", client->number, client->host,
                (int)(reply->text.size > 60 ? 60 : reply->text.size),
                (const char *)reply->text.data);
    if (client->executes && at + 1 == client->reply_count) {
        client->attempts++;
    }
    switch (client->op) {
    case BANK_OP_COUNT:
        if (client->executes) {
            handle_change(client, at, reply);
        } else {
            handle_watch(client, at, reply);
        }
        break;
    case BANK_OP_TRANSFER: handle_change(client, at, reply); break;
    case BANK_OP_AUDIT: handle_audit(client, at, reply); break;
    case BANK_OP_ODD: handle_odd(client, at, reply); break;
    case BANK_OP_DELETE: handle_delete(client, at, reply); break;
    case BANK_OP_LOAD: handle_load(client, reply); break;
    case BANK_OP_CLOSE: handle_close(client, at, reply); break;
    case BANK_OP_NONE: Q_CHECK(false);
    }
}

void bank_client_on_disconnect(struct bank_client *client)
{
    client->attempts++;
    const bool changes = client->op == BANK_OP_COUNT || client->op == BANK_OP_TRANSFER;
    if (!changes || client->ticket.change == 0) {
        finish_operation(client);
    } else if (client->executes || client->is_repeat) {
        mark_unknown(client);
    } else {
        mark_refused(client); /* Only the WATCH and GET of a retry were lost. */
    }
}
