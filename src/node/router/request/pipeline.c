#include "node/router/request/pipeline.h"

#include "base/check.h"
#include "base/os/heap.h"
#include "node/router/request/requests.h"

static void cancel_barrier(struct pipeline *pipeline)
{
    if (pipeline->barrier != NULL) {
        router_cancel(pipeline->barrier->owner, pipeline->barrier);
        heap_free(pipeline->barrier);
        pipeline->barrier = NULL;
    }
}

void pipeline_deinit(struct pipeline *pipeline)
{
    Q_CHECK(pipeline->queued_count == 0);
    cancel_barrier(pipeline);
    buf_deinit(&pipeline->doubts);
    heap_free(pipeline->raft_writes);
    *pipeline = (struct pipeline){0};
}

void pipeline_pass_doubts(struct pipeline *from, struct pipeline *to)
{
    cancel_barrier(from);
    buf_append(&to->doubts, buf_bytes(&from->doubts));
    buf_clear(&from->doubts);
    to->has_had_doubt |= from->has_had_doubt;
    to->is_stuck |= from->is_stuck;
}

void pipeline_note_outcome_at(struct pipeline *pipeline,
                              enum reply_outcome outcome,
                              uint64_t ticket)
{
    const bool halts = pipeline->on_error == ON_ERROR_STRICT ||
                       (pipeline->on_error == ON_ERROR_HALT && reply_outcome_is_transient(outcome));
    pipeline->has_had_doubt |= outcome == REPLY_OUTCOME_IN_DOUBT;
    if (halts && (!pipeline->is_halted || ticket < pipeline->halted_after)) {
        pipeline->is_halted = true;
        pipeline->halt_cause = outcome;
        pipeline->halted_after = ticket;
    }
}

void pipeline_note_outcome(struct pipeline *pipeline, enum reply_outcome outcome)
{
    pipeline_note_outcome_at(pipeline, outcome, 0);
}

void pipeline_resume(struct pipeline *pipeline, enum on_error on_error)
{
    pipeline->on_error = on_error;
    pipeline->is_halted = false;
}

enum error_code pipeline_halt_error(const struct pipeline *pipeline)
{
    return reply_outcome_is_transient(pipeline->halt_cause) ? ERROR_TRYAGAIN : ERROR_HALTED;
}

keyspace_id pipeline_single_lane(const struct pipeline *pipeline,
                                 enum op op,
                                 const struct cluster_keyspace *keyspace)
{
    const bool is_plain = key_spec_has_keys(&op_infos[op].keys) &&
                          !op_has(op, COMMAND_NO_MULTI | COMMAND_MAY_HAVE_SCRIPT);
    return is_plain && keyspace != NULL && keyspace->engine == CLUSTER_ENGINE_RAFT &&
                   (pipeline_spans_shards(pipeline, keyspace) ||
                    (keyspace->shard_count == 1 && keyspace->next_count == 0))
               ? keyspace->id
               : KEYSPACE_NONE;
}
