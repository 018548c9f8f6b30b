/* DBSIZE, and the keys of a slot.
 *
 * A Raft shard keeps a count of its keys (db/machine/layout.h). Where that is not complete, and for
 * a slot or a leaderless shard, the keys are counted in a snapshot of the engine, a slice each
 * turn.
 */
#include "base/inline.h"
#include "base/mark.h"
#include "base/os/heap.h"
#include "node/context/context.h"
#include "node/raft/replica.h"
#include "node/router/private.h"
#include "node/router/requests.h"

#define KEYS_PER_TURN 20000

struct counting {
    struct engine *engine; /* Borrowed. */
    struct engine_iterator *iterator;
    int64_t count;
    uint64_t now_ms;          /* Shard time when the iterator was created, for expiry. */
    struct handover handover; /* Owned: which keys the shard had then. */
};

/* Answers from the stored count. Returns false if the keys have to be counted. */
static bool answer_at_once(struct router *router,
                           struct replica *replica,
                           struct node_request *request)
{
    if (request->request.op != OP_DBSIZE) {
        return false;
    }
    uint64_t keys = 0;
    uint64_t expiring = 0;
    const bool wants_both = request->request.a == DBSIZE_AT_ONCE;
    if (!machine_count_keys(&replica->machine, &keys, &expiring) &&
        (!wants_both || machine_find_any_key(&replica->machine) != Q_ENOTFOUND)) {
        if (wants_both) {
            request_fail(router, request, "TRYAGAIN", "the keys are not counted yet");
        }
        return wants_both;
    }
    struct buf reply = {0};
    if (wants_both) {
        reply_array(&reply, 2);
    }
    reply_integer(&reply, (int64_t)keys);
    if (wants_both) {
        reply_integer(&reply, (int64_t)expiring);
    }
    request_finish(router, request, buf_bytes(&reply));
    buf_deinit(&reply);
    return true;
}

Q_NOINLINE void counting_start(struct router *router,
                               struct replica *replica,
                               struct node_request *request)
{
    uint64_t due_ms = 0;
    const int err = machine_last_due(&replica->machine, request->read_now_ms, &due_ms);
    if (err != Q_OK ||
        (!expiring_wait(replica, request, due_ms) && !answer_at_once(router, replica, request))) {
        counting_begin(router, &replica->machine, request);
    }
}

void counting_begin(struct router *router, struct machine *machine, struct node_request *request)
{
    struct counting *counting = heap_alloc(sizeof *counting);
    struct storage_key from;
    struct storage_key to;
    if (request->request.op == OP_SLOT_COUNT) {
        slot_range(machine->group, (uint16_t)request->request.a, &from, &to);
    } else {
        storage_key_space(&from, machine->group, SPACE_KEY);
        storage_key_space(&to, machine->group, SPACE_ELEMENT);
    }
    counting->engine = router->ctx->engine;
    /* An iterator reads a snapshot of the engine. */
    counting->iterator = router->ctx->engine->ops->iterator_new(
        router->ctx->engine, NULL, storage_key_bytes(&from), storage_key_bytes(&to));
    counting->now_ms = machine_expiry_ms(machine);
    handover_copy(&counting->handover, &machine->handover);
    request->counting = counting;
    request_wait(request, REQUEST_COUNTING, &router->counting);
}

void counting_stop(struct node_request *request)
{
    struct counting *counting = request->counting;
    if (request->state != REQUEST_COUNTING || counting == NULL) {
        return;
    }
    counting->engine->ops->iterator_free(counting->iterator);
    handover_deinit(&counting->handover);
    heap_free(counting);
    request->counting = NULL;
}

static bool is_there(const struct counting *counting)
{
    struct reader r = reader_of(counting->engine->ops->iterator_value(counting->iterator));
    struct value_header header;
    value_header_read(&r, &header);
    uint64_t place = 0;
    struct bytes key;
    return (header.expires_ms == 0 || header.expires_ms > counting->now_ms) &&
           storage_key_split(counting->engine->ops->iterator_key(counting->iterator), &place,
                             &key) &&
           handover_has(&counting->handover, key);
}

void counting_step(struct router *router)
{
    struct list *link = list_first(&router->counting);
    if (link == NULL) {
        return;
    }
    struct node_request *request = LIST_ITEM(link, struct node_request, link);
    struct counting *counting = request->counting;
    for (int i = 0; i < KEYS_PER_TURN; i++) {
        if (router->ctx->engine->ops->iterator_next(counting->iterator)) {
            counting->count += is_there(counting);
            continue;
        }
        const int err = router->ctx->engine->ops->iterator_error(counting->iterator);
        if (err != Q_OK) {
            request_fail(router, request, "ERR", "storage: %s", err_text(err));
            node_judge_read(router->ctx, err);
            return;
        }
        struct buf reply = {0};
        reply_integer(&reply, counting->count);
        Q_MARK(REQUEST_COUNTED);
        request_finish(router, request, buf_bytes(&reply));
        buf_deinit(&reply);
        return;
    }
    /* Round robin. */
    list_remove(link);
    list_append(&router->counting, link);
}

uint64_t counting_deadline(const struct router *router)
{
    return list_is_empty(&router->counting) ? UINT64_MAX : router->ctx->now_ms;
}
