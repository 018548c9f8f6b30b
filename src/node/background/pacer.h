/* Limits the rate of a node's background jobs, to protect client latency
 * (docs/internals/background.md).
 *
 * A job works in slices (bounded steps), and after each slice rests for a time proportional to that
 * slice's cost. Every limit is a rate or a share of the time, with a minimum above zero, so every
 * job ends whatever the load.
 */
#ifndef Q_NODE_BACKGROUND_PACER_H
#define Q_NODE_BACKGROUND_PACER_H

#include "node/parts.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct pacer;

enum background_job {
    JOB_SNAPSHOT,
    JOB_TRANSFER,
    /* A reshard's copy of slots; it waits for the pacer before it requests a slice. */
    JOB_SLOT_COPY,
    JOB_RESHARD,
    JOB_BACKUP,
    JOB_CHECKSUM,
    JOB_SCRUB,
    JOB_COUNT,
    JOB_PRELOAD,
    JOB_EVICTION,
    JOB_FOLLOWER /* A job that is paced by a job on another node. */
};

/* One job's account with the pacer. Only `job` is set at first. */
struct pace {
    enum background_job job;
    unsigned urgency; /* Each step doubles the job's rate, up to PACE_URGENCY_MAX. */
    uint64_t free_at_us;
};

#define PACE_URGENCY_MAX 4

struct slice_cost {
    uint64_t size;      /* The bytes that count against the job's rate. */
    uint64_t cpu_us;    /* CPU time of the worker thread. */
    uint64_t disk_us;   /* Time spent waiting for the disk. */
    uint64_t rested_us; /* Time slept within the slice; it shortens the rest for CPU use. */
};

/* `ctx` is borrowed. The caller owns the result. */
struct pacer *pacer_new(const struct node_context *ctx);
void pacer_free(struct pacer *pacer);
struct pacer *node_pacer(const struct node_context *ctx);

/* ---- foreground work ---- */

/* Records a write and sync of the log that has just ended. */
void pacer_note_sync(struct pacer *pacer, uint64_t now_ms, uint64_t took_us);
/* Records that requests are in progress. */
void pacer_note_requests(struct pacer *pacer);
/* The share of the time in which background work may use the disk
 * (base/resources/disk_allowance.h). */
unsigned pacer_disk_percent(const struct pacer *pacer, uint64_t now_ms);

/* ---- slices ---- */

/* Returns when the job's next slice may begin; possibly in the past. */
uint64_t pacer_due_ms(const struct pacer *pacer, const struct pace *pace);
/* Returns the bytes that a slice should read now. A slice that begins later than it was due is
 * larger, so that a busy event loop does not lower the job's rate. */
size_t pacer_slice_size(const struct pacer *pacer, const struct pace *pace);
/* Whether the job may now use only a share of a core. */
bool pacer_shares_cpu(const struct pacer *pacer, const struct pace *pace);
/* Charges a slice that has just ended. */
void pacer_charge(struct pacer *pacer, struct pace *pace, struct slice_cost cost);
/* Returns the urgency (struct pace) of a lagging replica's catch-up. `logged_at_start` is the log
 * position, from wal_appended, at which the catch-up began. Under heavy writes a slow catch-up
 * would make every replica keep a long log. */
unsigned pacer_refill_urgency(const struct pacer *pacer, uint64_t logged_at_start);

/* ---- state transfers, whose receiver logs and applies each version in the event loop ---- */

/* Beside clients, pages of small versions are this far apart. */
#define TRANSFER_STEP_MS 4

/* Returns the most stored versions for a page that begins `waited_ms` after the last one; SIZE_MAX
 * while the node has no clients. */
size_t pacer_transfer_step(const struct pacer *pacer, uint64_t waited_ms);
/* Call before applying a part of a page, and pass the result to pacer_charge_intake afterwards. */
uint64_t pacer_begin_intake(const struct pacer *pacer);
void pacer_charge_intake(struct pacer *pacer, uint64_t began);
/* Returns when the node may ask for more pages; possibly in the past. The node rests only if it has
 * clients. */
uint64_t pacer_intake_due_ms(const struct pacer *pacer);

/* ---- reshards, whose cost is mostly in logging and applying what they have read ---- */

/* A reshard step handles at most RESHARD_STEP_KEYS keys. The pacer may halve that number up to
 * RESHARD_STEP_HALVINGS_MAX times. */
#define RESHARD_STEP_KEYS         1024
#define RESHARD_STEP_HALVINGS_MAX 3

/* Records that the node serves clients, if `served_total`, the count of their requests, has
 * changed. */
void pacer_note_served(struct pacer *pacer, uint64_t served_total);
/* Records that the node serves clients, for writes that came through other nodes. */
void pacer_note_clients(struct pacer *pacer);
/* Whether the node serves clients, and `reshard-pace` gives them precedence. */
bool pacer_spares_clients(const struct pacer *pacer);
/* Returns whether `reshard-pace` asks for a rest now. Measures the CPU time between calls, so call
 * it before each step. */
bool pacer_reshard_rests(struct pacer *pacer);
/* Returns how many times to halve the size of a step that begins now. Clients wait behind a step,
 * so steps are small while there are clients. A step that begins later than the pacer allowed is
 * larger, so that waiting for the network does not lower the reshard's rate. */
unsigned pacer_reshard_halvings(const struct pacer *pacer);
/* Records that a reshard step has begun. */
void pacer_note_reshard_step(struct pacer *pacer);
/* Returns the end of the rest that pacer_reshard_rests last computed. */
uint64_t pacer_reshard_due_ms(const struct pacer *pacer);
/* Starts the rest that follows after a reshard has frozen keys for `frozen_ms`. */
void pacer_note_freeze(struct pacer *pacer, uint64_t frozen_ms);
/* Whether a reshard should wait for compactions, given whether they are behind. */
bool pacer_awaits_compactions(struct pacer *pacer, bool are_behind);
/* Starts a short rest if the node has clients and the reshard should wait for compactions. Call it
 * before each step. */
void pacer_rest_for_compactions(struct pacer *pacer, bool are_behind);

#endif
