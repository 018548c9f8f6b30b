#include "cli/backup/archive/format/envelope.h"

#include "base/check.h"
#include "base/cursor.h"
#include "base/err.h"
#include "base/hash.h"

#include <lz4.h>

#define MAGIC         "QRTA"
#define FORMAT_AT     4
#define ID_SIZE       ((size_t)8)
#define CHECKSUM_SIZE ((size_t)8)

static uint64_t checksum_of(struct bytes bytes, struct envelope_place place)
{
    const uint64_t words[] = {place.kind, place.archive_id, place.number};
    return hash_bytes_seeded(bytes, hash_bytes(bytes_of(words, sizeof words)));
}

struct head {
    size_t id_size;
    size_t body_size;
    size_t packed_size;
};

static int read_head(struct reader *r, struct head *out_head)
{
    const bool has_magic = bytes_equal(read_bytes(r, strlen(MAGIC)), bytes_of_text(MAGIC));
    const unsigned format = read_u16(r);
    if (has_magic && format > ARCHIVE_FORMAT) {
        return Q_EPROTO;
    }
    const size_t body_size = read_u32(r);
    const size_t packed_size = read_u32(r);
    if (r->failed || !has_magic || format == 0 || body_size > ENVELOPE_BODY_SIZE_MAX ||
        packed_size > (size_t)LZ4_compressBound((int)body_size)) {
        return Q_ECORRUPT;
    }
    *out_head = (struct head){format == 2 ? ID_SIZE : 0, body_size, packed_size};
    return Q_OK;
}

void envelope_write(struct buf *out, struct envelope_place place, struct bytes body)
{
    Q_CHECK(body.size <= ENVELOPE_BODY_SIZE_MAX);
    const int room = LZ4_compressBound((int)body.size);
    const size_t head_size = ENVELOPE_HEAD_SIZE + (place.is_format_2 ? ID_SIZE : 0);
    uint8_t *start = buf_reserve(out, head_size + (size_t)room + CHECKSUM_SIZE);
    const int packed_size = LZ4_compress_default((const char *)body.data, (char *)start + head_size,
                                                 (int)body.size, room);
    Q_CHECK(packed_size > 0);
    struct writer w = writer_of(start, head_size);
    write_bytes(&w, bytes_of_text(MAGIC));
    write_u16(&w, place.is_format_2 ? 2 : 1);
    write_u32(&w, (uint32_t)body.size);
    write_u32(&w, (uint32_t)packed_size);
    if (place.is_format_2) {
        write_u64(&w, place.archive_id);
    }
    const size_t size = head_size + (size_t)packed_size;
    buf_added(out, size);
    buf_append_uint(out, checksum_of(bytes_of(start, size), place), CHECKSUM_SIZE);
}

int envelope_size(struct bytes head, size_t *out_size)
{
    struct reader r = reader_of(head);
    struct head sizes;
    const int result = read_head(&r, &sizes);
    if (result == Q_OK) {
        *out_size = ENVELOPE_HEAD_SIZE + sizes.id_size + sizes.packed_size + CHECKSUM_SIZE;
    }
    return result;
}

static int unpack(struct bytes in, struct envelope_place place, struct buf *out_body)
{
    struct reader r = reader_of(in);
    struct head head;
    const int result = read_head(&r, &head);
    if (result != Q_OK) {
        return result;
    }
    const uint64_t id = head.id_size > 0 ? read_u64(&r) : 0;
    place.archive_id = place.archive_id != 0 ? place.archive_id : id;
    const struct bytes packed = read_bytes(&r, head.packed_size);
    const uint64_t checksum = read_u64(&r);
    if (!reader_is_done(&r) ||
        checksum != checksum_of(bytes_of(in.data, in.size - CHECKSUM_SIZE), place)) {
        return Q_ECORRUPT;
    }
    buf_clear(out_body);
    char *body = (char *)buf_reserve(out_body, head.body_size + 1);
    if (LZ4_decompress_safe((const char *)packed.data, body, (int)packed.size,
                            (int)head.body_size) != (int)head.body_size) {
        return Q_ECORRUPT;
    }
    buf_added(out_body, head.body_size);
    return Q_OK;
}

int envelope_read(struct bytes in, struct envelope_place place, struct buf *out_body)
{
    const int result = unpack(in, place, out_body);
    if (result != Q_EPROTO) {
        return result;
    }
    /* If the checksum matches with the format set to 2, the format field is damaged, and the object
     * is not from a later release. */
    struct buf copy = {0};
    buf_append(&copy, bytes_of(in.data, FORMAT_AT));
    buf_append_uint(&copy, 2, 2);
    buf_append(&copy, bytes_of(in.data + FORMAT_AT + 2, in.size - FORMAT_AT - 2));
    const bool is_damaged = unpack(buf_bytes(&copy), place, out_body) == Q_OK;
    buf_deinit(&copy);
    return is_damaged ? Q_ECORRUPT : Q_EPROTO;
}
