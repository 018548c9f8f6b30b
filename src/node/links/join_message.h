/* Encodes the messages with which a node joins a cluster. Each is a body after the header of
 * node/links/peer_message.h.
 *
 *   JOIN         flags u8; with flag 4 an alias (u16 size + bytes); then a join command
 *                (core/cluster/change) of at most JOIN_COMMAND_MAX bytes, with the sender's
 *                nonce, address and zone. Sent by a node without an id to a member that it was
 *                told of, or by a member that no peer seems to know any more.
 *   INVITE       id u32, nonce u64, the whole cluster map. The node whose data directory has that
 *                nonce has that id from now on.
 *   JOIN_ANSWER  nonce u64, text (u16 size + bytes): why the node is refused, and what to do.
 *   WHO          a member's address (u16 size + bytes). A node that waits for an invitation then
 *                sends JOIN to that member. An alias may follow: the address that the member has
 *                dialled, which the JOIN echoes.
 */
#ifndef Q_NODE_LINKS_JOIN_MESSAGE_H
#define Q_NODE_LINKS_JOIN_MESSAGE_H

#include "base/cursor.h"
#include "core/cluster/change/change.h"

#define INVITE_ASK_EVERY_MS 500
/* A member that was heard within this time counts as running, so no other node may take its
 * address. */
#define HOSTING_ALIVE_MS 5000

#define JOIN_COMMAND_MAX 4096
#define JOIN_SIZE_MAX    (1 + WHO_SIZE_MAX + JOIN_COMMAND_MAX)
#define JOIN_TEXT_MAX    1024
#define JOIN_ANSWER_MAX  (10 + JOIN_TEXT_MAX)
#define WHO_SIZE_MAX     (2 + CLUSTER_ADDRESS_SIZE_MAX)
/* Bytes of an INVITE before the map. */
#define INVITE_HEADER_SIZE 12

struct join_request {
    bool is_member; /* The sender already has an id. */
    bool lost_disk; /* The sender has a member's address, but not that member's data directory. */
    struct cluster_node node;     /* nonce, first_cell, zone, peer; the rest is zero. */
    struct cluster_address alias; /* The address at which it was invited; empty = unknown. */
};

void join_request_write(struct writer *w, const struct join_request *wish);
/* Reads to the end. Sets r->failed on unknown flags and on anything but a well-formed command. */
void join_request_read(struct reader *r, struct join_request *out_wish);

struct join_invitation {
    node_id id;
    uint64_t nonce;
    struct bytes map; /* Borrowed: an encoded delta since version 0, not yet validated. */
};

void join_invitation_write(struct writer *w, const struct join_invitation *invitation);
void join_invitation_read(struct reader *r, struct join_invitation *out_invitation);

struct join_answer {
    uint64_t nonce;
    char text[JOIN_TEXT_MAX]; /* NUL-terminated, not empty, printable. */
};

void join_answer_write(struct writer *w, const struct join_answer *answer);
void join_answer_read(struct reader *r, struct join_answer *out_answer);

/* Reads a whole WHO without an alias, which map_write_address writes. */
void join_who_read(struct reader *r, struct cluster_address *out_address);
/* Reads a whole WHO; `out_alias` is empty if the message has no alias. */
void join_who_read_with_alias(struct reader *r,
                              struct cluster_address *out_address,
                              struct cluster_address *out_alias);

#endif
