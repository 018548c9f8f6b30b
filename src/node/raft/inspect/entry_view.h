/* A description of a Raft log entry, for operators. It borrows nothing. */
#ifndef Q_NODE_RAFT_INSPECT_ENTRY_VIEW_H
#define Q_NODE_RAFT_INSPECT_ENTRY_VIEW_H

#include "core/raft/log.h"
#include "db/request_summary.h"

struct entry_view {
    raft_index index;
    raft_term term;
    enum raft_entry_kind kind;
    size_t size;
    struct request_summary summary; /* Empty unless the entry is a command. */
};

/* The log must hold `index`. */
struct entry_view entry_view_at(const struct raft_log *log, raft_index index);

#endif
