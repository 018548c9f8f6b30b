/* Makes a transaction wait for locks. It logs nothing meanwhile, and keeps an AWAIT (a long poll)
 * open in each shard.
 *
 * In a shard where the transaction waits, the answer brings the rows once a release has granted
 * them. In a shard where it holds its keys, the answer says that an older transaction wants them,
 * and it yields with another ACQUIRE. So the oldest transaction always gets through, and there is
 * no deadlock. A leader also answers after a while without news, and the next AWAIT shows it that
 * the coordinator is alive.
 *
 * An AWAIT does not count as an open call: the transaction continues without the remaining answers.
 */
#include "base/os/heap.h"
#include "node/router/cross_shard/coordination.h"

/* Freed when the AWAIT is answered. */
struct open_await {
    struct coordination *transaction; /* NULL = the transaction has left the queue. */
    struct workspace_shard *shard;
};

void queue_note_place(struct coordination *transaction,
                      struct workspace_shard *shard,
                      struct bytes answer)
{
    struct reader r = reader_of(answer);
    const uint32_t ahead = read_u32(&r);
    if (read_u8(&r) == 1) {
        (void)coordination_extend(transaction, DELAY_PAUSED);
    }
    if (ahead < shard->lock.ahead) {
        (void)coordination_extend(transaction, DELAY_ADVANCED);
    }
    shard->lock.ahead = ahead;
}

static void await_answered(void *owner, void *detail, const struct call_result *result)
{
    (void)detail;
    const struct open_await await = *(struct open_await *)owner;
    struct coordination *transaction = await.transaction;
    heap_free(owner);
    if (transaction == NULL) {
        return;
    }
    await.shard->lock.await = NULL;
    transaction->due_ms = 0;
    transaction->open_count++;
    const bool is_answered = result->outcome == CALL_ANSWERED;
    if (is_answered && result->answer == ANSWER_WAIT) {
        queue_note_place(transaction, await.shard, result->rest);
        coordination_answered(transaction);
    } else if (is_answered && result->answer == ANSWER_CHANGED) {
        await.shard->lock.needs_round = true;
        coordination_answered(transaction);
    } else {
        await.shard->lock.ahead = 0;
        call_take_rows(transaction, await.shard, result);
    }
}

static void send_await(struct coordination *transaction, struct workspace_shard *shard)
{
    struct coordinator *coordinator = transaction->coordinator;
    const struct cross_shard_host *host = coordinator->host;
    struct lock_head head = transaction->head;
    head.round = shard->lock.round;
    buf_clear(&coordinator->head);
    lock_head_write(&coordinator->head, &head);
    buf_clear(&coordinator->body);
    if (!shard->is_loaded) {
        workspace_missing_keys(shard, &coordinator->body);
    }
    uint8_t options[5];
    struct writer w = writer_of(options, sizeof options);
    write_u8(&w, (uint8_t)((shard->is_loaded ? AWAIT_HOLDS : 0) |
                           (transaction->order.stamped != NULL ? AWAIT_NEEDS_OWN_STAMP : 0)));
    write_u32(&w, await_ms_of(host->patience_ms));
    const struct bytes args[] = {buf_bytes(&coordinator->head), bytes_of(options, sizeof options),
                                 buf_bytes(&coordinator->body)};
    /* The lock timeout (patience) of a write pause includes its whole duration, so use the usual
     * one. */
    const uint32_t patience_ms = head.scope == LOCK_WRITES ? host->patience_ms : head.patience_ms;
    shard->lock.asked_ms = host->now_ms(host->context);
    shard->lock.await = heap_alloc(sizeof *shard->lock.await);
    *shard->lock.await = (struct open_await){transaction, shard};
    host->send(host->context,
               &(struct shard_call){.group = shard->group,
                                    .keyspace = transaction->order.keyspace,
                                    .timeout_ms = patience_ms + await_ms_of(host->patience_ms),
                                    .done = await_answered,
                                    .owner = shard->lock.await},
               &(struct request){.op = OP_AWAIT,
                                 .a = transaction->workspace.detail,
                                 .request_id = buf_bytes(&transaction->request_id),
                                 .args = args,
                                 .arg_count = 3});
}

void queue_leave(struct coordination *transaction)
{
    for (size_t i = 0; i < transaction->workspace.shard_count; i++) {
        struct workspace_shard *shard = transaction->workspace.shards[i];
        if (shard->lock.await != NULL) {
            shard->lock.await->transaction = NULL;
            shard->lock.await = NULL;
        }
        shard->lock.needs_round = false;
    }
}

static void ask_shards(struct coordination *transaction)
{
    bool is_due = false; /* Advance as soon as no call is open. */
    for (size_t i = 0; i < transaction->workspace.shard_count; i++) {
        struct workspace_shard *shard = transaction->workspace.shards[i];
        if (shard->lock.round == 0 || shard->lock.await != NULL) {
            continue;
        }
        if (shard->lock.needs_round) {
            transaction->head.round++;
            call_for_rows(transaction, shard);
        } else {
            send_await(transaction, shard);
        }
        is_due |= shard->lock.await == NULL;
    }
    coordination_wait(transaction, PHASE_QUEUED, is_due ? 0 : UINT64_MAX);
}

bool queue_advance(struct coordination *transaction)
{
    uint64_t renewed_ms = UINT64_MAX;
    for (size_t i = 0; i < transaction->workspace.shard_count; i++) {
        const struct workspace_shard *shard = transaction->workspace.shards[i];
        if (shard->lock.round != 0 && !shard->is_loaded) {
            ask_shards(transaction);
            return false;
        }
        if (shard->lock.round != 0 && shard->lock.asked_ms < renewed_ms) {
            renewed_ms = shard->lock.asked_ms;
        }
    }
    transaction->renewed_ms = renewed_ms;
    queue_leave(transaction);
    (void)coordination_extend(transaction, DELAY_ADVANCED);
    return true;
}
