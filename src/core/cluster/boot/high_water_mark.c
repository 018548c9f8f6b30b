/* Tracks the highest term and log index that each peer has acknowledged as durable (its "promise"),
 * for the rollback check (high_water_mark.h). An incarnation identifies one process of a peer. */
#include "core/cluster/boot/high_water_mark.h"

#define COUNT_MAX UINT32_MAX

uint64_t incarnation_after(uint64_t before, uint64_t random)
{
    const uint64_t count = incarnation_count(before);
    return (count < COUNT_MAX ? count + 1 : count) << 32 | (random & UINT32_MAX);
}

static bool is_larger(struct high_water_promise a, struct high_water_promise b)
{
    return a.term != b.term ? a.term > b.term : a.index > b.index;
}

void high_water_note_incarnation(struct high_water_tracker *tracker, uint64_t incarnation)
{
    if (incarnation <= tracker->incarnation) {
        return;
    }
    if (tracker->incarnation != 0) {
        tracker->earlier_incarnation = tracker->incarnation;
    }
    if (is_larger(tracker->promise, tracker->earlier)) {
        tracker->earlier = tracker->promise;
    }
    tracker->incarnation = incarnation;
    tracker->promise = (struct high_water_promise){0};
}

void high_water_note_promise(struct high_water_tracker *tracker, struct high_water_promise promise)
{
    if (is_larger(promise, tracker->promise)) {
        tracker->promise = promise;
    }
}

struct high_water_mark high_water_mark_for(const struct high_water_tracker *tracker, uint64_t asker)
{
    if (asker == tracker->incarnation) {
        return (struct high_water_mark){.incarnation = tracker->earlier_incarnation,
                                        .promise = tracker->earlier};
    }
    return (struct high_water_mark){.incarnation = tracker->incarnation,
                                    .promise = is_larger(tracker->promise, tracker->earlier)
                                                   ? tracker->promise
                                                   : tracker->earlier};
}

bool high_water_promise_of(const struct raft_message *message,
                           struct high_water_promise *out_promise)
{
    struct high_water_promise promise = {.term = message->term};
    switch (message->kind) {
    case RAFT_MSG_VOTE:       /* Sent once the candidate's own vote is durable. */
    case RAFT_MSG_VOTE_REPLY: /* Sent only after a sync, even if it is a rejection. */
    case RAFT_MSG_HEARTBEAT: break;
    case RAFT_MSG_APPEND:
        promise.index = message->index; /* On the leader's disk; its log only grows in its term. */
        break;
    case RAFT_MSG_APPEND_REPLY:
        if (message->reject || message->index == 0) {
            return false; /* Sent without a sync: rejections, and notices of a newer term. */
        }
        promise.index = message->index;
        break;
    case RAFT_MSG_PRE_VOTE:
    case RAFT_MSG_PRE_VOTE_REPLY:
    case RAFT_MSG_HEARTBEAT_REPLY:
    case RAFT_MSG_TIMEOUT_NOW: return false;
    }
    *out_promise = promise;
    return true;
}
