/* Finds out what runs at each member's address: the member itself, a node with an empty data
 * directory, or nothing.
 *
 * A probe is sent to a member's address. The member answers with its map version and its promise,
 * the set of lost members that it ignores (compat/common/node/map_rebuild.h). A node without a
 * cluster answers that it is empty, remembers that the cluster exists, and asks the sender for
 * permission to join. A node that is empty because it was removed from the cluster also sends,
 * before its answer, the addresses of the members that it left. An answer repeats the send time of
 * its probe, so a delayed answer is not mistaken for a recent one.
 *
 * A member is probed when its connection has come up and it has not been heard since. All members
 * are probed while a map rebuild may be needed.
 */
#ifndef Q_COMPAT_COMMON_NODE_MEMBER_PROBE_H
#define Q_COMPAT_COMMON_NODE_MEMBER_PROBE_H

#include "compat/common/node/member_probe_message.h"
#include "node/links/peer_message.h"
#include "node/parts.h"

#define MEMBER_PROBE_EVERY_MS 100
/* How long an answer is valid, from the time of its probe. Longer than a round trip between
 * overloaded machines. */
#define MEMBER_PROBE_VALID_MS 3000

struct member_probe_result {
    uint64_t member_nonce; /* 0 = there is no answer. */
    bool is_empty; /* An empty node answered. The last three fields matter only if this is false. */
    uint64_t asked_at_ms;
    uint64_t map_version;
    uint64_t with_data;
    /* Number of lost members in the member's promise, if this node has adopted that promise; else
     * 0. */
    size_t fenced_count;
};

struct member_probe {
    struct member_probe_result answers[CLUSTER_NODES_MAX]; /* By the member's index in the map. */
};

/* With `asks_all`, probes all connected members except lost ones that are being removed. Otherwise
 * probes only members that may have restarted. */
void member_probe_ask(struct control *control, bool asks_all);
void member_probe_ask_one(struct control *control, const struct cluster_node *member);
/* Handles PEER_PROBE or PEER_PROBE_ANSWER. The sender need not be a member. */
void member_probe_receive(struct control *control,
                          node_id from,
                          uint64_t cluster_id,
                          const struct peer_header *header,
                          struct reader *r);
/* The valid answer from the address of a member of the node's map; NULL when there is none. */
const struct member_probe_result *member_probe_answer(const struct control *control,
                                                      const struct cluster_node *member);
/* Returns a bit for each Raft keyspace in which this node holds keys or unapplied writes. */
uint64_t member_probe_own_data(struct control *control);

#endif
