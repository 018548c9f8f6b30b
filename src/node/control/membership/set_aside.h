/* Lets every member report the data that removed nodes have set aside (map/removal.h).
 *
 * While a node has such directories, it repeats PEER_SET_ASIDE to its peers. Outside a cluster it
 * sends that to the members in its file `removed`, and they pass it on. Notices expire, and nothing
 * but reports depends on them. The body:
 *
 *   directories u32, peer address (u16 size), path of the newest directory (u16 size)
 *
 * An optional last byte 1 says that the data is redundant.
 */
#ifndef Q_NODE_CONTROL_MEMBERSHIP_SET_ASIDE_H
#define Q_NODE_CONTROL_MEMBERSHIP_SET_ASIDE_H

#include "core/cluster/genesis.h"
#include "node/parts.h"

#define SET_ASIDE_PATH_SIZE   1024
#define SET_ASIDE_ENCODED_MAX (9 + CLUSTER_ADDRESS_SIZE_MAX + SET_ASIDE_PATH_SIZE)
#define SET_ASIDE_EVERY_MS    1000
#define SET_ASIDE_VALID_MS    5000

struct set_aside {
    uint32_t count; /* Number of directories; at least 1. */
    struct cluster_address holder;
    char path[SET_ASIDE_PATH_SIZE]; /* Terminated, and without control characters. */
    bool is_redundant;              /* As in struct removal, for every directory. */
};

void set_aside_write(struct writer *w, const struct set_aside *notice);
/* Reads to the end. False: it is malformed. */
bool set_aside_read(struct reader *r, struct set_aside *out_notice);

/* Reports that the server has found `count` set-aside directories, possibly 0. */
void node_note_set_aside(struct control *control,
                         uint32_t count,
                         const char *newest_path,
                         bool is_redundant);
/* Returns the notice at index `place`, this node's or another's, or NULL past the last. Valid for
 * this turn. */
const struct set_aside *node_set_aside_at(const struct control *control, size_t place);

void set_aside_receive(struct control *control, uint64_t cluster_id, struct reader *r);
void set_aside_tick(struct control *control);
uint64_t set_aside_deadline(const struct control *control);

#endif
