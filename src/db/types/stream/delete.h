/* Deletes stream entries that consumer groups may still refer to. */
#ifndef Q_DB_TYPES_STREAM_DELETE_H
#define Q_DB_TYPES_STREAM_DELETE_H

#include "db/types/stream/stream.h"
#include "db/types/work.h"

enum delete_policy {
    DELETE_DEFAULT, /* No option was given; it acts as KEEPREF. */
    DELETE_KEEPREF, /* Deleted entries stay pending. */
    DELETE_DELREF,  /* Deleted entries stop being pending, in every group. */
    DELETE_ACKED    /* Entries stay until every group has read and acknowledged them. */
};

/* Sets *policy and returns true if `word` names a policy and none was given before. */
bool delete_policy_take(struct bytes word, enum delete_policy *policy);

/* The next two functions stop when `work` is spent. The caller must then discard the stream's
 * changes. */

/* Removes the oldest `count` entries from the pending entries of all groups. */
void stream_unreference_oldest(struct stream *stream, uint64_t count, struct work *work);
/* Among the oldest `candidates` entries, removes up to `count_max` that every group has read and
 * acknowledged, oldest first. Returns how many. An approximate trim may leave some. */
uint64_t stream_remove_acknowledged(struct stream *stream,
                                    uint64_t candidates,
                                    uint64_t count_max,
                                    bool is_approximate,
                                    struct work *work);

/* If `work` is spent, discards the stream's changes, replaces the reply from `start` on by TOOBIG,
 * and returns false. */
static inline bool stream_work_fits(struct stream *stream,
                                    const struct work *work,
                                    size_t start,
                                    struct buf *reply)
{
    if (!work_is_spent(work)) {
        return true;
    }
    buf_chop_to(reply, start);
    work_refuse(work, reply);
    stream->is_changed = false;
    return false;
}

#endif
