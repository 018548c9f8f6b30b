/* Computes the state that a leader's shard will have once its whole log is applied, for scripts to
 * run against.
 *
 * A speculation is a second state machine, whose writes stay in an in-memory layer
 * (db/machine/layers/layered_engine.h), and which applies the entries that the real machine has not
 * reached. Rows that the layer lacks are read from the real state. That stays correct while the
 * real machine catches up, because none of those entries changes such a row. But the real machine
 * must not get ahead, and the log must only grow, so a speculation lasts for one term at most.
 */
#ifndef Q_NODE_RAFT_APPLY_SPECULATION_H
#define Q_NODE_RAFT_APPLY_SPECULATION_H

#include "base/list.h"
#include "db/machine/machine.h"

struct replica;

struct speculation {
    struct list link; /* For the owner's use. */
    struct machine machine;
    raft_term term;
    raft_index base_index; /* The real machine's applied index when this was created. */
    /* An entry too large to be held twice, which the real machine must apply first; 0 = none. */
    raft_index awaited_index;
};

/* Begins at the replica's applied state. The caller owns the result. Q_OK or the engine's error. */
int speculation_new(const struct replica *replica, struct speculation **out_speculation);
void speculation_free(struct speculation *speculation);
/* Returns false if the speculation is outdated, or holds mostly entries that the real machine has
 * applied by now. `replica` may be NULL. */
bool speculation_is_usable(const struct speculation *speculation, const struct replica *replica);
/* Applies the rest of the log. Returns Q_OK; Q_EAGAIN if the node's clock passed `until_ms` first,
 * or `awaited_index` is set; or an error of machine_apply, after which the speculation must be
 * freed. */
int speculation_catch_up(struct speculation *speculation,
                         const struct replica *replica,
                         uint64_t until_ms);
/* Whether an entry after `index` that the speculation has applied has written or removed the
 * key. */
bool speculation_has_changed(const struct speculation *speculation,
                             struct bytes key,
                             raft_index index);

#endif
