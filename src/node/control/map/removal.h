/* A node's own removal from its cluster, stored in the file `removed` (decision 0209).
 *
 * The node writes the file in place of the map that removes it, and fails with Q_EGONE. So its
 * replicas and its last map still fit together, and `quorate recover` can open them.
 *
 * With node_options.starts_over, the owner of the directory (the server) then deletes or sets aside
 * everything but that file, and starts the node again. The node finds the file, and founds no
 * cluster. Without starts_over, a node writes the file only if it keeps data, and stays stopped.
 *
 * Before it follows a map that drops a leaderless replica with writes that others may lack, the
 * node saves them for a handover (handover.h). A node that does not start over then *is leaving*:
 * it keeps its old map, serves nothing, and fails only when the writes are handed over.
 */
#ifndef Q_NODE_CONTROL_MAP_REMOVAL_H
#define Q_NODE_CONTROL_MAP_REMOVAL_H

#include "core/cluster/genesis.h"
#include "core/cluster/map.h"
#include "node/context/identity.h"
#include "node/parts.h"
#include "store/file.h"

#define REMOVAL_PATH        "removed"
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

/* Call at startup, after the identity is loaded. Returns Q_EGONE with a message if the removal is
 * pending, or Q_EIO. In an emptied directory, it overrides the options by which the node would
 * found a cluster. */
int removal_start(struct control *control, char *error, size_t error_size);
/* Call before a newer map is stored. Returns true if the node has failed or is leaving, and must
 * not store that map. */
bool removal_follow_map(struct control *control);
/* Ends the life of a leaving node that has no more writes to send. */
void removal_tick(struct control *control);
uint64_t removal_deadline(const struct control *control);
/* Saves all leaderless writes of a node without which its cluster was recovered, as `cluster_id`.
 * Returns Q_OK or the storage error. */
int removal_save_all(struct control *control, uint64_t cluster_id);
/* Stores the removal of a node that finds itself out of its cluster. Does nothing without
 * starts_over. Returns Q_OK, Q_EIO or Q_ENOSPC. */
int removal_note_expelled(struct node_context *ctx, bool keeps_data);
/* Handles a whole map that reaches a node without a cluster. If the map shows that the node was
 * admitted and removed, its nonce can never join, so it stores its removal. Does nothing without
 * starts_over. */
void removal_receive_map(struct node_context *ctx, struct bytes encoded);
/* Call when the emptied node is a member again. */
void removal_end(struct control *control);
/* Whether the node waits for an invitation, by its options or because of a stored removal. */
bool node_awaits_invite(const struct node_context *ctx);

#endif
