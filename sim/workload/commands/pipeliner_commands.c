/* Builds the commands that pipeliners send, and reports their replies to the `order` checker. */
#include "base/check.h"
#include "sim/workload/commands/pipeliner.h"
#include "sim/workload/no_ops.h"
#include "sim/world/world.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

#define RUN_COMMANDS_MAX 12
#define TRACE_SIZE_MAX   60
#define ID_SIZE          64
#define LOCK_STEPS_MAX   4
/* CLIENT LEVEL, and a transaction of one command. */
#define LOCK_STEP_COMMANDS_MAX 4

static const char *const LEVELS[] = {"one", "causal", "quorum", "all"};
#define LEVEL_COUNT (sizeof LEVELS / sizeof LEVELS[0])
static const struct pipelined STATUS = {.kind = PIPELINED_STATUS};

/* ---- commands ---- */

/* Sends one command, whose words are separated by single spaces. */
static void __attribute__((format(printf, 3, 4)))
send_command(struct pipeliner *pipeliner, struct pipelined command, const char *format, ...)
{
    char text[224];
    va_list arguments;
    va_start(arguments, format);
    const int size = vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    Q_CHECK(size > 0 && (size_t)size < sizeof text);
    Q_CHECK(pipeliner->pending_count < PIPELINER_DEPTH_MAX);
    resp_append_words(&pipeliner->request, text);
    pipeliner->pending[pipeliner->pending_count++] = command;
    world_trace(pipeliner->world, "pipeliner %u -> node %u: %s", pipeliner->number, pipeliner->host,
                text);
}

static struct pipelined new_write(struct pipeliner *pipeliner, enum order_key key, bool is_deletion)
{
    pipeliner->writes_left--;
    pipeliner->world->operations_done++;
    return (struct pipelined){.kind = PIPELINED_WRITE,
                              .write = order_send(&pipeliner->order, key, is_deletion)};
}

static struct pipelined new_read(const struct pipeliner *pipeliner, enum order_key key)
{
    return (struct pipelined){.kind = PIPELINED_READ,
                              .read = {.key = key, .last_write = pipeliner->order.write_count},
                              .is_closing = pipeliner->world->phase == PHASE_CLOSING};
}

static void send_raft_read(struct pipeliner *pipeliner, enum order_key key)
{
    send_command(pipeliner, new_read(pipeliner, key), "%s {p%u}%s%s",
                 key == ORDER_LIST ? "LRANGE" : "GET", pipeliner->number, order_key_name(key),
                 key == ORDER_LIST ? " 0 -1" : "");
}

/* Gives one write in four a REQID option, and the others an empty text. */
static void draw_request_id(struct pipeliner *pipeliner, uint32_t write, char out_id[ID_SIZE])
{
    out_id[0] = '\0';
    if (prng_chance(&pipeliner->prng, 1, 4)) {
        (void)snprintf(out_id, ID_SIZE, " REQID %" PRIu64 "-p%u-%u",
                       (uint64_t)SIM_WALL_BASE_MS + pipeliner->world->now_us / MILLISECOND,
                       pipeliner->number, write);
    }
}

static void send_raft_write(struct pipeliner *pipeliner, enum order_key key)
{
    const struct pipelined command = new_write(pipeliner, key, false);
    const uint32_t tag = pipeliner->number;
    const uint32_t value = command.write;
    const char *name = order_key_name(key);
    /* A node retries a write with a request id on its own, while later writes are in flight. */
    char id[ID_SIZE];
    draw_request_id(pipeliner, value, id);
    if (key == ORDER_LIST) {
        send_command(pipeliner, command, "Q.WITH%s RPUSH {p%u}%s %u", id, tag, name, value);
    } else if (key == ORDER_STRING) {
        send_command(pipeliner, command, "APPEND {p%u}%s %u,%s", tag, name, value, id);
    } else if (prng_chance(&pipeliner->prng, 1, 4)) { /* Often spans two shards. */
        send_command(pipeliner, command, "Q.WITH%s MSET {q%u}other %u {p%u}%s %u", id, value % 2,
                     value, tag, name, value);
    } else {
        /* REQID and WITHMETA are never combined: a repeated request reports the version of the
         * repetition, not of the write. */
        send_command(pipeliner, command, "SET {p%u}%s %u%s", tag, name, value,
                     id[0] != '\0' ? id : " WITHMETA");
    }
}

static void send_leaderless(struct pipeliner *pipeliner, bool reads)
{
    struct prng *prng = &pipeliner->prng;
    const uint64_t level =
        prng_chance(prng, 1, 4) ? prng_below(prng, LEVEL_COUNT) : pipeliner->level;
    char key[32];
    (void)snprintf(key, sizeof key, "{p%u-%u}", pipeliner->number, pipeliner->order.connection);
    if (reads) {
        struct pipelined command = new_read(pipeliner, ORDER_LEADERLESS);
        command.read.may_be_stale = level == 0;
        send_command(pipeliner, command, "GET %s LEVEL %s", key, LEVELS[level]);
        return;
    }
    const bool deletes = prng_chance(prng, 1, 4);
    const char *meta = prng_chance(prng, 1, 2) ? " WITHMETA" : "";
    const struct pipelined command = new_write(pipeliner, ORDER_LEADERLESS, deletes);
    if (deletes) {
        send_command(pipeliner, command, "Q.WITH LEVEL %s%s DEL %s", LEVELS[level], meta, key);
    } else {
        send_command(pipeliner, command, "SET %s %u LEVEL %s%s", key, command.write, LEVELS[level],
                     meta);
    }
}

/* ---- the lock ---- */

struct lock_command {
    const char *name;
    const char *option; /* The last words, after the value if it stores one. */
    enum order_condition condition;
    enum order_effect effect;
};

/* Each replies nil or 0 if its condition does not hold. */
static const struct lock_command LOCK_COMMANDS[] = {
    {"SET", "", ORDER_ALWAYS, ORDER_STORES},
    {"SET", " NX", ORDER_IF_ABSENT, ORDER_STORES},
    {"SETNX", "", ORDER_IF_ABSENT, ORDER_STORES},
    {"SET", " XX", ORDER_IF_PRESENT, ORDER_STORES},
    {"DEL", "", ORDER_IF_PRESENT, ORDER_DELETES},
    {"UNLINK", "", ORDER_IF_PRESENT, ORDER_DELETES},
    {"GETDEL", "", ORDER_IF_PRESENT, ORDER_DELETES},
    {"PEXPIREAT", " 1", ORDER_IF_PRESENT, ORDER_DELETES},
    {"EXISTS", "", ORDER_IF_PRESENT, ORDER_KEEPS},
};
#define LOCK_COMMAND_COUNT (sizeof LOCK_COMMANDS / sizeof LOCK_COMMANDS[0])

static bool would_change(const struct lock_command *command, bool is_held)
{
    return command->effect != ORDER_KEEPS &&
           command->condition != (is_held ? ORDER_IF_ABSENT : ORDER_IF_PRESENT);
}

static const struct lock_command *draw_lock_command(struct pipeliner *pipeliner, bool changes)
{
    const struct lock_command *command = NULL;
    do {
        command = &LOCK_COMMANDS[prng_below(&pipeliner->prng, LOCK_COMMAND_COUNT)];
    } while (would_change(command, pipeliner->expects_lock) != changes);
    if (changes) {
        pipeliner->expects_lock = command->effect == ORDER_STORES;
    }
    return command;
}

/* Sends one command on the lock: alone, in a script or in a transaction. */
static void send_lock_step(struct pipeliner *pipeliner, const char *key, bool changes)
{
    const struct lock_command *command = draw_lock_command(pipeliner, changes);
    const struct pipelined write = {
        .kind = PIPELINED_WRITE,
        .write = order_send_to_lock(&pipeliner->order, command->condition, command->effect)};
    pipeliner->writes_left--;
    pipeliner->world->operations_done++;
    char words[32];
    if (command->effect == ORDER_STORES) {
        (void)snprintf(words, sizeof words, " %u%s", write.write, command->option);
    } else {
        (void)snprintf(words, sizeof words, "%s", command->option);
    }
    char id[ID_SIZE];
    draw_request_id(pipeliner, write.write, id);
    const char *with = id[0] != '\0' ? "Q.WITH" : "";
    const char *gap = id[0] != '\0' ? " " : "";
    /* A bare EXISTS would be an ordinary read. */
    const uint64_t shape = prng_below(&pipeliner->prng, command->effect == ORDER_KEEPS ? 2 : 6);
    if (shape == 0) {
        send_command(pipeliner, write, "%s%s%sEVAL " NO_OPS_SCRIPT " 1 %s %s%s", with, id, gap, key,
                     command->name, words);
    } else if (shape == 1) {
        send_command(pipeliner, STATUS, "MULTI");
        send_command(pipeliner, STATUS, "%s %s%s", command->name, key, words);
        send_command(pipeliner, write, "EXEC%s", id);
    } else {
        send_command(pipeliner, write, "%s%s%s%s %s%s", with, id, gap, command->name, key, words);
    }
}

static bool has_room_for_lock_step(const struct pipeliner *pipeliner)
{
    return pipeliner->writes_left > 0 && pipeliner->pending_count + LOCK_STEP_COMMANDS_MAX <
                                             pipeliner->world->options.pipeliner_depth;
}

static void begin_lock_run(struct pipeliner *pipeliner)
{
    pipeliner->lock_step = 0;
    pipeliner->lock_step_count = (uint32_t)prng_between(&pipeliner->prng, 2, LOCK_STEPS_MAX);
    if (!pipeliner->is_local && prng_chance(&pipeliner->prng, 1, 6)) {
        send_command(pipeliner, STATUS, "CLIENT LEVEL local");
        pipeliner->is_local = true;
    }
}

/* Steps that change nothing mostly alternate with steps that do. Most are sent one by one, because
 * a node logs a request that is followed by more input. */
static void continue_lock_run(struct pipeliner *pipeliner)
{
    struct prng *prng = &pipeliner->prng;
    char key[32];
    (void)snprintf(key, sizeof key, "{p%u}lock%u", pipeliner->number, pipeliner->order.connection);
    do {
        const bool is_even = pipeliner->lock_step++ % 2 == 0;
        if (prng_chance(prng, 1, 8)) {
            send_command(pipeliner, new_read(pipeliner, ORDER_LOCK), "GET %s LEVEL linearizable",
                         key);
        } else {
            send_lock_step(pipeliner, key, prng_chance(prng, is_even ? 1 : 7, 8));
        }
    } while (pipeliner_is_in_lock_run(pipeliner) && prng_chance(prng, 1, 6));
}

bool pipeliner_is_in_lock_run(const struct pipeliner *pipeliner)
{
    return pipeliner->lock_step < pipeliner->lock_step_count && has_room_for_lock_step(pipeliner);
}

/* ---- runs ---- */

void pipeliner_send_select(struct pipeliner *pipeliner)
{
    pipeliner->level = (uint32_t)prng_below(&pipeliner->prng, LEVEL_COUNT);
    send_command(pipeliner, (struct pipelined){.kind = PIPELINED_SELECT}, "SELECT %d",
                 CAUSAL_KEYSPACE);
}

void pipeliner_send_run(struct pipeliner *pipeliner)
{
    struct prng *prng = &pipeliner->prng;
    const uint32_t depth = pipeliner->world->options.pipeliner_depth;
    const uint64_t count = prng_between(prng, 1, RUN_COMMANDS_MAX);
    const bool has_one_key = prng_chance(prng, 1, 2);
    /* A read may make the session wait for the writes before it: half of the runs have none. */
    const bool has_reads = prng_chance(prng, 1, 2);
    const uint32_t one_read_in = count % 2 == 0 ? 2 : 5;
    enum order_key key = (enum order_key)prng_below(prng, ORDER_LEADERLESS);
    const bool may_lock = pipeliner->world->options.no_ops && !pipeliner->is_leaderless &&
                          has_room_for_lock_step(pipeliner);
    if (may_lock && (pipeliner_is_in_lock_run(pipeliner) || prng_chance(prng, 7, 8))) {
        /* Only a request with none in flight before it may go unlogged, so most runs wait. */
        if (!pipeliner_is_in_lock_run(pipeliner) &&
            (pipeliner->pending_count == 0 || prng_chance(prng, 1, 8))) {
            begin_lock_run(pipeliner);
        }
        if (pipeliner_is_in_lock_run(pipeliner)) {
            continue_lock_run(pipeliner);
        }
        return;
    }
    if (pipeliner->is_local) {
        send_command(pipeliner, STATUS, "CLIENT LEVEL default");
        pipeliner->is_local = false;
    }
    for (uint64_t i = 0;
         i < count && pipeliner->pending_count < depth && pipeliner->writes_left > 0; i++) {
        const bool reads = has_reads && (i + 1 == count || prng_chance(prng, 1, one_read_in));
        key = has_one_key ? key : (enum order_key)prng_below(prng, ORDER_LEADERLESS);
        if (pipeliner->is_leaderless) {
            send_leaderless(pipeliner, reads);
        } else if (reads) {
            send_raft_read(pipeliner, key);
        } else {
            send_raft_write(pipeliner, key);
        }
    }
}

void pipeliner_send_closing_read(struct pipeliner *pipeliner)
{
    send_raft_read(pipeliner, (enum order_key)pipeliner->closed);
}

/* ---- replies ---- */

/* Returns the time of the version in a WITHMETA reply ("result,time.origin,..."), or 0 if the reply
 * has none. */
static uint64_t version_time(struct bytes text)
{
    const uint8_t *comma = text.size > 0 ? memchr(text.data, ',', text.size) : NULL;
    uint64_t time = 0;
    for (size_t at = comma != NULL ? (size_t)(comma - text.data) + 1 : text.size;
         at < text.size && text.data[at] >= '0' && text.data[at] <= '9'; at++) {
        time = time * 10 + (uint64_t)(text.data[at] - '0');
    }
    return time;
}

static void take_write_reply(struct pipeliner *pipeliner,
                             uint32_t write,
                             const struct resp_reply *reply)
{
    static const char UNKNOWN[] = "OUTCOMEUNKNOWN";
    struct order *order = &pipeliner->order;
    if (reply->kind != RESP_ERROR && order->writes[write].key == ORDER_LOCK) {
        /* The text of a transaction's reply is that of its only element. */
        const bool is_unmet = reply->kind == RESP_NIL ||
                              bytes_equal(reply->text, bytes_of_text("0")) ||
                              bytes_equal(reply->text, bytes_of_text("(nil)"));
        order_lock_answered(order, write, !is_unmet);
    } else if (reply->kind != RESP_ERROR) {
        const struct order_position position = {
            .length = reply->kind == RESP_INTEGER ? (uint64_t)reply->integer : 0,
            .version = reply->kind == RESP_ARRAY ? version_time(reply->text) : 0};
        order_acknowledged(order, write, position);
    } else if (reply->text.size >= sizeof UNKNOWN - 1 &&
               memcmp(reply->text.data, UNKNOWN, sizeof UNKNOWN - 1) == 0) {
        order_in_doubt(order, write);
    } else {
        order_refused(order, write);
    }
}

bool pipeliner_take_reply(struct pipeliner *pipeliner,
                          const struct pipelined *command,
                          const struct resp_reply *reply)
{
    const struct bytes text = reply->kind == RESP_NIL ? bytes_of_text("") : reply->text;
    const size_t shown = text.size > TRACE_SIZE_MAX ? TRACE_SIZE_MAX : text.size;
    const size_t skipped =
        command->kind == PIPELINED_READ && reply->kind != RESP_ERROR
            ? text.size - shown /* Trace the end of a list, which is the new part. */
            : 0;
    world_trace(pipeliner->world, "pipeliner %u <- node %u: write %u: %.*s", pipeliner->number,
                pipeliner->host, command->write, (int)shown,
                shown > 0 ? (const char *)text.data + skipped : "");
    switch (command->kind) {
    /* The node may not know the keyspace yet. */
    case PIPELINED_SELECT: return reply->kind == RESP_STATUS;
    case PIPELINED_STATUS:
        if (reply->kind != RESP_STATUS) {
            violation_report(&pipeliner->world->violation, "protocol",
                             "pipeliner %u: %.*s is no status", pipeliner->number, (int)text.size,
                             (const char *)text.data);
        }
        return true;
    case PIPELINED_WRITE: take_write_reply(pipeliner, command->write, reply); return true;
    case PIPELINED_READ: break;
    }
    if (reply->kind != RESP_ERROR) {
        order_found(&pipeliner->order, &command->read, text);
        pipeliner->closed += command->is_closing ? 1 : 0;
    }
    return true;
}
