#include "front/resp/deferred.h"

#include "base/check.h"
#include "base/inline.h"
#include "base/os/heap.h"
#include "front/acl/resp_access.h"
#include "front/resp/handlers.h"
#include "front/resp/options.h"
#include "front/resp/session.h"

#define PRINTED_SIZE_MAX ((size_t)32 * 1024 * 1024)

struct deferred {
    struct resp_task base;
    struct resp_task *task; /* The task of the running command; NULL = none. */
    /* Owned: the commands still to run. Each is index u32, argument count u32, and each argument as
     * size u32, bytes. */
    struct buf lines;
    struct buf committed; /* Owned: the node's reply to EXEC; empty until it arrives. */
    size_t place;         /* Index of the running command. */
    size_t printed_size;
    size_t count;
    /* Owned: printed replies by index; empty for commands that are not deferred. */
    struct buf replies[];
};

bool command_is_deferred(const struct command *command)
{
    /* These would change how EXEC is answered, or read keys outside of the transaction. */
    const unsigned unfit = COMMAND_SESSION | COMMAND_LATE | COMMAND_READONLY;
    return !command_takes_options(command) && (command->flags & unfit) == 0 &&
           command->id != CMD_CLIENT_REPLY && command->id != CMD_CLIENT_KILL &&
           strcmp(command->group, "causality") != 0 && strcmp(command->group, "scripting") != 0;
}

void deferred_add(struct buf *lines, size_t place, const struct call *call)
{
    buf_append_uint(lines, place, 4);
    buf_append_uint(lines, call->arg_count, 4);
    for (size_t i = 0; i < call->arg_count; i++) {
        buf_append_sized(lines, call->args[i]);
    }
}

/* Checks the permissions again, since they may have been revoked after the command was queued.
 * Returns false after printing an error. */
static bool may_run(const struct deferred *deferred, struct call *call)
{
    if (deferred->printed_size > PRINTED_SIZE_MAX) {
        resp_print_error_format(call->out, "TOOBIG",
                                "the replies of the transaction exceed 32 MiB; this command was "
                                "not run");
        return false;
    }
    const enum access_verdict verdict =
        call->resp->session->front->checks_access ? resp_access_check(call) : ACCESS_GRANTED;
    if (verdict == ACCESS_REFUSED) {
        buf_append(call->out, buf_bytes(&call->resp->scratch));
    } else if (verdict == ACCESS_HELD) {
        resp_print_error_format(call->out, "TRYAGAIN",
                                "the user's rights are not known; this command was not run");
    }
    return verdict == ACCESS_GRANTED;
}

/* Runs the first remaining command: prints its reply, or returns the task that will. */
static struct resp_task *start_line(struct deferred *deferred)
{
    const struct slot *slot = deferred->base.slot;
    struct reader r = reader_of(buf_bytes(&deferred->lines));
    deferred->place = read_u32(&r);
    struct call call = {.resp = slot->resp,
                        .arg_count = read_u32(&r),
                        .out = &deferred->replies[deferred->place],
                        .protocol = slot->protocol};
    struct bytes *args = heap_alloc_raw(call.arg_count * sizeof *args);
    for (size_t i = 0; i < call.arg_count; i++) {
        args[i] = read_sized(&r);
    }
    call.args = args;
    resp_options_resolve(&call);
    Q_CHECK(!r.failed && call.command != NULL);
    const start_fn start = call_start(&call);
    struct resp_task *task = NULL;
    if (may_run(deferred, &call) && call_find_keyspace(&call)) {
        if (start != NULL) {
            task = start(&call);
        } else {
            call_answer(&call);
        }
    }
    deferred->printed_size += buf_size(call.out);
    heap_free(args);
    buf_trim(&deferred->lines, buf_size(&deferred->lines) - reader_left(&r));
    return task;
}

/* Runs one command per call, and never from within a callback of the node. */
static void run(struct resp_task *base)
{
    struct deferred *deferred = LIST_ITEM(base, struct deferred, base);
    struct slot *slot = base->slot;
    if (buf_size(&deferred->lines) == 0) {
        slot->task = NULL;
        slot->node_request.done(&slot->node_request, buf_bytes(&deferred->committed));
        return;
    }
    deferred->task = start_line(deferred);
    if (deferred->task == NULL) {
        resp_task_yield(base);
        return;
    }
    deferred->task->slot = slot;
    deferred->task->run(deferred->task);
}

/* Does not free `deferred`; the session does. */
static void abandon(struct resp_task *base)
{
    struct deferred *deferred = LIST_ITEM(base, struct deferred, base);
    fair_share_end(&base->slot->resp->session->front->share, base->slot->bulk);
    if (deferred->task != NULL) {
        deferred->task->abandon(deferred->task);
    }
}

Q_NOINLINE struct deferred *deferred_new(struct slot *slot, struct bytes lines, size_t count)
{
    if (lines.size == 0) {
        return NULL;
    }
    struct deferred *deferred = heap_alloc(sizeof *deferred + count * sizeof(struct buf));
    deferred->base = (struct resp_task){.run = run, .abandon = abandon, .slot = slot};
    deferred->count = count;
    buf_append(&deferred->lines, lines);
    return deferred;
}

Q_NOINLINE void deferred_free(struct deferred *deferred)
{
    if (deferred == NULL) {
        return;
    }
    for (size_t i = 0; i < deferred->count; i++) {
        buf_deinit(&deferred->replies[i]);
    }
    buf_deinit(&deferred->lines);
    buf_deinit(&deferred->committed);
    heap_free(deferred);
}

static struct deferred *deferred_of(const struct slot *slot)
{
    struct deferred *deferred = slot->resp->deferred;
    return deferred != NULL && deferred->base.slot == slot ? deferred : NULL;
}

bool deferred_begin(struct slot *slot, struct bytes reply)
{
    struct deferred *deferred = deferred_of(slot);
    if (deferred == NULL || buf_size(&deferred->committed) > 0 || reply.size == 0 ||
        reply.data[0] != REPLY_ARRAY) {
        return false;
    }
    buf_append(&deferred->committed, reply);
    slot->task = &deferred->base;
    resp_task_yield(&deferred->base);
    return true;
}

bool deferred_task_ended(const struct resp_task *task, struct bytes printed)
{
    struct deferred *deferred = deferred_of(task->slot);
    if (deferred == NULL) {
        return false;
    }
    Q_CHECK(deferred->task == task);
    deferred->task = NULL;
    deferred->printed_size += printed.size;
    buf_append(&deferred->replies[deferred->place], printed);
    resp_task_yield(&deferred->base);
    return true;
}

const struct buf *deferred_replies(const struct slot *slot)
{
    const struct deferred *deferred = deferred_of(slot);
    return deferred != NULL ? deferred->replies : NULL;
}

void deferred_end(struct slot *slot)
{
    if (deferred_of(slot) != NULL) {
        deferred_free(slot->resp->deferred);
        slot->resp->deferred = NULL;
    }
}
