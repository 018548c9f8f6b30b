/* The host of a script's evaluation: what the script may ask of the node that runs it. */
#include "node/router/scripts/script_host.h"

#include "base/os/heap.h"
#include "base/os/log.h"
#include "db/script/evaluate.h"
#include "db/transaction.h"
#include "node/context/context.h"
#include "node/links/broadcast.h"
#include "node/links/upgrade.h"
#include "node/raft/apply/memory_limits.h"
#include "node/raft/apply/speculation.h"
#include "node/raft/eviction/write_gate.h"
#include "node/router/request/router_state.h"

#define LOG_TEXT_MAX ((size_t)512)

static bool are_together(void *context, struct bytes key, struct bytes other)
{
    const struct script_context *asking = context;
    const struct node_context *ctx = asking->router->ctx;
    return asking->keyspace != KEYSPACE_NONE &&
           (!keyspace_has_slot_rule(node_keyspace(ctx, asking->keyspace)) ||
            node_point_of_key(ctx, asking->keyspace, key) ==
                node_point_of_key(ctx, asking->keyspace, other));
}

static bool is_in_shard(void *context, struct bytes key)
{
    const struct script_context *asking = context;
    return node_group_of_key(asking->router->ctx, asking->keyspace, key) == asking->replica->group;
}

/* Whether a WATCH on an absent key has failed. Changes by applied entries are in the replica's
 * recent changes, and the others in the speculation. If the recent changes do not reach back far
 * enough, the watch fails. */
static bool has_watch_failed(void *context, const struct request *exec)
{
    const struct script_context *asking = context;
    const struct replica *replica = asking->replica;
    struct absent_key *keys = heap_alloc_raw(((size_t)exec->a + 1) * sizeof *keys);
    size_t count = 0;
    bool has_failed = false;
    for (size_t i = 0; i < (size_t)exec->a && !has_failed; i++) {
        const struct watched watched = transaction_watched(exec, i);
        raft_index since = 0;
        if (version_is_absent_since(watched.version)) {
            has_failed = !absent_since_read(watched.version, replica->group, &since) ||
                         speculation_has_changed(asking->speculation, watched.key, since);
            keys[count++] = (struct absent_key){watched.key, since};
        }
    }
    has_failed = has_failed || changes_may_have_touched(replica, keys, count);
    heap_free(keys);
    return has_failed;
}

static void ask_audience(void *context, struct bytes question, struct buf *reply)
{
    const struct script_context *asking = context;
    const struct links *links = asking->router->links;
    links_ask_receiver(links, question, reply);
}

void script_log_line(void *context, int level, struct bytes text)
{
    struct script_context *asking = context;
    if (asking != NULL && ++asking->line_count <= asking->lines_to_skip) {
        return;
    }
    char line[LOG_TEXT_MAX];
    const size_t size = text.size < sizeof line ? text.size : sizeof line;
    for (size_t i = 0; i < size; i++) {
        const uint8_t c = text.data[i];
        line[i] = (char)(c < ' ' || c > '~' || c == '"' || c == '\\' ? '?' : c);
    }
    if (level == SCRIPT_LOG_WARNING) {
        log_event(LOG_WARN, "script_log", "text=\"%.*s\"", (int)size, line);
    } else if (level == SCRIPT_LOG_NOTICE) {
        log_event(LOG_INFO, "script_log", "text=\"%.*s\"", (int)size, line);
    } else {
        log_event(LOG_DEBUG, "script_log", "text=\"%.*s\"", (int)size, line);
    }
}

/* The parts of a host that do not depend on a shard. `keyspace` may be NULL. */
static struct evaluation_host host_in(struct script_context *asking,
                                      const struct cluster_keyspace *keyspace)
{
    const struct node_context *ctx = asking->router->ctx;
    asking->keyspace = KEYSPACE_NONE;
    struct evaluation_host host = {.find_text = script_find_text,
                                   .ask_audience = ask_audience,
                                   .log = script_log_line,
                                   .context = asking,
                                   .cluster_version = node_cluster_version(ctx),
                                   .has_several_shards = true,
                                   .bitmap_size_max = ctx->options.bitmap_size_max,
                                   .value_size_max = ctx->options.value_size_max};
    if (keyspace != NULL && view_placement(&ctx->view, keyspace->id) != NULL) {
        asking->keyspace = keyspace->id;
        host.keyspace = keyspace;
        host.is_out_of_memory = keyspace->eviction != EVICTION_NONE &&
                                write_gate_is_out_of_memory(asking->router->groups, keyspace->id);
        host.is_only_database = node_keyspace_count(ctx) == 1;
        host.has_several_shards = keyspace_has_several_shards(keyspace);
        if (keyspace->value_size_max < host.value_size_max) {
            host.value_size_max = keyspace->value_size_max;
        }
    }
    host.has_legacy_numbers = keyspace != NULL && keyspace->has_legacy_numbers;
    return host;
}

struct evaluation_host script_host_of(struct script_context *asking, const struct request *request)
{
    const struct node_context *ctx = asking->router->ctx;
    if (asking->replica == NULL) {
        return host_in(asking, node_keyspace(ctx, asking->keyspace));
    }
    const struct cluster_shard *shard = cluster_map_shard(ctx->view.map, asking->replica->group);
    const struct cluster_keyspace *keyspace =
        shard != NULL ? cluster_map_keyspace(ctx->view.map, shard->keyspace) : NULL;
    if (keyspace != NULL && keyspace->succeeds != KEYSPACE_NONE) {
        keyspace = cluster_map_keyspace(ctx->view.map, keyspace->succeeds);
    }
    struct evaluation_host host = host_in(asking, keyspace);
    host.has_watch_failed = has_watch_failed;
    host.memory_max = op_writes(request->op)
                          ? memory_limit_of_shard(asking->router->groups, asking->replica->group)
                          : 0;
    host.term = asking->replica->raft.hard.term;
    const bool may_span = host.keyspace != NULL && !host.keyspace->refuses_cross_shard;
    if (host.has_several_shards) {
        host.is_in_shard = may_span ? is_in_shard : NULL;
        host.are_together = may_span ? NULL : are_together;
    }
    return host;
}
