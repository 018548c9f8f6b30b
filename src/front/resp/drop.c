#include "front/resp/drop.h"

#include "base/os/log.h"
#include "front/resp/reply_queue.h"
#include "front/stats/metrics.h"

#include <inttypes.h>

#define METRIC "quorate_subscribers_dropped_total"
/* One gap drops all subscribers of a node, so each reason is logged at most once in this
 * interval. */
#define LOG_EVERY_MS 1000

static const char *const REASON_NAMES[DROP_REASON_COUNT] = {
    [DROP_MISSED_MESSAGES] = "missed_messages",
    [DROP_LATE_MESSAGE] = "late_message",
    [DROP_MISSED_NOTIFICATIONS] = "missed_notifications",
    [DROP_MISSED_INVALIDATIONS] = "missed_invalidations",
    [DROP_SLOW_READER] = "slow_reader",
    [DROP_ISOLATED] = "isolated",
    [DROP_PERMISSIONS] = "permissions",
};

void resp_drop(struct resp_session *resp, enum drop_reason reason, const char *cause)
{
    if (resp_is_dropped(resp)) {
        return;
    }
    struct front *front = resp->session->front;
    struct drops *drops = &front->drops;
    list_append(&drops->closing, &resp->drop.link);
    drops->has_new = true;
    drops->counts[reason]++;
    resp->drop.reason = reason;
    const uint64_t now_ms = front->env->monotonic_ms(front->env->context);
    resp->drop.close_by_ms = now_ms + DROP_GRACE_MS;
    if (now_ms >= drops->next_log_ms[reason]) {
        drops->next_log_ms[reason] = now_ms + LOG_EVERY_MS;
        log_event(LOG_WARN, "subscriber_dropped", "client=\"%s\" reason=%s cause=\"%s\"",
                  resp->session->peer, REASON_NAMES[reason], cause);
    }
    reply_queue_close(resp);
}

bool resp_is_dropped(const struct resp_session *resp)
{
    return resp->drop.close_by_ms != 0;
}

bool session_was_dropped_for(const struct session *session, enum drop_reason reason)
{
    return resp_is_dropped(session->resp) && session->resp->drop.reason == reason;
}

void resp_drop_release(struct resp_session *resp)
{
    if (resp_is_dropped(resp)) {
        list_remove(&resp->drop.link);
    }
}

/* Q.WATCH, WAIT and WAITAOF block without changing data, so closing the connection cancels them. */
static bool next_reply_is_blocked(const struct resp_session *resp)
{
    const struct slot *slot = slot_at(resp, 0);
    return slot->task != NULL && (slot->task->watches_keys || slot->command->id == CMD_WAIT ||
                                  slot->command->id == CMD_WAITAOF);
}

void drops_turn(struct front *front, uint64_t now_ms)
{
    struct drops *drops = &front->drops;
    drops->has_new = false;
    for (struct list *at = drops->closing.next; at != &drops->closing;) {
        struct resp_session *resp = LIST_ITEM(at, struct resp_session, drop.link);
        subscriptions_end(resp);
        resp_blocking_stop_waiting(resp);
        at = at->next;
        if (resp->slot_count == 0 || next_reply_is_blocked(resp) ||
            now_ms >= resp->drop.close_by_ms) {
            list_remove(&resp->drop.link);
            reply_queue_abort(resp);
        }
    }
}

uint64_t drops_deadline(const struct front *front)
{
    const struct drops *drops = &front->drops;
    if (list_is_empty(&drops->closing)) {
        return UINT64_MAX;
    }
    return drops->has_new ? 0 : LIST_ITEM(drops->closing.next, struct drop, link)->close_by_ms;
}

void drops_print_metrics(const struct front *front, struct buf *out)
{
    metrics_family(out, METRIC, "counter",
                   "Connections closed because they may have missed a push, by reason.");
    for (size_t i = 0; i < DROP_REASON_COUNT; i++) {
        buf_append_format(out, METRIC "{reason=\"%s\"} %" PRIu64 "\n", REASON_NAMES[i],
                          front->drops.counts[i]);
    }
}
