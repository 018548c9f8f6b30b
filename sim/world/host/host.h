/* One simulated machine and the process on it, which drives the production node as the server
 * would.
 *
 * A machine keeps its disk, its state and its clocks; a process comes and goes on it. What a
 * process knows of its groups is kept by group, for each of them is judged by itself.
 */
#ifndef Q_SIM_WORLD_HOST_HOST_H
#define Q_SIM_WORLD_HOST_HOST_H

#include "core/cluster/map.h"
#include "front/session/session.h"
#include "node/leaderless/inspect/replica_status.h"
#include "node/node.h"
#include "sim/audit/retained_log.h"
#include "sim/fault/damage.h"
#include "sim/run/options.h"
#include "sim/world/clock.h"
#include "sim/world/events.h"
#include "sim/world/host/limits.h"
#include "sim/world/host/memory.h"
#include "sim/world/limits.h"
#include "sim/world/storage/disk.h"
#include "sim/world/storage/engine.h"
#include "wire/frame.h"

#define HEARD_NEVER     UINT64_MAX
#define FOREVER         UINT64_MAX
#define CRASHES_FOREVER UINT32_MAX
#define HOST_LINKS_MAX  64

struct world;

enum stop_stage { STOP_NONE, STOP_RESIGNING, STOP_DRAINING };

/* An orderly stop under way. */
struct host_stop {
    enum stop_stage stage;
    bool was_leader;
    uint64_t resign_until_us;
    uint64_t drain_until_us;
    uint64_t stay_until_us;
    uint64_t down_us; /* How long it stays down then. */
};

/* The last small requests that were forwarded to a machine, for the fault `redeliver`. */
#define KEPT_FORWARDS_MAX     8
#define KEPT_FORWARD_SIZE_MAX 256

struct kept_forward {
    node_id from;
    size_t size;
    uint8_t body[KEPT_FORWARD_SIZE_MAX];
};

struct kept_forwards {
    size_t count; /* Of all so far; `frames` is a ring. */
    struct kept_forward frames[KEPT_FORWARDS_MAX];
};

/* What a process has to do with one group. */
struct host_group {
    raft_index saving_index; /* Of the log job: the last entry that it takes ... */
    struct raft_hard_state hard;
    raft_index hashed_at;    /* Applied index of the last state hash. */
    uint64_t checked_at_us;  /* When its Raft state was last checked, ... */
    uint32_t members;        /* ... and the members of its configuration then. */
    raft_index digest_index; /* The applied index and the digest that were last compared. */
    uint64_t digest;
    uint64_t leader_since_us;
    uint64_t expiring_keys;   /* In its state after the last turn. */
    uint64_t fenced_since_us; /* FOREVER = it is not. */
    /* While fenced. FOREVER = it is filling, and forwards local reads to the leader instead. */
    uint64_t refuses_since_us;
    bool was_wrong;                         /* Its state was once: sim/fault/silent_corruption. */
    bool is_quiet;                          /* As of the last turn ... */
    uint64_t quiet_since_us;                /* ... and since when. */
    uint64_t sent_at_us[SIM_NODES_MAX + 1]; /* Last message of Raft to it, or its connection. */
    struct heard_promise heard_promise[SIM_NODES_MAX + 1];
};

/* One machine and the process on it. */
struct host {
    struct world *world;
    node_id id;
    /* The machine. */
    struct disk *disk;
    struct engine *engine;
    struct sim_clock clock;
    struct host_limits limits;
    struct retained_log retained_log;
    uint64_t slow_until_us;
    uint64_t hung_until_us;  /* The disk does not come back before. */
    bool is_hung_till_power; /* And then only by a power cycle. */
    bool disk_hangs;         /* Writes to its log never end. */
    bool has_formed;         /* A process of it has known the cluster. */
    bool copy_was_wrong;     /* Of a leaderless shard, once: sim/fault/silent_corruption. */
    bool is_damaged;         /* Its disk lost or changed what it had promised: sim/fault/budget. */
    bool is_condemned;       /* For that it has rightly refused to start or to take part. */
    bool is_outside;         /* Broken for ever: no part of the core (sim/fault/budget). */
    bool is_absent;          /* It has not been set up yet, or has left the cluster. */
    enum read_failure reads; /* At the next start. */
    uint64_t map_least;      /* Its disk has a cluster map of this version. */
    uint64_t copy_applied[SIM_GROUPS_MAX]; /* Entries of leaderless shards that it had durably. */
    struct damage damage;
    struct kept_forwards recent;
    struct kept_forwards stale; /* To be delivered again ... */
    uint64_t stale_for;         /* ... to this incarnation. */
    /* The process; node is NULL while it is down. */
    struct node *node;
    struct env env;
    struct host_memory memory;
    struct front front;
    struct session *idle[IDLE_MAX]; /* Of clients that never say a word. */
    uint64_t incarnation;           /* Counts processes. */
    uint64_t paused_until_us;
    uint64_t timer_at_us; /* The EVENT_TIMER that counts; UINT64_MAX = none. */
    bool turn_scheduled;
    bool is_in_start;
    uint64_t starved_until_us;           /* Until then it is away for a while after each turn. */
    uint32_t crashes_left;               /* It dies so many times more, soon after it starts. */
    uint64_t links_version;              /* Of the connections that the process wants ... */
    uint32_t links_told[HOST_LINKS_MAX]; /* ... and those that it knows to be up; 0 = none. */
    uint64_t map_version;                /* Of its cluster map when that was last looked at. */
    struct host_stop stop;
    struct wal_scan *log_scan;                /* Borrowed until its EVENT_LOG_READ. */
    bool log_wanted;                          /* env.log_start was called. */
    bool log_is_busy;                         /* A job is on the device. */
    bool has_raft;                            /* The process has recovered its log. */
    struct host_group groups[SIM_GROUPS_MAX]; /* By id. */
    node_id sending_to;
    bool sends_control;
    struct buf outgoing;
    uint64_t said_at_us[SIM_NODES_MAX + 1]; /* Last message to it, or its connection. */
    uint64_t heard_at_us[SIM_NODES_MAX + 1];
    uint64_t exit_told_ms[SIM_NODES_MAX + 1]; /* Last node_peer_exited, by its clock; 0 = none. */
    uint64_t said_incarnation; /* In its messages, and the highest of earlier processes. */
    uint64_t said_before;
    uint64_t incarnation_of[SIM_NODES_MAX + 1]; /* Newest process it has a Raft message of. */
    uint64_t log_started_us;                    /* Of the job on the device. */
    uint64_t log_looked_us; /* When the hanging of that job was last looked at. */
};

/* lifecycle.c: */
void host_init(struct host *host, struct world *world, node_id id);
void host_deinit(struct host *host);
void host_start(struct host *host);
/* The process dies; with `power` the machine with it. Starts again after `down_us`, which may be
 * FOREVER. */
void host_crash(struct host *host, bool power, uint64_t down_us);
/* The node has left the cluster: its process ends for good. */
void host_leave(struct host *host);
/* The process ends in good order and starts again after `down_us`. */
void host_stop(struct host *host, uint64_t down_us);
bool host_is_paused(const struct host *host);
/* The process stands still for so long; what comes in waits. */
void host_pause(struct host *host, uint64_t takes_us);
/* A pause under way ends now. */
void host_resume(struct host *host);

/* host.c: */
void host_env_init(struct host *host);
/* Its process is up and knows its cluster; it may have no replica of any group. */
bool host_has_booted(const struct host *host);
/* Its process is up and knows that the cluster has version 2. */
bool host_has_version_2(const struct host *host);
/* How many groups its process has a replica of; 0 while it is down or does not know its cluster. */
size_t host_group_count(const struct host *host);
/* That group's raft; NULL when the process has none of it. */
const struct raft *host_raft(const struct host *host, group_id group);
/* False when the process has no copy of that leaderless shard. */
bool host_copy(const struct host *host, group_id group, struct leaderless_status *out_status);
/* It has a replica of the group, or a copy. */
bool host_has_replica(const struct host *host, group_id group);
/* The group that a key belongs to, as its process has it. */
group_id host_group_of_key(const struct host *host, struct bytes key);
/* True when it leads any group. */
bool host_leads(const struct host *host);
/* It has tried to tell that peer what it owes it, in all groups. */
void host_note_sent(struct host *host, node_id to);
void host_message(struct host *host, struct event *event);
void host_peer(struct host *host, node_id peer, bool connected);
void host_log(struct host *host, const struct event *event);
void host_timer(struct host *host, const struct event *event);
/* Something happened to the node: it has its turn, at once or after the turn delay. */
void host_touch(struct host *host);
void host_turn(struct host *host);

/* links.c: */
/* The place at the other end of a connection that the process calls by that id; NODE_NONE = none.
 */
node_id host_place_of(const struct host *host, node_id id);
/* The connection to that place came up or broke: the process is told if it wants it. */
void host_notify_links(struct host *host, node_id place, bool connected);
/* After a turn: connections that are wanted now and are up already. */
void host_follow_links(struct host *host);

/* checks.c: */
/* The node's limit. Where few requests may wait, few bytes may: both are met in the same runs. */
size_t host_waiting_bytes_max(const struct sim_options *options);
/* Before the process does anything: it has found all it had promised to keep. */
void host_check_startup(struct host *host);
/* After a turn of a process that knows its cluster. */
void host_check_turn(struct host *host);
/* Compares its state with the other nodes' when it is at a new index. */
void host_sample(struct host *host);

/* stale_messages.c: */
/* Keeps a copy of the frame if it is a forwarded request. */
void faults_note_frame(struct host *host, const struct frame *frame);

/* messages.c: */
/* A message leaves: what it promises is on this machine's disk. */
void host_check_leaving(struct host *host, node_id to, struct bytes body);
/* Gives the frame to the node and looks at what it makes of it. */
void host_receive(struct host *host, const struct frame *frame);

#endif
