/* Declarations shared by the files that implement anti-entropy (scrub.h). A "place" is a position
 * in the shard's key order, from key_place(). */
#ifndef Q_NODE_LEADERLESS_REPAIR_SCRUB_PRIVATE_H
#define Q_NODE_LEADERLESS_REPAIR_SCRUB_PRIVATE_H

#include "node/leaderless/repair/state_page.h"

/* ---- scrub_slice.c ---- */

/* A range of one replica's keys, starting at `place`. */
struct scrub_slice {
    group_id group;
    uint64_t place;
    uint64_t end;           /* Exclusive upper limit; 0 = the end of the shard. */
    hlc_time now;           /* Versions that have expired by this time count as deleted. */
    uint64_t next;          /* Where the read stopped; 0 = the end of the shard. */
    uint64_t hash;          /* Hash of the slice's visible keys and values. */
    hlc_time newest;        /* The time of its latest version. */
    struct state_page page; /* Owned. All versions in the slice, including tombstones. */
};

/* Reads up to `keys_max` keys and `bytes_max` bytes, but never splits the keys of one place.
 * Returns Q_OK or the engine's error. */
int slice_read(struct engine *engine, struct scrub_slice *slice, size_t keys_max, size_t bytes_max);
/* Hashes the key, write id and value; returns 0 for a deleted or expired version. The causal
 * dependencies are left out, because replicas drop them once all replicas have the version. */
uint64_t version_hash(const struct leaderless_record *record, hlc_time now);

/* ---- scrub_compare.c ---- */

/* One replica's reply about a slice. */
struct scrub_reply {
    node_id node;
    bool has_spoken;
    bool is_same;          /* Its hash equals the local one, so it sent no versions. */
    bool is_wrong;         /* The replica differs from the majority. */
    uint64_t next;         /* Where the replica's slice ended. */
    struct vector applied; /* The replica's version vector when the slice was read. */
    struct buf records;    /* Owned. Encoded as in scrub_slice.page. */
    /* Iteration state of scrub_replies_next: */
    struct reader rest;
    bool has_key;
    bool is_at; /* `record` belongs to the key being compared. */
    uint64_t place;
    struct bytes payload;
    struct leaderless_record record;
    uint64_t hash; /* version_hash of the key being compared; 0 if absent. */
};

enum scrub_verdict {
    OPINIONS_AGREE,
    OPINIONS_UNDER_WAY, /* A version has yet to reach some replica. */
    OPINIONS_DIFFER
};

/* Starts iterating over the keys of all replies. opinions[0] is the local replica's. */
void scrub_replies_begin(struct scrub_reply *opinions, size_t count);
/* Advances to the next key of any replica, before `end`. False when there is none. */
bool scrub_replies_next(struct scrub_reply *opinions, size_t count, uint64_t end);
/* Compares the replicas' versions of the current key. */
enum scrub_verdict scrub_replies_compare(struct scrub_reply *opinions, size_t count, hlc_time now);
/* Returns the index of a reply whose version a majority has, or `count` if there is no majority. */
size_t scrub_replies_majority(const struct scrub_reply *opinions, size_t count);
/* Returns a fingerprint of the current key's difference, which stays equal while no replica's
 * version changes. */
uint64_t scrub_replies_hash(const struct scrub_reply *opinions, size_t count);

#endif
