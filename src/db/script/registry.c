#include "db/script/registry.h"

#include "base/err.h"
#include "db/machine/machine_private.h"
#include "db/script/source.h"

/* Rows are in META: "script", one of these, the queue, and a suffix. */
enum row_kind {
    ROW_BODY = 'b',  /* sha -> body */
    ROW_PLACE = 'p', /* position u64 -> size of the body u64, sha */
    ROW_QUEUE = 'q'  /* -> struct queue */
};

/* Stored as four u64. It holds the positions [first, end). */
struct queue {
    uint64_t first;
    uint64_t end;
    uint64_t bytes;
    uint64_t generation; /* The same in both queues. */
};

struct registry {
    struct machine *machine;
    struct queue queue;
    uint8_t number; /* Of that queue. */
    struct storage_key key;
};

static struct bytes row_key(struct registry *registry, enum row_kind kind, struct bytes suffix)
{
    struct storage_key *key = &registry->key;
    storage_key_space(key, registry->machine->group, SPACE_META);
    struct writer w = writer_of(key->data + key->size, sizeof key->data - key->size);
    write_bytes(&w, bytes_of_text("script"));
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

static int open_queue(struct registry *registry, struct machine *machine, enum script_queue number)
{
    registry->machine = machine;
    registry->number = (uint8_t)number;
    struct value row;
    const int err = row_read(machine, row_key(registry, ROW_QUEUE, bytes_of("", 0)), &row);
    struct reader r = reader_of(row.exists ? row.contents : bytes_of("", 0)); /* Reads zeros. */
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

static int add(struct registry *registry, struct bytes sha, struct bytes body)
{
    struct queue *queue = &registry->queue;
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
    struct value known = {0};
    int err = open_queue(&registry, machine,
                         request->a == 0 ? SCRIPT_QUEUE_EVALUATED : SCRIPT_QUEUE_LOADED);
    if (err == Q_OK) {
        err = row_read(machine, row_key(&registry, ROW_BODY, request->args[0]), &known);
    }
    if (err == Q_OK && !known.exists) {
        err = add(&registry, request->args[0], request->args[1]);
    }
    value_release(machine, &known);
    reply_array(reply, 1);
    reply_integer(reply, (int64_t)registry.queue.generation);
    return err;
}

static int read_body(struct registry *registry, struct bytes sha, struct value *out_body)
{
    int err = Q_OK;
    *out_body = (struct value){0};
    for (size_t i = 0; i < SCRIPT_QUEUE_COUNT; i++) {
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
            err = read_body(&registry, script_sha_bytes(&sha), &body);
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
        int err = open_queue(&registry, machine, (enum script_queue)i);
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
