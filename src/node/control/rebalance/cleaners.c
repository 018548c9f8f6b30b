#include "node/control/rebalance/cleaners.h"

#include "db/machine/migration/copy_format.h"
#include "db/reply.h"
#include "node/context/context.h"
#include "node/control/rebalance/private.h"
#include "node/control/state.h"
#include "node/router/dispatch/dispatch.h"

#define TIMEOUT_MS 2000
#define RETRY_MS   50
/* More entries are in flight only while each takes at most 1 / SLACK longer than the fastest one: a
 * long link has room for them, and a busy processor or disk has not. */
#define SLACK 4

static void on_cleaned(struct node_request *request, struct bytes reply)
{
    struct cleaners *cleaners = request->owner;
    struct cleaner *cleaner = LIST_ITEM(request, struct cleaner, request);
    const uint64_t now_ms = cleaners->control->ctx->now_ms;
    const uint64_t took_ms = now_ms - cleaner->sent_ms + 1;
    struct reader r = reader_of(reply);
    struct reply_item item;
    const bool is_ok = reply_read(&r, &item) && item.kind == REPLY_STATUS;
    cleaner->is_pending = false;
    if (!is_ok) {
        cleaners->retry_at_ms = now_ms + RETRY_MS;
    } else if (cleaners->fastest_ms == 0 || took_ms < cleaners->fastest_ms) {
        cleaners->fastest_ms = took_ms;
    }
    if (!is_ok || took_ms >= cleaners->fastest_ms + cleaners->fastest_ms / SLACK) {
        cleaners->extra_count /= 2;
    } else if (cleaner == &cleaners->all[cleaners->extra_count] &&
               cleaners->extra_count + 1 < RESHARDING_CLEANERS_MAX) {
        cleaners->extra_count++;
    }
    resharding_wake_at(cleaners->control, now_ms);
}

/* Entries that are sent together are applied in one turn, so a reduced step submits only one. */
bool cleaners_submit(struct cleaners *cleaners,
                     const struct replica *replica,
                     keyspace_id keyspace,
                     unsigned halvings)
{
    const uint64_t now_ms = cleaners->control->ctx->now_ms;
    bool has_sent = false;
    for (size_t i = 0; i <= cleaners->extra_count && now_ms >= cleaners->retry_at_ms; i++) {
        struct cleaner *cleaner = &cleaners->all[i];
        if (cleaner->is_pending || (has_sent && halvings > 0)) {
            continue;
        }
        has_sent = true;
        cleaner->is_pending = true;
        cleaner->sent_ms = now_ms;
        cleaner->request =
            (struct node_request){.request = {.op = OP_CLEAN,
                                              .keyspace = keyspace,
                                              .b = (int64_t)halvings << CLEAN_HALVINGS_SHIFT},
                                  .timeout_ms = TIMEOUT_MS,
                                  .done = on_cleaned,
                                  .owner = cleaners,
                                  .is_part = true};
        request_submit(cleaners->control->router, &cleaner->request, replica->group);
    }
    return has_sent;
}

void cleaners_cancel(struct cleaners *cleaners)
{
    for (size_t i = 0; i < RESHARDING_CLEANERS_MAX; i++) {
        if (cleaners->all[i].is_pending) {
            router_cancel(cleaners->control->router, &cleaners->all[i].request);
        }
    }
}
