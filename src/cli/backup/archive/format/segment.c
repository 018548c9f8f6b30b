#include "cli/backup/archive/format/segment.h"

#include "base/check.h"
#include "base/varint.h"

/* An item begins with a tag byte. For an entry, the tag is the entry's kind, plus TAG_HAS_POSITION
 * if its shard, index and term follow. */
#define TAG_WATERMARK    0U
#define TAG_CHECKSUM     0x7EU
#define TAG_HAS_POSITION 0x80U
#define KIND_MAX         4U

static void append_varint(struct buf *out, uint64_t value)
{
    uint8_t *start = buf_reserve(out, VARINT_SIZE_MAX);
    buf_added(out, (size_t)(varint_put(start, value) - start));
}

/* A difference is zigzag-encoded, which keeps small negative ones short. */
static void append_difference(struct buf *out, uint64_t value, uint64_t previous)
{
    const uint64_t difference = value - previous;
    append_varint(out, difference >> 63 != 0 ? ~(difference << 1) : difference << 1);
}

static uint64_t read_difference(struct reader *r, uint64_t previous)
{
    const uint64_t zigzag = read_varint(r);
    return previous + ((zigzag & 1) != 0 ? ~(zigzag >> 1) : zigzag >> 1);
}

void segment_write(struct segment_writer *writer, const struct archive_item *item)
{
    struct buf *out = &writer->body;
    if (buf_size(out) == 0) {
        writer->last = (struct archive_entry){0};
    }
    const struct archive_entry *last = &writer->last;
    if (item->kind == ARCHIVE_WATERMARK) {
        buf_append_uint(out, TAG_WATERMARK, 1);
        append_difference(out, item->time_ms, last->read_at_ms);
        return;
    }
    const struct archive_entry *entry = &item->entry;
    if (item->kind == ARCHIVE_CHECKSUM) {
        buf_append_uint(out, TAG_CHECKSUM, 1);
        buf_append_uint(out, entry->shard, 4);
        buf_append_uint(out, entry->index, 8);
        buf_append_uint(out, item->hash, 8);
        return;
    }
    Q_CHECK(item->kind == ARCHIVE_ENTRY && entry->kind > 0 && entry->kind <= KIND_MAX);
    const bool follows = entry->shard == last->shard && entry->index == last->index + 1 &&
                         entry->term == last->term && entry->read_at_ms == last->read_at_ms;
    buf_append_uint(out, entry->kind | (follows ? 0 : TAG_HAS_POSITION), 1);
    if (!follows) {
        append_varint(out, entry->shard);
        append_varint(out, entry->index);
        append_varint(out, entry->term);
        append_difference(out, entry->read_at_ms, last->read_at_ms);
    }
    append_difference(out, entry->hlc, last->hlc);
    append_varint(out, entry->payload.size);
    buf_append(out, entry->payload);
    writer->last = *entry;
}

bool segment_read(struct segment_reader *reader, struct archive_item *out_item)
{
    struct reader *r = &reader->in;
    struct archive_entry *entry = &reader->last;
    if (reader_is_done(r)) {
        *out_item = (struct archive_item){.kind = ARCHIVE_END};
        return true;
    }
    const unsigned tag = read_u8(r);
    if (tag == TAG_WATERMARK) {
        *out_item = (struct archive_item){.kind = ARCHIVE_WATERMARK,
                                          .time_ms = read_difference(r, entry->read_at_ms)};
        return !r->failed;
    }
    if (tag == TAG_CHECKSUM) {
        *out_item = (struct archive_item){.kind = ARCHIVE_CHECKSUM, .entry.shard = read_u32(r)};
        out_item->entry.index = read_u64(r);
        out_item->hash = read_u64(r);
        return !r->failed;
    }
    uint64_t shard = entry->shard;
    entry->index++;
    if ((tag & TAG_HAS_POSITION) != 0) {
        shard = read_varint(r);
        entry->index = read_varint(r);
        entry->term = read_varint(r);
        entry->read_at_ms = read_difference(r, entry->read_at_ms);
    }
    entry->shard = (group_id)shard;
    entry->kind = (uint8_t)(tag & ~TAG_HAS_POSITION);
    entry->hlc = read_difference(r, entry->hlc);
    entry->payload = read_bytes(r, read_varint(r));
    *out_item = (struct archive_item){.kind = ARCHIVE_ENTRY, .entry = *entry};
    return !r->failed && shard <= UINT32_MAX && entry->kind > 0 && entry->kind <= KIND_MAX;
}
