/* The CLAIM message, with which two clusters that claim the same node detect each other (split
 * brain), and the table of a cluster's verdicts on other clusters.
 *
 * A member sends a claim to the address of each other member. The claim gives the age of the
 * sender's cluster, and the nonce of the data directory that this cluster expects at that address.
 * Inside a cluster, claims spread its age and its verdicts. Verdicts only rise, so members agree
 * whatever the order of messages. docs/formats/peer-messages.md has the bytes,
 * docs/internals/boot.md the rules.
 *
 * Pure. The caller owns everything.
 */
#ifndef Q_CORE_CLUSTER_BOOT_CLAIM_H
#define Q_CORE_CLUSTER_BOOT_CLAIM_H

#include "core/cluster/genesis.h"

/* A node that has just joined has not been told the age yet. */
#define CLAIM_AGE_UNKNOWN 0
/* The age of a cluster that went through disaster recovery, or was founded before cluster version
 * 3. No cluster counts as older. */
#define CLAIM_AGE_OLDEST UINT64_MAX

/* When the table is full, a new cluster replaces a less important entry. */
#define FOREIGN_CLUSTERS_MAX 8

/* What our cluster has decided about another cluster. The values are stored and sent, and a higher
 * verdict replaces a lower one. */
enum foreign_verdict {
    FOREIGN_SEEN = 0,      /* The other cluster is only reported; neither stored nor sent. */
    FOREIGN_OLDER = 1,     /* It is older and claims a node of ours: we refuse writes. */
    FOREIGN_OVERRULED = 2, /* The operator has kept our cluster. */
    /* The other cluster was given up in favour of ours; we tell its remaining nodes. */
    FOREIGN_CONCEDED = 3,
    FOREIGN_KEPT = 4,   /* The operator has kept that cluster: our nodes stop. */
    FOREIGN_FORMER = 5, /* Our cluster was recovered from it: its nodes are told to stop. */
    /* Likewise, by `quorate recover zone`: they are told to rejoin. */
    FOREIGN_FAILED_OVER = 6
};

struct foreign_cluster {
    uint64_t id;
    enum foreign_verdict verdict;
    struct cluster_address member; /* One node of that cluster; empty = unknown. */
    /* The cluster counts as recently heard until this time. Neither stored nor sent. */
    uint64_t contact_until_ms;
};

struct foreign_clusters {
    struct foreign_cluster all[FOREIGN_CLUSTERS_MAX];
    size_t count;
};

struct claim {
    bool is_answer;        /* An answer to a claim, which is not answered again. */
    uint64_t member_nonce; /* The receiver's nonce in the sender's map; 0 = none is claimed. */
    uint64_t sender_nonce;
    struct cluster_address sender;
    uint64_t age_ms; /* Age of the sender's cluster. Not a time, because clocks may differ. */
    struct foreign_clusters verdicts;
};

#define FOREIGN_CLUSTERS_ENCODED_MAX (1 + FOREIGN_CLUSTERS_MAX * (11 + CLUSTER_ADDRESS_SIZE_MAX))
#define CLAIM_SIZE_MAX               (27 + CLUSTER_ADDRESS_SIZE_MAX + FOREIGN_CLUSTERS_ENCODED_MAX)

/* FOREIGN_SEEN also when the cluster is not in the table. */
enum foreign_verdict foreign_clusters_verdict(const struct foreign_clusters *table, uint64_t id);
/* The first cluster with that verdict, or NULL. */
const struct foreign_cluster *foreign_clusters_with(const struct foreign_clusters *table,
                                                    enum foreign_verdict verdict);
/* Adds the cluster, or raises its verdict and contact time. True when a verdict has changed. */
bool foreign_clusters_note(struct foreign_clusters *table, const struct foreign_cluster *cluster);
/* True when `table` has a verdict that is higher than that of `other`. */
bool foreign_clusters_are_ahead(const struct foreign_clusters *table,
                                const struct foreign_clusters *other);

void foreign_clusters_write(struct writer *w, const struct foreign_clusters *table);
/* Sets r->failed on anything malformed. */
void foreign_clusters_read(struct reader *r, struct foreign_clusters *out_table);
void claim_write(struct writer *w, const struct claim *claim);
/* Reads to the end. Sets r->failed on anything malformed. */
void claim_read(struct reader *r, struct claim *out_claim);

#endif
