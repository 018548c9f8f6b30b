#include "base/backup/record.h"

#include "base/err.h"
#include "base/hash.h"

uint64_t record_digest_head(struct bytes head)
{
    return hash_bytes(head);
}

uint64_t record_digest_value(uint64_t digest, struct bytes value)
{
    return hash_bytes_seeded(value, digest);
}

/* ---- writing ---- */

static bool has_elements(enum record_kind kind)
{
    return kind == RECORD_LIST || kind == RECORD_SET || kind == RECORD_SIBLINGS ||
           kind == RECORD_HASH || kind == RECORD_FIELDS || kind == RECORD_COMPOUND ||
           kind == RECORD_ZSET || kind == RECORD_STREAM || kind == RECORD_EXPIRING_HASH ||
           kind == RECORD_BITMAP;
}

unsigned record_format_of(enum record_kind kind)
{
    if (kind == RECORD_BITMAP) {
        return RECORD_FORMAT_5;
    }
    if (kind == RECORD_EXPIRING_HASH) {
        return RECORD_FORMAT_3;
    }
    const bool is_of_2 = kind == RECORD_COMPOUND || kind == RECORD_ZSET || kind == RECORD_STREAM;
    return is_of_2 ? RECORD_FORMAT_2 : RECORD_FORMAT_1;
}

void record_write_head(struct writer *w, const struct record *record)
{
    write_u8(w, (uint8_t)record->kind);
    write_u64(w, record->expires_ms);
    write_u16(w, (uint16_t)record->key.size);
    write_bytes(w, record->key);
    if (has_elements(record->kind)) {
        write_u64(w, record->count);
    }
}

void record_write_slot(struct writer *w, const struct record *record)
{
    write_u8(w, RECORD_SLOT);
    write_u16(w, record->slot);
    write_u64(w, record->keys);
    write_u64(w, record->size);
    write_u64(w, record->digest);
}

void record_write_end(struct writer *w, const struct record *record)
{
    write_u8(w, RECORD_END);
    write_u64(w, record->keys);
    write_u64(w, record->digest);
}

/* ---- reading ---- */

/* Returns false if the declared size exceeds VALUE_SIZE_MAX. A truncated value sets `r->failed`. */
static bool read_value(struct reader *r, struct bytes *out_value)
{
    const uint32_t size = read_u32(r);
    if (size > VALUE_SIZE_MAX) {
        return false;
    }
    *out_value = read_bytes(r, size);
    return true;
}

static void end_key(struct record_reader *reader, struct record *record, uint64_t digest)
{
    record->digest = digest;
    record->is_last = true;
    reader->keys++;
    reader->digest += digest;
}

/* Returns false if the element is not valid at this position of a compound record. */
static bool fits_compound(struct record_reader *reader, struct bytes element)
{
    if (reader->values_due > 0) {
        reader->values_due--;
        return true;
    }
    struct reader r = reader_of(element);
    const uint8_t kind = read_u8(&r);
    const uint64_t expires_ms = read_u64(&r);
    const bool is_in_collection = kind == RECORD_HASH || kind == RECORD_SET;
    reader->values_due = kind == RECORD_HASH ? 2 : 1;
    return reader_is_done(&r) && reader->values_due < reader->elements_left &&
           (kind == RECORD_STRING || (is_in_collection && expires_ms == 0));
}

static int read_element(struct record_reader *reader, struct reader *r, struct record *record)
{
    record->kind = RECORD_ELEMENT;
    if (!read_value(r, &record->value)) {
        return Q_EPROTO;
    }
    if (r->failed) {
        return Q_EAGAIN;
    }
    const bool is_time = reader->kind == RECORD_EXPIRING_HASH && reader->elements_left % 3 == 0;
    if ((reader->kind == RECORD_COMPOUND && !fits_compound(reader, record->value)) ||
        (is_time && record->value.size != RECORD_TIME_SIZE)) {
        return Q_EPROTO;
    }
    reader->key_digest = record_digest_value(reader->key_digest, record->value);
    reader->elements_left--;
    if (reader->elements_left == 0) {
        end_key(reader, record, reader->key_digest);
    }
    return Q_OK;
}

/* Reads a key's record, after its kind byte. */
static int read_key(struct record_reader *reader, struct reader *r, struct record *record)
{
    const uint8_t *const start = r->at - 1;
    record->expires_ms = read_u64(r);
    const size_t size = read_u16(r);
    if (size > KEY_SIZE_MAX) {
        return Q_EPROTO;
    }
    record->key = read_bytes(r, size);
    if (has_elements(record->kind)) {
        record->count = read_u64(r);
    }
    if (r->failed) {
        return Q_EAGAIN;
    }
    const uint64_t digest = record_digest_head(bytes_of(start, (size_t)(r->at - start)));
    if (has_elements(record->kind)) {
        reader->elements_left = record->count;
        reader->key_digest = digest;
        reader->kind = record->kind;
        const bool is_whole = (record->kind != RECORD_EXPIRING_HASH || record->count % 3 == 0) &&
                              (record->kind != RECORD_BITMAP || record->count % 2 == 0);
        return record->count > 0 && is_whole ? Q_OK : Q_EPROTO;
    }
    if (!read_value(r, &record->value)) {
        return Q_EPROTO;
    }
    if (r->failed) {
        return Q_EAGAIN;
    }
    end_key(reader, record, record_digest_value(digest, record->value));
    return Q_OK;
}

static int read_sums(struct reader *r, struct record *record)
{
    if (record->kind == RECORD_SLOT) {
        record->slot = read_u16(r);
    }
    record->keys = read_u64(r);
    if (record->kind == RECORD_SLOT) {
        record->size = read_u64(r);
    }
    record->digest = read_u64(r);
    return r->failed ? Q_EAGAIN : Q_OK;
}

int record_read(struct record_reader *reader,
                struct bytes in,
                struct record *out_record,
                size_t *out_size)
{
    struct reader r = reader_of(in);
    struct record record = {0};
    int result = Q_EAGAIN;
    if (reader->elements_left > 0) {
        result = read_element(reader, &r, &record);
    } else if (in.size > 0) {
        const uint8_t kind = read_u8(&r);
        record.kind = (enum record_kind)kind;
        if (kind == RECORD_STRING || has_elements(record.kind)) {
            result = read_key(reader, &r, &record);
        } else if (kind == RECORD_SLOT || kind == RECORD_END) {
            result = read_sums(&r, &record);
        } else {
            result = Q_EPROTO;
        }
    }
    if (result == Q_OK) {
        *out_record = record;
        *out_size = in.size - reader_left(&r);
    }
    return result;
}
