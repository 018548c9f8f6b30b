/* Produces the records of a backup snapshot, in the order of hash slots.
 *
 * Keys are stored by slot and hash, and the elements of collections in a separate key space. One
 * iterator goes over the keys, and a second over the current key's elements. A large value is
 * copied in pieces while the iterator stays on it. The work is done in slices with a budget of
 * bytes and keys.
 */
#include "base/check.h"
#include "base/err.h"
#include "base/os/heap.h"
#include "core/hlc/hlc.h"
#include "db/machine/versions.h"
#include "db/types/dump.h"
#include "db/types/string/chunks.h"
#include "node/control/backup/backup_private.h"
#include "node/leaderless/time/time_lead.h"

/* Bytes charged to a slice's budget for a new iterator, which reads a block of each RocksDB
 * level. */
#define SEEK_BYTES ((size_t)4096)

/* What is left of the present slice. */
struct budget {
    size_t bytes;
    size_t keys;
};

static void spend_budget(struct budget *budget, size_t bytes)
{
    budget->bytes -= bytes < budget->bytes ? bytes : budget->bytes;
}

static struct engine_iterator *open_iterator(const struct backup_stream *stream,
                                             const struct storage_key *from,
                                             const struct storage_key *to)
{
    return stream->engine->ops->iterator_new(stream->engine, NULL, storage_key_bytes(from),
                                             storage_key_bytes(to));
}

static void key_at(struct storage_key *out, group_id group, uint64_t place)
{
    if (place < KEY_PLACE_END) {
        storage_key_at_place(out, group, place);
    } else {
        storage_key_space(out, group, SPACE_ELEMENT);
    }
}

static void open_ranges(struct backup_stream *stream)
{
    const struct place_range *ranges = stream->ranges;
    size_t end = stream->range_at + 1;
    while (end < stream->range_count && ranges[end].from == ranges[end - 1].to) {
        end++;
    }
    struct storage_key from;
    struct storage_key to;
    key_at(&from, stream->group, ranges[stream->range_at].from);
    key_at(&to, stream->group, ranges[end - 1].to);
    stream->keys = open_iterator(stream, &from, &to);
    stream->range_end = end;
}

void backup_stream_begin(struct backup_stream *stream, uint32_t slot_from, uint32_t slot_to)
{
    const struct place_range range = {.from = (uint64_t)slot_from << KEY_PLACE_HASH_BITS,
                                      .to = (uint64_t)slot_to << KEY_PLACE_HASH_BITS};
    backup_stream_begin_ranges(stream, &range, 1);
}

void backup_stream_begin_ranges(struct backup_stream *stream,
                                const struct place_range *ranges,
                                size_t count)
{
    Q_CHECK(count > 0 && ranges[count - 1].to <= KEY_PLACE_END);
    stream->ranges = memcpy(heap_alloc_raw(count * sizeof *ranges), ranges, count * sizeof *ranges);
    stream->range_count = count;
}

bool backup_stream_span(const struct backup_stream *stream, struct place_range *out_span)
{
    const struct place_range *ranges = stream->ranges;
    for (size_t i = 1; i < stream->range_count; i++) {
        if (ranges[i].from != ranges[i - 1].to) {
            return false;
        }
    }
    *out_span = (struct place_range){ranges[0].from, ranges[stream->range_count - 1].to};
    return true;
}

void backup_stream_end(struct backup_stream *stream)
{
    heap_free(stream->ranges);
    stream->ranges = NULL;
    collection_reader_free(stream->tree);
    stream->tree = NULL;
    buf_deinit(&stream->scratch);
    if (stream->elements != NULL) {
        stream->engine->ops->iterator_free(stream->elements);
    }
    if (stream->keys != NULL) {
        stream->engine->ops->iterator_free(stream->keys);
    }
    stream->elements = NULL;
    stream->keys = NULL;
}

/* ---- sums ---- */

static void end_slot(struct backup_stream *stream, struct buf *out)
{
    if (stream->content == BACKUP_SLOTS && stream->slot.keys > 0) {
        struct writer w = writer_of(buf_reserve(out, RECORD_SLOT_SIZE), RECORD_SLOT_SIZE);
        record_write_slot(&w, &stream->slot);
        Q_CHECK(!w.failed);
        buf_added(out, writer_size(&w));
    }
}

static void end_key(struct backup_stream *stream)
{
    stream->slot.keys++;
    stream->slot.size += stream->key_size;
    stream->slot.digest += stream->key_digest;
    stream->total_keys++;
    stream->total_digest += stream->key_digest;
}

static void end_run(struct backup_stream *stream, struct buf *out)
{
    end_slot(stream, out);
    const struct record end = {.keys = stream->total_keys, .digest = stream->total_digest};
    struct writer w = writer_of(buf_reserve(out, RECORD_END_SIZE), RECORD_END_SIZE);
    record_write_end(&w, &end);
    Q_CHECK(!w.failed);
    buf_added(out, writer_size(&w));
    stream->is_over = true;
}

/* Ends those of the current iterator's ranges that lie before `place`, a position in key order
 * (slot and hash). For BACKUP_DIGESTS, appends the digest of each. */
static void end_ranges(struct backup_stream *stream, uint64_t place, struct buf *out)
{
    while (stream->range_at < stream->range_end && stream->ranges[stream->range_at].to <= place) {
        if (stream->content == BACKUP_DIGESTS) {
            buf_append_uint(out, (uint32_t)(stream->total_digest - stream->digest_before_range),
                            PLACE_RANGE_DIGEST_SIZE);
        }
        stream->digest_before_range = stream->total_digest;
        stream->range_at++;
    }
}

static void end_iterator(struct backup_stream *stream, struct buf *out, struct budget *budget)
{
    end_ranges(stream, KEY_PLACE_END, out);
    if (stream->range_at == stream->range_count) {
        end_run(stream, out);
        return;
    }
    stream->engine->ops->iterator_free(stream->keys);
    open_ranges(stream);
    spend_budget(budget, SEEK_BYTES);
}

/* ---- keys and values ---- */

/* Starts a value of the current key. copy_rest copies its bytes. */
static void begin_value(struct backup_stream *stream,
                        struct bytes value,
                        struct buf *out,
                        struct budget *budget)
{
    stream->key_digest = record_digest_value(stream->key_digest, value);
    stream->key_size += 4 + value.size;
    if (stream->content == BACKUP_RECORDS) {
        buf_append_uint(out, value.size, 4);
        stream->rest = value;
    } else {
        spend_budget(budget, value.size);
    }
}

static void copy_rest(struct backup_stream *stream, struct buf *out, struct budget *budget)
{
    const size_t room = BACKUP_PAGE_SIZE - buf_size(out);
    size_t size = stream->rest.size < room ? stream->rest.size : room;
    size = size < budget->bytes ? size : budget->bytes;
    buf_append(out, bytes_of(stream->rest.data, size));
    stream->rest = bytes_of(stream->rest.data + size, stream->rest.size - size);
    spend_budget(budget, size);
}

static void begin_key(struct backup_stream *stream, const struct record *record, struct buf *out)
{
    uint8_t head[RECORD_HEAD_SIZE_MAX];
    struct writer w = writer_of(head, sizeof head);
    record_write_head(&w, record);
    Q_CHECK(!w.failed);
    const struct bytes written = bytes_of(head, writer_size(&w));
    stream->key_digest = record_digest_head(written);
    stream->key_size = written.size;
    const unsigned format = record_format_of(record->kind);
    stream->needed_format = format > stream->needed_format ? format : stream->needed_format;
    if (stream->content == BACKUP_RECORDS) {
        buf_append(out, written);
    }
}

/* Starts a collection whose elements are rows; next_element reads them. Returns Q_OK or
 * Q_ECORRUPT. */
static int begin_elements(struct backup_stream *stream,
                          uint8_t tag,
                          struct record *record,
                          struct reader *contents,
                          struct buf *out)
{
    const struct type *type = type_of(tag);
    const struct extent extent = value_extent(tag, read_bytes(contents, reader_left(contents)));
    if (extent.count == 0) {
        return Q_ECORRUPT;
    }
    record->kind = type->record;
    record->count = extent.count * type->dump_width;
    begin_key(stream, record, out);
    struct storage_key from;
    struct storage_key to;
    storage_key_element(&from, stream->group, record->key, extent.from);
    storage_key_element(&to, stream->group, record->key, extent.end);
    stream->elements = open_iterator(stream, &from, &to);
    stream->elements_left = record->count;
    stream->holds = type;
    stream->members = (struct reader){0};
    return Q_OK;
}

/* Starts a collection that is a tree; next_entry reads its values. Returns Q_OK or Q_ECORRUPT. */
static int begin_tree(struct backup_stream *stream,
                      uint8_t tag,
                      struct record *record,
                      struct reader *contents,
                      struct buf *out)
{
    stream->tree =
        collection_reader_new(stream->engine, stream->group, tag,
                              read_bytes(contents, reader_left(contents)), &stream->sort_limits);
    stream->dump =
        dump_begin(collection_reader_collection(stream->tree), type_of(tag), stream->alive_ms);
    stream->dump.keeps_order = stream->keeps_order;
    record->kind = stream->dump.kind;
    record->count = stream->dump.count;
    stream->elements_left = record->count;
    if (record->count == 0) {
        return Q_ECORRUPT;
    }
    begin_key(stream, record, out);
    return Q_OK;
}

static int next_entry(struct backup_stream *stream, struct buf *out, struct budget *budget)
{
    if (stream->elements_left == 0) {
        end_key(stream);
        collection_reader_free(stream->tree);
        stream->tree = NULL;
        return Q_OK;
    }
    budget->keys--;
    struct sort_step step;
    struct bytes value;
    if (collection_reader_prepare(stream->tree, stream->dump.index, &step) &&
        dump_next(&stream->dump, &stream->scratch, &value)) {
        stream->elements_left--;
        begin_value(stream, value, out, budget);
    }
    spend_budget(budget, step.wants_memory ? budget->bytes : step.size);
    stream->spool_read_size += step.spool_size;
    return collection_reader_collection(stream->tree)->err;
}

/* Starts a string that is stored in chunks, and writes it as an ordinary string record. Returns
 * Q_OK, Q_ECORRUPT or the engine's error. */
static int begin_chunked(struct backup_stream *stream,
                         const struct record *record,
                         struct reader *contents,
                         struct buf *out,
                         struct budget *budget)
{
    buf_clear(&stream->scratch);
    const int err =
        chunks_read_stored(stream->engine, NULL, stream->group,
                           read_bytes(contents, reader_left(contents)), &stream->scratch);
    if (err == Q_OK) {
        begin_key(stream, record, out);
        begin_value(stream, buf_bytes(&stream->scratch), out, budget);
        end_key(stream);
    }
    return err;
}

/* Starts a CRDT; next_part reads its contents. Returns Q_OK or Q_ECORRUPT. */
static int begin_merged(struct backup_stream *stream,
                        struct record *record,
                        struct reader *contents,
                        struct buf *out)
{
    struct crdt crdt;
    if (!crdt_read(read_bytes(contents, reader_left(contents)), &crdt)) {
        return Q_ECORRUPT;
    }
    stream->is_in_parts = crdt_export_begin(&stream->merged, &crdt, hlc_from_ms(stream->alive_ms),
                                            stream->lead_ms, stream->format, record);
    if (stream->is_in_parts) {
        begin_key(stream, record, out);
    }
    return Q_OK;
}

static void next_part(struct backup_stream *stream, struct buf *out, struct budget *budget)
{
    struct bytes part;
    if (crdt_export_next(&stream->merged, &part)) {
        budget->keys--;
        begin_value(stream, part, out, budget);
        return;
    }
    end_key(stream);
    stream->is_in_parts = false;
}

/* Whether the key has expired. A CRDT value never counts as expired here; its entries are checked
 * one by one instead. In a row written by release 0.1.0, one of its concurrent values may expire
 * later than the row's header says. */
static bool is_gone(const struct backup_stream *stream, const struct value_header *header)
{
    return !value_is_merged(header->type) && header->expires_ms != 0 &&
           header->expires_ms <= stream->alive_ms;
}

static bool is_in_share(const struct backup_share *share, struct bytes key)
{
    if (share == NULL || share->ownership.tables == NULL) {
        return share == NULL || !share->is_of_target;
    }
    const struct slot_ownership *ownership = &share->ownership;
    const bool has_arrived =
        placement_index_of_key(&ownership->tables->before, key) != ownership->index;
    return has_arrived == share->is_of_target && slot_ownership_has(ownership, key);
}

/* Q_OK or the engine's error. */
static int next_key(struct backup_stream *stream, struct buf *out, struct budget *budget)
{
    const struct engine_ops *ops = stream->engine->ops;
    if (!ops->iterator_next(stream->keys)) {
        const int err = ops->iterator_error(stream->keys);
        if (err == Q_OK) {
            end_iterator(stream, out, budget);
        }
        return err;
    }
    budget->keys--;
    stream->key_rows++;
    uint64_t place = 0;
    struct record record = {.kind = RECORD_STRING};
    struct reader contents = reader_of(ops->iterator_value(stream->keys));
    struct value_header header;
    value_header_read(&contents, &header);
    if (contents.failed ||
        !storage_key_split(ops->iterator_key(stream->keys), &place, &record.key)) {
        return Q_ECORRUPT;
    }
    if (is_gone(stream, &header) || !is_in_share(stream->share, record.key) ||
        (stream->includes != NULL && !stream->includes(stream->includes_context, record.key))) {
        return Q_OK;
    }
    end_ranges(stream, place, out);
    const uint16_t slot = (uint16_t)(place >> KEY_PLACE_HASH_BITS);
    if (slot != stream->slot.slot) {
        end_slot(stream, out);
        stream->slot = (struct record){.slot = slot};
    }
    record.expires_ms = leaderless_time_to_real(
        key_own_expiry(header.expires_ms, &header.field_times), stream->lead_ms);
    if (value_has_elements(header.type)) {
        return begin_elements(stream, header.type, &record, &contents, out);
    }
    if (header.type == VALUE_STRING_TREE &&
        !is_large_bitmap(chunks_stored_size(bytes_of(contents.at, reader_left(&contents))))) {
        return begin_chunked(stream, &record, &contents, out, budget);
    }
    if (value_is_tree(header.type)) {
        return begin_tree(stream, header.type, &record, &contents, out);
    }
    if (stream->is_leaderless) {
        stored_skip_head(&contents);
    }
    if (contents.failed) {
        return Q_ECORRUPT;
    }
    if (value_is_merged(header.type)) {
        return begin_merged(stream, &record, &contents, out);
    }
    const struct bytes value = read_bytes(&contents, reader_left(&contents));
    begin_key(stream, &record, out);
    begin_value(stream, value, out, budget);
    end_key(stream);
    return Q_OK;
}

static int next_element(struct backup_stream *stream, struct buf *out, struct budget *budget)
{
    const struct engine_ops *ops = stream->engine->ops;
    if (stream->elements_left == 0) {
        end_key(stream);
        ops->iterator_free(stream->elements);
        stream->elements = NULL;
        return Q_OK;
    }
    /* One row may hold several elements. */
    if (reader_left(&stream->members) == 0) {
        if (!ops->iterator_next(stream->elements)) {
            const int err = ops->iterator_error(stream->elements);
            return err == Q_OK ? Q_ECORRUPT : err; /* An element is missing. */
        }
        stream->members = reader_of(ops->iterator_value(stream->elements));
    }
    const struct bytes element = stream->holds->dump(&stream->members);
    if (stream->members.failed) {
        return Q_ECORRUPT;
    }
    budget->keys--;
    stream->elements_left--;
    begin_value(stream, element, out, budget);
    return Q_OK;
}

int backup_stream_slice(struct backup_stream *stream, struct buf *out)
{
    struct budget budget = {.bytes = BACKUP_SLICE_BYTES, .keys = BACKUP_SLICE_KEYS};
    if (stream->keys == NULL) {
        open_ranges(stream);
    }
    int err = Q_OK;
    while (err == Q_OK && !stream->is_over && buf_size(out) < BACKUP_PAGE_SIZE &&
           budget.bytes > 0 && budget.keys > 0) {
        if (stream->rest.size > 0) {
            copy_rest(stream, out, &budget);
        } else if (stream->elements != NULL) {
            err = next_element(stream, out, &budget);
        } else if (stream->tree != NULL) {
            err = next_entry(stream, out, &budget);
        } else if (stream->is_in_parts) {
            next_part(stream, out, &budget);
        } else {
            err = next_key(stream, out, &budget);
        }
    }
    return err;
}

void backup_stream_suspend_sort(struct backup_stream *stream)
{
    /* The unsent part of a value points into the reader's pages or into `scratch`, so copy it
     * first. */
    struct buf rest = {0};
    buf_append(&rest, stream->rest);
    buf_deinit(&stream->scratch);
    stream->scratch = rest;
    stream->rest = buf_bytes(&stream->scratch);
    collection_reader_suspend(stream->tree);
}
