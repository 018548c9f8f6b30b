/* The files that a data directory keeps until it belongs to a cluster (docs/formats/identity.md).
 *
 * `founding` (only with --bootstrap majority) holds its vote on the first cluster map.
 * `known-cluster` says that it has heard of an existing cluster, and `known-members` lists that
 * cluster's addresses. All are removed when the node has a map.
 */
#ifndef Q_NODE_CONTROL_MEMBERSHIP_BOOT_FOUNDING_FILE_H
#define Q_NODE_CONTROL_MEMBERSHIP_BOOT_FOUNDING_FILE_H

#include "core/cluster/boot/founding.h"
#include "core/cluster/boot/known_cluster.h"
#include "core/cluster/boot/known_members.h"
#include "core/cluster/genesis.h"
#include "store/file.h"

#define FOUNDING_PATH      "founding"
#define KNOWN_CLUSTER_PATH "known-cluster"
#define KNOWN_MEMBERS_PATH "known-members"

/* Loads the vote, or all zeros if there is none. Returns Q_OK, Q_ECORRUPT, Q_EIO, or Q_EINVAL if
 * the vote belongs to another nonce or list. */
int founding_file_load(struct files *files,
                       uint64_t nonce,
                       const struct cluster_list *list,
                       struct founding_vote *out_vote);
/* Durable when it returns Q_OK. With Q_EIO or Q_ENOSPC, the old vote stays. */
int founding_file_store(struct files *files,
                        uint64_t nonce,
                        const struct cluster_list *list,
                        const struct founding_vote *vote);

/* The cluster that this directory has heard of: all zero when there is none, or when the operator
 * has since changed the list to one without the member that answered. Q_OK; Q_ECORRUPT; Q_EIO. */
int founding_file_load_known(struct files *files,
                             const struct cluster_list *list,
                             struct known_cluster *out_cluster);
/* Durable when it returns Q_OK. Q_EIO, Q_ENOSPC. */
int founding_file_store_known(struct files *files,
                              const struct cluster_list *list,
                              const struct known_cluster *cluster);

/* Leaves `out_known` as it is when there is no file. Q_OK; Q_ECORRUPT; Q_EIO. */
int founding_file_load_members(struct files *files, struct known_members *out_known);
/* Durable when it returns Q_OK. Q_EIO, Q_ENOSPC. */
int founding_file_store_members(struct files *files, const struct known_members *known);

/* Removes `known-cluster`, best effort. If that fails, a restarted node uses `known-members` to
 * find out again that all nodes of that cluster are empty. */
void founding_file_remove_known(struct files *files);
/* Removes all three files, best effort: none is read once the identity names a cluster. */
void founding_file_remove_all(struct files *files);

#endif
