#include "db/machine/request_ids/id_page.h"

#include "base/check.h"
#include "base/cursor.h"
#include "base/hash.h"
#include "base/limits.h"
#include "db/text/request_id.h"

#define COUNT_SIZE       2
#define INDEX_ENTRY_SIZE 4
#define RECORD_HEAD_SIZE 3

static uint16_t u16_at(const uint8_t *at)
{
    return (uint16_t)(at[0] | at[1] << 8);
}

static uint16_t tag_of(struct bytes name)
{
    return (uint16_t)hash_bytes(name);
}

void id_page_deinit(struct id_page *page)
{
    buf_deinit(&page->index);
    buf_deinit(&page->records);
}

void id_page_clear(struct id_page *page)
{
    buf_clear(&page->index);
    buf_clear(&page->records);
}

static bool is_well_formed(struct bytes index, struct bytes records)
{
    size_t start = 0;
    for (size_t at = 0; at < index.size; at += INDEX_ENTRY_SIZE) {
        const size_t end = u16_at(index.data + at + 2);
        if (end > records.size || end < start + RECORD_HEAD_SIZE) {
            return false;
        }
        const size_t name_size = records.data[start + 2];
        if (name_size > REQUEST_ID_OWNED_SIZE_MAX || end < start + RECORD_HEAD_SIZE + name_size) {
            return false;
        }
        start = end;
    }
    return index.size > 0 && start == records.size;
}

bool id_page_read(struct id_page *page, struct bytes stored)
{
    id_page_clear(page);
    struct reader r = reader_of(stored);
    const size_t count = read_u16(&r);
    const struct bytes index = read_bytes(&r, count * INDEX_ENTRY_SIZE);
    const struct bytes records = read_bytes(&r, reader_left(&r));
    if (r.failed || !is_well_formed(index, records)) {
        return false;
    }
    buf_append(&page->index, index);
    buf_append(&page->records, records);
    return true;
}

void id_page_write(const struct id_page *page, struct buf *out)
{
    buf_append_uint(out, id_page_count(page), COUNT_SIZE);
    buf_append(out, buf_bytes(&page->index));
    buf_append(out, buf_bytes(&page->records));
}

size_t id_page_size(const struct id_page *page)
{
    return COUNT_SIZE + buf_size(&page->index) + buf_size(&page->records);
}

size_t id_page_count(const struct id_page *page)
{
    return buf_size(&page->index) / INDEX_ENTRY_SIZE;
}

size_t id_page_stored_count(struct bytes stored)
{
    struct reader r = reader_of(stored);
    return read_u16(&r);
}

struct id_record id_page_at(const struct id_page *page, size_t place)
{
    Q_CHECK(place < id_page_count(page));
    const uint8_t *entry = buf_bytes(&page->index).data + place * INDEX_ENTRY_SIZE;
    const size_t start = place > 0 ? u16_at(entry - 2) : 0;
    struct reader r =
        reader_of(bytes_of(buf_bytes(&page->records).data + start, u16_at(entry + 2) - start));
    struct id_record record = {.slot = read_u16(&r)};
    record.name = read_bytes(&r, read_u8(&r));
    record.contents = read_bytes(&r, reader_left(&r));
    return record;
}

bool id_page_find(const struct id_page *page,
                  uint16_t slot,
                  struct bytes name,
                  struct bytes *out_contents)
{
    const uint16_t tag = tag_of(name);
    const struct bytes index = buf_bytes(&page->index);
    for (size_t at = 0; at < index.size; at += INDEX_ENTRY_SIZE) {
        if (u16_at(index.data + at) != tag) {
            continue;
        }
        const struct id_record record = id_page_at(page, at / INDEX_ENTRY_SIZE);
        if (record.slot == slot && bytes_equal(record.name, name)) {
            *out_contents = record.contents;
            return true;
        }
    }
    return false;
}

bool id_page_add(struct id_page *page, const struct id_record *record)
{
    Q_CHECK(record->name.size <= REQUEST_ID_OWNED_SIZE_MAX);
    const size_t size = RECORD_HEAD_SIZE + record->name.size + record->contents.size;
    const size_t end = buf_size(&page->records) + size;
    if (end > ID_PAGE_RECORDS_SIZE_MAX) {
        return false;
    }
    struct writer w = writer_of(buf_reserve(&page->records, size), size);
    write_u16(&w, record->slot);
    write_u8(&w, (uint8_t)record->name.size);
    write_bytes(&w, record->name);
    write_bytes(&w, record->contents);
    buf_added(&page->records, size);
    buf_append_uint(&page->index, tag_of(record->name) | end << 16, INDEX_ENTRY_SIZE);
    return true;
}
