/* WAIT and WAITAOF: report how many replicas besides the leader have this connection's writes.
 *
 * An acknowledged write is on the disks of a majority, so a count up to that needs no request. For
 * a higher count the shard's leader is asked. It answers when that many replicas have everything
 * that it had committed, or when the time is up. Replicas only count what is on disk, so WAITAOF
 * gives the same result.
 */
#include "front/resp/commands/wait.h"

#include "base/os/heap.h"
#include "db/reply.h"
#include "front/resp/handlers.h"
#include "front/resp/session.h"
#include "front/resp/task.h"

#define WAIT_MS_MAX (INT64_C(60) * 60 * 1000)

/* NULL if the request has no shard in this node's map. */
static const struct cluster_shard *shard_of(const struct node_context *ctx,
                                            const struct node_request *request)
{
    const struct cluster_map *map = node_map(ctx);
    return map != NULL ? cluster_map_shard(map, request->group) : NULL;
}

static uint64_t keyspace_bit(keyspace_id id)
{
    return id != KEYSPACE_NONE ? (uint64_t)1 << id % 64 : 0;
}

/* Whether the write ran as a transaction that may have other shards than the request's group. */
static bool may_span_shards(const struct node_request *request)
{
    const struct key_spec *keys = &op_infos[request->request.op].keys;
    return request->decided_in != 0 && (!key_spec_has_keys(keys) || key_spec_has_many(keys) ||
                                        op_has(request->request.op, COMMAND_MAY_HAVE_SCRIPT) ||
                                        request->destination != KEYSPACE_NONE);
}

void written_note(struct written *written,
                  const struct node_context *ctx,
                  const struct node_request *request,
                  enum cluster_level level)
{
    const struct cluster_keyspace *keyspace = node_keyspace(ctx, request->request.keyspace);
    if (keyspace != NULL && keyspace->engine == CLUSTER_ENGINE_LEADERLESS) {
        const struct cluster_shard *shard = shard_of(ctx, request);
        const size_t others =
            shard != NULL && shard->replicas.count > 0 ? shard->replicas.count - 1 : 0;
        const size_t sure = level == CLUSTER_LEVEL_ALL      ? others
                            : level == CLUSTER_LEVEL_QUORUM ? (others + 1) / 2
                                                            : 0;
        written->sure =
            written->has_leaderless && written->sure < sure ? written->sure : (uint32_t)sure;
        written->has_leaderless = true;
        return;
    }
    written->keyspaces |= request->flushes_all ? UINT64_MAX : keyspace_bit(request->destination);
    written->keyspaces |= keyspace != NULL ? keyspace_bit(keyspace->id) : 0;
    written->count = may_span_shards(request) ? WRITTEN_GROUPS_MAX : written->count;
    for (size_t i = 0; i < written->count; i++) {
        if (written->groups[i] == request->group) {
            return;
        }
    }
    if (shard_of(ctx, request) == NULL) {
        written->count = WRITTEN_GROUPS_MAX;
    } else if (written->count < WRITTEN_GROUPS_MAX) {
        written->groups[written->count++] = request->group;
    }
}

struct wait_task {
    struct resp_task base;
    struct front *front;
    struct node_request request;
    keyspace_id keyspace;
    group_id *groups; /* Owned: the shards left to ask. */
    size_t group_count;
    int64_t wanted;
    int64_t least; /* The lowest count of all shards so far. */
    uint64_t until_ms;
    bool is_aof;
    bool is_asking; /* A reply that comes during the submit call is handled after it. */
    bool is_answered;
};

static void free_task(struct wait_task *task)
{
    heap_free(task->groups);
    heap_free(task);
}

static void abandon(struct resp_task *base)
{
    struct wait_task *task = LIST_ITEM(base, struct wait_task, base);
    router_cancel(task->front->node->router, &task->request);
    free_task(task);
}

static void end_wait(struct wait_task *task)
{
    struct buf out = {0};
    if (task->is_aof) {
        resp_print_array(&out, 2);
        resp_print_integer(&out, 1);
    }
    resp_print_integer(&out, task->least);
    resp_task_ended(&task->base, buf_bytes(&out));
    buf_deinit(&out);
    free_task(task);
}

/* Returns how many replicas besides the leader are certain to have any acknowledged write of the
 * shard. */
static int64_t sure_of(const struct front *front, group_id group)
{
    const struct cluster_shard *shard = cluster_map_shard(node_map(front->node->ctx), group);
    return shard != NULL ? (int64_t)(shard->replicas.count / 2) : 0;
}

static void on_answer(struct node_request *request, struct bytes reply);

/* Asks one leader after the other, as long as they answer at once. */
static void advance_wait(struct wait_task *task)
{
    task->is_asking = true;
    while (task->group_count > 0) {
        const group_id group = task->groups[task->group_count - 1];
        const uint64_t now_ms = front_now_ms(task->front);
        const int64_t sure = sure_of(task->front, group);
        if (task->wanted <= sure) {
            task->least = sure < task->least ? sure : task->least;
            task->group_count--;
            continue;
        }
        task->request = (struct node_request){
            .request = {.op = OP_ACKNOWLEDGED, .keyspace = task->keyspace, .a = task->wanted},
            .only_group = group,
            .timeout_ms = task->until_ms > now_ms ? (uint32_t)(task->until_ms - now_ms) : 1,
            .done = on_answer,
            .owner = task};
        task->is_answered = false;
        router_submit(task->front->node->router, &task->request);
        if (!task->is_answered) {
            task->is_asking = false;
            return;
        }
    }
    end_wait(task);
}

static void on_answer(struct node_request *request, struct bytes reply)
{
    struct wait_task *task = request->owner;
    struct reader r = reader_of(reply);
    struct reply_item item = {0};
    (void)reply_read(&r, &item);
    const int64_t sure = sure_of(task->front, task->groups[--task->group_count]);
    /* If the leader does not answer, the certain count still holds. */
    const int64_t have = item.kind == REPLY_INTEGER && item.integer > sure ? item.integer : sure;
    task->least = have < task->least ? have : task->least;
    task->is_answered = true;
    if (!task->is_asking) {
        advance_wait(task);
    }
}

static void run(struct resp_task *base)
{
    advance_wait(LIST_ITEM(base, struct wait_task, base));
}

/* Chooses the shards that this connection has written to, or all shards of their keyspaces if the
 * list is incomplete. Without own writes, WAIT covers other clients' in the selected keyspace. */
static void take_groups(struct wait_task *task, const struct written *written)
{
    const struct cluster_map *map = node_map(task->front->node->ctx);
    const bool is_all =
        written->count == WRITTEN_GROUPS_MAX || (written->count == 0 && !written->has_leaderless);
    const size_t shard_count = is_all && map != NULL ? map->shard_count : 0;
    task->groups = heap_alloc((shard_count + WRITTEN_GROUPS_MAX) * sizeof *task->groups);
    for (size_t i = 0; i < shard_count; i++) {
        const struct cluster_shard *shard = &map->shards[i];
        if (written->count == 0 ? shard->keyspace == task->keyspace
                                : (written->keyspaces & keyspace_bit(shard->keyspace)) != 0 &&
                                      !cluster_shard_is_leaderless(map, shard)) {
            task->groups[task->group_count++] = shard->group;
        }
    }
    for (size_t i = 0; i < written->count && !is_all; i++) {
        task->groups[task->group_count++] = written->groups[i];
    }
    task->least = written->has_leaderless ? (int64_t)written->sure : INT64_MAX;
    if (task->group_count == 0 && !written->has_leaderless) {
        task->least = 0;
    }
}

static struct resp_task *new_wait_task(struct call *call, size_t at, bool is_aof)
{
    int64_t wanted = 0;
    int64_t ms = 0;
    if (!call_integer(call, call->args[at], &wanted) ||
        !call_integer(call, call->args[at + 1], &ms)) {
        return NULL;
    }
    if (ms < 0 || wanted < 0) {
        resp_print_error_format(call->out, "ERR", "%s",
                                ms < 0 ? "timeout is negative" : "value is out of range");
        return NULL;
    }
    struct wait_task *task = heap_alloc(sizeof *task);
    task->base = (struct resp_task){.run = run, .abandon = abandon};
    task->front = call->resp->session->front;
    task->keyspace = call->keyspace->id;
    task->wanted = wanted;
    task->is_aof = is_aof;
    /* A timeout of 0 means forever, which is capped like any other. */
    task->until_ms = front_now_ms(call->resp->session->front) +
                     (uint64_t)(ms == 0 || ms > WAIT_MS_MAX ? WAIT_MS_MAX : ms);
    take_groups(task, &call->resp->written);
    return &task->base;
}

struct resp_task *start_wait(struct call *call)
{
    return new_wait_task(call, 1, false);
}

struct resp_task *start_waitaof(struct call *call)
{
    int64_t local = 0;
    if (!call_integer(call, call->args[1], &local)) {
        return NULL;
    }
    if (local < 0 || local > 1) {
        resp_print_error_format(call->out, "ERR", "value is out of range, must be 0 or 1");
        return NULL;
    }
    return new_wait_task(call, 2, true);
}
