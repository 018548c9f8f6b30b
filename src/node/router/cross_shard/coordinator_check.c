/* Asserts the invariants of a coordinator of transactions across shards. */
#include "base/check.h"
#include "node/router/cross_shard/coordination.h"

/* A transaction whose DECIDE may have taken effect keeps its locks and its write sets. */
static void check_decision(const struct coordination *transaction)
{
    const enum phase phase = transaction->phase;
    const bool has_sent_decide = phase == PHASE_IN_DOUBT || phase == PHASE_COMMITTING;
    if (phase == PHASE_DECIDING) {
        Q_CHECK(transaction->may_be_decided || transaction->verdict != VERDICT_GO_ON ||
                !transaction->workspace.shards[0]->is_loaded);
    } else {
        Q_CHECK(transaction->may_be_decided == has_sent_decide);
    }
    if (!transaction->may_be_decided) {
        return;
    }
    const struct workspace *workspace = &transaction->workspace;
    Q_CHECK((transaction->may_hold_locks || workspace->shards[0]->skips_lock) &&
            workspace->long_script == NULL);
    for (size_t i = 0; i < workspace->shard_count; i++) {
        Q_CHECK(workspace->shards[i]->state.stamp != 0 || workspace->shards[i]->skips_lock);
        Q_CHECK(phase == PHASE_COMMITTING || workspace->shards[i]->is_loaded);
    }
}

static void check_transaction(const struct coordination *transaction)
{
    const enum phase phase = transaction->phase;
    const struct workspace *workspace = &transaction->workspace;
    /* Either an answer or a timer must trigger the next step. */
    Q_CHECK((transaction->open_count > 0) == list_is_empty(&transaction->due_link));
    Q_CHECK(transaction->takes_locks || !transaction->may_hold_locks);
    if (phase == PHASE_NEW) {
        Q_CHECK(workspace->shard_count == 0 && !transaction->may_hold_locks);
    } else {
        Q_CHECK(workspace->shard_count > 0 &&
                workspace->shards[0]->group == transaction->head.home);
        Q_CHECK(transaction->head.id.number <= transaction->coordinator->last_number);
        Q_CHECK(transaction->takes_locks || workspace->is_read_only);
    }
    Q_CHECK(!transaction->takes_locks || phase != PHASE_VALIDATING);
    Q_CHECK(phase != PHASE_PAUSING || transaction->head.scope == LOCK_WRITES);
    Q_CHECK(transaction->order.group == NULL ||
            (transaction->head.scope == LOCK_KEYS && workspace->long_script == NULL));
    check_decision(transaction);
}

void coordinator_check(const struct coordinator *coordinator)
{
    size_t bytes = 0;
    size_t row_bytes = 0;
    for (struct list *link = coordinator->all.next; link != &coordinator->all; link = link->next) {
        const struct coordination *transaction = LIST_ITEM(link, struct coordination, link);
        check_transaction(transaction);
        bytes += sizeof *transaction + buf_size(&transaction->request);
        row_bytes += transaction->row_bytes;
    }
    Q_CHECK(bytes == coordinator->bytes && row_bytes == coordinator->row_bytes);
    uint64_t due_ms = 0;
    for (struct list *link = coordinator->due.next; link != &coordinator->due; link = link->next) {
        const struct coordination *transaction = LIST_ITEM(link, struct coordination, due_link);
        Q_CHECK(transaction->due_ms >= due_ms);
        due_ms = transaction->due_ms;
    }
    Q_CHECK((buf_size(&coordinator->finished) > 0) == (coordinator->forget_at_ms != UINT64_MAX));
}
