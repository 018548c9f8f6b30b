/* Closes the masters of a source and their replicas to writes, and reopens them.
 *
 * A server is either paused (CLIENT PAUSE WRITE), or refuses writes because of a
 * min-replicas-to-write that it cannot meet. Masters are paused where possible, because their
 * clients then wait instead of failing. A pause also holds Sentinel's messages and so causes a
 * failover; a monitored master must refuse. Replicas refuse where possible, because a pause also
 * stops their replication.
 */
#ifndef Q_CLI_FOLLOW_WRITE_BLOCK_H
#define Q_CLI_FOLLOW_WRITE_BLOCK_H

#include "cli/follow/masters.h"

#define CLOSING_ERROR_SIZE 1100

struct import_lock;

enum closing_method { CLOSING_UNPLANNED, CLOSING_PAUSE, CLOSING_REFUSE };

struct closing_server {
    struct master link;
    size_t master; /* The index of the server that it replicates, or its own. */
    enum closing_method method;
    bool is_read_only;
    bool lets_scripts_write; /* Its scripts ignore min-replicas-to-write. */
    bool has_min_replicas;   /* INFO shows that min-replicas-to-write is in effect. */
    bool may_be_paused;      /* INFO does not rule out a pause of writes. */
    bool was_refusing;       /* An earlier cut-over has closed it that way. */
};

/* The caller sets the first three members and zeroes the rest. Functions return false with
 * `error`. */
struct closing {
    struct masters *masters;  /* Borrowed; found by the caller. */
    struct import_lock *lock; /* Borrowed. If set, commands are sent only while it is held. */
    bool skips_replicas;
    struct closing_server *servers; /* Owned: the masters in their order, then the replicas. */
    size_t count;
    bool lacks_lease; /* The last command was not sent, because the lock was not held. */
    char error[CLOSING_ERROR_SIZE];
};

void closing_deinit(struct closing *closing);
/* Finds the replicas and chooses each server's method. Closes nothing. */
bool closing_plan(struct closing *closing);
/* Closes the masters. Those that are paused reopen by themselves after `pause_ms`. */
bool closing_begin(struct closing *closing, uint64_t pause_ms);
/* Closes all servers for good. */
bool closing_complete(struct closing *closing);
/* Whether a master refuses writes instead of pausing. */
bool closing_refuses(const struct closing *closing);
/* Whether a script could still write, although none has run so far. */
bool closing_leaves_scripts(const struct closing *closing);
/* Reopens every server that it can reach. Without a plan, it undoes both methods. A master's pause
 * is lifted only with `unpauses_masters`, because the writes that it holds then run. */
bool closing_undo(struct closing *closing, bool unpauses_masters);

#endif
