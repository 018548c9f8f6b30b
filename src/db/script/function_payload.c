#include "db/script/function_payload.h"

#include "base/err.h"
#include "base/os/scratch.h"
#include "db/parse.h"
#include "db/script/catalog.h"
#include "wire/rdb/read.h"
#include "wire/rdb/write.h"

#define OPCODE_LIBRARY         245
#define OPCODE_LIBRARY_PREVIEW 246 /* Used by the release candidates of Redis 7.0. */
#define CHECKSUM_SIZE          8
#define FOOTER_SIZE            (2 + CHECKSUM_SIZE)

struct input {
    struct reader r;
    struct scratch rooms;
};

static void append_to(void *context, struct bytes bytes)
{
    buf_append(context, bytes);
}

void function_payload_write(struct bytes texts, struct buf *payload)
{
    struct rdb_writer writer = {.write = append_to, .context = payload};
    struct reader r = reader_of(texts);
    struct reply_item text;
    while (reply_read(&r, &text)) {
        rdb_write_uint(&writer, OPCODE_LIBRARY, 1);
        rdb_write_string(&writer, text.bytes);
    }
    rdb_end_payload(&writer, RDB_VERSION_REDIS_7_0);
}

static int take_input(void *context, uint8_t *out, size_t size)
{
    struct input *input = context;
    const struct bytes taken = read_bytes(&input->r, size);
    if (taken.size > 0) {
        memcpy(out, taken.data, taken.size);
    }
    return input->r.failed ? Q_EPROTO : Q_OK;
}

static bool has_checksum(struct bytes payload)
{
    if (payload.size < FOOTER_SIZE) {
        return false;
    }
    struct reader r = reader_of(payload);
    const struct bytes summed = read_bytes(&r, payload.size - CHECKSUM_SIZE);
    return read_u64(&r) == rdb_checksum(0, summed);
}

static bool read_library(struct rdb_reader *reader, struct buf *texts, struct buf *error)
{
    const uint64_t opcode = rdb_read_uint(reader, 1);
    if (opcode != OPCODE_LIBRARY) {
        return parse_refuse(error, opcode == OPCODE_LIBRARY_PREVIEW
                                       ? "Pre-GA function format not supported"
                                       : "given type is not a function");
    }
    const struct bytes text = rdb_read_string(reader, RDB_ROOM_FIRST);
    if (reader->err == Q_ETOOBIG || buf_size(texts) + text.size > REQUEST_SIZE_MAX) {
        return catalog_refuse_size(error);
    }
    if (reader->err != Q_OK) {
        return parse_refuse(error, "Failed loading library payload");
    }
    reply_bulk(texts, text);
    return true;
}

bool function_payload_read(struct bytes payload,
                           struct buf *texts,
                           size_t *out_count,
                           struct buf *error)
{
    if (!has_checksum(payload)) {
        return parse_refuse(error, "DUMP payload version or checksum are wrong");
    }
    struct input input = {.r = reader_of(bytes_of(payload.data, payload.size - FOOTER_SIZE)),
                          .rooms = {.size_max = CATALOG_TEXTS_MAX}};
    struct rdb_reader reader = {
        .read = take_input, .room = scratch_lend, .room_context = &input.rooms, .context = &input};
    bool is_good = true;
    size_t count = 0;
    for (; is_good && reader_left(&input.r) > 0 && count <= CATALOG_LIBRARIES_MAX; count++) {
        is_good = read_library(&reader, texts, error);
    }
    scratch_deinit(&input.rooms);
    if (is_good && count > CATALOG_LIBRARIES_MAX) {
        return catalog_refuse_size(error);
    }
    *out_count = count;
    return is_good;
}
