#include "node/control/health/probe.h"

#include "base/os/heap.h"
#include "db/reply.h"
#include "node/context/context.h"
#include "node/control/health/availability.h"
#include "node/control/health/reachability.h"
#include "node/control/state.h"
#include "node/router/dispatch/dispatch.h"
#include "node/router/request/requests.h"

/* A probe uses at most 1/WINDOW_SHARE of the requests that may be in flight. */
#define WINDOW_SHARE 4

struct shard_read {
    struct node_request request;
    group_id group;
};

struct probe_run {
    struct control *control;
    struct node_probe *probe;
    struct shard_read *reads; /* Owned; has room for one more read, of the cluster map. */
    size_t read_count;
    size_t next; /* The first read that is not submitted yet. */
    size_t open_count;
    uint64_t deadline_ms;
    bool is_submitting;
    bool needs_map;     /* A shard was skipped or has not answered, and the map is not asked yet. */
    struct buf failure; /* Empty while the probe can pass. */
};

static uint64_t clock_ms(const struct node_context *ctx)
{
    return ctx->env->monotonic_ms(ctx->env->context);
}

static void run_free(struct probe_run *run)
{
    run->probe->run = NULL;
    buf_deinit(&run->failure);
    heap_free(run->reads);
    heap_free(run);
}

/* ---- judging ---- */

/* The number of replicas that the empty read needs. */
static size_t replicas_needed(const struct probe_run *run, const struct cluster_shard *shard)
{
    const struct cluster_map *map = run->control->ctx->view.map;
    const bool needs_one =
        run->probe->level == LEVEL_LOCAL ||
        (run->probe->keyspace == KEYSPACE_NONE && cluster_shard_is_leaderless(map, shard));
    return needs_one ? 1 : shard_replicas_needed(map, shard);
}

/* Returns a replica that only other nodes reach, if the shard has enough replicas counting it; else
 * NODE_NONE. */
static node_id find_unreached(const struct probe_run *run, const struct cluster_shard *shard)
{
    node_id unreached = NODE_NONE;
    size_t running = 0;
    for (size_t i = 0; i < shard->replicas.count; i++) {
        const node_id id = shard->replicas.nodes[i];
        const bool is_unreached = node_is_reached_by_others_only(run->control, id);
        unreached = is_unreached ? id : unreached;
        running +=
            is_unreached || node_is_up(run->control, id) || node_is_cut_off(run->control, id);
    }
    return running >= replicas_needed(run, shard) ? unreached : NODE_NONE;
}

static void classify_error(struct probe_run *run,
                           const struct node_request *read,
                           struct bytes reply)
{
    const struct cluster_shard *shard = cluster_map_shard(run->control->ctx->view.map, read->group);
    if (shard == NULL || buf_size(&run->failure) > 0) {
        return; /* The shard has been dropped or resharded, or the probe has already failed. */
    }
    const struct bytes error = reply_error_text(reply);
    const bool is_own = read->forwarded_to == NODE_NONE && read->error != ERROR_CLUSTERDOWN;
    if (run->probe->keyspace != KEYSPACE_NONE || read->group == CLUSTER_GROUP_ROOT || is_own) {
        buf_append(&run->failure, error);
        return;
    }
    const node_id unreached = find_unreached(run, shard);
    if (unreached != NODE_NONE) {
        buf_append(&run->failure, error);
        buf_append_format(&run->failure, " (shard %u: only other nodes reach node %u)",
                          shard->group, unreached);
    }
    run->needs_map = true;
}

/* ---- reading ---- */

static void advance_probe(struct probe_run *run);

static void on_read(struct node_request *request, struct bytes reply)
{
    struct probe_run *run = request->owner;
    if (reply.size > 0 && reply.data[0] == REPLY_ERROR) {
        classify_error(run, request, reply);
    }
    run->open_count--;
    if (!run->is_submitting) {
        advance_probe(run);
    }
}

static void submit_reads(struct probe_run *run)
{
    const size_t window = run->control->ctx->options.parked_max / WINDOW_SHARE;
    const uint64_t now_ms = clock_ms(run->control->ctx);
    run->is_submitting = true;
    while (run->next < run->read_count && buf_size(&run->failure) == 0 &&
           (run->open_count < window || run->open_count == 0)) {
        struct shard_read *read = &run->reads[run->next++];
        const struct cluster_shard *shard =
            cluster_map_shard(run->control->ctx->view.map, read->group);
        if (shard == NULL) {
            continue;
        }
        const bool is_map = read->group == CLUSTER_GROUP_ROOT;
        read->request = (struct node_request){
            .request = {.op = is_map ? OP_MAP_VERSION : OP_NOTHING,
                        .level = is_map ? LEVEL_LINEARIZABLE : run->probe->level},
            .timeout_ms = run->deadline_ms > now_ms ? (uint32_t)(run->deadline_ms - now_ms) : 1,
            .done = on_read,
            .owner = run,
        };
        run->open_count++;
        request_submit(run->control->router, &read->request, read->group);
    }
    run->is_submitting = false;
}

static void advance_probe(struct probe_run *run)
{
    submit_reads(run);
    if (run->open_count == 0 && run->needs_map) {
        run->needs_map = false;
        run->reads[run->read_count++].group = CLUSTER_GROUP_ROOT;
        run->deadline_ms = clock_ms(run->control->ctx) + PROBE_TIMEOUT_MS / 2;
        submit_reads(run);
    }
    if (run->open_count > 0) {
        return;
    }
    struct node_probe *probe = run->probe;
    struct buf failure = run->failure;
    run->failure = (struct buf){0};
    run_free(run);
    probe->done(probe, buf_bytes(&failure));
    buf_deinit(&failure);
}

/* ---- planning ---- */

static void plan_for_node(struct probe_run *run, const struct cluster_shard *shard)
{
    if (shard_replicas_running(run->control, shard) >= replicas_needed(run, shard) ||
        find_unreached(run, shard) != NODE_NONE) {
        run->reads[run->read_count++].group = shard->group;
    } else {
        run->needs_map = true;
    }
}

/* One replica answers the empty read of a leaderless shard, so the others are counted here. */
static void plan_for_keyspace(struct probe_run *run, const struct cluster_shard *shard)
{
    const size_t running = shard_replicas_running(run->control, shard);
    const size_t needed = replicas_needed(run, shard);
    if (running >= needed || !cluster_shard_is_leaderless(run->control->ctx->view.map, shard)) {
        run->reads[run->read_count++].group = shard->group;
    } else if (buf_size(&run->failure) == 0) {
        buf_append_format(&run->failure,
                          "NOREPLICAS shard %u has %zu running replicas and needs %zu",
                          shard->group, running, needed);
    }
}

void node_probe_start(struct control *control, struct node_probe *probe)
{
    const struct cluster_map *map = control->ctx->view.map;
    const bool is_of_node = probe->keyspace == KEYSPACE_NONE;
    struct probe_run *run = heap_alloc(sizeof *run);
    run->control = control;
    run->probe = probe;
    run->reads = heap_alloc((map->shard_count + 1) * sizeof *run->reads);
    run->deadline_ms =
        clock_ms(control->ctx) + (is_of_node ? PROBE_TIMEOUT_MS / 2 : PROBE_TIMEOUT_MS);
    probe->run = run;
    for (size_t i = 0; i < map->shard_count; i++) {
        const struct cluster_shard *shard = &map->shards[i];
        if (is_of_node && cluster_map_keyspace(map, shard->keyspace)->succeeds == KEYSPACE_NONE) {
            plan_for_node(run, shard);
        } else if (shard->keyspace == probe->keyspace) {
            plan_for_keyspace(run, shard);
        }
    }
    advance_probe(run);
}

void node_probe_cancel(struct control *control, struct node_probe *probe)
{
    struct probe_run *run = probe->run;
    for (size_t i = 0; i < run->next; i++) {
        router_cancel(control->router, &run->reads[i].request);
    }
    run_free(run);
}
