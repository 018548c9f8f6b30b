/* A scripted Raft leader for the crash-state workloads: builds the leader's log, sends it to the
 * node under test, and checks that a workload had its intended effect. */
#ifndef Q_SIM_CRASH_SCRIPT_H
#define Q_SIM_CRASH_SCRIPT_H

#include "sim/crash/workloads.h"

#define LEADER      ((node_id)2)
#define RIVAL       ((node_id)3)
#define FLUSH_EVERY 3 /* The engine flushes after this many batches. */
#define HLC_FIRST   (UINT64_C(1700000000000) << HLC_COUNTER_BITS)
#define HLC_STEP    (UINT64_C(1) << HLC_COUNTER_BITS)
#define VALUE_MAX   8192

/* Selects the group that later script calls refer to. */
void script_turn_to(struct crash_run *run, size_t group);
/* Adds an entry to the leader's log: a write to one of a few keys, or a no-op when `size` is 0. */
void script_entry(struct crash_run *run, raft_term term, size_t size);
/* Adds that request to the leader's log, sends it and commits it. */
void script_request(struct crash_run *run, raft_term term, const struct request *request);
size_t script_small_size(struct crash_run *run);
/* Removes the entries after `index` from the leader's log. */
void script_cut(struct crash_run *run, raft_index index);
raft_term script_term_of(const struct crash_run *run, raft_index index);
/* Records that the entries up to `commit` are committed. */
void script_commit(struct crash_run *run, raft_index commit);
/* Queues an append of the entries after `prev` up to `last`, without running the node. */
void script_post(struct crash_run *run,
                 node_id leader,
                 raft_term term,
                 raft_index prev,
                 raft_index last,
                 raft_index commit);
/* Sends everything the leader has after `prev`; all but the last `open` entries are committed. */
void script_send(struct crash_run *run, raft_term term, raft_index prev, raft_index open);
/* Adds `count` small entries and sends each separately. Each append commits the entries before
 * it. */
void script_many(struct crash_run *run, raft_term term, size_t count);
/* Starts the node, boots its cluster, and makes it follow the leader of term 1. */
void script_follow_from_boot(struct crash_run *run);
void script_heartbeat(struct crash_run *run, node_id leader, raft_term term);
/* Reports a violation unless `is_true`. Crashing a workload that missed its purpose would test
 * nothing. */
void script_expect(struct crash_run *run, bool is_true, const char *what);
/* Expects that a snapshot or a compaction has removed the entries up to `index` from the node's
 * log. */
void script_expect_start(struct crash_run *run, raft_index index);
void script_expect_end(struct crash_run *run, raft_index index);
void script_expect_term(struct crash_run *run, raft_term term);
void script_begin(struct crash_run *run);

#endif
