#include "node/raft/inspect/entry_view.h"

struct entry_view entry_view_at(const struct raft_log *log, raft_index index)
{
    const struct raft_entry *entry = raft_log_at(log, index);
    struct entry_view view = {
        .index = index, .term = entry->term, .kind = entry->kind, .size = entry->payload.size};
    if (entry->kind == RAFT_ENTRY_COMMAND) {
        request_summarize(entry->payload, &view.summary);
    }
    return view;
}
