#include "node/router/pipeline.h"

#include "base/check.h"
#include "base/os/heap.h"
#include "node/router/router.h"

void pipeline_deinit(struct pipeline *pipeline)
{
    Q_CHECK(pipeline->queued_count == 0);
    if (pipeline->barrier != NULL) {
        router_cancel(pipeline->barrier->owner, pipeline->barrier);
        heap_free(pipeline->barrier);
    }
    buf_deinit(&pipeline->doubts);
    heap_free(pipeline->raft_writes);
    *pipeline = (struct pipeline){0};
}

void pipeline_note_outcome(struct pipeline *pipeline, enum reply_outcome outcome)
{
    pipeline->is_halted |= pipeline->halts_on_error && reply_outcome_is_transient(outcome);
}

void pipeline_resume(struct pipeline *pipeline, bool halts_on_error)
{
    pipeline->halts_on_error = halts_on_error;
    pipeline->is_halted = false;
}

keyspace_id pipeline_single_lane(enum op op, const struct cluster_keyspace *keyspace)
{
    const bool is_plain = key_spec_has_keys(&op_infos[op].keys) &&
                          !op_has(op, COMMAND_NO_MULTI | COMMAND_MAY_HAVE_SCRIPT);
    return is_plain && keyspace != NULL && keyspace->engine == CLUSTER_ENGINE_RAFT &&
                   keyspace->shard_count == 1 && keyspace->next_count == 0
               ? keyspace->id
               : KEYSPACE_NONE;
}
