/* Decides what a restore does when the time that was asked for is not in the archive, or needs an
 * object that is damaged or missing.
 *
 * A restore starts from a base (a full backup in the archive), and replays the log. An older base
 * gives the same state, so it is used with a warning. Restoring an earlier state needs
 * --allow-earlier. Without that flag, the error names the nearest times that were read and found
 * sound.
 */
#ifndef Q_SERVER_RESTORE_AT_FALLBACK_H
#define Q_SERVER_RESTORE_AT_FALLBACK_H

#include "server/restore_at/archive_replay.h"
#include "server/restore_at/restore_at.h"

struct fallback {
    /* Inputs; all borrowed. */
    const struct cluster_client *client;
    const struct restore_at_options *options;
    struct archive_replay *run; /* Has the archive and the failure, and gets the error text. */
    /* Outputs. */
    struct archive_plan plan;
    uint64_t until_ms; /* The replay's limit: the plan's time, or REPLAY_ALL_TIMES. */
    bool is_latest;    /* The plan is for `--at latest`, the end of the archived log. */
    bool is_earlier;   /* Some restored state is older than requested. */
};

/* Makes the first plan. */
bool fallback_begin(struct fallback *fallback);
/* After the plan's replay has failed, replaces the plan. False if no other is to be tried. */
bool fallback_next(struct fallback *fallback);
/* After the plan's leaderless base has failed, replaces it with the previous one. That needs
 * --allow-earlier, because leaderless keyspaces have no log to replay. */
bool fallback_next_leaderless(struct fallback *fallback);
/* If retention has deleted the base in `folder` since the archive was opened, writes that to
 * `error` and returns true. */
bool fallback_explain_expiry(const struct archive *archive,
                             const char *folder,
                             char *error,
                             size_t error_size);

#endif
