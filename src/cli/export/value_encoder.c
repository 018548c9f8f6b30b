#include "cli/export/value_encoder.h"

#include "base/err.h"
#include "base/min_max.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>

/* RDB stores the expiry times of a hash's fields relative to a base time, which must not be later
 * than any of them. */
#define EARLIEST_MS 1

void value_encoder_deinit(struct value_encoder *encoder)
{
    buf_deinit(&encoder->key);
    buf_deinit(&encoder->string);
    part_reader_deinit(&encoder->parts);
    stream_encoder_deinit(&encoder->stream);
    counted_items_deinit(&encoder->items);
}

static int refuse(struct value_encoder *encoder, int err, const char *problem)
{
    (void)snprintf(encoder->problem, sizeof encoder->problem, "%s%s", problem,
                   err == Q_EIO ? strerror(errno) : "");
    return err;
}

static int refuse_spool(struct value_encoder *encoder)
{
    return refuse(encoder, Q_EIO, "the temporary file in $TMPDIR failed: ");
}

static bool is_over(const struct value_encoder *encoder, uint64_t expires_ms)
{
    return expires_ms != 0 && expires_ms <= encoder->now_ms;
}

static bool is_merged(enum record_kind kind)
{
    return kind == RECORD_SIBLINGS || kind == RECORD_COMPOUND;
}

static void begin_value(struct value_encoder *encoder, enum rdb_type type, uint64_t expires_ms)
{
    encoder->sink.begin_key(encoder->sink.context, type, buf_bytes(&encoder->key), expires_ms);
}

static void write_element(struct rdb_writer *writer, const struct record_part *part)
{
    if (part->kind == RECORD_ZSET) {
        char score[40];
        bytes_to_text(part->name, score, sizeof score);
        rdb_write_member(writer, part->value, strtod(score, NULL));
        return;
    }
    if (part->kind == RECORD_HASH) {
        rdb_write_string(writer, part->name);
    }
    rdb_write_string(writer, part->value);
}

/* ---- leaderless keys ---- */

/* A leaderless key's parts arrive in this order: strings, oldest first, then fields, then
 * members. */
static void take_merged_part(struct value_encoder *encoder, const struct record_part *part)
{
    if (is_over(encoder, part->expires_ms)) {
        return;
    }
    if (part->kind == RECORD_STRING) {
        encoder->has_hidden_parts |= encoder->visible != 0;
        buf_clear(&encoder->string);
        buf_append(&encoder->string, part->value);
        encoder->string_expires_ms = part->expires_ms;
    } else if (encoder->visible == 0 || encoder->visible == part->kind) {
        write_element(&encoder->items.writer, part);
        encoder->items.count++;
    } else {
        encoder->has_hidden_parts = true;
        return;
    }
    encoder->visible = part->kind;
}

static int write_merged(struct value_encoder *encoder)
{
    encoder->with_siblings += encoder->has_hidden_parts;
    if (encoder->visible == RECORD_STRING) {
        begin_value(encoder, RDB_TYPE_STRING, encoder->string_expires_ms);
        rdb_write_string(encoder->sink.writer, buf_bytes(&encoder->string));
        return Q_OK;
    }
    begin_value(encoder, encoder->visible == RECORD_HASH ? RDB_TYPE_HASH : RDB_TYPE_SET, 0);
    return counted_items_write(&encoder->items, encoder->sink.writer) ? Q_OK
                                                                      : refuse_spool(encoder);
}

/* ---- large bitmaps ---- */

static const uint8_t ZEROS[4096];

static void write_zeros_up_to(struct value_encoder *encoder, uint64_t end)
{
    for (uint64_t at = encoder->bitmap_done; at < end && encoder->sink.put_piece == NULL;
         at += sizeof ZEROS) {
        rdb_write_bytes(encoder->sink.writer, bytes_of(ZEROS, min_u64(end - at, sizeof ZEROS)));
    }
}

static int begin_bitmap(struct value_encoder *encoder, uint64_t size)
{
    const struct value_sink *sink = &encoder->sink;
    encoder->bitmap_size = size;
    encoder->bitmap_done = 0;
    if (sink->put_piece != NULL) {
        return sink->put_piece(sink->context, size - 1, bytes_of(ZEROS, 1));
    }
    rdb_write_length(sink->writer, size);
    return Q_OK;
}

static int take_bitmap_part(struct value_encoder *encoder, const struct record_part *part)
{
    const struct value_sink *sink = &encoder->sink;
    int64_t number = 0;
    const bool has_offset =
        bytes_to_int64(part->name, &number) && (uint64_t)number <= BITMAP_SIZE_MAX;
    const uint64_t offset = (uint64_t)number;
    if (has_offset && encoder->bitmap_size == 0 && offset > 0 && part->value.size == 0) {
        return begin_bitmap(encoder, offset);
    }
    if (!has_offset || part->value.size == 0 || offset < encoder->bitmap_done ||
        offset + part->value.size > encoder->bitmap_size) {
        return refuse(encoder, Q_ECORRUPT, "a piece of the bitmap is out of place");
    }
    write_zeros_up_to(encoder, offset);
    encoder->bitmap_done = offset + part->value.size;
    if (sink->put_piece != NULL) {
        return sink->put_piece(sink->context, offset, part->value);
    }
    rdb_write_bytes(sink->writer, part->value);
    return Q_OK;
}

/* ---- all keys ---- */

static int begin_expiring_hash(struct value_encoder *encoder, const struct record *record)
{
    const uint32_t version = encoder->server->version;
    if (version < RDB_VERSION_REDIS_7_4) {
        return refuse(encoder, Q_EINVAL,
                      encoder->server->name[0] != '\0'
                          ? "its fields expire, which needs Redis 7.4 or Valkey 9"
                          : "its fields expire, which Redis 7.4 and Valkey 9 encode differently; "
                            "name the server with --server");
    }
    begin_value(encoder,
                version >= RDB_VERSION_VALKEY_9 ? RDB_TYPE_EXPIRING_HASH_1 : RDB_TYPE_EXPIRING_HASH,
                record->expires_ms);
    rdb_write_expiring_head(encoder->sink.writer, EARLIEST_MS, record->count / 3);
    return Q_OK;
}

static int begin_key(struct value_encoder *encoder, const struct record *record)
{
    const enum record_kind kind = record->kind;
    buf_clear(&encoder->key);
    buf_append(&encoder->key, record->key);
    encoder->is_expired = !is_merged(kind) && is_over(encoder, record->expires_ms);
    if (encoder->is_expired) {
        return Q_OK;
    }
    if (is_merged(kind)) {
        encoder->visible = 0;
        encoder->has_hidden_parts = false;
        counted_items_begin(&encoder->items, encoder->sink.writer);
    } else if (kind == RECORD_STREAM) {
        stream_encoder_begin(&encoder->stream, encoder->sink.writer);
    } else if (kind == RECORD_EXPIRING_HASH) {
        return begin_expiring_hash(encoder, record);
    } else if (kind == RECORD_STRING || kind == RECORD_BITMAP) {
        encoder->bitmap_size = 0;
        begin_value(encoder, RDB_TYPE_STRING, record->expires_ms);
    } else if (part_has_name(kind)) {
        begin_value(encoder, kind == RECORD_HASH ? RDB_TYPE_HASH : RDB_TYPE_ZSET,
                    record->expires_ms);
        rdb_write_length(encoder->sink.writer, record->count / 2);
    } else {
        begin_value(encoder, kind == RECORD_LIST ? RDB_TYPE_LIST : RDB_TYPE_SET,
                    record->expires_ms);
        rdb_write_length(encoder->sink.writer, record->count);
    }
    return Q_OK;
}

static int take_part(struct value_encoder *encoder, const struct record_part *part)
{
    const enum record_kind kind = encoder->parts.kind;
    if (is_merged(kind)) {
        take_merged_part(encoder, part);
    } else if (kind == RECORD_EXPIRING_HASH) {
        const struct rdb_field field = {part->name, part->value, part->expires_ms};
        rdb_write_expiring_field(encoder->sink.writer, EARLIEST_MS, &field);
    } else if (kind == RECORD_BITMAP) {
        return take_bitmap_part(encoder, part);
    } else if (kind != RECORD_STREAM) {
        write_element(encoder->sink.writer, part);
    } else if (!stream_encoder_add(&encoder->stream, part->name, part->value)) {
        return refuse(encoder, Q_ECORRUPT, "a part of the stream is malformed");
    }
    return Q_OK;
}

static int write_stream(struct value_encoder *encoder)
{
    const struct export_server *server = encoder->server;
    begin_value(encoder,
                server->version == RDB_VERSION_REDIS_5 ? RDB_TYPE_STREAM_1 : RDB_TYPE_STREAM_2,
                encoder->parts.expires_ms);
    const int err = stream_encoder_write(&encoder->stream, encoder->sink.writer);
    if (err != Q_OK) {
        return err == Q_EIO ? refuse_spool(encoder)
                            : refuse(encoder, Q_ECORRUPT, "a pending entry has no consumer");
    }
    if (encoder->sink.writer->depends_on_backlen && server->name[0] == '\0') {
        return refuse(encoder, Q_EINVAL,
                      "an entry has a size whose encoding changed in Redis 8.8 and Valkey 9.1; "
                      "name the server with --server");
    }
    return Q_OK;
}

static int end_key(struct value_encoder *encoder)
{
    const enum record_kind kind = encoder->parts.kind;
    if (encoder->is_expired || (is_merged(kind) && encoder->visible == 0)) {
        encoder->expired++;
        return Q_OK;
    }
    if (kind == RECORD_BITMAP) {
        write_zeros_up_to(encoder, encoder->bitmap_size);
    }
    int err = is_merged(kind) ? write_merged(encoder) : Q_OK;
    err = kind == RECORD_STREAM ? write_stream(encoder) : err;
    encoder->keys++;
    return err == Q_OK ? encoder->sink.end_key(encoder->sink.context) : err;
}

int value_encoder_take(void *context, const struct record *record)
{
    struct value_encoder *encoder = context;
    struct record_part part;
    int err = record->kind != RECORD_ELEMENT ? begin_key(encoder, record) : Q_OK;
    if (err == Q_OK && part_reader_take(&encoder->parts, record, &part) && !encoder->is_expired) {
        err = take_part(encoder, &part);
    }
    return err == Q_OK && record->is_last ? end_key(encoder) : err;
}
