#include "front/acl/acl_log.h"

#include "base/os/heap.h"
#include "front/acl/directory.h"
#include "front/resp/handlers.h"
#include "front/resp/session.h"
#include "front/stats/metrics.h"

#include <stdio.h>

/* As in Redis, a refusal is merged into an equal entry among the newest GROUPED_COUNT, if that was
 * updated within GROUPED_MS. */
#define GROUPED_COUNT 10
#define GROUPED_MS    60000
/* Anybody can add entries, so text that a client chooses is truncated. */
#define TEXT_SIZE_MAX     1024
#define LISTED_BY_DEFAULT 10

struct entry {
    struct list link;
    uint64_t id;
    uint64_t count;
    uint64_t created_ms; /* This and updated_ms are wall-clock times. */
    uint64_t updated_ms;
    enum acl_reason reason;
    const char *context;
    char user[USER_NAME_SIZE];
    struct buf object;
    struct buf client; /* Describes the client of the latest refusal. */
};

static struct entry *entry_of(struct list *link)
{
    return LIST_ITEM(link, struct entry, link);
}

static void trim(struct acl_log *log, size_t count)
{
    for (; log->count > count; log->count--) {
        struct entry *oldest = entry_of(log->entries.previous);
        list_remove(&oldest->link);
        buf_deinit(&oldest->object);
        buf_deinit(&oldest->client);
        heap_free(oldest);
    }
}

void acl_log_init(struct acl_log *log)
{
    *log = (struct acl_log){.count_max = ACL_LOG_COUNT_DEFAULT};
    list_init(&log->entries);
}

void acl_log_clear(struct acl_log *log)
{
    trim(log, 0);
}

/* Removes the entry that `wanted` repeats from the list, if there is one. */
static struct entry *take_equal(struct acl_log *log,
                                const struct entry *wanted,
                                struct bytes object)
{
    struct list *link = log->entries.next;
    for (size_t i = 0; i < GROUPED_COUNT && i < log->count; i++, link = link->next) {
        struct entry *entry = entry_of(link);
        if (wanted->updated_ms - entry->updated_ms <= GROUPED_MS &&
            entry->reason == wanted->reason && strcmp(entry->context, wanted->context) == 0 &&
            strcmp(entry->user, wanted->user) == 0 &&
            bytes_equal(buf_bytes(&entry->object), object)) {
            list_remove(link);
            return entry;
        }
    }
    return NULL;
}

static void describe_client(struct buf *out, const struct session *session)
{
    buf_clear(out);
    /* A client with a long name is shown only by address, to avoid copying the name for each
     * refusal. */
    if (session->kind == SESSION_RESP && session->resp->name.size <= TEXT_SIZE_MAX) {
        client_print_line(out, session->resp, true);
        buf_chop_to(out, buf_size(out) - 1); /* Drops the line break. */
    } else {
        buf_append_format(out, "addr=%s", session->peer);
    }
}

static void count_refusal(struct command_stats *stats, enum acl_reason reason)
{
    switch (reason) {
    case ACL_REASON_AUTH: stats->denied_logins++; break;
    case ACL_REASON_COMMAND: stats->denied_commands++; break;
    case ACL_REASON_CHANNEL: stats->denied_channels++; break;
    case ACL_REASON_KEY:
    case ACL_REASON_KEYSPACE: stats->denied_keys++; break;
    }
}

void acl_log_add(const struct session *session,
                 const char *user,
                 enum acl_reason reason,
                 struct bytes object)
{
    struct acl_log *log = &session->front->directory->acl_log;
    if (session->front->metrics != NULL) {
        count_refusal(&session->front->metrics->commands, reason);
    }
    const bool is_in_multi = session->kind == SESSION_RESP && session->resp->transaction.is_open;
    const uint64_t now_ms = front_wall_ms(session->front);
    struct entry wanted = {.id = log->next_id,
                           .created_ms = now_ms,
                           .updated_ms = now_ms,
                           .reason = reason,
                           .context = is_in_multi ? "multi" : "toplevel"};
    (void)snprintf(wanted.user, sizeof wanted.user, "%s", user);
    object.size = object.size < TEXT_SIZE_MAX ? object.size : TEXT_SIZE_MAX;
    struct entry *entry = take_equal(log, &wanted, object);
    if (entry == NULL) {
        entry = heap_alloc(sizeof *entry);
        *entry = wanted;
        list_init(&entry->link);
        buf_append(&entry->object, object);
        log->next_id++;
        log->count++;
    }
    entry->count++;
    entry->updated_ms = now_ms;
    describe_client(&entry->client, session);
    list_append(log->entries.next, &entry->link); /* Inserts at the front. */
    trim(log, log->count_max);
}

/* ---- ACL LOG ---- */

static const char *const REASON_NAMES[] = {[ACL_REASON_AUTH] = "auth",
                                           [ACL_REASON_COMMAND] = "command",
                                           [ACL_REASON_KEY] = "key",
                                           [ACL_REASON_CHANNEL] = "channel",
                                           [ACL_REASON_KEYSPACE] = "keyspace"};

static void print_entry(const struct call *call, const struct entry *entry, uint64_t now_ms)
{
    struct buf *out = call->out;
    resp_print_map(out, call->protocol, 10);
    resp_print_integer_field(out, "count", (int64_t)entry->count);
    resp_print_text_field(out, "reason", REASON_NAMES[entry->reason]);
    resp_print_text_field(out, "context", entry->context);
    resp_print_bulk_field(out, "object", buf_bytes(&entry->object));
    resp_print_text_field(out, "username", entry->user);
    resp_print_text(out, "age-seconds");
    const uint64_t age_ms = now_ms > entry->updated_ms ? now_ms - entry->updated_ms : 0;
    char age[32];
    (void)snprintf(age, sizeof age, "%llu.%03u", (unsigned long long)(age_ms / 1000),
                   (unsigned)(age_ms % 1000));
    if (call->protocol == RESP2) {
        resp_print_text(out, age);
    } else {
        buf_append_format(out, ",%s\r\n", age);
    }
    resp_print_bulk_field(out, "client-info", buf_bytes(&entry->client));
    resp_print_integer_field(out, "entry-id", (int64_t)entry->id);
    resp_print_integer_field(out, "timestamp-created", (int64_t)entry->created_ms);
    resp_print_integer_field(out, "timestamp-last-updated", (int64_t)entry->updated_ms);
}

void answer_acl_log(struct call *call)
{
    const struct front *front = call->resp->session->front;
    int64_t wanted = LISTED_BY_DEFAULT;
    if (front->directory == NULL) {
        resp_print_error_format(call->out, "ERR", "this server has no users");
    } else if (call->arg_count > 3) {
        (void)call_syntax_error(call);
    } else if (call->arg_count == 3 && bytes_equal_word(call->args[2], "RESET")) {
        acl_log_clear(&front->directory->acl_log);
        resp_print_ok(call->out);
    } else if (call->arg_count == 2 || call_integer(call, call->args[2], &wanted)) {
        const struct acl_log *log = &front->directory->acl_log;
        const size_t count = wanted < 0                      ? 0
                             : (uint64_t)wanted < log->count ? (size_t)wanted
                                                             : log->count;
        resp_print_array(call->out, count);
        struct list *link = log->entries.next;
        for (size_t i = 0; i < count; i++, link = link->next) {
            print_entry(call, entry_of(link), front_wall_ms(front));
        }
    }
}
