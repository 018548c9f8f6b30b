/* Reads and writes the identity file, which records the node and the cluster that a data directory
 * belongs to.
 *
 * The file is written when the directory is new (with the nonce, before the first hello to a peer),
 * when the cluster map is known, and at every start (to count the incarnation). It is always
 * replaced as a whole: a new file is synced and renamed over the old one, so a crash leaves the old
 * or the new content, never a mixture. An emptied directory gets a new nonce, so it can never pass
 * for the node that it was. Format: docs/formats/identity.md.
 */
#ifndef Q_NODE_CONTEXT_IDENTITY_H
#define Q_NODE_CONTEXT_IDENTITY_H

#include "core/cluster/genesis.h"
#include "node/parts.h"
#include "store/file.h"

#define IDENTITY_PATH     "identity"
#define IDENTITY_PATH_NEW "identity.new"

struct identity {
    uint64_t nonce;                 /* Random id, drawn once per directory; not 0. */
    uint64_t incarnation;           /* Starts of this directory, the current one included. */
    node_id self;                   /* NODE_NONE while the node belongs to no cluster. */
    uint64_t cluster_id;            /* 0 while the node belongs to no cluster. */
    struct cluster_address address; /* Own peer address, as the cluster knows it. */
    struct cluster_genesis map; /* The founding record; version 0 = none yet, or a joined node. */
};

/* Returns Q_OK; Q_ENOTFOUND: the directory is new; Q_ECORRUPT: the file is damaged or has an
 * unknown format version, and must not be overwritten; Q_EIO. */
int identity_load(struct files *files, struct identity *out_identity);

/* Durable when it returns Q_OK. Q_EIO, Q_ENOSPC: the old content stays. */
int identity_store(struct files *files, const struct identity *identity);

/* identity_check.c */
/* Checks that this node is still in the cluster map, and records its address there. Call it after
 * the map was loaded or has changed. Returns Q_OK; Q_EGONE: the node has left the cluster;
 * Q_EINVAL: it runs in the place of another member. On failure `error` has the text. */
int identity_check_map(struct node_context *ctx, char *error, size_t error_size);

#endif
