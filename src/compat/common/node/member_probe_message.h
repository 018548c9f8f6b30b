/* Encoding of the messages that probe a member's address (compat/common/node/member_probe.h).
 * docs/formats/peer-messages.md has the bytes. */
#ifndef Q_COMPAT_COMMON_NODE_MEMBER_PROBE_MESSAGE_H
#define Q_COMPAT_COMMON_NODE_MEMBER_PROBE_MESSAGE_H

#include "core/cluster/epoch.h"

/* PEER_PROBE: sent to a member's address, for whichever node runs there. */
struct probe {
    uint64_t asked_at_ms; /* By the sender's clock; the answer repeats it. */
    node_id member;
    uint64_t member_nonce;
    bool is_leaving; /* An empty node at that address is not asked to take the member's place. */
    struct cluster_address sender;
    /* Lost members that the sender ignores, for the header's map version. */
    struct node_set fenced;
};

/* PEER_PROBE_ANSWER: from the member, or from a node without a cluster. */
struct probe_answer {
    uint64_t asked_at_ms;
    uint64_t asker_incarnation;
    node_id member;
    /* Copied from the probe: a reserved member's nonce may have changed since. */
    uint64_t member_nonce;
    uint64_t with_data; /* Raft keyspaces of which the sender holds data: cluster_keyspace_bit. */
    struct node_set fenced;
};

#define PROBE_SIZE_MAX        (23 + CLUSTER_ADDRESS_SIZE_MAX + NODE_SET_ENCODED_MAX)
#define PROBE_ANSWER_SIZE_MAX (36 + NODE_SET_ENCODED_MAX)

/* The readers take the whole rest of `r`, and set r->failed when it is malformed. */
void probe_write(struct writer *w, const struct probe *probe);
void probe_read(struct reader *r, struct probe *out_probe);
void probe_answer_write(struct writer *w, const struct probe_answer *answer);
void probe_answer_read(struct reader *r, struct probe_answer *out_answer);

#endif
