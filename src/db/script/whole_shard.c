/* Runs commands on all keys (KEYS, SCAN, RANDOMKEY, DBSIZE) inside a script or transaction.
 * Outside, the node serves them with many requests. Here the state machine has the whole
 * keyspace, and walks it at once. */
#include "base/err.h"
#include "base/min_max.h"
#include "db/cross_shard/locks.h"
#include "db/keys/key_cursor.h"
#include "db/keys/slot_set.h"
#include "db/machine/layers/layered_engine.h"
#include "db/machine/machine_private.h"
#include "db/script/calls.h"

#define KEY_STEPS 40
/* More keys than this would outlast the default time limit. */
#define WALK_KEYS_MAX 4000000
#define PAGE_KEYS     1000

void walk_layer_deinit(struct walk_layer *layer)
{
    if (layer->engine != NULL) {
        layer->engine->ops->close(layer->engine);
    }
}

/* Copies one write of the request into the layer that walks read. Walks need only the headers of
 * keys. A script that scans and deletes has most of its writes before the scan position `from`, and
 * those are left out. */
static void add_to_layer(struct calls *calls, struct engine_operation operation, uint64_t from)
{
    struct walk_layer *layer = &calls->walk;
    if (operation.kind != ENGINE_DELETE_RANGE) {
        uint64_t place = 0;
        uint64_t ms = 0;
        struct bytes key;
        const bool is_key = storage_key_split(operation.key, &place, &key);
        if (is_key && place < from) {
            layer->complete_from = max_u64(layer->complete_from, place + 1);
            return;
        }
        if (!is_key && !(layer->has_expiry && storage_key_expiry_split(operation.key, &ms, &key))) {
            return;
        }
        operation.value.size = min_u64(operation.value.size, VALUE_HEADER_SIZE_MAX);
    }
    (void)layer->engine->ops->write(layer->engine, &operation, 1); /* A layer cannot fail. */
    calls->steps += KEY_STEPS;
}

/* A walk reads only the engine, so until end_walk the engine is replaced by a layer that also has
 * the request's uncommitted writes. The layer is kept, and the next walk adds only the new
 * writes. */
static void begin_walk(struct calls *calls, uint64_t from, bool needs_expiry)
{
    struct machine *machine = calls->evaluation->machine;
    const struct overlay *overlay = &machine->overlay;
    struct walk_layer *layer = &calls->walk;
    if (layer->below != machine->engine || layer->rewind_count != overlay->rewind_count ||
        from < layer->complete_from || (needs_expiry && !layer->has_expiry)) {
        walk_layer_deinit(layer);
        *layer = (struct walk_layer){.engine = layered_new(machine->engine),
                                     .below = machine->engine,
                                     .rewind_count = overlay->rewind_count,
                                     .has_expiry = needs_expiry};
    }
    for (size_t i = layer->operation_count; i < overlay->operation_count; i++) {
        calls->steps++;
        /* DBSIZE may come again, and would have to start over if keys were left out. */
        add_to_layer(calls, overlay->operations[i], layer->has_expiry ? 0 : from);
    }
    layer->operation_count = overlay->operation_count;
    machine->engine = layer->engine;
}

static void end_walk(struct calls *calls)
{
    calls->evaluation->machine->engine = calls->walk.below;
}

/* Appends the keys of one page to `keys`, and moves the cursor on. Returns how many there were. */
static size_t read_page(struct calls *calls, struct request *scan, struct buf *keys)
{
    struct buf page = {0};
    calls->err = machine_operate(calls->evaluation->machine, scan, &page);
    calls->steps += KEY_STEPS * (uint64_t)scan->b;
    struct reader r = reader_of(buf_bytes(&page));
    struct reply_item item = {0};
    scan->a = 0;
    const bool has_keys = calls->err == Q_OK && reply_read(&r, &item) && reply_read(&r, &item) &&
                          bytes_to_int64(item.bytes, &scan->a) && reply_read(&r, &item);
    const struct bytes found = read_bytes(&r, reader_left(&r));
    const struct slot_set *slots = calls->evaluation->slots;
    size_t count = has_keys ? (size_t)item.integer : 0;
    if (slots == NULL || !has_keys) {
        buf_append(keys, found);
    } else {
        count = slot_set_filter_keys(slots, found, keys);
        if (scan->a != 0) {
            scan->a = (int64_t)(slot_set_next_place(slots, (uint64_t)scan->a) % KEY_PLACE_END);
        }
    }
    buf_deinit(&page);
    return count;
}

void calls_scan(struct calls *calls, const struct request *asked)
{
    struct request scan = *asked;
    scan.op = OP_SCAN;
    struct buf keys = {0};
    uint64_t untagged = (uint64_t)scan.a;
    uint8_t tag = 0;
    if (calls->evaluation->slots != NULL && key_cursor_take_tag(&untagged, &tag)) {
        scan.a = (int64_t)untagged;
    }
    if (key_cursor_is_short((uint64_t)scan.a)) {
        scan.a = (int64_t)key_cursor_place((uint64_t)scan.a);
    } else if ((uint64_t)scan.a >= KEY_PLACE_END) {
        reply_error(&calls->reply, "ERR", "invalid cursor");
        return;
    }
    begin_walk(calls, (uint64_t)scan.a, false);
    const size_t count = read_page(calls, &scan, &keys);
    end_walk(calls);
    const uint64_t cursor = scan.a != 0 ? key_cursor_of((uint64_t)scan.a, false) : 0;
    reply_scan_page(&calls->reply, cursor, count, &keys);
}

void calls_list_keys(struct calls *calls, struct bytes pattern)
{
    begin_walk(calls, 0, false);
    struct request scan = {.op = OP_SCAN, .b = PAGE_KEYS, .args = &pattern, .arg_count = 1};
    const uint64_t limit = calls_memory_max(calls);
    const uint64_t size_max = min_nonzero(limit / METER_REPLY_COPIES, REPLY_SIZE_MAX);
    struct buf keys = {0};
    size_t count = 0;
    size_t pages = 0;
    do {
        count += read_page(calls, &scan, &keys);
    } while (scan.a != 0 && ++pages < WALK_KEYS_MAX / PAGE_KEYS && buf_size(&keys) <= size_max);
    end_walk(calls);
    if (size_max < REPLY_SIZE_MAX && buf_size(&keys) > size_max) {
        meter_refuse(&calls->reply, limit);
    } else if (scan.a != 0) {
        reply_error(&calls->reply, "TOOBIG",
                    "KEYS in a script or transaction looks at %d keys at most; use SCAN",
                    WALK_KEYS_MAX);
    } else {
        reply_array(&calls->reply, count);
        buf_append(&calls->reply, buf_bytes(&keys));
    }
    buf_deinit(&keys);
}

void calls_random_key(struct calls *calls)
{
    begin_walk(calls, 0, false);
    struct request scan = {
        .op = OP_SCAN, .a = (int64_t)prng_below(&calls->random, KEY_PLACE_END), .b = 16};
    struct buf keys = {0};
    size_t count = 0;
    size_t ends = 0; /* The scan starts at a random position, so it may reach the end twice. */
    for (size_t pages = 0; count == 0 && ends < 2 && pages < PAGE_KEYS; pages++) {
        count = read_page(calls, &scan, &keys);
        ends += calls->err != Q_OK ? 2 : scan.a == 0 ? 1 : 0;
    }
    end_walk(calls);
    struct reader r = reader_of(buf_bytes(&keys));
    struct reply_item item = {.kind = REPLY_NIL};
    for (uint64_t i = count > 0 ? 1 + prng_below(&calls->random, count) : 0; i > 0; i--) {
        (void)reply_read(&r, &item); /* `keys` has `count` items. */
    }
    reply_write(&calls->reply, item);
    buf_deinit(&keys);
}

void calls_count_keys(struct calls *calls)
{
    begin_walk(calls, 0, true);
    uint64_t count = 0;
    uint64_t expiring = 0;
    if (machine_count_keys(calls->evaluation->machine, &count, &expiring)) {
        const bool has_flushed = calls->evaluation->machine->overlay.hidden[0] > 0;
        const uint64_t others = has_flushed ? 0 : calls->evaluation->uncounted_keys;
        reply_integer(&calls->reply, count > others ? (int64_t)(count - others) : 0);
    } else {
        reply_error(&calls->reply, "ERR", "the number of keys is not known at the moment");
    }
    end_walk(calls);
}

bool calls_see_all_keys(struct calls *calls)
{
    struct evaluation *evaluation = calls->evaluation;
    const struct machine *machine = evaluation->machine;
    const bool lacks_shards =
        !evaluation->has_all_shards &&
        (evaluation->host->has_several_shards || machine->engine->trial != NULL);
    if (!lacks_shards && !locks_may_hide_writes(machine)) {
        return true;
    }
    evaluation->is_turned_away = true;
    reply_redirect(&calls->reply, (struct reply_redirect){.cause = lacks_shards ? REDIRECT_SPANS
                                                                                : REDIRECT_PAUSED});
    return false;
}

bool calls_walk_keys(struct calls *calls, const struct request *command, struct buf *reply)
{
    struct evaluation *evaluation = calls->evaluation;
    buf_clear(&calls->reply);
    if (evaluation->host->are_together != NULL) {
        return parse_refuse(
            reply,
            "a command on all keys inside MULTI needs a keyspace of one shard; nothing was done");
    }
    if (!calls_see_all_keys(calls)) {
        buf_append(reply, buf_bytes(&calls->reply));
        return false;
    }
    calls->steps = 0;
    if (command->op == OP_QUEUED_DBSIZE) {
        calls_count_keys(calls);
    } else if (command->op == OP_QUEUED_KEYS) {
        calls_list_keys(calls, command->args[0]);
    } else if (command->op == OP_QUEUED_RANDOMKEY) {
        prng_init(&calls->random, (uint64_t)command->b);
        calls_random_key(calls);
    } else {
        calls_scan(calls, command);
    }
    evaluation->machine->work_steps += calls->steps;
    const size_t start = buf_size(reply);
    buf_append(reply, buf_bytes(&calls->reply));
    return calls->err == Q_OK && calls_fit_memory(calls, buf_size(reply), reply, start);
}
