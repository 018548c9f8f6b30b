/* SCRIPT KILL and FUNCTION KILL: asks every node to end the long scripts in the user's keyspaces.
 */
#include "node/router/scripts/script_kill.h"

#include "base/os/heap.h"
#include "front/acl/directory.h"
#include "front/resp/handlers.h"
#include "front/resp/session.h"
#include "front/resp/task.h"
#include "node/control/health/local_status.h"

#define KILL_TIMEOUT_MS 2000

struct kill {
    struct resp_task base;
    struct node *node;
    struct buf keyspaces; /* Owned: the keyspace ids, each a u32. */
    int64_t kind;
    enum kill_result result;
    bool is_submitting;
    size_t open_count;
    size_t count;
    struct node_request requests[]; /* One for each node that is asked. */
};

static void free_kill(struct resp_task *base)
{
    struct kill *kill = LIST_ITEM(base, struct kill, base);
    for (size_t i = 0; i < kill->count; i++) {
        router_cancel(kill->node->router, &kill->requests[i]);
    }
    buf_deinit(&kill->keyspaces);
    heap_free(kill);
}

static void print_result(const struct kill *kill, struct buf *out)
{
    switch (kill->result) {
    case KILL_FOUND_NONE:
        resp_print_error_format(out, "NOTBUSY", "No scripts in execution right now.");
        return;
    case KILL_FOUND_OTHER_KIND:
        resp_print_error_format(out, "BUSY", "%s",
                                kill->kind == KILL_SCRIPTS
                                    ? "a function is running; use FUNCTION KILL"
                                    : "a script is running; use SCRIPT KILL");
        return;
    case KILL_IN_DOUBT:
        resp_print_error_format(out, "TRYAGAIN",
                                "a node did not answer, or a leader changed; a script may still be "
                                "running");
        return;
    case KILL_DONE: resp_print_ok(out); return;
    }
}

static void end_if_decided(struct kill *kill)
{
    if (kill->is_submitting || (kill->open_count > 0 && kill->result != KILL_DONE)) {
        return;
    }
    struct buf out = {0};
    print_result(kill, &out);
    resp_task_ended(&kill->base, buf_bytes(&out));
    buf_deinit(&out);
    free_kill(&kill->base);
}

static void on_answer(struct node_request *request, struct bytes reply)
{
    struct kill *kill = request->owner;
    struct reader r = reader_of(reply);
    struct reply_item item;
    const bool is_result =
        reply_read(&r, &item) && item.kind == REPLY_INTEGER && (uint64_t)item.integer <= KILL_DONE;
    const enum kill_result result = is_result ? (enum kill_result)item.integer : KILL_IN_DOUBT;
    kill->result = result > kill->result ? result : kill->result;
    kill->open_count--;
    end_if_decided(kill);
}

static void run(struct resp_task *base)
{
    struct kill *kill = LIST_ITEM(base, struct kill, base);
    const struct bytes keyspaces = buf_bytes(&kill->keyspaces);
    kill->is_submitting = true;
    kill->open_count = kill->count;
    for (size_t i = 0; i < kill->count; i++) {
        struct node_request *request = &kill->requests[i];
        request->request = (struct request){
            .op = OP_KILL_SCRIPTS, .a = kill->kind, .args = &keyspaces, .arg_count = 1};
        request->timeout_ms = KILL_TIMEOUT_MS;
        request->done = on_answer;
        request->owner = kill;
        router_submit(kill->node->router, request);
    }
    kill->is_submitting = false;
    end_if_decided(kill);
}

struct resp_task *start_script_kill(struct call *call)
{
    if (!call_enter_subcommand(call)) {
        return NULL;
    }
    const struct session *session = call->resp->session;
    struct node *node = session->front->node;
    const struct cluster_map *map = node_map(node->ctx);
    const size_t node_count = map != NULL ? map->node_count : 0;
    struct kill *kill = heap_alloc(sizeof *kill + (node_count + 1) * sizeof kill->requests[0]);
    kill->base = (struct resp_task){.run = run, .abandon = free_kill};
    kill->node = node;
    kill->kind = call->command->id == CMD_FUNCTION_KILL ? KILL_FUNCTIONS : KILL_SCRIPTS;
    kill->requests[kill->count++].only_to = NODE_NONE;
    for (size_t i = 0; i < node_count; i++) {
        const node_id id = map->nodes[i].id;
        if (id != node_self(node->ctx) && node_may_answer(node->control, id)) {
            kill->requests[kill->count++].only_to = id;
        }
    }
    for (size_t i = 0; i < node_keyspace_count(node->ctx); i++) {
        const struct cluster_keyspace *keyspace = node_keyspace_at(node->ctx, i);
        if (session_has_keyspace(session, keyspace)) {
            buf_append_uint(&kill->keyspaces, keyspace->id, sizeof(uint32_t));
        }
    }
    return &kill->base;
}
