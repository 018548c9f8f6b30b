/* A node's own removal from its cluster, stored in the file `removed` (decision 0152).
 *
 * The node writes the file in place of the map that removes it, and fails with Q_EGONE. So its
 * replicas and its last map still fit together, and `quorate recover` can open them.
 *
 * With node_options.starts_over, the owner of the directory (the server) then deletes or sets aside
 * everything but that file, and starts the node again. The node finds the file, and founds no
 * cluster. Without starts_over, a node writes the file only if it keeps data, and stays stopped.
 *
 * A map may also drop just one of a member's replicas, before that replica has passed its writes
 * on. The member must preserve that data, but cannot stay stopped, because its other replicas are
 * still needed. So it stores that map as `map.next`, and fails with Q_EAGAIN. The owner copies the
 * directory, calls removal_take_next_map, and starts the node again (decision 0157).
 */
#ifndef Q_NODE_CONTROL_MAP_REMOVAL_H
#define Q_NODE_CONTROL_MAP_REMOVAL_H

#include "core/cluster/genesis.h"
#include "core/cluster/map.h"
#include "node/context/identity.h"
#include "node/parts.h"
#include "store/file.h"

#define REMOVAL_PATH        "removed"
#define NEXT_MAP_PATH       "map.next"
#define REMOVAL_MEMBERS_MAX 5

struct removal {
    uint64_t cluster_id;
    uint64_t nonce;     /* Nonce of the directory that was removed. */
    bool keeps_data;    /* The directory may hold writes that no other node has. */
    bool awaits_invite; /* Otherwise the emptied node asks to join again. */
    /* Its cluster was recovered without it (disaster/rejoin_notice.h). The node starts over
     * whatever its options say, and joins through `members`. */
    bool rejoins;
    bool is_redundant; /* That cluster has every acknowledged write in the data that is kept. */
    /* Members to tell of data set aside, and to ask for readmission. */
    uint8_t member_count;
    struct cluster_address members[REMOVAL_MEMBERS_MAX];
};

/* False: the file's body is malformed. */
bool removal_decode(struct bytes body, struct removal *out_removal);
/* Q_OK; Q_ENOTFOUND; Q_ECORRUPT; Q_EIO. */
int removal_load(struct files *files, struct removal *out_removal);
/* Durable when it returns Q_OK. Q_EIO, Q_ENOSPC. */
int removal_store(struct files *files, const struct removal *removal);
/* Whether the removal is about this identity. An identity has no cluster id if its node was removed
 * before its invitation arrived. */
bool removal_names(const struct removal *removal, const struct identity *identity);
/* True if the directory has the file, and still holds the node that it names. */
bool removal_is_pending(struct files *files, struct removal *out_removal);

/* Durable when it returns Q_OK. Q_EIO, Q_ENOSPC. */
int removal_store_next_map(struct files *files, const struct cluster_map *map);
/* Returns Q_OK if `map.next` exists, so that the directory must be copied before its node starts;
 * else Q_ENOTFOUND or Q_EIO. */
int removal_find_next_map(struct files *files);
/* Stores a removal in the copy, so that no node starts on it. Q_OK, or the storage error. */
int removal_mark_copy(struct files *copy);
/* Makes `map.next` the stored map. Call it once the copy is durable. Returns Q_OK or the storage
 * error. */
int removal_take_next_map(struct files *files);

/* Declares that the directory's owner makes such copies. Without this call, a member deletes
 * dropped replicas. */
void removal_enable_copies(struct control *control);
/* Call at startup, after the identity is loaded. Returns Q_EGONE with a message if the removal is
 * pending, or Q_EIO. In an emptied directory, it overrides the options by which the node would
 * found a cluster. */
int removal_start(struct control *control, char *error, size_t error_size);
/* Call before a newer map is stored. Returns true if the node has failed, and must not store that
 * map. */
bool removal_follow_map(struct control *control);
/* Stores the removal of a node that finds itself out of its cluster without having passed its data
 * to other nodes. Does nothing without starts_over. Returns Q_OK, Q_EIO or Q_ENOSPC. */
int removal_note_expelled(struct node_context *ctx);
/* Handles a whole map that reaches a node without a cluster. If the map shows that the node was
 * admitted and removed, its nonce can never join, so it stores its removal. Does nothing without
 * starts_over. */
void removal_receive_map(struct node_context *ctx, struct bytes encoded);
/* Call when the emptied node is a member again. */
void removal_end(struct control *control);
/* Whether the node waits for an invitation, by its options or because of a stored removal. */
bool node_awaits_invite(const struct node_context *ctx);

#endif
