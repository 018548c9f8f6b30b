#include "db/script/effects.h"

#include "base/check.h"
#include "base/err.h"
#include "base/hash.h"
#include "core/hlc/hlc.h"
#include "db/machine/machine_private.h"
#include "db/machine/prefetch.h"
#include "db/script/computed.h"

#define DIGEST_SIZE 8
/* Fewer bytes of writes are not prefetched: a short script uses a few keys again and again. */
#define PREFETCH_SIZE_MIN 4096

void effects_clear(struct buf *writes)
{
    buf_clear(writes);
    buf_append_uint(writes, 0, DIGEST_SIZE);
}

bool effects_are_empty(const struct buf *writes)
{
    return buf_size(writes) == DIGEST_SIZE;
}

void effects_add(struct buf *writes, const struct request *write, struct bytes reply)
{
    const size_t size = request_encoded_size(write);
    buf_append_uint(writes, size, 4);
    struct writer w = writer_of(buf_reserve(writes, size), size);
    request_encode(write, &w);
    Q_CHECK(!w.failed);
    buf_added(writes, size);
    struct reader digest = reader_of(buf_bytes(writes));
    w = writer_of(writes->data + writes->start, DIGEST_SIZE);
    write_u64(&w, hash_bytes_seeded(reply, read_u64(&digest)));
}

bool effects_are_sound(const struct request *effects, struct bytes *spare, size_t spare_count)
{
    struct reader r = reader_of(effects->args[EFFECTS_WRITES]);
    (void)read_u64(&r);
    while (!r.failed && reader_left(&r) > 0) {
        struct request write;
        if (request_decode_inner(read_sized(&r), &write, spare, spare_count) != Q_OK) {
            return false;
        }
    }
    return !r.failed;
}

static void prefetch_writes(const struct machine *machine,
                            struct reader r,
                            struct placed_key keys[PREFETCH_REQUESTS_MAX])
{
    size_t count = 0;
    for (; count < PREFETCH_REQUESTS_MAX && reader_left(&r) > 0; count++) {
        keys[count] = (struct placed_key){.key = request_peek_key(read_sized(&r))};
    }
    machine_prefetch(machine, keys, count);
}

/* Sets *out_agrees if the writes had the replies that the leader saw. */
static int repeat_writes(struct machine *machine,
                         struct bytes writes,
                         struct buf *reply,
                         bool *out_agrees)
{
    const size_t before = buf_size(reply);
    const size_t first = machine->overlay.operation_count;
    struct reader r = reader_of(writes);
    const uint64_t expected = read_u64(&r);
    uint64_t digest = 0;
    struct placed_key keys[PREFETCH_REQUESTS_MAX] = {0};
    for (size_t at = 0; reader_left(&r) > 0; at = (at + 1) % PREFETCH_REQUESTS_MAX) {
        if (at == 0 && writes.size >= PREFETCH_SIZE_MIN) {
            prefetch_writes(machine, r, keys);
        }
        struct request write;
        int err = request_decode_inner(read_sized(&r), &write, machine->args + EFFECTS_ARG_COUNT,
                                       REQUEST_ARGS_MAX - EFFECTS_ARG_COUNT);
        Q_CHECK(err == Q_OK); /* request_decode has validated it. */
        err = machine_operate_placed(machine, &write, keys[at], reply);
        if (err != Q_OK) {
            return err;
        }
        const struct bytes all = buf_bytes(reply);
        digest = hash_bytes_seeded(bytes_of(all.data + before, all.size - before), digest);
        buf_chop_to(reply, before);
        overlay_recycle(&machine->overlay, first);
    }
    *out_agrees = digest == expected;
    return Q_OK;
}

int effects_apply(struct machine *machine, const struct request *request, struct buf *reply)
{
    const struct shard_meta meta = machine->meta;
    const size_t operations = machine->overlay.operation_count;
    bool agrees =
        (uint64_t)request->a == meta.applied_index && (hlc_time)request->b == machine->entry_hlc;
    const int err = agrees && !computed_apply(machine)
                        ? repeat_writes(machine, request->args[EFFECTS_WRITES], reply, &agrees)
                        : Q_OK;
    if (err != Q_OK) {
        return err;
    }
    if (agrees) {
        buf_append(reply, request->args[EFFECTS_REPLY]);
        return Q_OK;
    }
    machine->meta = meta;
    overlay_rewind(&machine->overlay, operations);
    reply_error(reply, "TRYAGAIN",
                "the shard was not in the state that the request was computed "
                "for; nothing was done");
    return Q_OK;
}

/* ---- the other operations that scripts and transactions need ---- */

int constant_reply(struct machine *machine, const struct request *request, struct buf *reply)
{
    (void)machine;
    buf_append(reply, request->args[0]);
    return Q_OK;
}

/* Answers TIME. The counter of the entry's timestamp gives the microseconds, to tell apart entries
 * of the same millisecond. */
int time_reply(struct machine *machine, const struct request *request, struct buf *reply)
{
    (void)request;
    const hlc_time stamp = machine->meta.shard_time;
    const uint64_t counter = stamp - hlc_from_ms(hlc_to_ms(stamp));
    const uint64_t shard_us = machine_ms(machine) * 1000 + (counter < 999 ? counter : 999);
    const uint64_t read_us = machine->read_now_ms * 1000;
    const int64_t us = (int64_t)(read_us > shard_us ? read_us : shard_us);
    uint8_t text[20];
    reply_array(reply, 2);
    reply_bulk(reply, bytes_of(text, bytes_from_int64(us / 1000000, text)));
    reply_bulk(reply, bytes_of(text, bytes_from_int64(us % 1000000, text)));
    return Q_OK;
}

/* The leader replaces a script by its effects, so no replica ever runs one from the log. */
int script_refuse(struct machine *machine, const struct request *request, struct buf *reply)
{
    (void)machine;
    (void)request;
    reply_error(reply, "ERR", "a script cannot run from the log");
    return Q_OK;
}
