/* A scripted leader for the workloads of crash enumeration: what it holds, sends, and expects. */
#ifndef Q_SIM_CRASH_SCRIPT_H
#define Q_SIM_CRASH_SCRIPT_H

#include "sim/crash/workloads.h"

#define LEADER      ((node_id)2)
#define RIVAL       ((node_id)3)
#define FLUSH_EVERY 3 /* Engine batches. */
#define HLC_FIRST   (UINT64_C(1700000000000) << HLC_COUNTER_BITS)
#define HLC_STEP    (UINT64_C(1) << HLC_COUNTER_BITS)
#define VALUE_MAX   8192

/* From now on the script speaks of that group. */
void script_turn_to(struct crash_run *run, size_t group);
/* Adds an entry to the leader's log: a write to one of a few keys, or a no-op when `size` is 0. */
void script_entry(struct crash_run *run, raft_term term, size_t size);
/* Adds that request to the leader's log, sends it and commits it. */
void script_request(struct crash_run *run, raft_term term, const struct request *request);
size_t script_small_size(struct crash_run *run);
/* Forgets the entries of the leader's log after `index`. */
void script_cut(struct crash_run *run, raft_index index);
raft_term script_term_of(const struct crash_run *run, raft_index index);
/* The leader says that entries up to `commit` are committed. */
void script_commit(struct crash_run *run, raft_index commit);
/* Sends the entries after `prev` up to `last`, without letting anything happen yet. */
void script_post(struct crash_run *run,
                 node_id leader,
                 raft_term term,
                 raft_index prev,
                 raft_index last,
                 raft_index commit);
/* Sends everything the leader has after `prev`; all but the last `open` entries are committed. */
void script_send(struct crash_run *run, raft_term term, raft_index prev, raft_index open);
/* `count` entries, each sent and committed on its own, small. */
void script_many(struct crash_run *run, raft_term term, size_t count);
/* A node of a booted cluster that follows the leader of term 1. */
void script_follow_from_boot(struct crash_run *run);
void script_heartbeat(struct crash_run *run, node_id leader, raft_term term);
/* The workload has not done what it is for: crashes of it would show nothing. */
void script_expect(struct crash_run *run, bool is_true, const char *what);
/* The node's log begins after entry `index`: a snapshot or a compaction has taken the rest. */
void script_expect_start(struct crash_run *run, raft_index index);
void script_expect_end(struct crash_run *run, raft_index index);
void script_expect_term(struct crash_run *run, raft_term term);
void script_begin(struct crash_run *run);

#endif
