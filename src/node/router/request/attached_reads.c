#include "node/router/request/attached_reads.h"

#include "base/inline.h"
#include "base/mark.h"
#include "db/cross_shard/locks.h"
#include "db/transaction.h"
#include "node/context/context.h"
#include "node/groups/groups.h"
#include "node/links/peers.h"
#include "node/router/request/origin.h"
#include "node/router/request/router_state.h"

void attached_reads_init(struct router *router)
{
    list_init(&router->attached.all);
    router->attached.by_entry.buckets_min = REQUEST_BUCKETS_MIN;
}

void attached_reads_deinit(struct router *router)
{
    hash_table_deinit(&router->attached.by_entry);
}

/* ---- when reads may be attached ---- */

bool attached_reads_accept(const struct node_request *read)
{
    const enum op op = read->request.op;
    return read->state == REQUEST_HELD && !op_has(op, COMMAND_WRITE | COMMAND_MAY_HAVE_SCRIPT) &&
           transaction_takes(op) && !read->is_part &&
           (read->request.level == LEVEL_DEFAULT || read->request.level == LEVEL_LINEARIZABLE);
}

/* Whether the shard keeps its keys and its replicas, and no transaction locks its keys, as far as
 * this node knows. */
static bool is_settled(const struct replica *replica)
{
    const struct cluster_map *map = replica->ctx->view.map;
    const struct cluster_shard *shard = cluster_map_shard(map, replica->group);
    return shard != NULL && !cluster_shard_is_moving(shard) &&
           !locks_may_exist(&replica->machine) &&
           !keyspace_has_several_shards(cluster_map_keyspace(map, shard->keyspace)) &&
           migration_job(&replica->machine.ownership) <= map->version;
}

Q_NOINLINE bool attached_reads_fit(const struct router *router, const struct node_request *write)
{
    const struct replica *replica = groups_replica(router->groups, write->group);
    /* The write must have exactly one entry: a script may have none, a repeated write several. */
    const bool has_one_entry = !op_has(write->request.op, COMMAND_MAY_HAVE_SCRIPT) &&
                               write->request.request_id.size == 0 && write->turned_away == 0;
    /* If an error halts the pipeline, a failed read must stop the write, so the read cannot be
     * attached. */
    if (!has_one_entry || write->pipeline->on_error != ON_ERROR_CONTINUE || replica == NULL ||
        !replica_is_running(replica) || replica->quarantine.is_up || !is_settled(replica)) {
        return false;
    }
    /* A long attached read keeps its snapshot while it waits. So while snapshots fill the memory,
     * writes wait for the reads before them. */
    if (router->long_run_count > 0 && engine_is_full_of_snapshots(router->ctx->engine)) {
        Q_MARK(ATTACHING_AWAITS_SNAPSHOTS);
        return false;
    }
    if (replica->raft.role == RAFT_LEADER) {
        return request_keys_stay(replica);
    }
    /* A leader that is reached only through a relay does not replicate to this node. */
    const struct peer *leader = links_peer(router->links, replica->raft.leader);
    return request_has_origin(write) && leader != NULL && leader->router->path.via == NODE_NONE &&
           replica_age_ms(replica) < router->ctx->options.election_min_ms;
}

bool attached_reads_reach(const struct replica *leader, node_id origin)
{
    const struct raft_progress *progress = raft_progress_of(&leader->raft, origin);
    return request_keys_stay(leader) && is_settled(leader) && progress != NULL &&
           progress->state == RAFT_REPLICATE;
}

/* ---- attaching ---- */

bool attached_reads_add(struct router *router, struct node_request *write)
{
    struct node_request *read = write;
    while (read->order.previous != NULL && attached_reads_accept(read->order.previous)) {
        read = read->order.previous;
    }
    const struct node_request *first = read;
    const bool is_proposed = write->state == REQUEST_PROPOSED;
    for (; read != write; read = read->order.next) {
        request_wait(read, REQUEST_ATTACHED, &router->attached.all);
        read->order.carrier = write->id;
        read->term = is_proposed ? write->term : TERM_OF_FORWARD;
        read->index = is_proposed ? write->index : write->request.origin.sequence;
    }
    /* Backwards, because the table finds the newest entry first. */
    while (read != first) {
        read = read->order.previous;
        hash_link_add(&router->attached.by_entry, &read->id_link, read->index);
    }
    return first != write;
}

struct node_request *attached_reads_release(struct router *router, const struct node_request *write)
{
    struct node_request *first = NULL;
    for (struct node_request *read = write->order.previous;
         read != NULL && read->state == REQUEST_ATTACHED && read->order.carrier == write->id;
         read = read->order.previous) {
        Q_MARK(ATTACHED_READ_RELEASED);
        request_unlink_state(router, read);
        request_move(read, REQUEST_HELD);
        read->order.carrier = 0;
        read->order.is_stale = false;
        read->term = 0;
        read->index = 0;
        first = read;
    }
    return first;
}

/* ---- failing ---- */

void attached_reads_refuse(struct router *router, struct node_request *read)
{
    request_refuse(router, read, ERROR_TRYAGAIN, ATTACHED_READ_LOST_TEXT);
}

void attached_reads_fail(struct router *router, struct replica *replica)
{
    struct list *all = &router->attached.all;
    struct list lost;
    list_init(&lost);
    for (struct list *link = all->next; link != all;) {
        struct node_request *read = LIST_ITEM(link, struct node_request, link);
        link = link->next;
        if (read->group == replica->group) {
            list_remove(&read->link);
            list_append(&lost, &read->link);
        }
    }
    while (!list_is_empty(&lost)) {
        attached_reads_refuse(router, LIST_ITEM(lost.next, struct node_request, link));
    }
}
