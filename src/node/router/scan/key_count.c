/* Counts keys, for DBSIZE and for one hash slot, and their live bytes for a forecast of eviction.
 * Also lists them for KEYS.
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
#include "base/text/glob.h"
#include "db/cross_shard/locks.h"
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
    bool lists;
    struct buf pattern;
    uint64_t list_size_max;
    uint16_t slot;
    uint64_t now_ms;                 /* Shard time of the snapshot, for expiry. */
    struct slot_ownership ownership; /* Owned: which keys the shard had at the snapshot. */
    /* A running slice changes the remaining fields. */
    struct engine_iterator *iterator; /* Owned; NULL before the first slice. */
    int64_t count;
    int64_t expiring_bytes;
    struct buf list; /* The keys as replies; empty if they exceed list_size_max. */
    uint64_t list_size;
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

static void list_key(struct key_count_job *counting, struct bytes key)
{
    if (!glob_matches(buf_bytes(&counting->pattern), key, GLOB_EXACT)) {
        return;
    }
    const size_t start = buf_size(&counting->list);
    reply_bulk(&counting->list, key);
    counting->list_size += buf_size(&counting->list) - start;
    counting->count++;
    if (counting->list_size > counting->list_size_max) {
        buf_clear(&counting->list);
    }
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
        const bool exists =
            is_there(counting, view->ops->iterator_key(counting->iterator), row, &key);
        if (exists && counting->lists) {
            list_key(counting, key);
        } else if (exists) {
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

static void reply_result(struct key_count_job *counting, struct buf *reply)
{
    if (counting->is_of_bytes) {
        reply_array(reply, 2);
        reply_integer(reply, counting->count);
        reply_integer(reply, counting->expiring_bytes);
    } else if (counting->lists && counting->list_size <= counting->list_size_max) {
        reply_array(reply, (size_t)counting->count);
        buf_append(reply, buf_bytes(&counting->list));
        buf_deinit(&counting->list);
    } else {
        reply_integer(reply, counting->lists ? (int64_t)counting->list_size : counting->count);
    }
}

static void on_slice_counted(void *owner, int err)
{
    struct key_count_job *counting = owner;
    if (err != Q_OK) {
        request_fail(counting->router, counting->request, ERROR_ERR, "storage: %s", err_text(err));
    } else if (counting->is_done) {
        struct buf reply = {0};
        reply_result(counting, &reply);
        Q_MARK(REQUEST_COUNTED);
        request_finish(counting->router, counting->request, buf_bytes(&reply));
        buf_deinit(&reply);
    } else {
        bulk_scan_reserve(counting->scan, counting->list.capacity);
        bulk_scan_request(counting->scan, 0);
    }
}

/* Appends nothing if the shard has no mark. During a pause of writes, entries change which keys it
 * has only by expiry and by moving slots. */
static void append_mark(const struct machine *machine, uint64_t map_version, struct buf *out)
{
    const struct slot_ownership *ownership = &machine->ownership;
    if (locks_may_hide_writes(machine) || ownership->frozen != ownership->passed ||
        migration_job(ownership) > map_version) {
        return;
    }
    uint64_t moved = ownership->passed;
    for (size_t i = 0; ownership->tables != NULL && i < ownership->tables->before.shard_count;
         i++) {
        moved += ownership->received[i];
    }
    const hlc_time paused_at = locks_paused_at(machine);
    buf_append_uint(out, paused_at, 8);
    buf_append_uint(out, paused_at != 0 ? migration_job(ownership) : machine->meta.applied_index,
                    8);
    buf_append_uint(out, moved, 8);
}

/* Appends the reply to an OP_CENSUS if its mark alone decides that. */
static void reply_by_mark(const struct machine *machine,
                          const struct request *asked,
                          struct buf *reply)
{
    struct buf mark = {0};
    append_mark(machine, (uint64_t)asked->b, &mark);
    const bool expects_one = asked->arg_count > 0 && asked->args[0].size > 0;
    if (buf_size(&mark) == 0 || (expects_one && !bytes_equal(asked->args[0], buf_bytes(&mark)))) {
        reply_nil(reply);
    } else if (asked->arg_count == 0) {
        reply_bulk(reply, buf_bytes(&mark));
    }
    buf_deinit(&mark);
}

/* Appends the stored count, or nothing if the keys have to be counted. */
static void reply_by_count(struct machine *machine, const struct request *asked, struct buf *reply)
{
    /* An estimate includes overdue keys, and the second copies of a reshard. */
    uint64_t keys = machine->meta.layout.key_count;
    uint64_t expiring = machine_expiring_keys(machine);
    const bool is_exact = machine_count_keys(machine, &keys, &expiring);
    if (asked->op != OP_DBSIZE || asked->a != DBSIZE_AT_ONCE) {
        if (is_exact) {
            reply_integer(reply, (int64_t)keys);
        }
    } else if (asked->level == LEVEL_LINEARIZABLE && locks_hold_shard(machine)) {
        reply_error(reply, "TRYAGAIN", "the shard may be being flushed"); /* SWAPDB relies on it. */
    } else if (asked->level != LEVEL_LINEARIZABLE && /* SWAPDB needs no count. */
               machine->meta.layout.counted_to < KEY_PLACE_END &&
               machine_find_any_key(machine) != Q_ENOTFOUND) {
        reply_error(reply, "TRYAGAIN", "the keys are not counted yet");
    } else {
        reply_array(reply, 2);
        reply_integer(reply, (int64_t)keys);
        reply_integer(reply, (int64_t)expiring);
    }
}

/* Returns false if the request needs a scan. */
static bool answer_at_once(struct router *router,
                           struct replica *replica,
                           struct node_request *request)
{
    const struct request *asked = &request->request;
    struct buf reply = {0};
    if (asked->op == OP_CENSUS) {
        reply_by_mark(&replica->machine, asked, &reply);
    }
    const bool counts = asked->op == OP_CENSUS
                            ? asked->arg_count == 1
                            : asked->op == OP_DBSIZE && asked->a != DBSIZE_LIVE_BYTES;
    if (counts && buf_size(&reply) == 0) {
        reply_by_count(&replica->machine, asked, &reply);
    }
    const bool is_answered = buf_size(&reply) > 0;
    if (is_answered) {
        request_finish(router, request, buf_bytes(&reply));
    }
    buf_deinit(&reply);
    return is_answered;
}

Q_NOINLINE void key_count_start(struct router *router,
                                struct replica *replica,
                                struct node_request *request)
{
    uint64_t due_ms = 0;
    const int err = machine_last_due(&replica->machine, request->read_now_ms, &due_ms);
    if ((err != Q_OK || !time_tick_wait(replica, request, due_ms)) &&
        !answer_at_once(router, replica, request)) {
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
    buf_deinit(&counting->pattern);
    buf_deinit(&counting->list);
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
    counting->is_of_bytes =
        request->request.op == OP_DBSIZE && request->request.a == DBSIZE_LIVE_BYTES;
    counting->lists = request->request.arg_count == 2;
    if (counting->lists) {
        buf_append(&counting->pattern, request->request.args[1]);
        counting->list_size_max = min_u64((uint64_t)request->request.a, REPLY_SIZE_MAX);
    }
    counting->slot = (uint16_t)request->request.a;
    counting->now_ms = machine_expiry_ms(machine);
    slot_ownership_copy(&counting->ownership, &machine->ownership);
    request_begin_work(request, REQUEST_COUNTING, counting, key_count_stop);
    list_remove(&request->link);
    list_append(&router->counting, &request->link);
    bulk_scan_request(counting->scan, 0);
}
