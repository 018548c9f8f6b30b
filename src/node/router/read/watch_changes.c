/* Serves change feeds from the recent changes that replicas of either engine remember. */
#include "node/router/read/watch_changes.h"

#include "node/context/change_page.h"
#include "node/context/context.h"
#include "node/groups/changes.h"
#include "node/groups/groups.h"
#include "node/links/peers.h"
#include "node/raft/apply/recent_messages.h"
#include "node/raft/replica.h"
#include "node/router/request/requests.h"
#include "node/router/request/router_state.h"

static uint64_t silence_max_ms(const struct node_context *ctx)
{
    return (uint64_t)2 * ctx->options.election_max_ms;
}

/* A quiesced group has no heartbeats, but forgets its leader when that node falls silent. */
static bool follows_leader(const struct replica *replica)
{
    return replica->raft.leader != NODE_NONE &&
           (replica->raft.quiet || replica_age_ms(replica) <= silence_max_ms(replica->ctx));
}

static bool reaches_default_level(const struct router *router, const struct cluster_shard *shard)
{
    const struct cluster_keyspace *keyspace =
        cluster_map_keyspace(router->ctx->view.map, shard->keyspace);
    /* Only the replicas of a shard hear from each other while it is idle. */
    const bool expects_messages = cluster_members_have(&shard->replicas, router->ctx->self);
    size_t count = 0;
    for (size_t i = 0; i < shard->replicas.count; i++) {
        const node_id id = shard->replicas.nodes[i];
        const struct peer *peer = links_peer(router->links, id);
        const bool is_silent =
            expects_messages && links_silent_ms(router->links, id) > silence_max_ms(router->ctx);
        count += id == router->ctx->self || (peer != NULL && peer->connected && !is_silent);
    }
    const bool needs_majority =
        keyspace->level == CLUSTER_LEVEL_QUORUM || keyspace->level == CLUSTER_LEVEL_ALL;
    return !needs_majority || 2 * count > shard->replicas.count;
}

enum shard_contact node_shard_contact(const struct router *router, group_id group)
{
    const struct cluster_shard *shard = cluster_map_shard(router->ctx->view.map, group);
    if (shard != NULL && group_is_leaderless(router->groups, group)) {
        return reaches_default_level(router, shard) ? SHARD_IN_CONTACT : SHARD_CUT_OFF;
    }
    const struct replica *replica = groups_replica(router->groups, group);
    return replica != NULL && follows_leader(replica) ? SHARD_IN_CONTACT : SHARD_UNCERTAIN;
}

bool changes_need_leader(const struct replica *replica, const struct node_request *request)
{
    return request->request.op == OP_CHANGES && request->request.b == CHANGES_WAIT &&
           !follows_leader(replica);
}

static void answer_page(struct router *router,
                        struct node_request *request,
                        const struct change_page *page)
{
    struct buf reply = {0};
    change_page_print(page, &reply);
    request_finish(router, request, buf_bytes(&reply));
    buf_deinit(&reply);
}

/* A client that is told of a write must find it in a later read, whichever replica answers. */
static void add_dependencies(const struct router *router,
                             struct node_request *request,
                             struct bytes events)
{
    struct token told = {.map_version = router->ctx->view.map->version};
    struct reader r = reader_of(events);
    struct change_event event;
    while (change_event_read(&r, &event)) {
        token_need(&told, request->group, event.version);
    }
    token_drop_stable(&told, router->leaderless->stable_time(router->leaderless_shards));
    token_merge(request->token, &told);
}

static void answer_messages(struct router *router,
                            struct replica *replica,
                            struct node_request *request)
{
    struct buf reply = {0};
    recent_messages_print(replica, (hlc_time)request->request.a, &reply);
    request_finish(router, request, buf_bytes(&reply));
    buf_deinit(&reply);
}

void changes_read(struct router *router,
                  struct replica *replica,
                  struct node_request *request,
                  const struct request *asked)
{
    struct changes *changes = &replica->changes;
    const raft_index applied = replica->machine.meta.applied_index;
    changes_skip_to(replica->groups, changes, applied);
    const bool wants_messages = (asked->flags & CHANGES_AS_MESSAGES) != 0;
    const bool has_news = wants_messages ? recent_messages_have_news(replica, (hlc_time)asked->a)
                                         : (raft_index)asked->a <= applied;
    if (!has_news && asked->b == CHANGES_WAIT) {
        /* Also waits if the cursor is from a replica that is ahead. */
        request->due_ms = 0;
        request_wait(request, REQUEST_DUE, &replica->requests->due_reads);
    } else if (wants_messages) {
        answer_messages(router, replica, request);
    } else {
        changes_answer(router, changes, request, asked);
    }
}

void changes_answer(struct router *router,
                    const struct changes *changes,
                    struct node_request *request,
                    const struct request *asked)
{
    struct buf events = {0};
    const struct change_page found = changes_page(changes, asked, &events);
    if (request->token != NULL && changes->source.node != NODE_NONE) {
        add_dependencies(router, request, found.events);
    }
    answer_page(router, request, &found);
    buf_deinit(&events);
}

void changes_answer_nothing(struct router *router, struct node_request *request)
{
    struct replica *replica = groups_replica(router->groups, request->group);
    if (replica != NULL && (request->request.flags & CHANGES_AS_MESSAGES) != 0) {
        answer_messages(router, replica, request); /* Lets the reader advance past other entries. */
        return;
    }
    const struct change_page nothing = {0};
    answer_page(router, request, &nothing);
}
