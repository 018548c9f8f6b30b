/* Samples the keys that a node's requests use, conflict on and write, and searches for its largest
 * keys. node_top_keys (node/router/key_stats/top_keys.h) reports the results. */
#ifndef Q_NODE_ROUTER_KEY_STATS_KEY_STATS_H
#define Q_NODE_ROUTER_KEY_STATS_KEY_STATS_H

#include "base/prng.h"
#include "node/router/key_stats/sketch.h"

/* The mean distance between sampled requests. The actual distance is random, so that it follows no
 * client's pattern. */
#define SAMPLE_EVERY ((uint64_t)64)
/* An entry is sampled each time that entries have written this many bytes. */
#define WRITE_SAMPLE_BYTES ((uint64_t)64 * 1024)

struct evaluation;
struct machine;
struct request;

struct key_stats {
    uint64_t requests_left; /* Requests until the next sample. */
    uint64_t scripts_left;  /* Local script runs until the next sample. */
    uint64_t written;       /* Bytes since the last sample. */
    struct prng random;     /* A separate generator, so that sampling changes nothing else. */
    struct key_sketch busiest;
    struct key_sketch contended;
    struct key_sketch most_written; /* Candidates for the largest keys. */
    struct largest_keys *largest;   /* Owned; NULL until the largest keys are asked for. */
    struct key_sets *sets;          /* Owned; NULL until the first sample. */
    uint64_t sets_since_ms;         /* No sample after this time has been dropped from `sets`. */
};

/* key_stats.c */
void key_stats_init(struct router *router);
void key_stats_deinit(struct router *router);
uint64_t key_stats_draw_distance(struct key_stats *stats);
/* Samples an admitted request. Call it when `requests_left` has reached 0. */
void key_stats_sample_request(struct router *router, const struct request *request);
/* Samples the entry just applied. Call it when `written` has reached WRITE_SAMPLE_BYTES. */
void key_stats_sample_entry(struct router *router, const struct machine *machine);
/* Implements key_history.note_conflict; the context is the router. */
void key_stats_note_conflict(void *context, group_id group, struct bytes key, bool is_in_entry);
/* The keyspace of a shard; KEYSPACE_NONE if the cluster map has no such shard. */
keyspace_id key_stats_keyspace_of(const struct router *router, group_id group);

/* key_sets.c */
/* NULL is fine. */
void key_sets_free(struct key_sets *sets);
void key_sets_sample_request(struct router *router,
                             keyspace_id keyspace,
                             const struct request *request);
/* Call it before a script's evaluation, when `scripts_left` has reached 0. If it sets
 * evaluation->note_key, call key_sets_end_sample after the evaluation. */
void key_sets_sample_script(struct router *router,
                            const struct request *request,
                            struct evaluation *evaluation);
void key_sets_end_sample(struct router *router, keyspace_id keyspace);

/* largest_keys.c */
/* NULL is fine. */
void largest_keys_free(struct largest_keys *largest);
/* Fills in `largest` and `scanned_percent`. */
void largest_keys_ask(struct router *router, struct top_keys *out);
void largest_keys_turn(struct router *router);
uint64_t largest_keys_deadline(const struct router *router);

#endif
