/* What a directory must remember until it belongs to a cluster; docs/formats/identity.md.
 *
 * `founding` (only with --bootstrap majority) is its vote on map 1. `known-cluster` says that it
 * has heard of an existing cluster, and `known-members` lists that cluster's addresses. All are
 * removed when the node has a map.
 */
#ifndef Q_NODE_CONTROL_MEMBERSHIP_BOOT_FOUNDING_FILE_H
#define Q_NODE_CONTROL_MEMBERSHIP_BOOT_FOUNDING_FILE_H

#include "core/cluster/boot/founding.h"
#include "core/cluster/boot/known_cluster.h"
#include "core/cluster/boot/known_members.h"
#include "core/cluster/genesis.h"
#include "store/file.h"

#define FOUNDING_PATH          "founding"
#define FOUNDING_PATH_NEW      "founding.new"
#define KNOWN_CLUSTER_PATH     "known-cluster"
#define KNOWN_CLUSTER_PATH_NEW "known-cluster.new"
#define KNOWN_MEMBERS_PATH     "known-members"
#define KNOWN_MEMBERS_PATH_NEW "known-members.new"

/* The vote of the directory with that nonce about that list: all zero when there is none. Q_OK;
 * Q_EINVAL: it is of another directory, or about another list; Q_ECORRUPT; Q_EIO. */
int founding_file_load(struct files *files,
                       uint64_t nonce,
                       const struct cluster_list *list,
                       struct founding_vote *out_vote);
/* Durable when it returns Q_OK. Q_EIO, Q_ENOSPC: the old vote stays. */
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

/* Best effort: `known-members` stays, so a restart can find the cluster empty again. */
void founding_file_remove_known(struct files *files);
/* Best effort: no such file is read once the identity names a cluster. */
void founding_file_remove_all(struct files *files);

#endif
