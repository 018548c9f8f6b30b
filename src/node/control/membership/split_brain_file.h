/* The file `clusters`: when this directory's cluster was founded, and for each other cluster that
 * it has met, its verdict: which of the two may accept writes (core/cluster/boot/claim.h). Format:
 * docs/formats/identity.md. */
#ifndef Q_NODE_CONTROL_MEMBERSHIP_SPLIT_BRAIN_FILE_H
#define Q_NODE_CONTROL_MEMBERSHIP_SPLIT_BRAIN_FILE_H

#include "core/cluster/boot/claim.h"
#include "store/file.h"

#define SPLIT_BRAIN_PATH "clusters"

/* Returns Q_OK, Q_ECORRUPT, Q_EIO or Q_ENOTFOUND. A file of another cluster, as after a disaster
 * recovery, counts as not found. */
int split_brain_file_load(struct files *files,
                          uint64_t cluster_id,
                          uint64_t *out_founded_ms,
                          struct foreign_clusters *out_foreign);
/* Durable when it returns Q_OK. With Q_EIO or Q_ENOSPC, the old content stays. */
int split_brain_file_store(struct files *files,
                           uint64_t cluster_id,
                           uint64_t founded_ms,
                           const struct foreign_clusters *foreign);

#endif
