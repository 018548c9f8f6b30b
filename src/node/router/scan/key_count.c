/* Counts keys, for DBSIZE and for one hash slot, and their live bytes for a forecast of eviction.
 *
 * A Raft shard keeps a count of its keys (db/machine/layout.h). Where that is not complete, and for
 * a slot or a leaderless shard, a background scan counts the keys in a snapshot of the engine,
 * outside the event loop. A client waits for the scan, so its slices are not rate-limited.
 */
#include "node/router/scan/key_count.h"

#include "base/inline.h"
#include "base/mark.h"
#include "base/min_max.h"
#include "base/os/heap.h"
#include "db/eviction/candidate_scan.h"
#include "node/background/bulk_scan.h"
#include "node/context/context.h"
#include "node/router/key_stats/top_keys.h"
#include "node/router/read/time_tick.h"
#include "node/router/request/requests.h"
#include "node/router/request/router_state.h"

/* One slice ends after this many keys, or this many bytes of their rows. */
#define SLICE_KEYS 20000
#define SLICE_SIZE ((size_t)4 * 1024 * 1024)

struct key_count_job {
    struct router *router;
    struct node_request *request;
    struct bulk_scan *scan; /* Owned. */
    struct engine *view;    /* Borrowed from the scan. */
    group_id group;
    bool is_of_slot;
    bool is_of_bytes; /* It counts live bytes instead of keys. */
    uint16_t slot;
    uint64_t now_ms;                 /* Shard time of the snapshot, for expiry. */
    struct slot_ownership ownership; /* Owned: which keys the shard had at the snapshot. */
    /* A running slice changes the remaining fields. */
    struct engine_iterator *iterator; /* Owned; NULL before the first slice. */
    int64_t count;
    int64_t expiring_bytes;
    bool is_done;
};

static void open_iterator(struct key_count_job *counting)
{
    struct storage_key from;
    struct storage_key to;
    if (counting->is_of_slot) {
        slot_range(counting->group, counting->slot, &from, &to);
    } else {
        storage_key_space(&from, counting->group, SPACE_KEY);
        storage_key_space(&to, counting->group, SPACE_ELEMENT);
    }
    counting->iterator = counting->view->ops->iterator_new(
        counting->view, NULL, storage_key_bytes(&from), storage_key_bytes(&to));
}

static bool is_there(const struct key_count_job *counting,
                     struct bytes storage_key,
                     struct bytes row,
                     struct bytes *out_key)
{
    struct reader r = reader_of(row);
    struct value_header header;
    value_header_read(&r, &header);
    uint64_t place = 0;
    return (header.expires_ms == 0 || header.expires_ms > counting->now_ms) &&
           storage_key_split(storage_key, &place, out_key) &&
           slot_ownership_has(&counting->ownership, *out_key);
}

static int count_slice(void *owner, struct engine *view)
{
    struct key_count_job *counting = owner;
    if (counting->iterator == NULL) {
        open_iterator(counting);
    }
    for (size_t keys = 0, size = 0; keys < SLICE_KEYS && size < SLICE_SIZE; keys++) {
        if (!view->ops->iterator_next(counting->iterator)) {
            counting->is_done = true;
            return view->ops->iterator_error(counting->iterator);
        }
        const struct bytes row = view->ops->iterator_value(counting->iterator);
        struct bytes key;
        struct eviction_candidate candidate = {0};
        if (is_there(counting, view->ops->iterator_key(counting->iterator), row, &key)) {
            const int err = counting->is_of_bytes
                                ? candidate_measure(view, counting->group, key, row, &candidate)
                                : Q_OK;
            if (err != Q_OK) {
                return err;
            }
            counting->count += counting->is_of_bytes ? (int64_t)candidate.size : 1;
            counting->expiring_bytes += candidate.expires_ms != 0 ? (int64_t)candidate.size : 0;
        }
        size += max_u64(row.size, candidate.size);
    }
    return Q_OK;
}

static void on_slice_counted(void *owner, int err)
{
    struct key_count_job *counting = owner;
    if (err != Q_OK) {
        request_fail(counting->router, counting->request, ERROR_ERR, "storage: %s", err_text(err));
    } else if (counting->is_done) {
        struct buf reply = {0};
        if (counting->is_of_bytes) {
            reply_array(&reply, 2);
        }
        reply_integer(&reply, counting->count);
        if (counting->is_of_bytes) {
            reply_integer(&reply, counting->expiring_bytes);
        }
        Q_MARK(REQUEST_COUNTED);
        request_finish(counting->router, counting->request, buf_bytes(&reply));
        buf_deinit(&reply);
    } else {
        bulk_scan_request(counting->scan, 0);
    }
}

/* Answers from the stored count. Returns false if the keys have to be counted. */
static bool answer_at_once(struct router *router,
                           struct replica *replica,
                           struct node_request *request)
{
    if (request->request.op != OP_DBSIZE || request->request.a == DBSIZE_LIVE_BYTES) {
        return false;
    }
    uint64_t keys = 0;
    uint64_t expiring = 0;
    const bool wants_both = request->request.a == DBSIZE_AT_ONCE;
    if (!machine_count_keys(&replica->machine, &keys, &expiring) &&
        (!wants_both || machine_find_any_key(&replica->machine) != Q_ENOTFOUND)) {
        if (wants_both) {
            request_fail(router, request, ERROR_TRYAGAIN, "the keys are not counted yet");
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

Q_NOINLINE void key_count_start(struct router *router,
                                struct replica *replica,
                                struct node_request *request)
{
    uint64_t due_ms = 0;
    const int err = machine_last_due(&replica->machine, request->read_now_ms, &due_ms);
    if (err != Q_OK ||
        (!time_tick_wait(replica, request, due_ms) && !answer_at_once(router, replica, request))) {
        key_count_begin(router, &replica->machine, request);
    }
}

static void key_count_stop(struct router *router, struct node_request *request)
{
    (void)router;
    struct key_count_job *counting = request->work.state;
    bulk_scan_cancel(counting->scan);
    counting->view->ops->iterator_free(counting->iterator);
    bulk_scan_free(counting->scan);
    slot_ownership_deinit(&counting->ownership);
    heap_free(counting);
}

void key_count_begin(struct router *router, struct machine *machine, struct node_request *request)
{
    static const struct bulk_scan_ops ops = {.read = count_slice, .end = on_slice_counted};
    struct key_count_job *counting = heap_alloc(sizeof *counting);
    counting->router = router;
    counting->request = request;
    counting->scan = bulk_scan_new(router->ctx, JOB_COUNT, &ops, counting);
    counting->view = bulk_scan_pin(counting->scan);
    counting->group = machine->group;
    counting->is_of_slot = request->request.op == OP_SLOT_COUNT;
    counting->is_of_bytes = !counting->is_of_slot && request->request.a == DBSIZE_LIVE_BYTES;
    counting->slot = (uint16_t)request->request.a;
    counting->now_ms = machine_expiry_ms(machine);
    slot_ownership_copy(&counting->ownership, &machine->ownership);
    request_begin_work(request, REQUEST_COUNTING, counting, key_count_stop);
    list_remove(&request->link);
    list_append(&router->counting, &request->link);
    bulk_scan_request(counting->scan, 0);
}
