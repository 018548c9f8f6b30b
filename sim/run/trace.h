/* Prints the trace of a run: one line per event, for a reader who has not seen the code. The line
 *   2354.806 node 3 -> 1: vote term 1 log ends at 0/0
 *
 * gives the time in milliseconds, the node and the event; `<-` marks the arrival of a message. Log
 * positions are index/term. Nothing is formatted unless the option `verbose` is set.
 */
#ifndef Q_SIM_RUN_TRACE_H
#define Q_SIM_RUN_TRACE_H

#include "base/cursor.h"
#include "base/os/buf.h"
#include "core/cluster/map.h"
#include "core/leaderless/vector.h"
#include "sim/world/limits.h"

struct node;
struct world;

/* The last traced state of lasting conditions, such as pauses, so that only their changes are
 * printed. */
struct trace {
    struct trace_host {
        uint64_t paused_until_us; /* 0 = not paused. */
        uint64_t slow_until_us;
        uint64_t clogged_until_us;
        int64_t wall_offset_ms;
        bool is_full;
        bool sync_fails;
        bool write_fails;
        bool read_fails;
        bool is_known; /* `wall_offset_ms` has been recorded. */
    } hosts[SIM_NODES_MAX + 1];
    bool is_connected[SIM_NODES_MAX + 1][SIM_NODES_MAX + 1];
};

/* Appends a description of a peer message's body, without a newline. It includes group numbers if
 * `names_groups`. */
void trace_describe(struct bytes body, bool names_groups, struct buf *out);
/* Appends a description of a PEER_LEADERLESS message. `r` is positioned after its header. */
void trace_copies(struct reader *r, struct buf *out);
void trace_vector(const struct vector *vector, struct buf *out);
/* Appends the state of the node's leaderless replicas; nothing if `node` is NULL. */
void trace_copies_of(struct node *node, struct buf *out);
/* Appends the shards that are moving according to this map, each after a "; ". */
void trace_moves(const struct cluster_map *map, struct buf *out);

/* Prints one line, if the trace is on. */
void world_trace(const struct world *world, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
/* Prints `node AT ARROW OTHER: DESCRIPTION NOTE`, if the trace is on. */
void trace_message(const struct world *world,
                   uint32_t at,
                   const char *arrow,
                   uint32_t other,
                   struct bytes body,
                   const char *note);
/* Call before an event: prints the conditions that have timed out since the last one. */
void trace_ends(struct world *world);
/* Call after an event: prints the conditions that it began, changed or ended. */
void trace_changes(struct world *world);

#endif
