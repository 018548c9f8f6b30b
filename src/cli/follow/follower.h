/* The state that the files of a running `quorate import redis --follow` share. The "head" is the
 * checkpoint key in the target (checkpoint.h), and lanes apply commands exactly once (lanes.h).
 *
 * The functions return Q_OK, or one of these errors with a message in target.error:
 *   Q_EUNAVAILABLE, Q_EAGAIN   attach to the source again, at the stored positions
 *   Q_ESTALE                   the copy is of no use: load a new snapshot
 *   Q_ECORRUPT                 a change was refused: mark the copy as unusable, and give up
 *   Q_ELOCKED                  another process has changed the head, which `checkpoint` now holds
 *   any other                  give up
 */
#ifndef Q_CLI_FOLLOW_FOLLOWER_H
#define Q_CLI_FOLLOW_FOLLOWER_H

#include "cli/follow/follow.h"
#include "cli/follow/lanes.h"
#include "cli/follow/psync_connection.h"

/* The replication stream of one master. */
struct replication_feed {
    struct psync_connection link;
    struct position position; /* Just after the last whole transaction that was parsed. */
    unsigned database;        /* The database that the stream has selected now. */
    bool is_in_transaction;
};

struct follower {
    const struct follow_request *request;
    struct target target;
    struct checkpoint checkpoint;
    struct masters masters;
    struct import_lanes lanes;
    struct replication_feed streams[MASTERS_MAX];
    size_t stream_count;
    uint64_t owner;
    uint64_t saved_at_ms;
    uint64_t complained_at_ms;
    uint64_t reported_at_ms;
    /* A bit for each unsupported form of a command that has been warned about. */
    unsigned warned_forms;
    bool has_status_line; /* The terminal shows a progress line without a line end. */
};

/* follow.c */

/* Prints a line. */
void follower_print(struct follower *follower, const char *format, ...)
    __attribute__((format(printf, 2, 3)));
/* Whether the next line about progress is due. */
bool follower_should_report(const struct follower *follower);
void follower_report(struct follower *follower, const char *text);
/* Receives from all masters, after waiting up to `wait_ms` for one, and keeps the links alive. */
void follower_receive(struct follower *follower, int wait_ms);
int follower_save(struct follower *follower);
/* Saves the head if it would otherwise look abandoned. */
int follower_beat(struct follower *follower);
/* Like psync_next, but waits for an event. */
int follower_await(struct follower *follower,
                   struct replication_feed *stream,
                   struct replication_event *out_event);
/* Converts an error of psync_next to one of the results above, and sets target.error. */
int follower_link_failed(struct follower *follower,
                         const struct replication_feed *stream,
                         int result);

/* attach.c */

/* Refuses a target that cannot be followed into. Returns Q_EEXIST if it has keys that are not the
 * import's. */
int attach_check_target(struct follower *follower);
/* Connects to the masters, and continues their streams or loads their snapshots. */
int attach(struct follower *follower);
void detach(struct follower *follower);
/* Finds the keyspace that a database fills, and prepares it at its first use. *out_space is NULL if
 * the database is not imported. */
int attach_database(struct follower *follower, unsigned database, struct space **out_space);

/* snapshot.c */

/* Loads the snapshot that follows REPLICATION_FULL. */
int snapshot_load(struct follower *follower, struct replication_feed *stream);

/* replay.c */

/* Adds the stream's current command, whose `count` words are in stream->link.args, to the lanes.
 * May commit the lanes. */
int replay_command(struct follower *follower, struct replication_feed *stream, size_t count);

#endif
