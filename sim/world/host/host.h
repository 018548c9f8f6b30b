/* One simulated machine and its process, which drives the production node as the server would.
 *
 * The machine keeps its disk, its storage engine and its clocks across restarts of the process. The
 * checkers' state is kept per group, because each group is checked separately. A "turn" is one
 * iteration of the node's event loop, and a "log job" is one write and sync of a batch of log
 * records.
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

/* A graceful shutdown in progress. */
struct host_stop {
    enum stop_stage stage;
    bool was_leader;
    uint64_t resign_until_us;
    uint64_t drain_until_us;
    uint64_t stay_until_us;
    uint64_t down_us; /* How long the process stays down afterwards. */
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
    size_t count; /* Total so far; `frames` is a ring. */
    struct kept_forward frames[KEPT_FORWARDS_MAX];
};

/* What the checkers track about one group on one host. */
struct host_group {
    raft_index saving_index; /* Last entry in the current log job. */
    struct raft_hard_state hard;
    raft_index hashed_at;    /* Applied index of the last state hash. */
    uint64_t checked_at_us;  /* When the Raft state was last checked. */
    uint32_t members;        /* Bit set of the configuration's members at that check. */
    raft_index digest_index; /* The applied index and the digest that were last compared. */
    uint64_t digest;
    uint64_t leader_since_us;
    uint64_t expiring_keys;   /* Keys with a time to live after the last turn. */
    uint64_t fenced_since_us; /* Start of the replica's quarantine; FOREVER = none. */
    /* Since when the quarantined replica must refuse reads at level `local`. FOREVER = its state is
     * being replaced with a good copy, and it forwards such reads to the leader instead. */
    uint64_t refuses_since_us;
    bool was_wrong;          /* Silent corruption has hit this replica at some time. */
    bool is_quiet;           /* The replica was quiesced after the last turn. */
    uint64_t quiet_since_us; /* When the replica became quiesced. */
    uint64_t sent_at_us[SIM_NODES_MAX + 1]; /* By peer: last Raft message or (re)connection. */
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
    uint64_t hung_until_us;  /* The disk hangs until this time. */
    bool is_hung_till_power; /* The hang ends only with a power cycle. */
    bool disk_hangs;         /* Writes to the log never complete. */
    bool has_formed;         /* Some process on this machine has known the cluster. */
    bool copy_was_wrong;     /* Silent corruption has hit a leaderless replica here. */
    bool is_damaged;         /* The disk lost or changed synced data (sim/fault/budget.h). */
    bool is_condemned; /* The node rightly refused to start or take part: its disk is damaged. */
    bool is_outside;   /* Permanently broken: not in the healthy majority (budget.h). */
    bool is_absent;    /* Not set up yet, or has left the cluster. */
    enum read_failure reads; /* Read fault to inject at the next start. */
    uint64_t map_least;      /* The disk has a cluster map of at least this version. */
    uint64_t copy_applied[SIM_GROUPS_MAX]; /* By leaderless shard: entries applied durably. */
    struct damage damage;
    struct kept_forwards recent;
    struct kept_forwards stale; /* Requests to deliver again. */
    uint64_t stale_for;         /* The process (`incarnation`) to which `stale` is delivered. */
    /* The process; node is NULL while it is down. */
    struct node *node;
    struct env env;
    struct host_memory memory;
    struct front front;
    struct session *idle[IDLE_MAX]; /* Sessions of clients that never send anything. */
    uint64_t incarnation;           /* Counts processes. */
    uint64_t paused_until_us;
    uint64_t timer_at_us; /* Time of the current EVENT_TIMER; UINT64_MAX = none. */
    bool turn_scheduled;
    bool is_in_start;
    uint64_t starved_until_us;           /* Until then the process pauses after each turn. */
    uint32_t crashes_left;               /* Remaining crashes of a crash loop. */
    uint64_t links_version;              /* Version of the node's list of wanted links. */
    uint32_t links_told[HOST_LINKS_MAX]; /* Ids of the links reported as up; 0 = free. */
    uint64_t map_version;                /* Version of the node's map at the last check. */
    struct host_stop stop;
    struct wal_scan *log_scan;                /* Borrowed until the EVENT_LOG_READ. */
    bool log_wanted;                          /* env.log_start was called. */
    bool log_is_busy;                         /* A log job is in progress. */
    bool has_raft;                            /* The process has recovered its log. */
    struct host_group groups[SIM_GROUPS_MAX]; /* By id. */
    node_id sending_to;
    bool sends_control;
    struct buf outgoing;
    uint64_t said_at_us[SIM_NODES_MAX + 1]; /* By peer: last message sent or (re)connection. */
    uint64_t heard_at_us[SIM_NODES_MAX + 1];
    /* By peer: when the node was told that it exited; 0 = never. */
    uint64_t exit_told_ms[SIM_NODES_MAX + 1];
    /* Incarnation in this process's messages; must exceed `said_before`. */
    uint64_t said_incarnation;
    uint64_t said_before;
    uint64_t incarnation_of[SIM_NODES_MAX + 1]; /* By peer: newest seen in a Raft message. */
    uint64_t log_started_us;                    /* Start of the current log job. */
    uint64_t log_looked_us;                     /* When the log job was last checked for hanging. */
};

/* lifecycle.c: */
void host_init(struct host *host, struct world *world, node_id id);
void host_deinit(struct host *host);
void host_start(struct host *host);
/* Kills the process; with `power`, the machine also loses power. The process restarts after
 * `down_us`, which may be FOREVER. */
void host_crash(struct host *host, bool power, uint64_t down_us);
/* The node has left the cluster: its process ends for good. */
void host_leave(struct host *host);
/* Ends the process cleanly, and restarts it after `down_us`. */
void host_stop(struct host *host, uint64_t down_us);
bool host_is_paused(const struct host *host);
/* Pauses the process for `takes_us`. Its events wait until then. */
void host_pause(struct host *host, uint64_t takes_us);
/* Ends the current pause now. */
void host_resume(struct host *host);

/* host.c: */
void host_env_init(struct host *host);
/* Whether the process is up and knows its cluster. It need not have any replica. */
bool host_has_booted(const struct host *host);
/* Returns the number of Raft replicas; 0 while the process is down or does not know its cluster. */
size_t host_group_count(const struct host *host);
/* Returns the Raft state of the host's replica of `group`, or NULL if it has none. */
const struct raft *host_raft(const struct host *host, group_id group);
/* Gets the status of the host's replica of a leaderless shard. Returns false if it has none. */
bool host_copy(const struct host *host, group_id group, struct leaderless_status *out_status);
/* Whether the host has a Raft or leaderless replica of `group`. */
bool host_has_replica(const struct host *host, group_id group);
/* Returns the group that owns a key of the default keyspace, according to this node. */
group_id host_group_of_key(const struct host *host, struct bytes key);
/* Whether the node leads any group. */
bool host_leads(const struct host *host);
/* Restarts the heartbeat checks for peer `to` in all groups, as if a message had been sent. */
void host_note_sent(struct host *host, node_id to);
void host_message(struct host *host, struct event *event);
void host_peer(struct host *host, node_id peer, bool connected);
void host_log(struct host *host, const struct event *event);
void host_timer(struct host *host, const struct event *event);
/* Runs a turn of the node after an event, at once or after a random turn delay. */
void host_touch(struct host *host);
void host_turn(struct host *host);

/* links.c: */
/* Returns the host id ("place") of the machine at the other end of the node's link `id`, or
 * NODE_NONE. */
node_id host_place_of(const struct host *host, node_id id);
/* Tells the node that its connection to host `place` came up or broke, if it wants that link. */
void host_notify_links(struct host *host, node_id place, bool connected);
/* After a turn: tells the node about newly wanted links that are already connected. */
void host_follow_links(struct host *host);

/* checks.c: */
/* Returns the node's limit on the bytes of waiting requests. It is low in runs with a low limit on
 * their number (parked_max), so that those runs reach the byte limit too. */
size_t host_waiting_bytes_max(const struct sim_options *options);
/* Checks, before the process does anything, that it has recovered everything it had synced. */
void host_check_startup(struct host *host);
/* Runs the checks that follow each turn. Does nothing until the process knows its cluster. */
void host_check_turn(struct host *host);
/* Compares each replica's state hash with the other nodes', if its applied index has changed. */
void host_sample(struct host *host);

/* stale_messages.c: */
/* Keeps a copy of the frame if it is a forwarded request, so that the fault `redeliver` can deliver
 * it again. */
void faults_note_frame(struct host *host, const struct frame *frame);

/* messages.c: */
/* Checks an outgoing message: whatever it promises must be on this machine's disk. */
void host_check_leaving(struct host *host, node_id to, struct bytes body);
/* Passes the frame to the node, and checks the node's reaction. */
void host_receive(struct host *host, const struct frame *frame);

#endif
