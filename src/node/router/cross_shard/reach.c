/* Finds the keyspaces and shards that a transaction across shards reaches.
 *
 * Locks and decisions name only shards, so one transaction may span keyspaces: MOVE and COPY write
 * one key of their *destination*, and FLUSHALL locks every shard of every database.
 */
#include "db/keys/slot_set.h"
#include "node/router/cross_shard/coordination.h"

/* A transaction gets more time, and keeps its locks for longer, for each so many keys. */
#define KEYS_PER_EXTENSION 100000
#define EXTENSION_MS       5000

static bool is_open(struct coordination *transaction, keyspace_id id)
{
    const struct cross_shard_host *host = transaction->coordinator->host;
    if (host->keyspace(host->context, id) == NULL) {
        coordination_fail(transaction, "ERR", "the keyspace was dropped");
        return false;
    }
    return !transaction->order.is_guarded ||
           !host->is_closed(host->context, id, &transaction->error);
}

bool reach_is_open(struct coordination *transaction)
{
    const struct transaction_order *order = &transaction->order;
    /* FLUSHALL needs database 0 for its decision. */
    return is_open(transaction, order->keyspace) &&
           (!order->flushes_all || is_open(transaction, KEYSPACE_NONE)) &&
           (order->destination == KEYSPACE_NONE || is_open(transaction, order->destination));
}

/* Iterates over the keyspaces whose shards are locked as a whole, the request's own first. Start
 * with `id` = that keyspace and *at = 0. Returns false when there are no more. */
static bool next_keyspace(const struct coordination *transaction, size_t *at, keyspace_id *id)
{
    const struct cross_shard_host *host = transaction->coordinator->host;
    do {
        *id =
            transaction->order.flushes_all ? host->next_database(host->context, at) : KEYSPACE_NONE;
    } while (*id != KEYSPACE_NONE && *id == transaction->order.keyspace);
    return *id != KEYSPACE_NONE;
}

bool reach_is_resharded(const struct coordination *transaction)
{
    const struct cross_shard_host *host = transaction->coordinator->host;
    keyspace_id id = transaction->order.keyspace;
    size_t at = 0;
    for (bool has_more = transaction->head.scope == LOCK_SHARD; has_more;
         has_more = next_keyspace(transaction, &at, &id)) {
        if (host->keyspace(host->context, id)->next_count > 0) {
            return true;
        }
    }
    return false;
}

static void add_shards_of(struct coordination *transaction, keyspace_id id)
{
    const struct cross_shard_host *host = transaction->coordinator->host;
    const struct slot_set *slots = transaction->order.slots;
    const struct placement *placement = slots != NULL ? host->placement(host->context, id) : NULL;
    group_id group = 0;
    for (size_t at = 0; host->next_shard(host->context, id, &at, &group);) {
        struct workspace_shard *shard = workspace_shard_of(&transaction->workspace, group);
        shard->is_hidden = slots != NULL && !slot_set_counts_shard(slots, placement, group);
        shard->is_foreign = id != transaction->order.keyspace;
        /* The decision must outlive a drop of any database, and database 0 cannot be dropped. */
        if (transaction->order.flushes_all && host->keyspace(host->context, id)->number == 0 &&
            transaction->workspace.shards[0]->is_foreign != shard->is_foreign) {
            workspace_make_home(&transaction->workspace, shard);
        }
    }
}

static void add_all_shards(struct coordination *transaction)
{
    const struct cross_shard_host *host = transaction->coordinator->host;
    struct workspace *workspace = &transaction->workspace;
    keyspace_id id = transaction->order.keyspace;
    workspace->has_all_shards = true;
    workspace->slots = transaction->order.slots;
    workspace->splits_slots =
        workspace->slots != NULL && placement_has_prefixes(host->keyspace(host->context, id));
    size_t at = 0;
    do {
        add_shards_of(transaction, id);
    } while (next_keyspace(transaction, &at, &id));
}

static void add_destination(struct coordination *transaction)
{
    const struct cross_shard_host *host = transaction->coordinator->host;
    const keyspace_id id = transaction->order.destination;
    struct workspace *workspace = &transaction->workspace;
    const uint64_t limit = host->keyspace(host->context, id)->value_size_max;
    const bool is_lower =
        limit < host->keyspace(host->context, transaction->order.keyspace)->value_size_max;
    const struct bytes key = workspace_destination_name(workspace);
    workspace->destination.keyspace = id;
    workspace->destination.value_size_max = is_lower ? limit : 0;
    workspace_add_destination(workspace, key, host->locate(host->context, id, key));
}

void reach_fill_workspace(struct coordination *transaction)
{
    struct workspace *workspace = &transaction->workspace;
    if (transaction->order.destination != KEYSPACE_NONE) {
        add_destination(transaction);
    }
    if (transaction->head.scope != LOCK_WRITES) {
        workspace_init(workspace);
    }
    if (transaction->head.scope != LOCK_KEYS) {
        add_all_shards(transaction);
    }
    if (transaction->attempt_count == 0) {
        const uint32_t extensions = (uint32_t)(workspace->key_count / KEYS_PER_EXTENSION);
        transaction->order.deadline_ms += (uint64_t)extensions * EXTENSION_MS;
        transaction->head.patience_ms += extensions * transaction->coordinator->host->patience_ms;
    }
}
