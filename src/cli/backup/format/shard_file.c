#include "cli/backup/format/shard_file.h"

#include "base/err.h"
#include "base/os/heap.h"

#define HEAD_SIZE ((size_t)10)

static const uint8_t magic[8] = {'Q', 'R', 'T', 'S', 'H', 'A', 'R', 'D'};

/* ---- the table ---- */

void shard_table_deinit(struct shard_table *table)
{
    heap_free(table->slots);
    *table = (struct shard_table){0};
}

bool shard_table_add(struct shard_table *table, const struct record *slot)
{
    const bool is_behind = table->count == 0 || slot->slot > table->slots[table->count - 1].slot;
    if (table->count >= SHARD_SLOTS_MAX || slot->slot >= SHARD_SLOTS_MAX || !is_behind ||
        slot->keys == 0) {
        return false;
    }
    /* The array is full: its capacity is a power of two. */
    if ((table->count & (table->count - 1)) == 0) {
        const size_t room = table->count == 0 ? 1 : table->count * 2;
        table->slots = heap_realloc(table->slots, room * sizeof *table->slots);
    }
    table->slots[table->count++] = (struct shard_slot){
        .slot = slot->slot, .keys = slot->keys, .size = slot->size, .digest = slot->digest};
    table->keys += slot->keys;
    table->size += slot->size;
    table->digest += slot->digest;
    return true;
}

int shard_table_take(struct shard_table *table, struct buf *bytes)
{
    struct record_reader reader = {0};
    for (;;) {
        struct record record;
        size_t size = 0;
        const int result = record_read(&reader, buf_bytes(bytes), &record, &size);
        if (result != Q_OK) {
            return result;
        }
        buf_trim(bytes, size);
        if (record.kind == RECORD_END) {
            const bool is_whole = record.keys == table->keys && record.digest == table->digest;
            return is_whole ? Q_OK : Q_EPROTO;
        }
        if (record.kind != RECORD_SLOT || !shard_table_add(table, &record)) {
            return Q_EPROTO;
        }
    }
}

/* ---- checking records ---- */

size_t shard_record_size(const struct record *record)
{
    if (record->kind == RECORD_ELEMENT) {
        return 4 + record->value.size;
    }
    const size_t head_size = 1 + RECORD_TIME_SIZE + 2 + record->key.size;
    return head_size + (record->kind == RECORD_STRING ? 4 + record->value.size : 8);
}

void record_totals_add(struct record_totals *totals, const struct record *record)
{
    const unsigned format = record_format_of(record->kind);
    totals->format = format > totals->format ? format : totals->format;
    totals->keys += record->is_last;
    totals->digest += record->is_last ? record->digest : 0;
}

void shard_scan_deinit(struct shard_scan *scan)
{
    buf_deinit(&scan->bytes);
}

bool shard_scan_is_done(const struct shard_scan *scan)
{
    return (scan->table == NULL || scan->at == scan->table->count) &&
           scan->reader.elements_left == 0 && buf_size(&scan->bytes) == 0;
}

/* Checks a record against the current slot of the table, and moves to the next slot when all of
 * this slot's keys are complete. */
static int count_record(struct shard_scan *scan, const struct record *record, size_t size)
{
    const struct shard_slot *slot = &scan->table->slots[scan->at];
    if (scan->totals.format > RECORD_FORMAT_1 && scan->totals.format > scan->table->format) {
        return Q_ECORRUPT;
    }
    scan->size += size;
    if (!record->is_last || scan->reader.keys < slot->keys) {
        return scan->size <= slot->size ? Q_OK : Q_ECORRUPT;
    }
    if (scan->size != slot->size || scan->reader.digest != slot->digest) {
        return Q_ECORRUPT;
    }
    scan->reader = (struct record_reader){0};
    scan->size = 0;
    scan->at++;
    return Q_OK;
}

int shard_scan_add(struct shard_scan *scan, struct bytes bytes)
{
    buf_append(&scan->bytes, bytes);
    while (scan->table == NULL || scan->at < scan->table->count) {
        struct record record;
        size_t size = 0;
        int result = record_read(&scan->reader, buf_bytes(&scan->bytes), &record, &size);
        if (result == Q_EAGAIN) {
            return Q_OK;
        }
        if (result != Q_OK || record.kind == RECORD_SLOT || record.kind == RECORD_END) {
            return Q_ECORRUPT;
        }
        record_totals_add(&scan->totals, &record);
        result = scan->table != NULL ? count_record(scan, &record, size) : Q_OK;
        if (result == Q_OK && scan->visit != NULL) {
            result = scan->visit(scan->context, &record);
            scan->is_cancelled = result != Q_OK;
        }
        if (result != Q_OK) {
            return result;
        }
        buf_trim(&scan->bytes, size);
    }
    return buf_size(&scan->bytes) == 0 ? Q_OK : Q_ECORRUPT;
}

/* ---- writing ---- */

/* Writes the file's header, the table's slots, and their totals. */
static int put_table(struct shard_writer *writer, const struct shard_table *table)
{
    uint8_t bytes[HEAD_SIZE + RECORD_SLOT_SIZE + RECORD_END_SIZE];
    struct writer head = writer_of(bytes, sizeof bytes);
    write_bytes(&head, bytes_of(magic, sizeof magic));
    write_u16(&head, (uint16_t)(table->format > 0 ? table->format : RECORD_FORMAT_1));
    int result = data_writer_append(&writer->out, bytes_of(bytes, writer_size(&head)));
    for (size_t i = 0; i < table->count && result == Q_OK; i++) {
        const struct shard_slot *slot = &table->slots[i];
        const struct record record = {
            .slot = slot->slot, .keys = slot->keys, .size = slot->size, .digest = slot->digest};
        struct writer w = writer_of(bytes, sizeof bytes);
        record_write_slot(&w, &record);
        result = data_writer_append(&writer->out, bytes_of(bytes, writer_size(&w)));
    }
    const struct record end = {.keys = table->keys, .digest = table->digest};
    struct writer w = writer_of(bytes, sizeof bytes);
    record_write_end(&w, &end);
    return result == Q_OK ? data_writer_append(&writer->out, bytes_of(bytes, writer_size(&w)))
                          : result;
}

int shard_writer_open(struct shard_writer *writer,
                      struct object_store *store,
                      uint32_t number,
                      const struct shard_table *table)
{
    *writer = (struct shard_writer){.scan = {.table = table}};
    const int result = data_writer_open(&writer->out, store, (struct data_file){.number = number});
    return result == Q_OK ? put_table(writer, table) : result;
}

int shard_writer_add(struct shard_writer *writer, struct bytes records)
{
    const int result = shard_scan_add(&writer->scan, records);
    return result == Q_OK ? data_writer_append(&writer->out, records) : result;
}

int shard_writer_finish(struct shard_writer *writer)
{
    return shard_scan_is_done(&writer->scan) ? data_writer_commit(&writer->out) : Q_ECORRUPT;
}

void shard_writer_deinit(struct shard_writer *writer)
{
    data_writer_close(&writer->out);
    shard_scan_deinit(&writer->scan);
}

/* ---- reading ---- */

static int read_head(struct data_reader *reader, struct shard_table *table)
{
    struct bytes head = {0};
    const int result = data_reader_take(reader, HEAD_SIZE, &head);
    if (result != Q_OK) {
        return result;
    }
    struct reader r = reader_of(head);
    const bool is_shard = bytes_equal(read_bytes(&r, sizeof magic), bytes_of(magic, sizeof magic));
    table->format = read_u16(&r);
    const bool is_known = (table->format >= RECORD_FORMAT_1 && table->format <= RECORD_FORMAT_3) ||
                          table->format == RECORD_FORMAT_5;
    return is_shard && is_known ? Q_OK : Q_EPROTO;
}

int shard_file_read_table(struct data_reader *reader, struct shard_table *table)
{
    int result = read_head(reader, table);
    while (result == Q_OK) {
        result = shard_table_take(table, &reader->bytes);
        if (result != Q_EAGAIN) {
            return result == Q_OK ? Q_OK : Q_ECORRUPT;
        }
        result = data_reader_need(reader, buf_size(&reader->bytes) + 1);
    }
    return result;
}
