/* What the files of the node share.
 *
 *   node.c              life cycle, one turn, messages in, status
 *   boot_driver.c       core/cluster/boot and the identity file
 *   resume_driver.c     core/cluster/resume and what is remembered of peers
 *   groups.c            which groups there are, which of them are here, and whose keys are where
 *   recovery.c          what the log and the engine hold at start
 *   replica.c           raft effects: log, gated messages, apply
 *   retire.c            replicas stopped and started at run time
 *   agenda.c            when replicas have something to do
 *   liveness.c          nodes listen for each other, for the groups that are quiet
 *   compaction.c        how far logs are cut off
 *   raft_batch.c        messages of many groups in one frame
 *   requests.c          a request from submit to its one reply; answering.c: how it ends
 *   request_timeouts.c  requests whose time is up
 *   pipeline.c          the order of one connection's requests
 *   acknowledged.c      on how many replicas writes are, for WAIT; changes.c: what Q.WATCH tells
 *   forwarding.c        requests sent to, or taken from, another node
 *   keyspaces.c         which keyspaces there are, and which group has a key
 *   scatter.c           requests on keys of several groups
 *   inspecting.c        what a replica holds of a key, for who asks them all
 *   scan.c              SCAN over the groups
 *   scan_snapshot.c     SCAN from one snapshot of the replicas here
 *   counting.c          DBSIZE in slices
 *   cut.c               cuts: the state as of an index, held for somebody who copies it
 *   cut_stream.c        what is in them, as records
 *   map_change.c        changes of the cluster map
 *   placing.c           replicas made to be where the map wants them
 *   resharding.c        keys handed over to other shards; elsewhere.c: requests that meet that
 *   planning.c          what the map should want, at its leader
 *   own_keyspace.c      the keyspace that a cluster is started with besides the first
 *   seating.c           replicas of a leaderless keyspace put where its owner wants them
 *   expiring.c          ticks of a leader, and reads that wait for one
 *   cluster_clock.c     the time of day that most nodes agree on
 *   shard_clock.c       a leader's stamps, and rewinding a shard that is ahead
 *   view.c              the cluster map, compiled, and its file
 *   root.c              group 0: the first map, and the newer ones that its entries make
 *   map_buf.c           encoded maps for files, messages and entries
 *   map_exchange.c      newer maps from other nodes
 *   upgrade.c           cluster versions: the gate, announcements, finalizing
 *   peers.c             the other nodes by id, and the connections this node wants
 *   strangers.c         links to addresses that are not those of peers
 *   joining.c           how this node becomes a member, and stays one
 *   hosting.c           what members do for those who join, move, or have left
 *   roll_call.c         who is at the members' addresses
 *   map_rebuild.c       a new map epoch after most voters have restarted empty
 *   rescue*.c           a directory of a cluster that has lost its majority for ever, offline
 *   rescued.c           those who were left behind then, and are told so
 *   about.c             client addresses, told to and by the others
 *   reachability.c      broken links between members, and who counts as up
 *   routing.c           what the front may know of shards
 *   checksum.c          checksum entries: proposing, applying, hashing in slices
 *   checksum_report.c   their results: to the leader, compared there
 *   comparison.c        which of several results are right
 *   fence.c             a replica whose state is wrong: fenced and rebuilt
 *   leaderless/         copies of leaderless shards, and the rounds that clients' requests make
 *   snapshot_send.c     leader's side of snapshot streams
 *   snapshot_receive.c  follower's side: staged file, installation
 */
#ifndef Q_NODE_NODE_PRIVATE_H
#define Q_NODE_NODE_PRIVATE_H

#include "base/err.h"
#include "base/prng.h"
#include "core/cluster/boot.h"
#include "core/cluster/resume.h"
#include "core/hlc/hlc.h"
#include "core/raft/raft.h"
#include "db/inspection.h"
#include "db/machine/machine.h"
#include "node/about.h"
#include "node/agenda.h"
#include "node/apply_timer.h"
#include "node/checksum.h"
#include "node/cluster_clock.h"
#include "node/fence.h"
#include "node/hosting.h"
#include "node/identity.h"
#include "node/joining.h"
#include "node/leaderless/copies.h"
#include "node/leaderless/copy_clock.h"
#include "node/leaderless/copy_time.h"
#include "node/liveness.h"
#include "node/map_exchange.h"
#include "node/node.h"
#include "node/payload.h"
#include "node/peer_message.h"
#include "node/peers.h"
#include "node/pipeline_lanes.h"
#include "node/placing.h"
#include "node/planning.h"
#include "node/replica.h"
#include "node/rescued.h"
#include "node/resharding.h"
#include "node/seating.h"
#include "node/strangers.h"
#include "node/throttle.h"
#include "node/view.h"

enum request_state {
    REQUEST_NEW,         /* Not submitted: all zero. */
    REQUEST_SUBMITTED,   /* Counted and with a deadline; on its way into another state. */
    REQUEST_HELD,        /* Waits for earlier requests of its pipeline. */
    REQUEST_PARKED,      /* Waits for a leader; nothing was done. */
    REQUEST_PROPOSED,    /* In the log at (term, index). */
    REQUEST_READING,     /* Waits for a ReadIndex round. */
    REQUEST_READY,       /* Read confirmed at `index`; waits for the state to get there. */
    REQUEST_DUE,         /* A read that met a key due by the clock: waits for shard time. */
    REQUEST_UNSETTLED,   /* Its keys are on their way to another group. */
    REQUEST_FORWARDED,   /* Sent to `forwarded_to`. */
    REQUEST_COUNTING,    /* DBSIZE under way. */
    REQUEST_SCATTERED,   /* Done by requests to several groups; in no list of its own. */
    REQUEST_COORDINATED, /* A round among replicas of a leaderless shard (leaderless/rounds). */
    REQUEST_COMPLETING,  /* Applied; its reply stands in the batch of replies. */
    REQUEST_DONE
};

struct retired; /* retire.c */
struct cuts;
struct snapshot_receiver;

#define ID_BUCKETS 4096

struct node {
    struct node_options options;
    const struct env *env; /* Borrowed. */
    struct files *files;   /* Borrowed. */
    struct engine *engine; /* Borrowed. */
    struct prng prng;
    struct identity identity;
    uint64_t incarnation_before; /* Of the start before this one. */
    struct boot boot;
    bool has_boot; /* `boot` runs: this node is a founder, or wants to be one. */
    struct joining joining;
    struct hosting *hosting; /* Owned. */
    struct strangers strangers;
    struct rescued *rescued; /* Owned. */
    uint64_t resume_at_ms;   /* When a replica's `resume` has something to do. */
    uint64_t resume_log_at_ms;
    struct cluster_list list; /* That boot works on. Sorted; ids are places + 1. */
    node_id self;
    struct wal *wal;       /* Owned. */
    struct view view;      /* Before it is booted: as the genesis will make it. */
    struct route **routes; /* Owned: one for each group of the cluster, sorted. */
    size_t route_count;
    struct replica **replicas; /* Owned array: those of the routes that are here, sorted. */
    size_t replica_count;
    struct list dirty;      /* Replicas to look at in this turn: a turn costs no more than them. */
    struct list batches;    /* Peers with messages of Raft that have not left yet. */
    struct list saving;     /* Replicas that wait for the log device. */
    struct agenda agenda;   /* Replicas by raft's next deadline. */
    struct list lives;      /* Peers on whose life quiet replicas rest ... */
    uint64_t lives_at_ms;   /* ... and the next look at them. */
    uint64_t log_bytes;     /* Of the logs of all replicas. */
    uint64_t compact_at_ms; /* Next look at them. */
    struct bytes *args;     /* Owned: scratch of REQUEST_ARGS_MAX, for decoding requests. */
    bool booted;            /* The map is stored and the replicas run. */
    int failure;            /* Q_OK, or why the node must stop. */
    char failure_text[1024];
    uint64_t now_ms;
    struct cluster_clock clock;
    struct peer **peers; /* Owned: sorted by id, without this node. */
    size_t peer_count;
    uint64_t peers_version; /* Counts changes of them. */

    /* Requests. Each is in the list of its state and in `deadlines`. */
    size_t request_count;
    size_t request_bytes; /* Of their payloads. */
    uint64_t last_request_id;
    struct list deadlines; /* Sorted by deadline. */
    struct list counting;
    struct lanes lanes;
    struct list *forwarded;       /* Owned: ID_BUCKETS lists by id. */
    struct machine_shared shared; /* `args` above, and tables of reshards. */
    struct machine_scratch machine_scratch;
    struct change_memory change_memory;
    struct buf replies; /* Replies of the batch being applied. */
    size_t read_bytes;  /* Replies of reads in this turn. */
    struct buf scratch;
    struct buf spare_reply; /* Empty; the room of the last read's reply, for the next. */
    size_t parked_count;
    uint64_t parked_retry_at_ms;
    struct list unsettled;     /* Requests whose keys are on their way to another group ... */
    uint64_t unsettled_at_ms;  /* ... and the next try. */
    struct list changes_again; /* Changes of the map that wait for their next try ... */
    uint64_t changes_at_ms;    /* ... then. */
    struct list seatings;      /* Wishes of where replicas are to be (node/seating). */

    struct list scan_snapshots; /* Held, or about to be taken. */
    size_t scan_snapshot_count;
    struct apply_timer apply_timer;

    struct copies copies;
    struct copy_time copy_time;
    struct cuts *cuts;                  /* Owned; NULL = nobody has asked for one. */
    struct list streams;                /* Snapshots being sent: struct snapshot_sender, owned. */
    struct list streams_wanted;         /* Replicas that want to send one, first come first. */
    struct snapshot_receiver *receiver; /* Owned; NULL = none under way. */
    uint64_t last_stream_id;
    struct about_book *about;          /* Owned. */
    struct root *root;                 /* Owned; NULL = there was nothing to do yet. */
    struct events *events;             /* Owned; NULL = there was no map yet. */
    struct conflicts *conflicts;       /* Owned; NULL = there was none. */
    struct reachability *reachability; /* Owned; NULL = links are not watched. */
    struct upgrade *upgrade;           /* Owned. */
    struct map_rebuild *map_rebuild;   /* Owned. */
    struct map_exchange exchange;
    struct placings placing;
    struct reshardings resharding;
    struct planning *planning;     /* Owned; NULL = nothing was planned here yet. */
    struct own_asking *own_asking; /* Owned; NULL = the cluster never lacked options.own here. */
    uint64_t started_at_ms;
    uint64_t watch_at_ms; /* The next look at who is silent (node/sight). */

    struct list checks_due; /* Replicas that have something to check, in order of time. */
    struct throttle hashing;
    uint64_t checks_at_ms; /* No checksum entry is proposed before. */
    struct list checksums; /* Being hashed, one after the other. */
    size_t checksum_count;
    struct list reports; /* Replicas whose result has no answer yet, in order of time. */

    uint64_t forwarded_total;
    uint64_t elections_total;
    uint64_t lease_reads_total;
    uint64_t read_index_reads_total;
    size_t leaving_count;    /* Replicas that are to be retired. */
    struct retired *retired; /* Owned array: groups that had a replica here, or rows of one. */
    size_t retired_count;
    size_t unclean_count;  /* Of those, whose rows are still there. */
    uint64_t retire_at_ms; /* No look at them before. */
    struct list fenced;    /* Replicas whose state is to be replaced. */

    uint64_t checksums_proposed;
    uint64_t fences_total;
    uint64_t divergences; /* Found as a leader; of any replica. */
    uint64_t splits;      /* Comparisons in which nobody could tell who is wrong. */
};

/* node.c */
void node_fail(struct node *node, int err, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
/* As node_fail; `what` failed in db/, and the engine may know more. */
void node_fail_storage(struct node *node, int err, const char *what);
/* What a read of the engine came to. Damaged data stop the node: another replica has them whole,
 * and this one would answer with errors for ever. Any other failure may pass. */
void node_judge_read(struct node *node, int err);
/* Begins a message to a peer with its header; NULL = cannot be sent now, or there is no such peer.
 * End with node_send_end. */
struct buf *node_send_begin(struct node *node, node_id to, enum peer_message_type type);
void node_send_end(struct node *node, node_id to);
/* For messages to those who are no peers. */
void node_write_header(const struct node *node,
                       struct buf *out,
                       enum peer_message_type type,
                       uint64_t to_incarnation);

/* boot_driver.c */
int boot_driver_start(struct node *node, char *error, size_t error_size);
void boot_driver_tick(struct node *node);
/* A hello, from whomever. */
void boot_driver_receive(struct node *node, struct bytes body);

#include "node/replica_parts.h"
#include "node/request_parts.h"

#endif
