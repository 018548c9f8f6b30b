/* Implements causal consistency in Raft shards, by the causal tokens that record what a client has
 * seen (docs/decisions/0027).
 *
 * A shard's time is the timestamp of its last applied entry. A replica that has reached the time in
 * a token has everything that the client has seen of the shard, and answers itself. Other replicas
 * ask the leader.
 *
 * A reshard breaks that rule: a lagging replica may have an old value of a key that has left and
 * come back. So a replica answers only if a leader has told it the shard's time since the reshard.
 */
#include "node/router/request/causality.h"

#include "base/mark.h"
#include "node/context/context.h"
#include "node/groups/groups.h"
#include "node/raft/replica.h"
#include "node/router/request/requests.h"
#include "node/router/request/router_state.h"

static const struct cluster_keyspace *keyspace_of(const struct node_context *ctx, group_id group)
{
    const struct cluster_map *map = ctx->view.map;
    const struct cluster_shard *shard = cluster_map_shard(map, group);
    return shard != NULL ? cluster_map_keyspace(map, shard->keyspace) : NULL;
}

static bool is_causal_read(const struct node_request *request)
{
    return request->request.level == LEVEL_CAUSAL && !request_is_write(request);
}

/* ---- writes ---- */

struct bytes causality_to_send(const struct router *router,
                               const struct node_request *request,
                               uint8_t memory[TOKEN_SIZE_MAX])
{
    const struct token *of = request->token;
    if (of == NULL) {
        return request->request.token;
    }
    if (!of->is_bound && of->seen == 0) {
        return bytes_of(memory, 0); /* For a leaderless shard, request_enter sets is_bound. */
    }
    struct writer w = writer_of(memory, TOKEN_SIZE_MAX);
    if (group_is_leaderless(router->groups, request->group)) {
        /* With a local replica a forward is rare, and forward_send then adds the token. */
        if (groups_leaderless(router->groups, request->group) == NULL) {
            token_encode(of, &w);
        }
    } else if (request_is_write(request)) {
        const hlc_time stable = router->leaderless->stable_time(router->leaderless_shards);
        struct token dependencies = *of;
        token_drop_stable(&dependencies, stable);
        token_drop_raft(&dependencies, of->is_bound ? request->group : TOKEN_ALL_SHARDS);
        if (token_is_kept(&dependencies, stable)) {
            token_encode(&dependencies, &w);
        }
    }
    return bytes_of(memory, writer_size(&w));
}

/* ---- answers ---- */

void causality_show(struct router *router, struct node_request *request)
{
    const struct replica *replica = groups_replica(router->groups, request->group);
    if (replica == NULL || replica_is_installing(replica)) {
        return;
    }
    const struct machine *machine = &replica->machine;
    const uint64_t job = migration_job(&machine->ownership);
    struct token *token = request->token;
    if (machine->dependencies != NULL) {
        struct token dependencies = *machine->dependencies;
        token_drop_stable(&dependencies,
                          router->leaderless->stable_time(router->leaderless_shards));
        token_merge(token, &dependencies);
        Q_MARK(CAUSALITY_PAST_SHOWN);
    }
    /* A node needs a map with this reshard to find the keys. */
    token->map_version = job > token->map_version ? job : token->map_version;
    token_need(token, request->group, (struct dot){machine->meta.shard_time, ORIGIN_RAFT});
}

/* ---- reads ---- */

bool causality_is_here(const struct replica *replica, const struct node_request *request)
{
    const struct node_context *ctx = replica->ctx;
    if (!is_causal_read(request) || request_is_remote(request) || request->turned_away > 0 ||
        !replica_is_usable(replica) || replica_is_filling(replica)) {
        return false;
    }
    const struct cluster_keyspace *keyspace = keyspace_of(ctx, replica->group);
    const struct token *token = request->token;
    if (keyspace == NULL || keyspace->next_count > 0 ||
        (token != NULL && token->map_version > ctx->view.map->version)) {
        return false;
    }
    const bool is_confirmed = replica->requests->confirmed_for == keyspace->changed;
    if (!is_confirmed && keyspace->changed != keyspace->created) {
        Q_MARK(CAUSALITY_UNCONFIRMED);
        return false;
    }
    const hlc_time seen = token != NULL ? token_raft_time(token, replica->group) : 0;
    const hlc_time since = is_confirmed ? replica->requests->confirmed_time : 0;
    const hlc_time time = replica->machine.meta.shard_time;
    const bool has_all = time >= seen && time >= since;
    Q_MARK_IF(CAUSALITY_BEHIND, !has_all);
    Q_MARK_IF(CAUSALITY_ON_FOLLOWER, has_all && replica->raft.role != RAFT_LEADER);
    return has_all;
}

void causality_ask_leader(const struct node_context *ctx, struct node_request *request)
{
    const struct cluster_keyspace *keyspace =
        is_causal_read(request) ? keyspace_of(ctx, request->group) : NULL;
    request->of_request.confirms =
        keyspace != NULL && keyspace->next_count == 0 ? keyspace->changed : 0;
}

void causality_confirmed(struct router *router, const struct node_request *request, hlc_time time)
{
    struct replica *replica =
        request->of_request.confirms > 0 ? groups_replica(router->groups, request->group) : NULL;
    if (replica != NULL && request->of_request.confirms > replica->requests->confirmed_for) {
        replica->requests->confirmed_for = request->of_request.confirms;
        replica->requests->confirmed_time = time;
    }
}
