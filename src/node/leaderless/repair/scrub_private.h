/* What the files of scrub.h share. */
#ifndef Q_NODE_LEADERLESS_REPAIR_SCRUB_PRIVATE_H
#define Q_NODE_LEADERLESS_REPAIR_SCRUB_PRIVATE_H

#include "node/leaderless/repair/state_page.h"

/* ---- scrub_slice.c ---- */

/* Keys from a place on, as one replica has them. */
struct scrub_slice {
    group_id group;
    uint64_t place;
    uint64_t end;           /* Not beyond; 0 = the end of the shard. */
    hlc_time now;           /* What has expired by then counts as gone. */
    uint64_t next;          /* Where it ended, as `end`. */
    uint64_t hash;          /* Of what reads find in it. */
    struct state_page page; /* All versions. Owned. */
};

/* Reads up to so many keys and bytes, whole places only. Q_OK or the engine's error. */
int slice_read(struct engine *engine, struct scrub_slice *slice, size_t keys_max, size_t bytes_max);
/* Hashes key, dot and value; 0 when reads find nothing. The token is left out, because replicas
 * drop it once the version is stable. */
uint64_t version_hash(const struct leaderless_record *record, hlc_time now);

/* ---- scrub_compare.c ---- */

/* What one replica has said of a slice. */
struct scrub_reply {
    node_id node;
    bool has_spoken;
    bool is_same;          /* As the own one: it has sent no versions. */
    bool is_wrong;         /* A majority has something else. */
    uint64_t next;         /* Of its slice. */
    struct vector applied; /* V, when it was read. */
    struct buf records;    /* Owned; as those of a slice. */
    /* While keys are gone through: */
    struct reader rest;
    bool has_key;
    bool is_at; /* Its record is of the key that they have come to. */
    uint64_t place;
    struct bytes payload;
    struct leaderless_record record;
    uint64_t hash; /* Of that. */
};

enum scrub_verdict {
    OPINIONS_AGREE,
    OPINIONS_UNDER_WAY, /* A version has yet to reach some replica. */
    OPINIONS_DIFFER
};

/* opinions[0] is the own one. */
void scrub_replies_begin(struct scrub_reply *opinions, size_t count);
/* Advances to the next key of any replica, before `end`. False when there is none. */
bool scrub_replies_next(struct scrub_reply *opinions, size_t count, uint64_t end);
/* Compares the replicas' versions of the current key. */
enum scrub_verdict scrub_replies_compare(struct scrub_reply *opinions, size_t count, hlc_time now);
/* The place of one whose version a majority has; `count` when there is no majority. */
size_t scrub_replies_majority(const struct scrub_reply *opinions, size_t count);
/* Names the difference: the same when all still say the same. */
uint64_t scrub_replies_hash(const struct scrub_reply *opinions, size_t count);

#endif
