/* Lists the parts of a snapshot that the receiver has staged on disk, with a hash of each part's
 * file. The list tells whether a part has changed on disk, and where the stream must resume to
 * replace it. docs/formats/snapshots.md has the encoding. */
#ifndef Q_NODE_RAFT_SNAPSHOT_PARTS_H
#define Q_NODE_RAFT_SNAPSHOT_PARTS_H

#include "node/raft/snapshot/message.h"
#include "store/file.h"

#define SNAPSHOT_PROGRESS_SIZE 72

/* A stream, and a position in it. */
struct snapshot_progress {
    group_id group;
    node_id from;
    uint64_t from_incarnation;
    uint64_t id;
    raft_index index;
    raft_term index_term;
    uint32_t sequence; /* Number of the next chunk. */
    uint32_t part_count;
    uint64_t size;     /* Compressed bytes of the chunks so far. */
    uint64_t checksum; /* Checksum of those chunks. */
    uint64_t spent_ms; /* How long they took to arrive, without pauses. */
};

struct snapshot_part {
    /* The stream's position before the part, as in struct snapshot_progress. */
    uint32_t sequence;
    uint64_t size;
    uint64_t checksum;
    uint64_t file_hash;
};

/* All zero = no parts. */
struct snapshot_parts {
    struct snapshot_progress end; /* After the last part. */
    struct snapshot_part *items;  /* Owned: end.part_count of them. */
    bool is_complete;             /* The last part ends the snapshot. */
};

void snapshot_progress_append(struct buf *out, const struct snapshot_progress *progress);
struct snapshot_progress snapshot_progress_read(struct reader *r);

void snapshot_parts_clear(struct snapshot_parts *parts);
/* Adds the part that ends at `after`. */
void snapshot_parts_add(struct snapshot_parts *parts,
                        const struct snapshot_progress *after,
                        uint64_t file_hash);
/* Forgets the part `number`, which must be listed, and all later ones. */
void snapshot_parts_rewind(struct snapshot_parts *parts, uint32_t number);
void snapshot_parts_append(struct buf *out, const struct snapshot_parts *parts);
/* False if the list is malformed or empty. Otherwise the caller must clear `out_parts`. */
bool snapshot_parts_read(struct bytes in, struct snapshot_parts *out_parts);

/* The next two functions read a whole file, so they must not run in the event loop. They return
 * Q_OK, Q_EIO, or Q_ECORRUPT if the file is missing. */
int snapshot_part_hash(const struct files *files, uint32_t number, uint64_t *out_hash);
/* Also Q_ECORRUPT if the file has changed since the part was added. */
int snapshot_part_verify(const struct files *files,
                         const struct snapshot_parts *parts,
                         uint32_t number);

#endif
