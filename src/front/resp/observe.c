#include "front/resp/observe.h"

#include "base/inline.h"
#include "front/acl/directory.h"
#include "front/pubsub/channels.h"
#include "front/resp/handlers.h"
#include "front/resp/reply_queue.h"
#include "front/resp/session.h"
#include "front/stats/metrics.h"

#include <inttypes.h>

/* ---- MONITOR ---- */

bool monitor_is_on(const struct resp_session *resp)
{
    return resp->monitor_link.next != NULL;
}

void monitor_end(struct resp_session *resp)
{
    if (monitor_is_on(resp)) {
        list_remove(&resp->monitor_link);
        resp->monitor_link = (struct list){0};
    }
}

void answer_monitor(struct call *call)
{
    struct list *monitors = &call->resp->session->front->monitors;
    if (!monitor_is_on(call->resp)) {
        list_append(monitors, &call->resp->monitor_link);
    }
    resp_print_ok(call->out);
}

/* Appends a word, quoted and escaped as redis-cli reads it. */
static void append_quoted(struct buf *line, struct bytes word)
{
    static const char SPECIAL[] = "\\\"\n\r\t\a\b";
    static const char LETTERS[] = "\\\"nrtab";
    static const char DIGITS[] = "0123456789abcdef";
    buf_append_text(line, " \"");
    for (size_t i = 0; i < word.size; i++) {
        const uint8_t byte = word.data[i];
        const char *special = memchr(SPECIAL, byte, sizeof SPECIAL - 1);
        if (special != NULL) {
            const char escape[] = {'\\', LETTERS[special - SPECIAL]};
            buf_append(line, bytes_of(escape, sizeof escape));
        } else if (byte < ' ' || byte > '~') {
            const char escape[] = {'\\', 'x', DIGITS[byte >> 4], DIGITS[byte & 15]};
            buf_append(line, bytes_of(escape, sizeof escape));
        } else {
            buf_append(line, bytes_of(&byte, 1));
        }
    }
    buf_append_text(line, "\"");
}

/* Hides commands that may contain passwords: administrative commands, unknown commands, and
 * commands that take another command as their arguments. */
static bool is_shown(const struct call *call)
{
    const struct command *command = call->command;
    return command != NULL && (command->flags & COMMAND_ADMIN) == 0 && command->id != CMD_Q_WITH &&
           command->id != CMD_Q_EXPLAIN && command->id != CMD_COMMAND;
}

/* The first argument that may be a credential. */
static size_t first_secret(const struct call *call)
{
    if (call->command->id == CMD_AUTH) {
        return 1;
    }
    return call->command->id == CMD_HELLO ? 2 : call->arg_count;
}

static void begin_line(const struct resp_session *resp,
                       unsigned database,
                       const char *client,
                       struct buf *line)
{
    const uint64_t ms = front_wall_ms(resp->session->front);
    buf_append_format(line, "+%" PRIu64 ".%03u000 [%u %s]", ms / 1000, (unsigned)(ms % 1000),
                      database, client);
}

Q_NOINLINE static void print_line(const struct call *call, struct buf *line)
{
    begin_line(call->resp, call->resp->keyspace_number, call->resp->session->peer, line);
    const size_t secret = first_secret(call);
    for (size_t i = 0; i < call->arg_count; i++) {
        const bool is_option = call->command->id == CMD_HELLO && i == secret &&
                               bytes_equal_word(call->args[i], "AUTH");
        append_quoted(line, i < secret || is_option ? call->args[i] : bytes_of_text("(redacted)"));
    }
    buf_append_text(line, "\r\n");
}

Q_NOINLINE static void send_lines(const struct resp_session *resp,
                                  keyspace_id id,
                                  struct bytes lines)
{
    const struct front *front = resp->session->front;
    const struct cluster_keyspace *keyspace = node_keyspace(front->node->ctx, id);
    for (struct list *at = front->monitors.next; at != &front->monitors; at = at->next) {
        struct resp_session *monitor = LIST_ITEM(at, struct resp_session, monitor_link);
        /* A monitor does not see its own commands, which it would mistake for their replies. */
        if (monitor != resp && session_has_keyspace(monitor->session, keyspace)) {
            reply_queue_push_lines(monitor, lines);
        }
    }
}

void monitors_show(const struct call *call)
{
    if (!monitors_are_there(call->resp->session->front) || !is_shown(call)) {
        return;
    }
    struct buf line = {0};
    print_line(call, &line);
    send_lines(call->resp, call->resp->keyspace, buf_bytes(&line));
    buf_deinit(&line);
}

bool monitors_are_there(const struct front *front)
{
    return !list_is_empty(&front->monitors);
}

void monitors_show_trace(const struct slot *slot, struct bytes trace)
{
    const struct front *front = slot->resp->session->front;
    const struct cluster_keyspace *keyspace =
        node_keyspace(front->node->ctx, slot->node_request.request.keyspace);
    if (!monitors_are_there(front) || keyspace == NULL) {
        return;
    }
    struct buf lines = {0};
    struct reader r = reader_of(trace);
    while (!r.failed && reader_left(&r) > 0) {
        begin_line(slot->resp, keyspace->number, "lua", &lines);
        for (uint32_t left = read_u32(&r); left > 0 && !r.failed; left--) {
            append_quoted(&lines, read_sized(&r));
        }
        buf_append_text(&lines, "\r\n");
    }
    send_lines(slot->resp, keyspace->id, buf_bytes(&lines));
    buf_deinit(&lines);
}

/* ---- counts ---- */

bool resp_is_uncounted(const struct resp_session *resp, const struct command *command)
{
    return resp->session->listener->observes && command != NULL &&
           (command->flags & COMMAND_READONLY) != 0;
}

void resp_count_printed(const struct resp_session *resp,
                        const struct command *command,
                        uint64_t began_us,
                        struct bytes printed)
{
    struct metrics *metrics = resp->session->front->metrics;
    if (metrics == NULL || resp_is_uncounted(resp, command)) {
        return;
    }
    const bool is_error = printed.size > 1 && printed.data[0] == '-';
    const struct bytes error =
        is_error ? bytes_of(printed.data + 1, printed.size - 1) : bytes_of(NULL, 0);
    if (is_error && began_us == 0) {
        command_stats_reject(&metrics->commands, command, error);
    } else {
        const uint64_t took_us = began_us > 0 ? metrics_begin(metrics) - began_us : 0;
        command_stats_add(&metrics->commands, command, took_us, error);
        resp->session->meter.counts[USAGE_TIME_US] += took_us;
    }
}

/* Returns the text of an error from the node or from a script; empty for any other reply. */
static struct bytes printed_error(struct bytes reply)
{
    struct reader r = reader_of(reply);
    struct reply_item item;
    const bool is_error =
        reply.size > 0 && (reply.data[0] == REPLY_ERROR || reply.data[0] == REPLY_SCRIPT_ERROR);
    return is_error && reply_read(&r, &item) ? item.bytes : bytes_of(NULL, 0);
}

/* Whether the command counts as a hit or a miss. As in Redis, GETEX and GETDEL do. */
static bool looks_up_keys(const struct command *command)
{
    return (command->flags & COMMAND_READONLY) != 0
               ? key_spec_has_keys(&command->keys)
               : command->op == OP_GETEX || command->op == OP_GETDEL;
}

void resp_count_answered(const struct slot *slot, struct bytes reply)
{
    struct session *session = slot->resp->session;
    struct metrics *metrics = session->front->metrics;
    if (resp_is_uncounted(slot->resp, slot->command)) {
        return;
    }
    const uint64_t took_us =
        metrics_answered(metrics, slot->node_request.request.op, slot->level, slot->began_us);
    session->meter.counts[USAGE_TIME_US] += took_us;
    slow_command_answered(slot, took_us);
    metrics_check(metrics, reply);
    if (metrics != NULL) {
        command_stats_add(&metrics->commands, slot->command, took_us, printed_error(reply));
    }
    if (looks_up_keys(slot->command)) {
        const struct hit_count count = command_hits_of(slot->command, reply);
        hit_counts_add(session->front->node->router, slot->node_request.request.keyspace, count);
        if (metrics != NULL) {
            metrics->commands.hits += count.hits;
            metrics->commands.misses += count.misses;
        }
    }
}
