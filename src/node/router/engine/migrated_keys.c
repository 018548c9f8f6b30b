/* Checks, at a Raft shard's leader, whether a request's keys are locked or have left in a reshard,
 * and if so answers with a redirect. */
#include "db/reply.h"
#include "node/context/context.h"
#include "node/links/peers.h"
#include "node/router/engine/raft_engine.h"
#include "node/router/key_stats/key_stats.h"
#include "node/router/request/moved_keys.h"
#include "node/router/request/requests.h"
#include "node/router/request/router_state.h"

bool redirect_if_migrated(struct router *router,
                          struct replica *replica,
                          struct node_request *request)
{
    struct machine *machine = &replica->machine;
    const bool checks_locks = machine->has_locks && request_is_write(request);
    /* Outside a slot migration, requests for moved keys are too rare to check for. But a write's
     * keys must be known to be here before another write may follow it into the log. */
    if ((machine->ownership.tables == NULL && !checks_locks) ||
        (!request_is_write(request) && migration_is_settled(&machine->ownership))) {
        return false;
    }
    /* Applying the request would give the same reply, at the cost of an entry for each try. */
    struct buf reply = {0};
    const bool is_away =
        request_is_well_formed(&request->request, machine->args) &&
        !(checks_locks ? machine_admits : machine_has_keys)(machine, &request->request, &reply);
    if (is_away) {
        request_finish(router, request, buf_bytes(&reply));
    }
    buf_deinit(&reply);
    return is_away;
}

bool redirect_delays_scan(struct router *router,
                          struct replica *replica,
                          struct node_request *request)
{
    const struct slot_ownership *ownership = &replica->machine.ownership;
    if (ownership->tables == NULL || ownership->tables->has_whole_slots ||
        !request_is_about_slots(&request->request)) {
        return false;
    }
    const struct cluster_keyspace *keyspace =
        node_keyspace(router->ctx, key_stats_keyspace_of(router, replica->group));
    if (request->request.op != OP_SCAN && keyspace != NULL && placement_has_prefixes(keyspace)) {
        request_refuse(router, request, ERROR_ERR, SLOTS_ARE_SPLIT);
        return true;
    }
    uint64_t known = router->ctx->view.map->version;
    if (request_is_remote(request)) {
        const struct peer *origin =
            links_peer(router->links, LIST_ITEM(request, struct remote_request, base)->origin);
        known = origin != NULL ? origin->map_version : 0;
    }
    if (known >= migration_job(ownership)) {
        return false;
    }
    struct buf reply = {0};
    reply_redirect(&reply, (struct reply_redirect){.job = migration_job(ownership),
                                                   .passed = ownership->passed});
    request_finish(router, request, buf_bytes(&reply));
    buf_deinit(&reply);
    return true;
}
