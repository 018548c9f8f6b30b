/* The effects that the Raft state machine asks its caller to carry out. raft_collect (raft.h)
 * returns them. */
#ifndef Q_CORE_RAFT_EFFECT_H
#define Q_CORE_RAFT_EFFECT_H

#include "core/raft/message.h"

struct raft_hard_state {
    raft_term term;
    node_id vote; /* NODE_NONE = none in this term. */
};

enum raft_effect_kind {
    RAFT_EFFECT_SAVE,    /* Make hard state (if has_hard) and entries [first, last] durable. Entries
                          * at >= first that were handed out before are replaced: the node drops
                          * their payloads now. */
    RAFT_EFFECT_SEND,    /* Send `message`. An APPEND carries the log's entries [first, last]. */
    RAFT_EFFECT_APPLY,   /* Apply [first, last] in order, then call raft_applied. */
    RAFT_EFFECT_READ,    /* Reads with a context <= `context` may be served at `index`. */
    RAFT_EFFECT_ROLE,    /* The role, term or known leader in struct raft has changed. */
    RAFT_EFFECT_SNAPSHOT /* Stream a snapshot to `to`, which is too far behind for the log. */
};

struct raft_effect {
    enum raft_effect_kind kind;
    node_id to;
    raft_index first;
    raft_index last;     /* first > last: none. */
    uint64_t save;       /* SAVE: the save's sequence number. */
    uint64_t after_save; /* SEND: hold back until this save is durable; 0 = send at once. */
    bool has_hard;
    struct raft_hard_state hard;
    struct raft_message message;
    uint64_t context;
    raft_index index;
};

#endif
