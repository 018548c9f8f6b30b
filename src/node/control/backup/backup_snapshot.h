/* Backup snapshots ("cuts"): a shard's state at one applied index (docs/internals/backup.md).
 *
 * A scan of live data would mix states, and a snapshot on a deposed leader would lack acknowledged
 * writes. So the leader confirms its leadership with a ReadIndex round, and then takes an engine
 * snapshot. That holds every write acknowledged before the request, and nothing uncommitted. From
 * then on the cut needs neither leadership nor the replica.
 *
 * A cut is read in pages of records (base/backup/record), in slot order; a page may end inside a
 * record. The node keeps the position, so pages are read in sequence, and only the first can be
 * read again. A page is built in the slices of a bulk scan.
 *
 * Once runs have read all keys of a Raft shard, their number must be the shard's stored count. If
 * not, the last page fails, and the replica is repaired (node/raft/checksum/quarantine.h).
 *
 * A cut pins overwritten data in the engine, so it is dropped when it is not read for a while. It
 * also ends with the process. The reader then starts again, possibly at another node.
 *
 * During a reshard a key may be stored in two shards, so a cut must say which keys it is for. That
 * of a source has the keys that it has not handed over, and tells how far it is. That of a target
 * has the keys that its sources had handed over at their cuts.
 */
#ifndef Q_NODE_CONTROL_BACKUP_BACKUP_SNAPSHOT_H
#define Q_NODE_CONTROL_BACKUP_BACKUP_SNAPSHOT_H

#include "base/backup/place_ranges.h"
#include "db/machine/key_tally.h"
#include "node/router/router.h"

/* As many as a cluster has shards: a copy of all of them begins with a cut of each. */
#define BACKUP_SNAPSHOTS_MAX 4096
/* Without being asked for anything. */
#define BACKUP_LEASE_MS 60000
/* A page has hardly more bytes, ... */
#define BACKUP_PAGE_SIZE ((size_t)1024 * 1024)
/* ... and is answered after so long, however little it has: whoever waits knows that it goes on. */
#define BACKUP_PAGE_MS 1000
/* Hash slots, whatever the keyspace's placement. */
#define BACKUP_SLOT_END 16384

struct node_backup {
    uint64_t id; /* Never 0, below 2^53; another process of this node has others. */
    group_id group;
    raft_index index; /* It holds the effects of all entries up to here, ... */
    raft_term term;   /* ... of this term, ... */
    uint64_t time_ms; /* ... and no key whose time has come by then (since 1970). */
    /* Stored times are so far ahead of the times of day that the cut gives (time_lead.h). */
    uint64_t lead_ms;
    /* The newest reshard that a Raft shard knows of, or 0, and its progress (slot_ownership.h). */
    uint64_t reshard;
    uint16_t passed;
    uint16_t frozen;
    uint64_t size;          /* An estimate of the shard's bytes on disk; 0 = unknown. */
    unsigned record_format; /* The newest that a key has needed, in the pages so far. */
};

/* Asking for a cut. The caller owns it and keeps it until `done` or node_backup_open_cancel. */
struct backup_opening {
    group_id group;                               /* In. */
    void (*done)(struct backup_opening *opening); /* In: called once, maybe at once. */
    void *owner;                                  /* In: for the caller. */
    /* In: the reshard that the caller knows to be under way; 0 = none, and one refuses the cut. */
    uint64_t reshard;
    /* In, borrowed: NULL for a source. For a target, `passed` of each source's cut, by index. */
    const uint16_t *passed;
    size_t passed_count;
    /* In: for BACKUP_ROWS only. Any Raft group has such a cut, also group 0, and during a reshard.
     */
    bool is_of_rows;
    /* Out. Q_OK; Q_ENOTFOUND: there is no such shard; Q_ENOTLEADER: `leader` may lead it, NODE_NONE
     * = nobody is known to; Q_EUNAVAILABLE: no majority has confirmed that this node leads;
     * Q_EBUSY: too many cuts are held; Q_EINVAL: `passed_count` is not the number of sources. */
    int result;
    node_id leader;
    /* With Q_EUNAVAILABLE, why a leaderless shard gave no cut; else empty. Borrowed during `done`.
     */
    struct bytes reason;
    struct node_backup cut;
    /* Private. */
    struct control *control; /* NULL = it is over. */
    struct node_request question;
    struct list link;   /* Of a leaderless shard: waits until its replica here has ... */
    struct vector seen; /* ... what its replicas have said they had. */
    uint64_t until_ms;
    uint64_t ask_at_ms;
};

void node_backup_open(struct control *control, struct backup_opening *opening);
/* `done` will not be called, and no cut is held. */
void node_backup_open_cancel(struct backup_opening *opening);

enum backup_content {
    BACKUP_RECORDS, /* All keys, and an END. */
    BACKUP_ROWS,    /* The stored rows (db/archive/row_page.h), whatever the slots and times. */
    BACKUP_DIGESTS, /* The short digest of each range, and an END. */
    BACKUP_SLOTS    /* A SLOT for each hash slot that has keys, and an END. */
};

/* Asking for a page. As above. */
struct backup_page {
    uint64_t cut; /* In: its id. */
    enum backup_content content;
    /* In, the same for all pages of a run: slots [slot_from, slot_to), at most BACKUP_SLOT_END, and
     * no keys that expire up to `alive_ms`. */
    uint32_t slot_from;
    uint32_t slot_to;
    uint64_t alive_ms;
    unsigned format; /* In, likewise: of the records (base/backup/record.h); 0 is taken for 1. */
    /* In, for page 0, borrowed during the call: if there are any, they replace the slots. */
    const struct place_range *ranges;
    size_t range_count;
    uint64_t number; /* In: 0 begins a run; else the one behind the last page read. */
    void (*done)(struct backup_page *page);
    void *owner;
    /* Out. Q_OK; Q_ENOTFOUND: the cut is gone; Q_ESTALE: the run is not there yet, or is beyond it;
     * Q_EBUSY: another page of the cut is being made; Q_EINVAL: it lacks that content; or the
     * engine's error. */
    int result;
    struct bytes bytes; /* Out: borrowed during `done`. The last page of a run ends with its END. */
    struct key_tally tally; /* Out: if it differs, that is the reason of Q_ECORRUPT. */
    /* Private. */
    struct backup_snapshot *of;
};

void node_backup_read(struct control *control, struct backup_page *page);
void node_backup_read_cancel(struct backup_page *page);

/* The cut goes on being held. False: it is not there. */
bool node_backup_renew(struct control *control, uint64_t id, struct node_backup *out_cut);
/* False: it is not there. */
bool node_backup_close(struct control *control, uint64_t id);
/* Held now. */
size_t node_backup_count(const struct control *control);

/* A client reports that it has completed a backup of the whole cluster. The time, since 1970, is
 * kept until the node stops; 0 = none was reported. */
void node_note_backup(struct control *control);
uint64_t node_last_backup_ms(const struct control *control);

/* ---- the node's own ---- */

/* Ends openings that have waited, and drops cuts that nobody wants any more. */
void backup_snapshots_turn(struct control *control);
uint64_t backup_snapshots_deadline(const struct control *control);
/* Call before each tick of the memory ledger. It suspends a sort whose memory is wanted, even if
 * nobody reads its cut. True: a claim that does not fit should wait for that. */
bool backup_snapshots_follow_ledger(struct control *control);
/* Answers whoever waits for a page. */
void backup_snapshots_stop(struct control *control);

#endif
