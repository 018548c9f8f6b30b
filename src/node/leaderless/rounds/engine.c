/* Implements struct leaderless_ops, the router's interface to leaderless shards. */
#include "core/hlc/hlc.h"
#include "core/leaderless/crdt/crdt.h"
#include "core/leaderless/record.h"
#include "core/leaderless/version.h"
#include "db/inspection.h"
#include "db/machine/versions.h"
#include "node/context/context.h"
#include "node/context/payload.h"
#include "node/leaderless/hints/hints.h"
#include "node/leaderless/private.h"
#include "node/leaderless/rounds/retry.h"
#include "node/leaderless/rounds/rounds.h"
#include "node/leaderless/shards.h"
#include "node/leaderless/storage/crdt_store.h"
#include "node/leaderless/time/time_lead.h"
#include "node/links/peer_message.h"
#include "node/router/read/async_read.h"
#include "node/router/request/requests.h"

#include <inttypes.h>

static void describe_replica(const struct leaderless_replica *replica,
                             const struct leaderless_record *record,
                             struct inspection *out)
{
    const struct version *version = &record->version;
    const bool is_there = version_exists(version);
    struct crdt_view view;
    crdt_store_view(record, 0, &view);
    out->holds = !is_there               ? "nothing"
                 : version->is_tombstone ? "deleted"
                                         : crdt_kind_name(view.kind);
    out->size = record->value.size;
    out->time = version_stamp(version).hlc;
    out->origin = version_stamp(version).origin;
    out->expires_ms =
        leaderless_time_to_real(hlc_to_ms(version->expires), replica->shards->clock.lead_ms);
    const struct vector *applied = &replica->core.applied;
    for (size_t i = 0; i < applied->count; i++) {
        buf_append_format(&out->has, "%s%" PRIu32 ":%" PRIu64, i > 0 ? " " : "",
                          applied->entries[i].origin, hlc_to_ms(applied->entries[i].hlc));
    }
    struct token deps;
    const size_t count = deps_decode(record->deps, &deps) ? deps.exact_count : 0;
    for (size_t i = 0; i < count; i++) {
        const struct token_exact *exact = &deps.exact[i];
        buf_append_format(&out->after, "%s%" PRIu32 "/%" PRIu32 ":%" PRIu64, i > 0 ? " " : "",
                          exact->shard, exact->dot.origin, hlc_to_ms(exact->dot.hlc));
    }
}

static void inspect(void *state, struct route *route, struct node_request *request)
{
    struct leaderless_shards *shards = state;
    struct leaderless_replica *replica = route->leaderless;
    struct stored_version stored;
    const int err = stored_read(&replica->machine, request->request.args[0], &stored);
    if (err != Q_OK) {
        request_fail(shards->router, request, ERROR_ERR, "storage: %s", err_text(err));
        node_check_read(shards->ctx, err);
        return;
    }
    struct inspection inspection = {0};
    struct buf reply = {0};
    describe_replica(replica, &stored.record, &inspection);
    inspection_print(&inspection, &reply);
    inspection_deinit(&inspection);
    stored_release(&replica->machine, &stored);
    request_finish(shards->router, request, buf_bytes(&reply));
    buf_deinit(&reply);
}

static void take(void *state, struct route *route, struct node_request *request)
{
    struct leaderless_shards *shards = state;
    if (!async_read_awaits_key(shards->router, request)) {
        rounds_take(shards, route->leaderless, request);
    }
}

static enum local_replica local_replica(const struct route *route)
{
    if (route->leaderless == NULL) {
        return LOCAL_REPLICA_NONE;
    }
    return !leaderless_has_state(route->leaderless) ? LOCAL_REPLICA_FILLING : LOCAL_REPLICA_WHOLE;
}

/* A leaderless shard serves all levels in `take`. */
static bool try_local_read(void *state, struct route *route, struct node_request *request)
{
    (void)state;
    (void)route;
    (void)request;
    return false;
}

static hlc_time stable_time(const struct leaderless_shards *shards)
{
    return shards->stable.time;
}

const struct leaderless_ops LEADERLESS_OPS = {
    .engine = {.take = take,
               .try_local_read = try_local_read,
               .local_replica = local_replica,
               .inspect = inspect},
    .submit_with_retry = retry_submit,
    .expire = round_expire,
    .drop = round_drop,
    .take_hinted_reply = hints_take_reply,
    .stable_time = stable_time,
};
