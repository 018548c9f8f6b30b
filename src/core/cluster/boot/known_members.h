/* The addresses at which the clusters that a node has heard of may still have data.
 *
 * The node's own list does not tell: members join and leave after the founding. So members report
 * the addresses in their cluster map, and nodes without a cluster pass them on. A newer map of the
 * only known cluster replaces the addresses. With several clusters, addresses are only added.
 *
 * An address at which a member was heard is pinned: no map removes it. That member's own map may be
 * newer than any reported one, because reports can be lost.
 *
 * A report is a HELLO body. docs/formats/peer-messages.md has its layout, and empty_check.h its
 * use.
 *
 * Pure. The caller owns everything.
 */
#ifndef Q_CORE_CLUSTER_BOOT_KNOWN_MEMBERS_H
#define Q_CORE_CLUSTER_BOOT_KNOWN_MEMBERS_H

#include "core/cluster/genesis.h"

/* The whole first byte of a report; no other hello has this bit. */
#define HELLO_MEMBERS  16u
#define KNOWN_MAPS_MAX 8
#define KNOWN_MEMBERS_ENCODED_MAX                                                                  \
    (3 + 16 * KNOWN_MAPS_MAX + CLUSTER_LIST_ENCODED_MAX + CLUSTER_NODES_MAX)
#define MEMBERS_REPORT_SIZE_MAX (20 + CLUSTER_ADDRESS_SIZE_MAX + KNOWN_MEMBERS_ENCODED_MAX)

struct known_map {
    uint64_t cluster_id;
    uint64_t version; /* 0 = the cluster's members are unknown. */
};

/* All zero = no cluster is known. */
struct known_members {
    struct known_map maps[KNOWN_MAPS_MAX];
    size_t map_count;
    struct cluster_list addresses;     /* Sorted; may be empty. */
    bool is_pinned[CLUSTER_NODES_MAX]; /* For each of `addresses`. */
    bool has_overflowed;               /* A cluster or an address did not fit. */
};

enum members_report_kind {
    MEMBERS_OF_MEMBER, /* The sender belongs to the cluster that it reports. */
    MEMBERS_QUESTION,  /* The sender is empty, and asks whether the receiver is. */
    MEMBERS_EMPTY      /* The sender is empty. */
};

/* The header of a report, which precedes the known members. */
struct members_report {
    uint64_t nonce; /* Nonce of the sender's data directory. */
    uint64_t round; /* The question's round, which an answer repeats; 0 = not an answer. */
    enum members_report_kind kind;
    struct cluster_address sender;
};

/* These four return true when `known` has changed. */
bool known_members_add_map(struct known_members *known, struct known_map map);
bool known_members_add_address(struct known_members *known, const struct cluster_address *address);
bool known_members_pin_address(struct known_members *known, const struct cluster_address *address);
bool known_members_merge(struct known_members *known, const struct known_members *other);

/* True when a cluster is known, and so are the members of every known cluster. */
bool known_members_are_complete(const struct known_members *known);

/* At most KNOWN_MEMBERS_ENCODED_MAX bytes. */
void known_members_write(struct writer *w, const struct known_members *known);
/* Sets r->failed on anything malformed. */
void known_members_read(struct reader *r, struct known_members *out_known);

/* At most MEMBERS_REPORT_SIZE_MAX bytes. */
void members_report_write(struct writer *w,
                          const struct members_report *report,
                          const struct known_members *known);
/* False when `body` is not a well-formed report; the outputs are then undefined. */
bool members_report_read(struct bytes body,
                         struct members_report *out_report,
                         struct known_members *out_known);

#endif
