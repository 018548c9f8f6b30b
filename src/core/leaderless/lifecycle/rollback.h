/* Detects that a leaderless replica was started on an older version of its data directory.
 *
 * Such a replica would tell its peers that writes which it has forgotten were never made. Comparing
 * a peer's report with the current version vector is not enough, because one new write or heartbeat
 * advances the replica's own entry past the forgotten writes. So the replica remembers where its
 * own stream ended at startup. A peer that reports a time between that point and the process's
 * first timestamp proves the rollback.
 */
#ifndef Q_CORE_LEADERLESS_LIFECYCLE_ROLLBACK_H
#define Q_CORE_LEADERLESS_LIFECYCLE_ROLLBACK_H

#include "core/leaderless/lifecycle/life_view.h"
#include "core/leaderless/message.h"

/* The replica's own leaderless_origin at startup. Zeroed: the log had no complete replica. */
struct rollback {
    bool is_recovered;
    hlc_time accepted;
    hlc_time logged;
};

/* Call when a replica with a complete state has just been loaded at startup. */
struct rollback rollback_baseline(const struct leaderless *core);
/* Whether the report names writes or heartbeats of this node that its log has lost.
 * `earlier_until` is that of struct life_start. */
bool rollback_is_proven(const struct rollback *baseline,
                        const struct life_view *view,
                        bool has_state,
                        hlc_time earlier_until,
                        const struct leaderless_message *report);

#endif
