/* Evidence that a cluster already exists, kept by a node that does not belong to one.
 *
 * Nodes that restart empty look like new ones, and a majority of them could found a second cluster
 * beside a survivor. It is not enough to refuse founding only while the survivor answers: the
 * survivor may restart, or may reach just one of the empty nodes.
 *
 * So a node stores the evidence, takes no part in founding (boot.h), and passes it on in a notice:
 * a HELLO body without a list or a vote. Members that joined later, and so lack map 1, also answer
 * hellos with a notice. Only empty_check.h withdraws the evidence.
 *
 * Layout of a notice: u8 HELLO_NOTICE, u8 standing, u16-sized address of the sender, u64 hash of
 * the sender's list (0 from a member), then the evidence: u64 cluster id, u16-sized address of a
 * member.
 *
 * Pure. The caller owns everything.
 */
#ifndef Q_CORE_CLUSTER_BOOT_KNOWN_CLUSTER_H
#define Q_CORE_CLUSTER_BOOT_KNOWN_CLUSTER_H

#include "core/cluster/genesis.h"
#include "core/cluster/text.h"

/* The whole first byte of a notice; no other hello has this bit. */
#define HELLO_NOTICE              8u
#define KNOWN_CLUSTER_ENCODED_MAX (10 + CLUSTER_ADDRESS_SIZE_MAX)
#define CLUSTER_NOTICE_SIZE_MAX   (12 + CLUSTER_ADDRESS_SIZE_MAX + KNOWN_CLUSTER_ENCODED_MAX)

struct known_cluster {
    uint64_t cluster_id;           /* 0 = no cluster is known. */
    struct cluster_address member; /* The member that answered. */
};

/* What the sender of a notice knows about the receiver's membership. */
enum notice_standing {
    NOTICE_RELAYED,  /* Nothing, because the sender is not a member itself. */
    NOTICE_LISTED,   /* The cluster map has a node at the receiver's address. */
    NOTICE_UNLISTED, /* The cluster map has no node at the receiver's address. */
    /* The sender knows nothing about it. The sender is not a member, but a running cluster dials
     * it; `member` holds the sender's own address. The receiver founds nothing for a while
     * (boot_hold), and stores nothing. */
    NOTICE_HELD
};

struct cluster_notice {
    enum notice_standing standing;
    struct cluster_address sender;
    uint64_t list_hash; /* Hash of the sender's address list; set only by non-members. */
    struct known_cluster cluster;
};

void known_cluster_write(struct writer *w, const struct known_cluster *cluster);
/* Sets r->failed on cluster id 0 or a malformed address. */
void known_cluster_read(struct reader *r, struct known_cluster *out_cluster);
/* Appends why the node waits and what the operator can do. */
void known_cluster_explain(const struct known_cluster *cluster, struct text *text);

/* At most CLUSTER_NOTICE_SIZE_MAX bytes. */
void cluster_notice_write(struct writer *w, const struct cluster_notice *notice);
/* False when `body` is not a well-formed notice. */
bool cluster_notice_read(struct bytes body, struct cluster_notice *out_notice);

#endif
