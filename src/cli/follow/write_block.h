/* Closes the masters and replicas of an import's Redis source to writes for the cut-over, and
 * reopens them.
 *
 * A server is either paused (CLIENT PAUSE WRITE), or refuses writes because of a
 * min-replicas-to-write that it cannot meet. Masters are paused where possible, because their
 * clients then wait instead of failing. But a pause also holds Sentinel's messages and so causes a
 * failover, so a master that Sentinel monitors must refuse writes instead. Replicas refuse writes
 * where possible, because a pause would also stop their replication.
 */
#ifndef Q_CLI_FOLLOW_WRITE_BLOCK_H
#define Q_CLI_FOLLOW_WRITE_BLOCK_H

#include "cli/follow/masters.h"

#define WRITE_BLOCK_ERROR_SIZE 1100

struct import_lock;

enum write_block_method { WRITE_BLOCK_UNPLANNED, WRITE_BLOCK_PAUSE, WRITE_BLOCK_REFUSE };

struct write_block_server {
    struct master link;
    size_t master; /* The index of the server's master, or its own index if it is a master. */
    enum write_block_method method;
    bool is_read_only;
    bool lets_scripts_write; /* The server's scripts ignore min-replicas-to-write. */
    bool has_min_replicas;   /* INFO shows that min-replicas-to-write is in effect. */
    bool may_be_paused;      /* INFO does not rule out a pause of writes. */
    bool was_refusing;       /* An earlier cut-over has already made the server refuse writes. */
};

/* The caller sets the first three members and zeroes the rest. On failure, functions return false
 * with a message in `error`. */
struct write_block {
    struct masters *masters;  /* Borrowed; found by the caller. */
    struct import_lock *lock; /* Borrowed. If set, commands are sent only while the lock is held. */
    bool skips_replicas;
    struct write_block_server *servers; /* Owned: the masters in their order, then the replicas. */
    size_t count;
    bool lacks_lease; /* The last command was not sent, because the lock was not held. */
    char error[WRITE_BLOCK_ERROR_SIZE];
};

void write_block_deinit(struct write_block *write_block);
/* Finds the replicas and chooses each server's method. Closes nothing. */
bool write_block_plan(struct write_block *write_block);
/* Closes the masters. Those that are paused reopen by themselves after `pause_ms`. */
bool write_block_begin(struct write_block *write_block, uint64_t pause_ms);
/* Closes all servers with no time limit. */
bool write_block_complete(struct write_block *write_block);
/* Whether a master refuses writes instead of pausing. */
bool write_block_refuses(const struct write_block *write_block);
/* Whether a script could still write, although none has run so far. */
bool write_block_leaves_scripts(const struct write_block *write_block);
/* Reopens every server that can be reached. Without a prior write_block_plan, undoes both methods.
 * A master's pause is lifted only with `unpauses_masters`, because the writes that it has held back
 * then run. */
bool write_block_undo(struct write_block *write_block, bool unpauses_masters);

#endif
