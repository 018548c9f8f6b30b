/* Finds the most frequent keys of a stream in fixed memory.
 *
 * A key hashes to a set of four entries. A key that is not in its set takes credit from the entry
 * with the least, and replaces it when none is left, as in the Misra-Gries algorithm. Counts start
 * at admission, so they are never too high. They cover the current period and the one before. */
#ifndef Q_NODE_ROUTER_KEY_STATS_SKETCH_H
#define Q_NODE_ROUTER_KEY_STATS_SKETCH_H

#include "node/router/key_stats/top_keys.h"

#define SKETCH_KEY_BYTES_MAX ((size_t)256 * 1024)

/* The caller sets the first two fields and zeroes the rest. */
struct key_sketch {
    uint64_t period_ms;
    uint64_t began_ms; /* Start of the current period. */
    size_t key_bytes;  /* Bytes of all entries' keys; at most SKETCH_KEY_BYTES_MAX. */
    bool has_earlier_period;
    struct sketch_entry *entries; /* Owned; NULL until a key is added. */
};

void key_sketch_deinit(struct key_sketch *sketch);
/* Copies the key, and adds its amount. */
void key_sketch_add(struct key_sketch *sketch, const struct ranked_key *key, uint64_t now_ms);
/* Ranks the keys whose amount is at least `least`, which must be positive. The keys are borrowed
 * until the next key_sketch_add. */
void key_sketch_rank(struct key_sketch *sketch,
                     uint64_t least,
                     uint64_t now_ms,
                     struct key_ranking *out);

/* Inserts the key at its rank. The last one of a full ranking drops out. */
void key_ranking_insert(struct key_ranking *ranking, const struct ranked_key *key);

#endif
