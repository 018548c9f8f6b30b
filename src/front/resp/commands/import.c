/* Q.IMPORT: reads or changes the selected keyspace's import record, in which `quorate import` notes
 * its progress. */
#include "base/err.h"
#include "base/os/heap.h"
#include "base/text/glob.h"
#include "front/resp/handlers.h"
#include "front/resp/session.h"
#include "node/router/map/map_change.h"

struct recording {
    struct resp_task base;
    struct router *router;
    struct map_change change;
    struct cluster_command command;
};

static void on_changed(struct map_change *change)
{
    struct recording *recording = change->owner;
    struct buf reply = {0};
    if (change->result == Q_OK) {
        resp_print_ok(&reply);
    } else if (change->result == Q_EUNKNOWN) {
        resp_print_error_format(&reply, "OUTCOMEUNKNOWN",
                                "- the import may or may not be recorded");
    } else {
        resp_print_error_format(&reply, change->result == Q_EINVAL ? "ERR" : "TRYAGAIN", "%s",
                                change->text);
    }
    resp_task_ended(&recording->base, buf_bytes(&reply));
    buf_deinit(&reply);
    heap_free(recording);
}

static void run(struct resp_task *base)
{
    struct recording *recording = LIST_ITEM(base, struct recording, base);
    recording->change = (struct map_change){.done = on_changed, .owner = recording};
    router_change_map(recording->router, &recording->change, &recording->command, 0);
}

static void abandon(struct resp_task *base)
{
    struct recording *recording = LIST_ITEM(base, struct recording, base);
    router_change_map_cancel(recording->router, &recording->change);
    heap_free(recording);
}

static bool parse_record(const struct call *call, struct import_record *out_record)
{
    enum import_state state = IMPORT_NONE;
    while (
        !glob_matches(bytes_of_text(import_state_text(state)), call->args[1], GLOB_IGNORE_CASE)) {
        if (state++ == IMPORT_STATE_MAX) {
            return false;
        }
    }
    int64_t database = 0;
    int64_t digest = 0;
    const bool is_all = call->arg_count > 3 && bytes_equal_word(call->args[3], "ALL");
    const size_t end = is_all ? 4 : 3;
    const bool has_digest =
        call->arg_count == end + 2 && bytes_equal_word(call->args[end], "DIGEST") &&
        bytes_to_int64(call->args[end + 1], &digest) && digest >= 0 && digest <= UINT32_MAX;
    const bool has_database = (call->arg_count == end || has_digest) &&
                              bytes_to_int64(call->args[2], &database) && database >= 0 &&
                              database <= UINT16_MAX;
    *out_record =
        (struct import_record){(uint16_t)database, (uint8_t)state, is_all, (uint32_t)digest};
    return state == IMPORT_NONE ? call->arg_count == 2 : has_database;
}

struct resp_task *start_import(struct call *call)
{
    const struct node *node = call->resp->session->front->node;
    const struct cluster_keyspace *keyspace = node_keyspace(node->ctx, call->resp->keyspace);
    struct import_record record;
    if (!call_has_no_options(call) || !call_may_use(call, keyspace) || !call_has_map(call)) {
        return NULL;
    }
    if (keyspace == NULL) {
        resp_print_error_format(call->out, "ERR", "the selected keyspace does not exist");
        return NULL;
    }
    if (call->arg_count == 1) {
        resp_print_status(call->out, bytes_of_text(import_state_text(keyspace->import.state)));
        return NULL;
    }
    if (!parse_record(call, &record)) {
        resp_print_error_format(call->out, "ERR", "syntax error");
        return NULL;
    }
    struct recording *recording = heap_alloc(sizeof *recording);
    recording->base = (struct resp_task){.run = run, .abandon = abandon, .runs_alone = true};
    recording->router = node->router;
    recording->command.kind = CLUSTER_COMMAND_IMPORT;
    recording->command.made_for = keyspace->changed;
    recording->command.keyspace = (struct cluster_keyspace){.id = keyspace->id, .import = record};
    return &recording->base;
}
