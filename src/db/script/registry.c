#include "db/script/registry.h"

#include "base/err.h"
#include "db/machine/machine_private.h"
#include "db/script/source.h"

/* The rows are in the META space. Their key is "script", a row_kind, the queue's number, and a
 * suffix. */
enum row_kind {
    ROW_BODY = 'b',  /* sha -> body */
    ROW_PLACE = 'p', /* position u64 -> size of the body u64, sha */
    ROW_QUEUE = 'q'  /* -> struct queue */
};

/* Queue numbers that follow those of enum script_queue. Libraries in use have only ROW_BODY. */
enum { QUEUE_RETIRED = SCRIPT_QUEUE_COUNT, LIBRARIES_IN_USE, NUMBER_COUNT };

#define PAGE_SIZE ((size_t)1024 * 1024)

/* Stored as four u64. It holds the positions [first, end). */
struct queue {
    uint64_t first;
    uint64_t end;
    uint64_t bytes;
    uint64_t generation; /* The same in both queues of enum script_queue. */
};

struct registry {
    struct machine *machine;
    struct queue queue;
    uint8_t number; /* The number of `queue`. */
    struct storage_key key;
};

static struct bytes row_key(struct registry *registry, enum row_kind kind, struct bytes suffix)
{
    struct storage_key *key = &registry->key;
    storage_key_named(key, registry->machine->group, "script");
    struct writer w = writer_of(key->data + key->size, sizeof key->data - key->size);
    write_u8(&w, (uint8_t)kind);
    write_u8(&w, registry->number);
    write_bytes(&w, suffix);
    return bytes_of(key->data, key->size + writer_size(&w));
}

static struct bytes place_key(struct registry *registry, uint64_t position)
{
    uint8_t suffix[8];
    struct writer w = writer_of(suffix, sizeof suffix);
    write_u64(&w, position);
    return row_key(registry, ROW_PLACE, bytes_of(suffix, sizeof suffix));
}

static int open_queue(struct registry *registry, struct machine *machine, size_t number)
{
    registry->machine = machine;
    registry->number = (uint8_t)number;
    struct value row;
    const int err = row_read(machine, row_key(registry, ROW_QUEUE, bytes_of("", 0)), &row);
    struct reader r = reader_of(row.exists ? row.contents : bytes_of("", 0)); /* Zeros if absent. */
    registry->queue.first = read_u64(&r);
    registry->queue.end = read_u64(&r);
    registry->queue.bytes = read_u64(&r);
    registry->queue.generation = read_u64(&r);
    value_release(machine, &row);
    return err;
}

static void save_queue(struct registry *registry)
{
    uint8_t row[4 * 8];
    struct writer w = writer_of(row, sizeof row);
    write_u64(&w, registry->queue.first);
    write_u64(&w, registry->queue.end);
    write_u64(&w, registry->queue.bytes);
    write_u64(&w, registry->queue.generation);
    overlay_put(&registry->machine->overlay, row_key(registry, ROW_QUEUE, bytes_of("", 0)),
                bytes_of(row, sizeof row));
}

static int drop_oldest(struct registry *registry)
{
    struct machine *machine = registry->machine;
    struct value row;
    const int err = row_read(machine, place_key(registry, registry->queue.first), &row);
    if (err != Q_OK || !row.exists) {
        return err != Q_OK ? err : Q_ECORRUPT;
    }
    struct reader r = reader_of(row.contents);
    registry->queue.bytes -= read_u64(&r);
    overlay_delete(&machine->overlay, row_key(registry, ROW_BODY, read_bytes(&r, SCRIPT_SHA_SIZE)));
    value_release(machine, &row);
    overlay_delete(&machine->overlay, place_key(registry, registry->queue.first++));
    return Q_OK;
}

/* Does nothing if the queue has that script already. */
static int add_script(struct registry *registry, struct bytes sha, struct bytes body)
{
    struct queue *queue = &registry->queue;
    struct value known;
    const int read_err = row_read(registry->machine, row_key(registry, ROW_BODY, sha), &known);
    const bool is_known = known.exists;
    value_release(registry->machine, &known);
    if (read_err != Q_OK || is_known) {
        return read_err;
    }
    while (queue->end - queue->first == SCRIPT_QUEUE_COUNT_MAX ||
           (queue->end > queue->first && queue->bytes + body.size > SCRIPT_QUEUE_BYTES_MAX)) {
        const int err = drop_oldest(registry);
        if (err != Q_OK) {
            return err;
        }
    }
    uint8_t place[8 + SCRIPT_SHA_SIZE];
    struct writer w = writer_of(place, sizeof place);
    write_u64(&w, body.size);
    write_bytes(&w, sha);
    struct overlay *overlay = &registry->machine->overlay;
    overlay_put(overlay, place_key(registry, queue->end++), bytes_of(place, sizeof place));
    overlay_put(overlay, row_key(registry, ROW_BODY, sha), body);
    queue->bytes += body.size;
    save_queue(registry);
    return Q_OK;
}

int script_store(struct machine *machine, const struct request *request, struct buf *reply)
{
    if (request->args[0].size != SCRIPT_SHA_SIZE) {
        reply_error(reply, "ERR", "this request is malformed; nothing was done");
        return Q_OK;
    }
    struct registry registry;
    int err = open_queue(&registry, machine,
                         request->a == 0 ? SCRIPT_QUEUE_EVALUATED : SCRIPT_QUEUE_LOADED);
    if (err == Q_OK) {
        err = add_script(&registry, request->args[0], request->args[1]);
    }
    reply_array(reply, 1);
    reply_integer(reply, (int64_t)registry.queue.generation);
    return err;
}

static int read_body(struct registry *registry,
                     struct bytes sha,
                     size_t number_count,
                     struct value *out_body)
{
    int err = Q_OK;
    *out_body = (struct value){0};
    for (size_t i = 0; i < number_count; i++) {
        registry->number = (uint8_t)i;
        if (err == Q_OK && !out_body->exists) {
            err = row_read(registry->machine, row_key(registry, ROW_BODY, sha), out_body);
        }
    }
    return err;
}

int script_fetch(struct machine *machine, const struct request *request, struct buf *reply)
{
    struct registry registry;
    int err = open_queue(&registry, machine, SCRIPT_QUEUE_LOADED);
    reply_array(reply, 1 + request->arg_count);
    reply_integer(reply, (int64_t)registry.queue.generation);
    for (size_t i = 0; i < request->arg_count && err == Q_OK; i++) {
        struct script_sha sha;
        struct value body = {0};
        if (script_sha_read(request->args[i], &sha)) {
            err = read_body(&registry, script_sha_bytes(&sha),
                            request->a == SCRIPT_ALSO_LIBRARIES ? NUMBER_COUNT : SCRIPT_QUEUE_COUNT,
                            &body);
        }
        if (request->a == SCRIPT_ONLY_EXISTS) {
            reply_integer(reply, body.exists);
        } else if (body.exists) {
            reply_bulk(reply, body.contents);
        } else {
            reply_nil(reply);
        }
        value_release(machine, &body);
    }
    return err;
}

int script_flush(struct machine *machine, const struct request *request, struct buf *reply)
{
    (void)request;
    struct registry registry;
    for (size_t i = 0; i < SCRIPT_QUEUE_COUNT; i++) {
        int err = open_queue(&registry, machine, i);
        while (err == Q_OK && registry.queue.first < registry.queue.end) {
            err = drop_oldest(&registry);
        }
        if (err != Q_OK) {
            return err;
        }
        registry.queue.generation++;
        save_queue(&registry);
    }
    reply_array(reply, 1);
    reply_integer(reply, (int64_t)registry.queue.generation);
    return Q_OK;
}

/* Appends the body stored under `sha` in the registry's current queue. A missing body is
 * Q_ECORRUPT. */
static int reply_body(struct registry *registry, struct bytes sha, struct buf *reply)
{
    struct value body;
    const int err = row_read(registry->machine, row_key(registry, ROW_BODY, sha), &body);
    if (err != Q_OK || !body.exists) {
        return err != Q_OK ? err : Q_ECORRUPT;
    }
    reply_bulk(reply, body.contents);
    value_release(registry->machine, &body);
    return Q_OK;
}

static int reply_place(struct registry *registry, uint64_t position, struct buf *reply)
{
    struct value place;
    int err = row_read(registry->machine, place_key(registry, position), &place);
    if (err != Q_OK || !place.exists) {
        return err != Q_OK ? err : Q_ECORRUPT;
    }
    struct reader r = reader_of(place.contents);
    (void)read_u64(&r); /* Skips the size. */
    err = reply_body(registry, read_bytes(&r, SCRIPT_SHA_SIZE), reply);
    value_release(registry->machine, &place);
    return err;
}

int script_list(struct machine *machine, const struct request *request, struct buf *reply)
{
    struct registry registry;
    int err = open_queue(&registry, machine,
                         request->a == 0 ? SCRIPT_QUEUE_EVALUATED : SCRIPT_QUEUE_LOADED);
    const struct queue *queue = &registry.queue;
    const uint64_t first =
        (uint64_t)request->b > queue->first ? (uint64_t)request->b : queue->first;
    uint64_t next = first;
    struct buf bodies = {0};
    while (err == Q_OK && next < queue->end && buf_size(&bodies) < PAGE_SIZE) {
        err = reply_place(&registry, next++, &bodies);
    }
    reply_array(reply, 2 + (size_t)(next - first));
    reply_integer(reply, (int64_t)queue->generation);
    reply_integer(reply, next < queue->end ? (int64_t)next : 0);
    buf_append(reply, buf_bytes(&bodies));
    buf_deinit(&bodies);
    return err;
}

/* ---- the texts of function libraries ---- */

void script_registry_put_library(struct machine *machine, struct bytes sha, struct bytes text)
{
    struct registry registry = {.machine = machine, .number = LIBRARIES_IN_USE};
    overlay_put(&machine->overlay, row_key(&registry, ROW_BODY, sha), text);
}

int script_registry_retire_library(struct machine *machine, struct bytes sha)
{
    struct registry registry = {.machine = machine, .number = LIBRARIES_IN_USE};
    struct buf bulk = {0};
    int err = reply_body(&registry, sha, &bulk);
    overlay_delete(&machine->overlay, row_key(&registry, ROW_BODY, sha));
    if (err == Q_OK) {
        err = open_queue(&registry, machine, QUEUE_RETIRED);
    }
    struct reader r = reader_of(buf_bytes(&bulk));
    struct reply_item text;
    if (err == Q_OK && reply_read(&r, &text)) {
        err = add_script(&registry, sha, text.bytes);
    }
    buf_deinit(&bulk);
    return err;
}

int script_registry_reply_library(struct machine *machine, struct bytes sha, struct buf *reply)
{
    struct registry registry = {.machine = machine, .number = LIBRARIES_IN_USE};
    return reply_body(&registry, sha, reply);
}
