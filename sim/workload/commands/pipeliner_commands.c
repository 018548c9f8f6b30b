/* Builds the commands that pipeliners send, and reports their replies to the `order` checker. */
#include "base/check.h"
#include "sim/workload/commands/pipeliner.h"
#include "sim/world/world.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

#define RUN_COMMANDS_MAX 12
#define TRACE_SIZE_MAX   60

static const char *const LEVELS[] = {"one", "causal", "quorum", "all"};
#define LEVEL_COUNT (sizeof LEVELS / sizeof LEVELS[0])

/* ---- commands ---- */

/* Sends one command, whose words are separated by single spaces. */
static void __attribute__((format(printf, 3, 4)))
send_command(struct pipeliner *pipeliner, struct pipelined command, const char *format, ...)
{
    char text[160];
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

static void send_raft_write(struct pipeliner *pipeliner, enum order_key key)
{
    const struct pipelined command = new_write(pipeliner, key, false);
    const uint32_t tag = pipeliner->number;
    const uint32_t value = command.write;
    const char *name = order_key_name(key);
    /* A node retries a write with a request id on its own, while later writes are in flight. */
    char id[64] = "";
    if (prng_chance(&pipeliner->prng, 1, 4)) {
        (void)snprintf(id, sizeof id, " REQID %" PRIu64 "-p%u-%u",
                       (uint64_t)SIM_WALL_BASE_MS + pipeliner->world->now_us / MILLISECOND, tag,
                       value);
    }
    if (key == ORDER_LIST) {
        send_command(pipeliner, command, "RPUSH {p%u}%s %u%s", tag, name, value, id);
    } else if (key == ORDER_STRING) {
        send_command(pipeliner, command, "APPEND {p%u}%s %u,%s", tag, name, value, id);
    } else if (prng_chance(&pipeliner->prng, 1, 4)) { /* Often spans two shards. */
        send_command(pipeliner, command, "MSET {q%u}other %u {p%u}%s %u%s", value % 2, value, tag,
                     name, value, id);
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
        send_command(pipeliner, command, "DEL %s LEVEL %s%s", key, LEVELS[level], meta);
    } else {
        send_command(pipeliner, command, "SET %s %u LEVEL %s%s", key, command.write, LEVELS[level],
                     meta);
    }
}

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
    pipeliner->order.fences_doubts =
        node_has_version(pipeliner->world->hosts[pipeliner->host].node->ctx, CLUSTER_VERSION_2);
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
    if (reply->kind != RESP_ERROR) {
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
    case PIPELINED_WRITE: take_write_reply(pipeliner, command->write, reply); return true;
    case PIPELINED_READ: break;
    }
    if (reply->kind != RESP_ERROR) {
        order_found(&pipeliner->order, &command->read, text);
        pipeliner->closed += command->is_closing ? 1 : 0;
    }
    return true;
}
