#include "node/request/pipeline.h"

#include "base/check.h"
#include "base/os/heap.h"
#include "node/node.h"

bool pipeline_is_retried(struct bytes error)
{
    static const char *const PREFIXES[] = {"MOVED ",      "CLUSTERDOWN ", "TRYAGAIN ",      "BUSY ",
                                           "NOREPLICAS ", "CAUSAL ",      "OUTCOMEUNKNOWN "};
    for (size_t i = 0; error.size > 0 && i < sizeof PREFIXES / sizeof PREFIXES[0]; i++) {
        const size_t size = strlen(PREFIXES[i]);
        if (error.size >= size && memcmp(error.data, PREFIXES[i], size) == 0) {
            return true;
        }
    }
    return false;
}

void pipeline_deinit(struct pipeline *pipeline, struct node *node)
{
    Q_CHECK(pipeline->queued_count == 0);
    if (pipeline->barrier != NULL) {
        node_cancel(node, pipeline->barrier);
        heap_free(pipeline->barrier);
    }
    buf_deinit(&pipeline->doubts);
    heap_free(pipeline->raft_writes);
    *pipeline = (struct pipeline){0};
}

void pipeline_note_error(struct pipeline *pipeline, struct bytes error)
{
    pipeline->is_halted |= pipeline->halts_on_error && pipeline_is_retried(error);
}

void pipeline_resume(struct pipeline *pipeline, bool halts_on_error)
{
    pipeline->halts_on_error = halts_on_error;
    pipeline->is_halted = false;
}
