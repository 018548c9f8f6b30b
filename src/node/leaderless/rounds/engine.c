/* The leaderless engine as the router sees it (struct leaderless_ops). */
#include "base/check.h"
#include "core/hlc/hlc.h"
#include "core/leaderless/cells.h"
#include "core/leaderless/record.h"
#include "core/leaderless/version.h"
#include "db/inspection.h"
#include "db/machine/versions.h"
#include "node/context/context.h"
#include "node/context/payload.h"
#include "node/leaderless/copies.h"
#include "node/leaderless/copy_time.h"
#include "node/leaderless/hints/hints.h"
#include "node/leaderless/merging.h"
#include "node/leaderless/pieces.h"
#include "node/leaderless/private.h"
#include "node/leaderless/rounds/rounds.h"
#include "node/links/peer_message.h"
#include "node/router/fetching.h"
#include "node/router/requests.h"

#include <inttypes.h>

static void describe_copy(const struct copy *copy,
                          const struct leaderless_record *record,
                          struct inspection *out)
{
    const struct version *version = &record->version;
    const bool is_there = version_exists(version);
    struct cells_view view;
    merging_view(record, 0, &view);
    out->holds = !is_there               ? "nothing"
                 : version->is_tombstone ? "deleted"
                                         : cells_kind_name(view.kind);
    out->size = record->value.size;
    out->time = version->dot.hlc;
    out->origin = version->dot.origin;
    out->expires_ms =
        copy_time_to_real(hlc_to_ms(version->expires), copy->copies->copy_time.lead_ms);
    const struct vector *applied = &copy->core.applied;
    for (size_t i = 0; i < applied->count; i++) {
        buf_append_format(&out->has, "%s%" PRIu32 ":%" PRIu64, i > 0 ? " " : "",
                          applied->entries[i].origin, hlc_to_ms(applied->entries[i].hlc));
    }
    for (size_t i = 0; record->has_deps && i < record->deps.exact_count; i++) {
        const struct token_exact *exact = &record->deps.exact[i];
        buf_append_format(&out->after, "%s%" PRIu32 "/%" PRIu32 ":%" PRIu64, i > 0 ? " " : "",
                          exact->shard, exact->dot.origin, hlc_to_ms(exact->dot.hlc));
    }
}

static void inspect(void *state, struct route *route, struct node_request *request)
{
    struct copies *copies = state;
    struct copy *copy = route->copy;
    struct stored_version stored;
    const int err = stored_read(&copy->machine, request->request.args[0], &stored);
    if (err != Q_OK) {
        request_fail(copies->router, request, "ERR", "storage: %s", err_text(err));
        node_judge_read(copies->ctx, err);
        return;
    }
    struct inspection inspection = {0};
    struct buf reply = {0};
    describe_copy(copy, &stored.record, &inspection);
    inspection_print(&inspection, &reply);
    inspection_deinit(&inspection);
    stored_release(&copy->machine, &stored);
    request_finish(copies->router, request, buf_bytes(&reply));
    buf_deinit(&reply);
}

static void take(void *state, struct route *route, struct node_request *request)
{
    struct copies *copies = state;
    if (!fetching_awaits_key(copies->router, request)) {
        rounds_take(copies, route->copy, request);
    }
}

static enum local_replica local_replica(const struct route *route)
{
    if (route->copy == NULL) {
        return LOCAL_REPLICA_NONE;
    }
    return route->copy->is_new ? LOCAL_REPLICA_FILLING : LOCAL_REPLICA_WHOLE;
}

static hlc_time stable_time(const struct copies *copies)
{
    return copies->stable.time;
}

static struct buf *begin_large_reply(struct copies *copies,
                                     const struct remote_request *remote,
                                     size_t size)
{
    const struct pieces_name name = {{0, remote->origin_incarnation, remote->origin_id}};
    return pieces_begin(copies, remote->origin, PEER_FORWARD_REPLY, name, size);
}

const struct leaderless_ops LEADERLESS_OPS = {
    .engine = {.take = take, .local_replica = local_replica, .inspect = inspect},
    .expire = round_expire,
    .drop = round_drop,
    .take_hinted_reply = hints_take_reply,
    .stable_time = stable_time,
    .is_large = pieces_are_needed,
    .begin_large_reply = begin_large_reply,
};
