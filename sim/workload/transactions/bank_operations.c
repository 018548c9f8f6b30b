/* What tellers say, and what they make of the answers. */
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
 * transfer writes what it has computed from its reads, and replies as the transaction does. */
#define TRANSFER_SCRIPT                                                                            \
    "local\tk,call=KEYS[1],redis.call;"                                                            \
    "local\tadd=function(s,d)local\tv=(call('GET',k..s)or(0))+d;call('SET',k..s,v);return(v)end;"  \
    "return{add('a',-ARGV[1]),add('b',ARGV[1]),add('n',1),call('RPUSH',k..'l',ARGV[2]),"           \
    "call('LINDEX',k..'l',-1),call('MGET',k..'a',k..'b')}"
#define AUDIT_SCRIPT                                                                               \
    "local\tk,call=KEYS[1],redis.call;"                                                            \
    "return{call('GET',k..'n'),call('GET',k..'a'),call('GET',k..'b')}"

/* ---- what is said ---- */

/* One command, its words separated by one space. */
static void __attribute__((format(printf, 2, 3)))
say(struct teller *teller, const char *format, ...)
{
    char text[512];
    va_list arguments;
    va_start(arguments, format);
    const int size = vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    Q_CHECK(size > 0 && (size_t)size < sizeof text);
    resp_append_words(&teller->request, text);
    teller->reply_count++;
}

static void say_exec(struct teller *teller)
{
    if (teller->request_id[0] == '\0') {
        say(teller, "EXEC");
    } else {
        say(teller, "EXEC REQID %s", teller->request_id);
    }
}

static void say_count(struct teller *teller)
{
    const unsigned line = (unsigned)teller->ticket.line;
    if (!teller->executes) {
        say(teller, "WATCH {t%u}n", line);
        say(teller, "GET {t%u}n", line);
        return;
    }
    say(teller, "MULTI");
    say(teller, "SET {t%u}n %lld", line, (long long)teller->seen + 1);
    say(teller, "GET {t%u}n", line);
    say_exec(teller);
}

static void say_transfer_script(struct teller *teller)
{
    const struct script_sha sha = script_sha_of(bytes_of_text(TRANSFER_SCRIPT));
    const bool is_by_sha = teller->form == TELLER_EVALSHA;
    const bool is_in_multi = teller->form == TELLER_EVAL_IN_MULTI;
    const struct bytes script = is_by_sha ? script_sha_bytes(&sha) : bytes_of_text(TRANSFER_SCRIPT);
    char options[96] = "";
    if (is_in_multi) {
        say(teller, "MULTI");
    } else if (teller->request_id[0] != '\0') {
        (void)snprintf(options, sizeof options, "Q.WITH REQID %s ", teller->request_id);
    }
    say(teller, "%s%s %.*s 1 {t%u} %lld %llu", options, is_by_sha ? "EVALSHA" : "EVAL",
        (int)script.size, (const char *)script.data, (unsigned)teller->ticket.line,
        (long long)teller->amount, (unsigned long long)teller->ticket.change);
    if (is_in_multi) {
        say_exec(teller);
    }
}

static void say_transfer(struct teller *teller)
{
    const unsigned line = (unsigned)teller->ticket.line;
    if (teller->form != TELLER_COMMANDS) {
        say_transfer_script(teller);
        return;
    }
    say(teller, "MULTI");
    say(teller, "INCRBY {t%u}a %lld", line, (long long)-teller->amount);
    say(teller, "INCRBY {t%u}b %lld", line, (long long)teller->amount);
    say(teller, "INCR {t%u}n", line);
    say(teller, "RPUSH {t%u}l %llu", line, (unsigned long long)teller->ticket.change);
    say(teller, "LRANGE {t%u}l -1 -1", line);
    say(teller, "MGET {t%u}a {t%u}b", line, line);
    say_exec(teller);
}

static void say_audit(struct teller *teller)
{
    const unsigned line = (unsigned)teller->ticket.line;
    if (teller->form != TELLER_COMMANDS) {
        say(teller, "%sEVAL_RO " AUDIT_SCRIPT " 1 {t%u}",
            teller->is_local ? "Q.WITH LEVEL local " : "", line);
        return;
    }
    if (teller->in_transaction) {
        say(teller, "MULTI");
        say(teller, "GET {t%u}n", line);
        say(teller, "MGET {t%u}a {t%u}b", line, line);
        say(teller, "EXEC");
        return;
    }
    say(teller, "MGET {t%u}n {t%u}a {t%u}b%s", line, line, line,
        teller->is_local ? " LEVEL local" : "");
}

/* Each is to have no effect. An answer begins with what stands behind the command; "?" is any. */
struct odd_line {
    const char *command; /* With the line's number once at most. */
    const char *answer;
    /* In their place where the keyspace may have one shard, and so no slot rule. */
    const char *one_shard_command;
    const char *one_shard_answer;
};
#define LINE(text, reply)                                                                          \
    {                                                                                              \
        .command = (text), .answer = (reply)                                                       \
    }
static const struct odd_line ODD[][6] = {
    {LINE("MULTI", "OK"), LINE("INCRBY {t%u}a 1000", "QUEUED"), LINE("DISCARD", "OK")},
    {LINE("MULTI", "OK"),
     LINE("INCRBY {t%u}a 1000", "QUEUED"),
     {"SET elsewhere 1", "CROSSSLOT ", "SET elsewhere 1", "QUEUED"},
     {"EXEC", "EXECABORT ", "DISCARD", "OK"}},
    {LINE("MULTI", "OK"), LINE("INCRBY {t%u}a 1000", "QUEUED"),
     LINE("SELECT 99", "ERR 'select' is not possible"), LINE("INCRBY {t%u}b 1000", "QUEUED"),
     LINE("EXEC", "EXECABORT ")},
    {LINE("MULTI", "OK"), LINE("INCRBY {t%u}a 1000", "QUEUED"), LINE("RESET", "RESET")},
    {LINE("WATCH {t%u}a", "?"),
     {"WATCH {t%u}a elsewhere", "CROSSSLOT ", "WATCH {t%u}a elsewhere", "?"},
     LINE("UNWATCH", "OK")},
    {LINE("MULTI", "OK"), LINE("INCRBY {t%u}a 1000", "QUEUED")}, /* And goes away. */
};
#define ODD_COUNT  (sizeof ODD / sizeof ODD[0])
#define ODD_LEAVES (ODD_COUNT - 1)

/* The slot rule holds only with several shards, and before cluster version 3. */
static bool may_have_slot_rule(const struct teller *teller)
{
    const struct sim_options *options = &teller->world->options;
    return options->upgrades && (options->shard_count > 1 || options->steward_every_us > 0);
}

static void say_odd(struct teller *teller)
{
    char number[16];
    (void)snprintf(number, sizeof number, "%u", (unsigned)teller->ticket.line);
    for (const struct odd_line *line = ODD[teller->oddity]; line->command != NULL; line++) {
        const char *text =
            line->one_shard_command != NULL ? line->one_shard_command : line->command;
        const char *hole = strstr(text, "%u");
        if (hole == NULL) {
            say(teller, "%s", text);
        } else {
            say(teller, "%.*s%s%s", (int)(hole - text), text, number, hole + 2);
        }
    }
}

/* The key is a new one each time, so that no write in doubt can bring it back. */
static void say_delete(struct teller *teller)
{
    char key[48];
    (void)snprintf(key, sizeof key, "{t%u}w%u-%u", (unsigned)teller->ticket.line, teller->number,
                   teller->deeds_left);
    if (teller->watches_absent) {
        say(teller, "WATCH %s", key);
        say(teller, "SET %s 1", key);
    } else {
        say(teller, "SET %s 1", key);
        say(teller, "WATCH %s", key);
    }
    say(teller, "DEL %s", key);
    if (teller->watches_absent && prng_chance(&teller->prng, 1, 2)) {
        say(teller, "TYPE %s", key); /* With a read between them, DEL is applied before EXEC. */
    }
    say(teller, "MULTI");
    say(teller, "DEL %s", key);
    say(teller, "EXEC");
}

static void say_close(struct teller *teller)
{
    const unsigned line = (unsigned)teller->ticket.line;
    say(teller, "MGET {t%u}n {t%u}a {t%u}b", line, line, line);
    say(teller, "LRANGE {t%u}l 0 -1", line);
}

void teller_say(struct teller *teller)
{
    buf_clear(&teller->request);
    teller->reply_count = 0;
    teller->watch_failed = teller->executes && teller->watch_failed;
    switch (teller->deed) {
    case DEED_COUNT: say_count(teller); break;
    case DEED_TRANSFER: say_transfer(teller); break;
    case DEED_AUDIT: say_audit(teller); break;
    case DEED_ODD: say_odd(teller); break;
    case DEED_DELETE: say_delete(teller); break;
    case DEED_LOAD: say(teller, "SCRIPT LOAD " TRANSFER_SCRIPT); break;
    case DEED_CLOSE: say_close(teller); break;
    case DEED_NONE: Q_CHECK(false);
    }
}

const char *teller_text(const struct teller *teller)
{
    static const char *const FORMS[] = {[TELLER_EVAL] = "EVAL",
                                        [TELLER_EVALSHA] = "EVALSHA",
                                        [TELLER_EVAL_IN_MULTI] = "MULTI EVAL EXEC"};
    if (teller->form != TELLER_COMMANDS) {
        return teller->deed == DEED_AUDIT ? "EVAL_RO" : FORMS[teller->form];
    }
    switch (teller->deed) {
    case DEED_COUNT: return teller->executes ? "MULTI SET GET EXEC" : "WATCH GET";
    case DEED_TRANSFER: return "MULTI INCRBY INCRBY INCR RPUSH LRANGE MGET EXEC";
    case DEED_AUDIT: return teller->in_transaction ? "MULTI GET MGET EXEC" : "MGET";
    case DEED_ODD: return "a transaction without effect";
    case DEED_DELETE:
        return teller->watches_absent ? "WATCH SET DEL MULTI DEL EXEC"
                                      : "SET WATCH DEL MULTI DEL EXEC";
    case DEED_LOAD: return "SCRIPT LOAD";
    case DEED_CLOSE: return "MGET LRANGE";
    case DEED_NONE: break;
    }
    return "";
}

/* ---- what is done ---- */

static void draw_request_id(struct teller *teller)
{
    const struct world *world = teller->world;
    /* A change of unknown outcome makes the books less strict: most are asked until known. */
    if (!prng_chance(&teller->prng, 95, 100)) {
        return;
    }
    (void)snprintf(teller->request_id, sizeof teller->request_id, "%llu-t%u-%u",
                   (unsigned long long)(SIM_WALL_BASE_MS + world->now_us / MILLISECOND),
                   teller->number, teller->deeds_left);
}

/* Changes when a term begins anywhere, and with the cluster map. */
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

/* WATCH of an absent key fails if the leader's history of changes does not reach back to it. */
static bool may_lack_history(const struct teller *teller)
{
    const struct world *world = teller->world;
    return teller->has_watched_absent &&
           (world->options.changes_size > 0 || world->maps.map->keyspaces[0].next_count > 0 ||
            leadership_stamp(world) != teller->leadership);
}

/* Turns some deeds into those that need cluster version 2. */
static void draw_variant(struct teller *teller)
{
    const struct world *world = teller->world;
    if (teller->deed == DEED_DELETE && world->options.watch_absent) {
        teller->watches_absent = prng_chance(&teller->prng, 1, 2);
    }
    const bool is_audit = teller->deed == DEED_AUDIT && !teller->in_transaction;
    if (!world->options.scripts || (teller->deed != DEED_TRANSFER && !is_audit)) {
        return;
    }
    teller->form = (enum teller_form)prng_below(&teller->prng, is_audit ? TELLER_EVAL + 1
                                                                        : TELLER_EVAL_IN_MULTI + 1);
    teller->is_loaded = world->has_loaded_script;
    if (teller->form == TELLER_EVALSHA && !teller->is_loaded && prng_chance(&teller->prng, 1, 2)) {
        teller->deed = DEED_LOAD;
        teller->form = TELLER_COMMANDS;
    }
}

void teller_draw(struct teller *teller)
{
    struct world *world = teller->world;
    teller->was_unknown = false;
    teller->is_repeat = false;
    teller->executes = false;
    teller->watch_failed = false;
    teller->is_local = false;
    teller->in_transaction = false;
    teller->watches_absent = false;
    teller->has_watched_absent = false;
    teller->leadership = leadership_stamp(world);
    teller->form = TELLER_COMMANDS;
    teller->attempts = 0;
    teller->request_id[0] = '\0';
    if (world->phase == PHASE_CLOSING) {
        teller->deed = DEED_CLOSE;
        teller->ticket = bank_begin(&world->bank, world->bank_closed);
        return;
    }
    teller->deeds_left--;
    world->operations_done++;
    const size_t line = (size_t)prng_below(&teller->prng, BANK_LINES);
    const uint64_t kind = prng_below(&teller->prng, 16);
    teller->ticket = bank_begin(&world->bank, line);
    if (kind == 0) {
        teller->deed = DEED_ODD;
        teller->oddity = (uint8_t)prng_below(&teller->prng, ODD_COUNT);
    } else if (kind < 5) {
        teller->deed = DEED_AUDIT;
        teller->is_local = kind == 1;
        teller->in_transaction = kind == 2;
    } else if (kind == 5 && world->options.watch_deletes) {
        teller->deed = DEED_DELETE;
    } else {
        teller->deed = line < BANK_COUNTERS ? DEED_COUNT : DEED_TRANSFER;
        draw_request_id(teller);
    }
    if (host_has_version_2(&world->hosts[teller->host])) {
        draw_variant(teller);
    }
    if (teller->deed == DEED_TRANSFER) {
        teller->executes = true;
        teller->amount = (int64_t)prng_between(&teller->prng, 1, 99);
        bank_ask(&world->bank, &teller->ticket);
    }
}

/* ---- what is heard ---- */

static bool starts_with(struct bytes text, const char *prefix)
{
    const size_t size = strlen(prefix);
    return text.size >= size && memcmp(text.data, prefix, size) == 0;
}

/* A script may be repeated at a node that has not learned of the upgrade yet. */
static bool is_too_new(const struct teller *teller, const struct resp_reply *reply)
{
    const struct bytes end = bytes_of_text("`quorate upgrade finalize` first");
    const struct bytes text = reply->text;
    return teller->world->options.upgrades && reply->kind == RESP_ERROR && text.size >= end.size &&
           bytes_equal(bytes_of(text.data + text.size - end.size, end.size), end);
}

static void complain(struct teller *teller, const struct resp_reply *reply)
{
    violation_report(&teller->world->violation, "protocol", "teller %u: %s: was answered %.*s",
                     teller->number, teller_text(teller),
                     (int)(reply->text.size > 200 ? 200 : reply->text.size),
                     (const char *)reply->text.data);
}

static void finish(struct teller *teller)
{
    teller->deed = DEED_NONE;
    teller->executes = false;
}

/* The change is over without an answer, or is tried again by its id. */
static void doubt(struct teller *teller)
{
    teller->was_unknown = true;
    const bool tries = teller->request_id[0] != '\0' && teller->attempts < ATTEMPTS_MAX &&
                       teller->world->phase <= PHASE_CONVERGE;
    if (tries) {
        teller->executes = teller->deed == DEED_TRANSFER;
        return;
    }
    if (!teller->is_repeat) {
        bank_doubted(&teller->world->bank, &teller->ticket);
    }
    finish(teller);
}

/* Nothing was done by this attempt. */
static void refuse(struct teller *teller)
{
    if (teller->was_unknown) {
        doubt(teller);
        return;
    }
    if (!teller->is_repeat) {
        bank_refused(&teller->world->bank, &teller->ticket);
    }
    finish(teller);
}

/* The numbers in an array of `count`; an absent value is 0. False when it is none. */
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

static void succeed(struct teller *teller, const struct resp_reply *reply)
{
    struct bank *bank = &teller->world->bank;
    const size_t line = teller->ticket.line;
    int64_t n[7] = {0};
    int64_t number = 0;
    if (teller->deed == DEED_COUNT) {
        if (!starts_with(reply->text, "OK,") ||
            !numbers_of(bytes_of(reply->text.data + 3, reply->text.size - 3), n, 1)) {
            complain(teller, reply);
            return;
        }
        number = n[0];
    } else {
        /* a, b, n, length, last change, a again, b again */
        if (!numbers_of(reply->text, n, 7) || n[0] != n[5] || n[1] != n[6] || n[2] != n[3] ||
            (uint64_t)n[4] != teller->ticket.change) {
            violation_report(&teller->world->violation, "bank",
                             "line %zu: replies of one EXEC contradict each other: %.*s", line,
                             (int)reply->text.size, (const char *)reply->text.data);
            return;
        }
        number = n[2];
    }
    if (teller->is_repeat) {
        check_repeat(&teller->world->violation, bytes_of_text(teller->request_id),
                     buf_bytes(&teller->first_answer), reply->text);
        finish(teller);
        return;
    }
    bank_done(bank, &teller->ticket, number);
    if (teller->deed == DEED_TRANSFER) {
        bank_saw_balances(bank, line, number, n[0], n[1]);
    }
    if (teller->request_id[0] == '\0' || teller->world->phase != PHASE_FIRE ||
        !prng_chance(&teller->prng, 1, 3)) {
        finish(teller);
        return;
    }
    /* Asked again: the same answer, and no second effect. */
    buf_clear(&teller->first_answer);
    buf_append(&teller->first_answer, reply->text);
    teller->is_repeat = true;
    teller->was_unknown = false;
    teller->attempts = 0;
    teller->executes = teller->deed == DEED_TRANSFER;
}

/* The reply to the EXEC of a change. */
static void hear_exec(struct teller *teller, const struct resp_reply *reply)
{
    if (teller->watch_failed) {
        if (reply->kind != RESP_ERROR || !starts_with(reply->text, "EXECABORT ")) {
            complain(teller, reply);
        }
        refuse(teller);
    } else if (reply->kind == RESP_ARRAY) {
        succeed(teller, reply);
    } else if (reply->kind == RESP_NIL && teller->deed == DEED_COUNT) {
        /* Whichever attempt it was that found the line changed: its id is used up. */
        if (teller->is_repeat) {
            complain(teller, reply);
        } else if (may_lack_history(teller)) {
            bank_refused(&teller->world->bank, &teller->ticket);
        } else {
            bank_nil(&teller->world->bank, &teller->ticket);
        }
        finish(teller);
    } else if (reply->kind == RESP_ERROR && starts_with(reply->text, "OUTCOMEUNKNOWN")) {
        doubt(teller);
    } else if (reply->kind == RESP_ERROR && starts_with(reply->text, "REQIDEXPIRED ")) {
        teller->attempts = ATTEMPTS_MAX;
        refuse(teller);
    } else if (resp_is_error(reply, "NOSCRIPT ") && teller->is_loaded) {
        violation_report(&teller->world->violation, "bank",
                         "node %u does not know a script that was loaded", teller->host);
    } else if (resp_is_refusal(reply) || resp_is_error(reply, "NOSCRIPT ") ||
               is_too_new(teller, reply)) {
        refuse(teller);
    } else {
        complain(teller, reply);
    }
}

static void hear_change(struct teller *teller, uint32_t at, const struct resp_reply *reply)
{
    if (at + 1 == teller->reply_count) {
        hear_exec(teller, reply);
    } else if (reply->kind != RESP_STATUS ||
               !bytes_equal(reply->text, bytes_of_text(at == 0 ? "OK" : "QUEUED"))) {
        complain(teller, reply);
    }
}

/* WATCH and GET before the change. */
static void hear_watch(struct teller *teller, uint32_t at, const struct resp_reply *reply)
{
    if (at == 0) {
        teller->watch_failed = resp_is_refusal(reply);
        if (!teller->watch_failed && reply->kind != RESP_STATUS) {
            complain(teller, reply);
        }
        return;
    }
    teller->seen = 0;
    teller->has_watched_absent |= reply->kind == RESP_NIL;
    const bool has_read = reply->kind == RESP_NIL ||
                          (reply->kind == RESP_BULK && bytes_to_int64(reply->text, &teller->seen));
    if (!has_read && !resp_is_refusal(reply)) {
        complain(teller, reply);
        return;
    }
    /* With a WATCH that failed it goes on now and then: EXEC must not do anything. */
    if (!has_read || (teller->watch_failed && prng_chance(&teller->prng, 1, 2))) {
        teller->watch_failed = false;
        teller->leaves = true; /* Else the next EXEC here would be aborted. */
        teller->attempts++;
        if (teller->ticket.change == 0) {
            finish(teller);
        } else if (teller->is_repeat) {
            doubt(teller);
        } else {
            refuse(teller);
        }
        return;
    }
    if (teller->ticket.change == 0) {
        bank_ask(&teller->world->bank, &teller->ticket);
    }
    if (!teller->is_repeat) {
        bank_saw(&teller->world->bank, &teller->ticket, teller->seen, true);
    }
    teller->executes = true;
}

static void hear_audit(struct teller *teller, uint32_t at, const struct resp_reply *reply)
{
    if (at + 1 < teller->reply_count) {
        hear_change(teller, at, reply);
        return;
    }
    int64_t n[3] = {0};
    if (reply->kind == RESP_ARRAY && numbers_of(reply->text, n, 3)) {
        bank_saw(&teller->world->bank, &teller->ticket, n[0], !teller->is_local);
        bank_saw_balances(&teller->world->bank, teller->ticket.line, n[0], n[1], n[2]);
    } else if (!resp_is_refusal(reply) &&
               !(teller->in_transaction && starts_with(reply->text, "OUTCOMEUNKNOWN"))) {
        complain(teller, reply);
    }
    finish(teller);
}

static bool is_answer(const struct resp_reply *reply, const char *answer)
{
    return answer[0] == '?' || starts_with(reply->text, answer);
}

static void hear_odd(struct teller *teller, uint32_t at, const struct resp_reply *reply)
{
    const struct odd_line *line = &ODD[teller->oddity][at];
    const bool may_lack_rule = line->one_shard_command != NULL;
    const bool may_have_rule = !may_lack_rule || may_have_slot_rule(teller);
    if (!(may_have_rule && is_answer(reply, line->answer)) &&
        !(may_lack_rule && is_answer(reply, line->one_shard_answer))) {
        complain(teller, reply);
    }
    if (at + 1 == teller->reply_count) {
        teller->leaves = teller->oddity == ODD_LEAVES;
        finish(teller);
    }
}

static void hear_delete(struct teller *teller, uint32_t at, const struct resp_reply *reply)
{
    if (at + 1 < teller->reply_count) {
        /* Nothing follows unless the key was set, was watched, and was deleted. */
        const bool is_done = at == 2 ? reply->kind == RESP_INTEGER && reply->integer == 1
                                     : reply->kind == RESP_STATUS;
        teller->watch_failed = teller->watch_failed || !is_done;
        return;
    }
    if (!teller->watch_failed && reply->kind == RESP_ARRAY) {
        violation_report(&teller->world->violation, "bank",
                         "teller %u: EXEC was applied though a watched key had been deleted",
                         teller->number);
    }
    finish(teller);
}

static void hear_load(struct teller *teller, const struct resp_reply *reply)
{
    if (reply->kind == RESP_BULK) {
        teller->world->has_loaded_script = true;
    } else if (!resp_is_refusal(reply) && !resp_is_error(reply, "OUTCOMEUNKNOWN")) {
        complain(teller, reply);
    }
    finish(teller);
}

static void hear_close(struct teller *teller, uint32_t at, const struct resp_reply *reply)
{
    struct world *world = teller->world;
    const size_t line = teller->ticket.line;
    if (resp_is_refusal(reply)) {
        teller->watch_failed = true; /* Asked once more. */
    }
    if (reply->kind != RESP_ARRAY && !resp_is_refusal(reply)) {
        complain(teller, reply);
    }
    int64_t n[3] = {0};
    if (at == 0 && !teller->watch_failed) {
        if (!numbers_of(reply->text, n, 3)) {
            complain(teller, reply);
            return;
        }
        bank_closing(&world->bank, line, n[0]);
        bank_saw_balances(&world->bank, line, n[0], n[1], n[2]);
    }
    if (at == 1) {
        if (!teller->watch_failed && line >= BANK_COUNTERS) {
            bank_closing_list(&world->bank, line, reply->text);
        }
        world->bank_closed += teller->watch_failed ? 0 : 1;
        finish(teller);
    }
}

void teller_hear(struct teller *teller, uint32_t at, const struct resp_reply *reply)
{
    world_trace(teller->world, "teller %u <- node %u: %.*s", teller->number, teller->host,
                (int)(reply->text.size > 60 ? 60 : reply->text.size),
                (const char *)reply->text.data);
    if (teller->executes && at + 1 == teller->reply_count) {
        teller->attempts++;
    }
    switch (teller->deed) {
    case DEED_COUNT:
        if (teller->executes) {
            hear_change(teller, at, reply);
        } else {
            hear_watch(teller, at, reply);
        }
        break;
    case DEED_TRANSFER: hear_change(teller, at, reply); break;
    case DEED_AUDIT: hear_audit(teller, at, reply); break;
    case DEED_ODD: hear_odd(teller, at, reply); break;
    case DEED_DELETE: hear_delete(teller, at, reply); break;
    case DEED_LOAD: hear_load(teller, reply); break;
    case DEED_CLOSE: hear_close(teller, at, reply); break;
    case DEED_NONE: Q_CHECK(false);
    }
}

void teller_lose(struct teller *teller)
{
    teller->attempts++;
    const bool changes = teller->deed == DEED_COUNT || teller->deed == DEED_TRANSFER;
    if (!changes || teller->ticket.change == 0) {
        finish(teller);
    } else if (teller->executes || teller->is_repeat) {
        doubt(teller);
    } else {
        refuse(teller); /* WATCH and GET of another attempt. */
    }
}
