#include "db/archive/log_page.h"

#include "base/array.h"
#include "base/check.h"
#include "base/err.h"

#define FORMAT            1
#define TAG_CHECKSUM      1
#define POSITION_SIZE     ((size_t)25)
#define FOUNDER_SIZE      ((size_t)8)
#define ENTRY_HEADER_SIZE ((size_t)21)

void log_positions_begin(struct buf *out, const struct log_positions *positions)
{
    buf_append_uint(out, FORMAT, 1);
    buf_append_uint(out, positions->cluster_id, 8);
    buf_append_uint(out, positions->map_version, 8);
    buf_append_uint(out, positions->complete_ms, 8);
    buf_append_uint(out, positions->next_group, 4);
    buf_append_uint(out, positions->count, 4);
}

void log_positions_add(struct buf *out, const struct archive_position *position)
{
    buf_append_uint(out, position->group, 4);
    buf_append_uint(out, position->keyspace, 4);
    buf_append_uint(out, position->index, 8);
    buf_append_uint(out, position->term, 8);
    buf_append_uint(out, position->is_final, 1);
}

bool log_positions_read(struct bytes in, struct log_positions *out_positions)
{
    struct reader r = reader_of(in);
    const uint8_t format = read_u8(&r);
    struct log_positions positions = {.cluster_id = read_u64(&r)};
    positions.map_version = read_u64(&r);
    positions.complete_ms = read_u64(&r);
    positions.next_group = read_u32(&r);
    positions.count = read_u32(&r);
    positions.items = read_bytes(&r, positions.count * POSITION_SIZE);
    positions.founders = read_bytes(&r, reader_left(&r) / FOUNDER_SIZE * FOUNDER_SIZE);
    if (format != FORMAT || positions.count > LOG_GROUPS_MAX || !reader_is_done(&r)) {
        return false;
    }
    for (size_t i = 1; i < positions.count; i++) {
        if (log_positions_at(&positions, i - 1).group >= log_positions_at(&positions, i).group) {
            return false;
        }
    }
    *out_positions = positions;
    return true;
}

struct archive_position log_positions_at(const struct log_positions *positions, size_t place)
{
    Q_CHECK(place < positions->count);
    struct reader r =
        reader_of(bytes_of(positions->items.data + place * POSITION_SIZE, POSITION_SIZE));
    struct archive_position position = {.group = read_u32(&r)};
    position.keyspace = read_u32(&r);
    position.index = read_u64(&r);
    position.term = read_u64(&r);
    position.is_final = read_u8(&r) != 0;
    return position;
}

bool log_positions_find(const struct log_positions *positions,
                        group_id group,
                        struct archive_position *out_position)
{
    const size_t at =
        LOWER_BOUND(i, positions->count, log_positions_at(positions, i).group < group);
    if (at == positions->count || log_positions_at(positions, at).group != group) {
        return false;
    }
    *out_position = log_positions_at(positions, at);
    return true;
}

void log_report_write(struct buf *out, const struct log_report *report)
{
    buf_append_uint(out, FORMAT, 1);
    buf_append_uint(out, report->hold_ms, 8);
    buf_append_uint(out, report->archived_ms, 8);
    buf_append(out, report->positions);
}

bool log_report_read(struct bytes in, struct log_report *out_report)
{
    struct reader r = reader_of(in);
    const uint8_t format = read_u8(&r);
    out_report->hold_ms = read_u64(&r);
    out_report->archived_ms = read_u64(&r);
    out_report->positions = read_bytes(&r, reader_left(&r));
    struct log_positions positions;
    return format == FORMAT && !r.failed && out_report->hold_ms > 0 &&
           (out_report->positions.size == 0 ||
            log_positions_read(out_report->positions, &positions));
}

void log_page_head_write(struct buf *out, const struct log_page_head *head)
{
    buf_append_uint(out, FORMAT, 1);
    buf_append_uint(out, head->cluster_id, 8);
    buf_append_uint(out, head->node, 4);
    buf_append_uint(out, head->map_version, 8);
    buf_append_uint(out, head->time_ms, 8);
}

bool log_page_head_read(struct reader *r, struct log_page_head *out_head)
{
    const uint8_t format = read_u8(r);
    out_head->cluster_id = read_u64(r);
    out_head->node = read_u32(r);
    out_head->map_version = read_u64(r);
    out_head->time_ms = read_u64(r);
    return format == FORMAT && !r->failed;
}

void log_section_write(struct buf *out, const struct log_section *section)
{
    uint8_t head[64 + RAFT_CONFIGURATION_SIZE_MAX];
    struct writer w = writer_of(head, sizeof head);
    write_u32(&w, section->group);
    write_u8(&w, (uint8_t)section->source);
    write_u8(&w, (uint8_t)section->problem);
    write_u8(&w, section->has_more);
    write_u64(&w, section->end_index);
    write_u64(&w, section->end_term);
    write_u64(&w, section->offset_ms);
    raft_configuration_encode(&section->members, &w);
    write_u32(&w, section->count);
    write_u32(&w, (uint32_t)section->data.size);
    Q_CHECK(!w.failed);
    buf_append(out, bytes_of(head, writer_size(&w)));
    buf_append(out, section->data);
}

static bool has_entries(struct bytes entries, uint32_t count)
{
    struct raft_entry entry;
    while (count > 0 && log_entry_take(&entries, &entry)) {
        count--;
    }
    return count == 0 && entries.size == 0;
}

bool log_section_read(struct reader *r, struct log_section *out_section)
{
    struct log_section section = {.group = read_u32(r)};
    const uint8_t source = read_u8(r);
    const uint8_t problem = read_u8(r);
    section.has_more = read_u8(r) != 0;
    section.end_index = read_u64(r);
    section.end_term = read_u64(r);
    section.offset_ms = read_u64(r);
    const int err = raft_configuration_decode(r, &section.members);
    section.count = read_u32(r);
    section.data = read_bytes(r, read_u32(r));
    if (err != Q_OK || r->failed || source > LOG_SOURCE_REMOVED || problem > LOG_PROBLEM_DIVERGED ||
        section.end_index == LOG_INDEX_NOW ||
        (section.count > 0 && !has_entries(section.data, section.count))) {
        return false;
    }
    section.source = (enum log_source)source;
    section.problem = (enum log_problem)problem;
    *out_section = section;
    return true;
}

void log_checksum_write(struct buf *out, const struct log_checksum *checksum)
{
    buf_append_uint(out, TAG_CHECKSUM, 1);
    buf_append_uint(out, checksum->group, 4);
    buf_append_uint(out, checksum->index, 8);
    buf_append_uint(out, checksum->term, 8);
    buf_append_uint(out, checksum->hash, 8);
}

bool log_checksum_read(struct reader *r, struct log_checksum *out_checksum)
{
    const uint8_t tag = read_u8(r);
    out_checksum->group = read_u32(r);
    out_checksum->index = read_u64(r);
    out_checksum->term = read_u64(r);
    out_checksum->hash = read_u64(r);
    return tag == TAG_CHECKSUM && !r->failed;
}

void log_entry_write(struct buf *out, const struct raft_entry *entry)
{
    const size_t size = ENTRY_HEADER_SIZE + entry->payload.size;
    struct writer w = writer_of(buf_reserve(out, size), size);
    write_u64(&w, entry->term);
    write_u64(&w, entry->hlc);
    write_u8(&w, (uint8_t)entry->kind);
    write_u32(&w, (uint32_t)entry->payload.size);
    write_bytes(&w, entry->payload);
    Q_CHECK(!w.failed);
    buf_added(out, size);
}

bool log_entry_take(struct bytes *entries, struct raft_entry *out_entry)
{
    struct reader r = reader_of(*entries);
    struct raft_entry entry = {.term = read_u64(&r)};
    entry.hlc = read_u64(&r);
    entry.kind = (enum raft_entry_kind)read_u8(&r);
    entry.payload = read_bytes(&r, read_u32(&r));
    if (r.failed || !raft_entry_is_valid(&entry)) {
        return false;
    }
    *entries = bytes_of(r.at, reader_left(&r));
    *out_entry = entry;
    return true;
}
