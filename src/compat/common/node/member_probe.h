/* Who is at the members' addresses: the member, a node with an empty data directory, or nobody.
 *
 * A probe goes to the address of a member. The member answers with its map version and its promise
 * (compat/common/node/map_rebuild.h). A node without a cluster answers that it is empty,
 * remembers that the cluster exists, and asks the sender to be let in. An answer repeats the time
 * of its probe, so a delayed one is not taken for news. A node that is empty because it was removed
 * first refers the sender to the members that it left.
 *
 * A member is probed when its connection has come up and it has not been heard since. All are
 * probed while map_rebuild needs to know.
 */
#ifndef Q_COMPAT_COMMON_NODE_MEMBER_PROBE_H
#define Q_COMPAT_COMMON_NODE_MEMBER_PROBE_H

#include "compat/common/node/member_probe_message.h"
#include "node/links/peer_message.h"
#include "node/parts.h"

#define MEMBER_PROBE_EVERY_MS 100
/* From the probe on. Longer than a round trip between machines that are overloaded. */
#define MEMBER_PROBE_VALID_MS 3000

struct member_probe_result {
    uint64_t member_nonce; /* 0 = there is no answer. */
    bool is_empty;         /* The rest is known only of an intact member. */
    uint64_t asked_at_ms;
    uint64_t map_version;
    uint64_t with_data;
    size_t fenced_count; /* Of its promise, all of which is in this node's; else 0. */
};

struct member_probe {
    struct member_probe_result answers[CLUSTER_NODES_MAX]; /* By the member's place in the map. */
};

/* Probes all members that are not known to be lost, or only those that may have restarted. */
void member_probe_ask(struct control *control, bool asks_all);
void member_probe_ask_one(struct control *control, const struct cluster_node *member);
/* PEER_PROBE or PEER_PROBE_ANSWER, from whomever. */
void member_probe_receive(struct control *control,
                          node_id from,
                          uint64_t cluster_id,
                          const struct peer_header *header,
                          struct reader *r);
/* The valid answer from the address of a member of the node's map; NULL when there is none. */
const struct member_probe_result *member_probe_answer(const struct control *control,
                                                      const struct cluster_node *member);
/* The Raft keyspaces of which this node holds keys, or writes that it has not applied. */
uint64_t member_probe_own_data(struct control *control);

#endif
