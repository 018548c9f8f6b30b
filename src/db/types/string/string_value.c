#include "db/types/string/string_value.h"

#include "base/check.h"
#include "base/err.h"
#include "base/hash.h"
#include "base/inline.h"
#include "base/min_max.h"
#include "base/os/heap.h"
#include "db/collection/rows.h"
#include "db/parse.h"
#include "db/types/work.h"

#include <stdio.h>

/* Replaces STRING_FLAT_MAX when tests and simulations use small pages, so that their short values
 * get chunked too. */
#define STRING_FLAT_MAX_IN_TESTS 16
/* A large reply is checked against the memory limit in steps of this size. */
#define REPLY_STEP ((size_t)256 * 1024)

int string_open(struct machine *machine, struct bytes key, struct string *out_string)
{
    struct string *string = out_string;
    *string = (struct string){.machine = machine, .key = key};
    const int err = value_read(machine, key, &string->value);
    if (err != Q_OK || !string->value.exists) {
        return err;
    }
    if (string->value.type != VALUE_STRING_TREE) {
        string->is_wrong_type = string->value.type != VALUE_STRING;
        string->size = string->is_wrong_type ? 0 : string->value.contents.size;
        return Q_OK;
    }
    struct value borrowed = string->value;
    borrowed.is_pinned = false;
    string->chunks = heap_alloc(sizeof *string->chunks);
    collection_open_value(&string->chunks->collection, machine, key, VALUE_STRING_TREE, &borrowed);
    string->size = chunks_size(&string->chunks->collection);
    return string->chunks->collection.err;
}

void string_close(struct string *string)
{
    if (string->chunks != NULL) {
        (void)chunks_close(string->chunks); /* Earlier calls returned any error. */
        heap_free(string->chunks);
    }
    value_release(string->machine, &string->value);
    buf_deinit(&string->bytes);
}

/* Expands `bytes` from a single patch to the whole edited string. */
Q_NOINLINE static void expand_patch(struct string *string)
{
    struct buf patch = string->bytes;
    string->bytes = (struct buf){0};
    buf_append(&string->bytes, string->value.contents);
    memcpy(string->bytes.data + string->patch_offset, patch.data, buf_size(&patch));
    string->has_only_patch = false;
    buf_deinit(&patch);
}

static struct bytes flat_bytes(struct string *string)
{
    if (string->has_only_patch) {
        expand_patch(string);
    }
    return string->is_edited ? buf_bytes(&string->bytes)
                             : bytes_of(string->value.contents.data, string->size);
}

int string_view(struct string *string, size_t offset, size_t size, struct bytes *out_part)
{
    const size_t wanted = min_u64(size, minus_u64(string->size, offset));
    /* The meter does not count the view, nor the caller's copy until that is complete. */
    if (wanted > METER_COPY_MAX && !meter_expect(string->machine, 2 * wanted)) {
        *out_part = (struct bytes){0};
        return Q_ENOMEM;
    }
    if (string->chunks == NULL) {
        *out_part = bytes_part(flat_bytes(string), offset, size);
        return Q_OK;
    }
    buf_clear(&string->bytes);
    if (wanted > 0) {
        chunks_read(string->chunks, offset, wanted, &string->bytes);
    }
    *out_part = buf_bytes(&string->bytes);
    work_add(string->machine, 0, out_part->size);
    return string->chunks->collection.err;
}

/* Reads a string in parts, so that a large bitmap is never in memory whole. */
struct hashing {
    struct string *string;
    size_t offset;
    int err;
};

static struct bytes next_part(void *context)
{
    struct hashing *hashing = context;
    struct bytes part = {0};
    hashing->err = string_view(hashing->string, hashing->offset, STRING_FLAT_MAX, &part);
    hashing->offset += part.size;
    return hashing->err == Q_OK ? part : (struct bytes){0};
}

int string_hash(struct string *string, uint64_t *out_hash)
{
    struct hashing hashing = {.string = string};
    work_add(string->machine, 0, string->size);
    *out_hash = hash_parts_seeded(next_part, &hashing, 0);
    return hashing.err;
}

bool string_can_compare(const struct string *string,
                        int64_t condition,
                        struct bytes operand,
                        struct buf *reply)
{
    return (condition & CONDITION_DIGEST) == 0 || !string->value.exists ||
           operand.size == DIGEST_TEXT_SIZE ||
           parse_refuse(reply, "must be exactly 16 hexadecimal characters");
}

int string_meets(struct string *string, int64_t condition, struct bytes operand, bool *out_meets)
{
    int err = Q_OK;
    bool is_equal = false;
    if (string->value.exists && (condition & CONDITION_DIGEST) != 0) {
        char digest[DIGEST_TEXT_SIZE + 1];
        uint64_t hash = 0;
        err = string_hash(string, &hash);
        (void)snprintf(digest, sizeof digest, "%016llX", (unsigned long long)hash);
        is_equal = bytes_equal_word(operand, digest);
    } else if (string->value.exists && string->size == operand.size) {
        struct bytes all = {0};
        err = string_view(string, 0, string->size, &all);
        is_equal = bytes_equal(all, operand);
    }
    *out_meets = is_equal != ((condition & CONDITION_NOT) != 0);
    return err;
}

int string_next_piece(struct string *string, size_t offset, struct string_piece *out_piece)
{
    Q_CHECK(!string->is_edited);
    *out_piece = (struct string_piece){.offset = string->size};
    if (offset >= string->size) {
        return Q_OK;
    }
    if (string->chunks == NULL) {
        const size_t size = CHUNK_SIZE - offset % CHUNK_SIZE;
        *out_piece = (struct string_piece){offset, bytes_part(flat_bytes(string), offset, size)};
        return Q_OK;
    }
    struct collection *collection = &string->chunks->collection;
    struct string_piece chunk;
    for (uint64_t rank = chunks_rank_of(collection, offset);
         collection->err == Q_OK && chunks_piece_at(collection, rank, &chunk); rank++) {
        const size_t from = max_u64(offset, chunk.offset);
        if (from < chunk.offset + chunk.bytes.size) {
            *out_piece = (struct string_piece){
                from, bytes_part(chunk.bytes, from - chunk.offset, CHUNK_SIZE)};
            work_add(string->machine, WORK_LOOKUP, chunk.bytes.size);
            break;
        }
    }
    return collection->err;
}

Q_NOINLINE bool large_bitmap_fits_reply(const struct machine *machine,
                                        size_t size,
                                        struct buf *reply)
{
    const size_t limit = machine->is_applying ? WRITE_REPLY_SIZE_MAX : REPLY_SIZE_MAX;
    if (size >= limit) {
        reply_error(reply, "TOOBIG",
                    "%zu bytes of a bitmap do not fit into a reply of %zu MiB; read it in parts "
                    "with GETRANGE",
                    size, limit >> 20);
    }
    return size < limit;
}

/* Reads straight into the reply, which saves a copy. */
Q_NOINLINE static int reply_large_part(struct string *string,
                                       size_t offset,
                                       size_t size,
                                       struct buf *reply)
{
    int err = Q_OK;
    work_add(string->machine, 0, size);
    reply_bulk_head(reply, size);
    for (size_t done = 0; done < size && err == Q_OK; done += REPLY_STEP) {
        chunks_read(string->chunks, offset + done, min_u64(size - done, REPLY_STEP), reply);
        err = meter_fits(string->machine, 0) ? Q_OK : Q_ENOMEM;
    }
    /* A page missing from the cache does not end the loop, so that a trial run finds all missing
     * pages at once. */
    return err == Q_OK ? string->chunks->collection.err : err;
}

int reply_string_part(struct string *string, size_t offset, size_t size, struct buf *reply)
{
    if (is_large_bitmap(size)) {
        return reply_large_part(string, offset, size, reply);
    }
    struct bytes part = {0};
    const int err = string_view(string, offset, size, &part);
    reply_bulk(reply, part);
    return err;
}

int reply_string(struct string *string, struct buf *reply)
{
    if (!string->value.exists || string->is_wrong_type) {
        reply_nil(reply);
        return Q_OK;
    }
    return reply_string_part(string, 0, string->size, reply);
}

void string_use_chunks(struct string *string)
{
    if (string->chunks != NULL) {
        return;
    }
    struct chunks *chunks = heap_alloc(sizeof *chunks);
    /* Open the collection as if the key were missing: saving it overwrites the flat row. */
    collection_open_value(&chunks->collection, string->machine, string->key, VALUE_STRING_TREE,
                          &(struct value){0});
    chunks->collection.expires_ms = string->value.expires_ms;
    chunks_patch(chunks, 0, flat_bytes(string), string->size);
    string->chunks = chunks;
}

static void patch_flat(struct string *string, size_t offset, struct bytes part, size_t size)
{
    if (!string->is_edited && size == string->size && part.size > 0) {
        buf_append(&string->bytes, part);
        string->patch_offset = offset;
        string->has_only_patch = true;
        return;
    }
    if (string->has_only_patch) {
        expand_patch(string);
    }
    (void)buf_reserve(&string->bytes, size + 1 - buf_size(&string->bytes));
    if (!string->is_edited) {
        buf_append(&string->bytes, string->value.contents);
    }
    buf_append_zeros(&string->bytes, size - string->size);
    if (part.size > 0) {
        memcpy(string->bytes.data + offset, part.data, part.size);
    }
}

int string_patch(struct string *string, size_t offset, struct bytes part)
{
    const struct machine *machine = string->machine;
    const size_t size = offset + part.size > string->size ? offset + part.size : string->size;
    const size_t flat_max = machine->purge_max > 0 ? STRING_FLAT_MAX_IN_TESTS : STRING_FLAT_MAX;
    Q_CHECK(size <= BITMAP_SIZE_MAX);
    if (size > flat_max && (machine_has_trees(machine) || is_large_bitmap(size))) {
        string_use_chunks(string);
    }
    if (string->chunks != NULL) {
        chunks_patch(string->chunks, offset, part, size);
    } else {
        patch_flat(string, offset, part, size);
    }
    string->size = size;
    string->is_edited = true;
    return string->chunks != NULL ? string->chunks->collection.err : Q_OK;
}

Q_NOINLINE static int save_patch(struct string *string)
{
    const struct bytes patch = buf_bytes(&string->bytes);
    struct bytes contents = string->value.contents;
    const int err = string_store_to_edit(string, &contents);
    if (err == Q_OK) {
        const struct bytes part = bytes_of(contents.data + string->patch_offset, patch.size);
        memcpy(overlay_edit(&string->machine->overlay, part), patch.data, patch.size);
    }
    return err;
}

int string_save(struct string *string)
{
    if (!string->is_edited) {
        return Q_OK;
    }
    if (string->chunks == NULL) {
        return string->has_only_patch ? save_patch(string)
                                      : string_replace(string, buf_bytes(&string->bytes));
    }
    if (string->value.type == VALUE_STRING) {
        /* The new collection registers the expiry itself. */
        expiry_move(string->machine, string->key, string->value.expires_ms, 0);
    }
    chunks_save(string->chunks, string->size);
    return string->chunks->collection.err;
}

Q_NOINLINE int string_replace(struct string *string, struct bytes contents)
{
    const struct value *old = &string->value;
    if (old->exists && old->type == VALUE_STRING_TREE) {
        const int err = collection_discard(string->machine, old->contents);
        if (err != Q_OK) {
            return err;
        }
    }
    string_write(string->machine, string->key, contents, old->expires_ms);
    string->is_edited = false;
    string->has_only_patch = false;
    return Q_OK;
}

int string_store_to_edit(struct string *string, struct bytes *contents)
{
    const int err = string_replace(string, *contents);
    if (err == Q_OK && !meter_expect(string->machine, 0)) {
        return Q_ENOMEM; /* The row may lack the contents (key_row_put). */
    }
    if (err == Q_OK) {
        const struct bytes row = overlay_last_value(&string->machine->overlay);
        contents->data = row.data + row.size - contents->size;
    }
    return err;
}

int string_run(struct machine *machine,
               struct bytes key,
               string_fn work,
               const void *parsed,
               struct buf *reply)
{
    struct string string;
    int err = string_open(machine, key, &string);
    if (err == Q_OK && string.is_wrong_type) {
        reply_wrong_type(reply);
    } else if (err == Q_OK) {
        err = work(&string, parsed, reply);
        err = err == Q_OK ? string_save(&string) : err;
    }
    string_close(&string);
    return err;
}

bool string_size_fits(const struct machine *machine, uint64_t size, struct buf *reply)
{
    if (size > VALUE_SIZE_MAX) {
        reply_error(reply, "TOOBIG", "the value would exceed %zu bytes%s", VALUE_SIZE_MAX,
                    machine->follows_version_3 ? " (the largest value-size-max)" : "");
    }
    return size <= VALUE_SIZE_MAX;
}

bool bitmap_size_fits(const struct machine *machine,
                      const struct request *request,
                      uint64_t size,
                      struct buf *reply)
{
    if (request->a == 0) {
        return string_size_fits(machine, size, reply);
    }
    const size_t limit = min_u64((uint64_t)request->a, BITMAP_SIZE_MAX);
    if (size > limit) {
        reply_error(reply, "TOOBIG", "the value would exceed %zu bytes (bitmap-size-max)", limit);
    }
    return size <= limit;
}

bool bitmap_edits_fit(size_t chunk_count, struct buf *reply)
{
    if (chunk_count > COMMAND_CHUNKS_MAX) {
        reply_error(reply, "TOOBIG", "one command may write to %zu chunks of 4 KiB; split it",
                    COMMAND_CHUNKS_MAX);
    }
    return chunk_count <= COMMAND_CHUNKS_MAX;
}
