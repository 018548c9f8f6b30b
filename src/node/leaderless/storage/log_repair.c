/* Logs a key's version that arrives outside its origin's stream of writes: by read repair, as a
 * hint, or in a state transfer. */
#include "base/mark.h"
#include "node/context/log_memory.h"
#include "node/groups/disk_admission.h"
#include "node/leaderless/hints/hints.h"
#include "node/leaderless/private.h"
#include "node/leaderless/time/clock_driver.h"

/* Number of the newest log entries that are searched for a duplicate of a repair. */
#define REPEAT_SEARCH_MAX 256

/* A coordinator repeats its read repair until it is answered. If the same repair is still waiting
 * in the log, makes that entry answer the latest request and returns true. */
static bool join_pending_repair(struct leaderless_replica *replica,
                                struct bytes record,
                                const struct leaderless_return *answer_to)
{
    if (answer_to == NULL || answer_to->number == LEADERLESS_RETURN_HINTS) {
        return false;
    }
    for (raft_index i = replica->last;
         i > replica->machine.meta.applied_index && replica->last - i < REPEAT_SEARCH_MAX; i--) {
        struct leaderless_entry *entry = leaderless_entry_at(replica, i);
        struct leaderless_return *waiting = &entry->answer_to;
        if (entry->kind == LEADERLESS_ENTRY_REPAIR && waiting->node == answer_to->node &&
            waiting->request == answer_to->request && waiting->number != LEADERLESS_RETURN_HINTS &&
            (waiting->number == 0) == (answer_to->number == 0) &&
            bytes_equal(payload_bytes(entry->payload), record)) {
            waiting->number = answer_to->number;
            return true;
        }
    }
    return false;
}

bool leaderless_replica_repair(struct leaderless_replica *replica,
                               struct bytes record,
                               const struct leaderless_return *answer_to)
{
    const bool is_awaited = answer_to != NULL && !stranded_owns_request(answer_to->request);
    const enum admission_kind kind = leaderless_record_is_tombstone(record) ? ADMISSION_FREEING
                                     : is_awaited                           ? ADMISSION_AWAITED
                                                                            : ADMISSION_BACKLOG;
    return disk_admission_takes(replica->shards->groups, replica->group, kind, record.size) &&
           leaderless_log_repair(replica, record, answer_to);
}

bool leaderless_log_repair(struct leaderless_replica *replica,
                           struct bytes record,
                           const struct leaderless_return *answer_to)
{
    struct leaderless_shards *shards = replica->shards;
    const hlc_time time = leaderless_record_dot(record).hlc;
    if (log_is_behind(shards->ctx) ||
        !origin_clock_take(&shards->clock.stamps, leaderless_clock_now_ms(shards), time)) {
        return false;
    }
    if (join_pending_repair(replica, record, answer_to)) {
        return true;
    }
    Q_MARK(LEADERLESS_REPAIR);
    struct payload *payload = payload_copy_of(record);
    leaderless_note_write(shards, time);
    leaderless_log_append(replica, LEADERLESS_ENTRY_REPAIR, payload, answer_to);
    return true;
}
