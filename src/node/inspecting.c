#include "base/check.h"
#include "base/err.h"
#include "db/inspection.h"
#include "db/machine/versions.h"
#include "db/reply.h"
#include "node/leaderless/merging.h"
#include "node/node_private.h"

#include <inttypes.h>
#include <stdio.h>

/* ---- leaderless shards ---- */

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
    out->expires_ms = copy_time_to_real(hlc_to_ms(version->expires), copy->node->copy_time.lead_ms);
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

static void answer_from_copy(struct copy *copy, struct node_request *request)
{
    struct node *node = copy->node;
    struct request decoded;
    struct stored_version stored;
    int err = request_decode(payload_bytes(request->payload), &decoded, node->args);
    Q_CHECK(err == Q_OK);
    err = stored_read(&copy->machine, decoded.args[0], &stored);
    if (err != Q_OK) {
        request_fail(node, request, "ERR", "storage: %s", err_text(err));
        node_judge_read(node, err);
        return;
    }
    struct inspection inspection = {0};
    struct buf reply = {0};
    describe_copy(copy, &stored.record, &inspection);
    inspection_print(&inspection, &reply);
    inspection_deinit(&inspection);
    stored_release(&copy->machine, &stored);
    request_finish(node, request, buf_bytes(&reply));
    buf_deinit(&reply);
}

/* ---- who answers ---- */

void request_inspect(struct node *node, struct node_request *request)
{
    const node_id to = request->only_to;
    struct replica *replica = node_replica(node, request->group);
    struct copy *copy = node_copy(node, request->group);
    if (to != NODE_NONE && to != node->self) {
        if (!forward_send(node, request, to)) {
            request_refuse(node, request, "CLUSTERDOWN", "the node cannot be reached");
        }
    } else if ((copy != NULL && copy->is_new) || (replica != NULL && replica_is_filling(replica))) {
        request_refuse(node, request, "TRYAGAIN",
                       "the node's replica of the shard is still filling");
    } else if (copy != NULL) {
        answer_from_copy(copy, request);
    } else if (replica != NULL) {
        request->request.level = LEVEL_LOCAL;
        request_read_local(replica, request);
    } else {
        request_refuse(node, request, "TRYAGAIN", "the node has no replica of the shard yet");
    }
}
