/* What nodes say to each other around joining: bodies behind the header of node/links/peer_message.
 *
 *   JOIN         flags u8, with flag 4 an alias (u16 size + bytes), and
 *                a join command (core/cluster/change) of at most JOIN_COMMAND_MAX bytes:
 *                data directory, own address, zone. From a node without a number to a member that
 *                it was told of, or from a member whom nobody seems to know any more.
 *   INVITE       number u32, nonce u64, the whole cluster map: to the directory with that nonce,
 *                which is that node from now on
 *   JOIN_ANSWER  nonce u64, text u16 size + bytes: why it is not let in, and what to do
 *   WHO          address u16 size + bytes: of a member; whoever waits to be invited asks it to
 *                join. From cluster version 2 on an alias may follow: the address that the member
 *                has dialled, which JOIN gives back
 */
#ifndef Q_NODE_LINKS_JOIN_MESSAGE_H
#define Q_NODE_LINKS_JOIN_MESSAGE_H

#include "base/cursor.h"
#include "core/cluster/change/change.h"

#define INVITE_ASK_EVERY_MS 500
/* A member that was heard of within that time runs: its address is not another's. */
#define HOSTING_ALIVE_MS 5000

#define JOIN_COMMAND_MAX 4096
#define JOIN_SIZE_MAX    (1 + WHO_SIZE_MAX + JOIN_COMMAND_MAX)
#define JOIN_TEXT_MAX    1024
#define JOIN_ANSWER_MAX  (10 + JOIN_TEXT_MAX)
#define WHO_SIZE_MAX     (2 + CLUSTER_ADDRESS_SIZE_MAX)
/* In front of the map. */
#define INVITE_HEADER_SIZE 12

struct join_request {
    bool is_member; /* It has a number already, that of the message's sender. */
    bool lost_disk; /* Its address is a member's, whose data directory it no longer has. */
    struct cluster_node node;     /* nonce, first_cell, zone, peer; the rest is zero. */
    struct cluster_address alias; /* Under which it was invited; empty = unknown. */
};

void join_request_write(struct writer *w, const struct join_request *wish);
/* Reads to the end. Sets r->failed on unknown flags and on anything but a well-formed command. */
void join_request_read(struct reader *r, struct join_request *out_wish);

struct join_invitation {
    node_id id;
    uint64_t nonce;
    struct bytes map; /* Borrowed: an encoded delta since 0, judged by whoever takes it in. */
};

void join_invitation_write(struct writer *w, const struct join_invitation *invitation);
void join_invitation_read(struct reader *r, struct join_invitation *out_invitation);

struct join_answer {
    uint64_t nonce;
    char text[JOIN_TEXT_MAX]; /* Terminated, not empty, printable. */
};

void join_answer_write(struct writer *w, const struct join_answer *answer);
void join_answer_read(struct reader *r, struct join_answer *out_answer);

void join_who_write(struct writer *w, const struct cluster_address *address);
void join_who_read(struct reader *r, struct cluster_address *out_address);
/* The whole of a WHO; the alias is empty when it has none. */
void join_who_read_with_alias(struct reader *r,
                              struct cluster_address *out_address,
                              struct cluster_address *out_alias);

#endif
