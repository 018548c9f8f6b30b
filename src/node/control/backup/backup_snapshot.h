/* Backup snapshots, called "cuts" in identifiers: a shard's state at one applied index
 * (docs/internals/backup.md).
 *
 * A scan of live data would mix states, and a snapshot on a deposed leader would lack acknowledged
 * writes. So the leader confirms its leadership with a ReadIndex round, and then takes an engine
 * snapshot. That holds every write acknowledged before the request, and nothing uncommitted. From
 * then on the snapshot needs neither leadership nor the replica.
 *
 * A snapshot is read in pages of records (base/backup/record), in slot order; a page may end inside
 * a record. The node keeps the position, so pages are read in sequence, and only the first can be
 * read again. A background job builds each page in bounded steps.
 *
 * The keys read from a Raft shard's snapshot are counted. Once all have been read, their number
 * must equal the key count that the shard stores. If it does not, the last page fails, and the
 * replica is repaired (node/raft/checksum/quarantine.h).
 *
 * A snapshot pins overwritten data in the engine, so it is dropped when it is not read for a while.
 * It also ends with the process. The reader then starts again, possibly at another node.
 *
 * During a reshard, keys migrate from source shards to target shards, and a key may be stored in
 * both. To back up each key once, a source's snapshot has only the keys that it has not migrated,
 * and reports its progress (`passed`). A target's snapshot has only the keys that its sources had
 * migrated when their snapshots were taken.
 */
#ifndef Q_NODE_CONTROL_BACKUP_BACKUP_SNAPSHOT_H
#define Q_NODE_CONTROL_BACKUP_BACKUP_SNAPSHOT_H

#include "base/backup/place_ranges.h"
#include "db/machine/key_tally.h"
#include "node/router/router.h"

/* One for each shard that a cluster can have, because a full backup first opens a snapshot of
 * each. */
#define BACKUP_SNAPSHOTS_MAX 4096
/* A snapshot that is not used for this long is dropped. */
#define BACKUP_LEASE_MS 60000
/* A page ends at about this size. */
#define BACKUP_PAGE_SIZE ((size_t)1024 * 1024)
/* A page is sent after this time, however small it is, so that the client sees progress. */
#define BACKUP_PAGE_MS 1000
/* The number of hash slots. Backups are ordered by slot, whatever the keyspace's placement. */
#define BACKUP_SLOT_END 16384

struct node_backup {
    uint64_t id; /* Never 0, below 2^53, and different in each process of this node. */
    group_id group;
    raft_index index; /* The snapshot holds the effects of all entries up to this one. */
    raft_term term;   /* The term of that entry. */
    uint64_t time_ms; /* Keys that have expired by this time (ms since 1970) are left out. */
    /* How far stored times are ahead of the wall-clock times in the snapshot's records
     * (time_lead.h). */
    uint64_t lead_ms;
    /* The newest reshard that a Raft shard knows of, or 0, and its progress (slot_ownership.h): the
     * keys of the slots below `passed` have migrated, and those below `frozen` take no more writes
     * here. */
    uint64_t reshard;
    uint16_t passed;
    uint16_t frozen;
    uint64_t size;    /* An estimate of the shard's bytes on disk; 0 = unknown. */
    bool keeps_order; /* Small hashes and sets are in insertion order. */
    /* The newest record format that any key in the pages so far has needed. */
    unsigned record_format;
};

/* A request for a snapshot. The caller owns it, and keeps it until `done` or
 * node_backup_open_cancel. */
struct backup_opening {
    group_id group;                               /* In. */
    void (*done)(struct backup_opening *opening); /* In: called once, maybe at once. */
    void *owner;                                  /* In: for the caller. */
    /* In: the reshard that the caller knows to be running. With 0, a running reshard makes the
     * request fail. */
    uint64_t reshard;
    /* In, borrowed: NULL for a source shard. For a target shard, `passed` of each source's
     * snapshot, by shard index. */
    const uint16_t *passed;
    size_t passed_count;
    /* In: the snapshot is only for BACKUP_ROWS. That works for any Raft group, including group 0,
     * and during a reshard. */
    bool is_of_rows;
    /* Out. Q_OK, or:
     * - Q_ENOTFOUND: there is no such shard;
     * - Q_ENOTLEADER: `leader` is the likely leader, or NODE_NONE if none is known;
     * - Q_EUNAVAILABLE: no majority has confirmed that this node leads;
     * - Q_EBUSY: too many snapshots are open;
     * - Q_EINVAL: `passed_count` is not the number of sources. */
    int result;
    node_id leader;
    /* With Q_EUNAVAILABLE, why a leaderless shard gave no snapshot; else empty. Borrowed during
     * `done`. */
    struct bytes reason;
    struct node_backup cut;
    /* Private. */
    struct control *control; /* NULL = the request has ended. */
    struct node_request question;
    struct list link;   /* Leaderless: in the list of requests that wait for `seen`. */
    struct vector seen; /* Leaderless: the vector that the local replica must reach. */
    uint64_t until_ms;
    uint64_t ask_at_ms;
};

void node_backup_open(struct control *control, struct backup_opening *opening);
/* Cancels the request: `done` will not be called, and no snapshot is kept. */
void node_backup_open_cancel(struct backup_opening *opening);

enum backup_content {
    BACKUP_RECORDS, /* All keys, then an END record. */
    BACKUP_ROWS,    /* The stored rows (db/archive/row_page.h), whatever the slots and times. */
    BACKUP_DIGESTS, /* The short digest of each range, then an END record. */
    BACKUP_SLOTS    /* A SLOT record for each hash slot that has keys, then an END record. */
};

/* A request for a page. The caller owns it, and keeps it until `done` or
 * node_backup_read_cancel. */
struct backup_page {
    uint64_t cut; /* In: the snapshot's id. */
    enum backup_content content;
    /* In, the same for all pages of a sequence: read the slots [slot_from, slot_to), at most
     * BACKUP_SLOT_END, and skip keys that expire by `alive_ms`. */
    uint32_t slot_from;
    uint32_t slot_to;
    uint64_t alive_ms;
    /* In, the same for all pages: record format (base/backup/record.h); 0 means 1. */
    unsigned format;
    /* In, for page 0, borrowed during the call: if given, these ranges are read instead of the
     * slots. */
    const struct place_range *ranges;
    size_t range_count;
    uint64_t number; /* In: 0 starts a sequence; otherwise the previous page's number plus 1. */
    void (*done)(struct backup_page *page);
    void *owner;
    /* Out. Q_OK, the engine's error, or:
     * - Q_ENOTFOUND: the snapshot is gone;
     * - Q_ESTALE: `number` is not the next page of the current sequence;
     * - Q_EBUSY: another page of the snapshot is being built;
     * - Q_EINVAL: the snapshot was not opened for that content. */
    int result;
    struct bytes bytes; /* Out: borrowed during `done`. The last page ends with the END record. */
    struct key_tally tally; /* Out: keys read and expected. A mismatch causes Q_ECORRUPT. */
    /* Private. */
    struct backup_snapshot *of;
};

void node_backup_read(struct control *control, struct backup_page *page);
void node_backup_read_cancel(struct backup_page *page);

/* Extends the snapshot's lease. Returns false if it does not exist. */
bool node_backup_renew(struct control *control, uint64_t id, struct node_backup *out_cut);
/* Drops the snapshot. Returns false if it does not exist. */
bool node_backup_close(struct control *control, uint64_t id);
/* The number of open snapshots. */
size_t node_backup_count(const struct control *control);

/* A client reports that it has completed a backup of the whole cluster. The time, since 1970, is
 * kept until the node stops; 0 = none was reported. */
void node_note_backup(struct control *control);
uint64_t node_last_backup_ms(const struct control *control);

/* ---- called by the node's loop ---- */

/* Completes or times out waiting requests, and drops snapshots whose lease has expired. */
void backup_snapshots_turn(struct control *control);
uint64_t backup_snapshots_deadline(const struct control *control);
/* Call before each tick of the memory ledger, which divides the node's memory budget. Reading a
 * large collection may hold memory to sort its pages (collection_reader.h). This suspends such a
 * sort if its memory is needed elsewhere, even if no client is reading its snapshot. Returns true
 * if a command that is short of memory should wait for the sort to release its memory. */
bool backup_snapshots_follow_ledger(struct control *control);
/* Fails all pending requests, and drops all snapshots. */
void backup_snapshots_stop(struct control *control);

#endif
