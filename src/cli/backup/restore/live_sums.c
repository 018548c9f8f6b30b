#include "cli/backup/restore/live_sums.h"

#include "base/err.h"
#include "cli/backup/format/part_reader.h"

/* A key with more bytes of live parts is left to the second pass. */
#define BUFFERED_SIZE_MAX ((size_t)1024 * 1024)

struct large_key {
    uint64_t position;
    struct record_shape shape;
};

struct pass {
    struct live_sums *sums;
    struct buf large_keys; /* An array of struct large_key, ordered by position. */
    /* State of the key that is being read. */
    uint64_t position; /* The key's position in its shard, from 1. */
    bool is_large;
    struct part_reader reader;
    struct buf key;
    struct record_shape shape;
    struct buf parts;      /* kind u8, expires u64, then name and value with their sizes. */
    enum record_kind kind; /* The kind of record that a node would make of the live parts. */
    uint64_t digest;
};

static bool is_alive(const struct pass *pass, uint64_t expires_ms)
{
    return expires_ms == 0 || expires_ms > pass->sums->alive_ms;
}

/* Starts the key's digest; pass->shape must be complete. Returns false if no part of the key is
 * alive. */
static bool begin_digest(struct pass *pass, struct bytes key)
{
    struct record head = {.key = key};
    if (!record_shape_describe(&pass->shape, pass->sums->format, &head)) {
        return false;
    }
    if (pass->reader.kind == RECORD_EXPIRING_HASH) {
        head.expires_ms = pass->reader.expires_ms;
        if (!is_alive(pass, head.expires_ms)) {
            return false;
        }
    }
    uint8_t bytes[RECORD_HEAD_SIZE_MAX];
    struct writer w = writer_of(bytes, sizeof bytes);
    record_write_head(&w, &head);
    pass->kind = head.kind;
    pass->digest = record_digest_head(bytes_of(bytes, writer_size(&w)));
    return true;
}

static void digest_part(struct pass *pass, const struct record_part *part)
{
    uint8_t descriptor[RECORD_DESCRIPTOR_SIZE];
    struct bytes elements[RECORD_PART_ELEMENTS_MAX];
    const size_t count = record_part_elements(&pass->shape, pass->kind, part, descriptor, elements);
    for (size_t i = 0; i < count; i++) {
        pass->digest = record_digest_value(pass->digest, elements[i]);
    }
}

static void count_key(const struct pass *pass, uint64_t digest)
{
    pass->sums->keys++;
    pass->sums->digest += digest;
}

/* ---- the first pass ---- */

static void keep_part(struct pass *pass, const struct record_part *part)
{
    record_shape_add(&pass->shape, part);
    pass->is_large |=
        buf_size(&pass->parts) + part->name.size + part->value.size > BUFFERED_SIZE_MAX;
    if (!pass->is_large) {
        buf_append_uint(&pass->parts, part->kind, 1);
        buf_append_uint(&pass->parts, part->expires_ms, 8);
        buf_append_sized(&pass->parts, part->name);
        buf_append_sized(&pass->parts, part->value);
    }
}

static void end_key(struct pass *pass)
{
    if (!begin_digest(pass, buf_bytes(&pass->key))) {
        return;
    }
    if (pass->is_large) {
        const struct large_key large = {.position = pass->position, .shape = pass->shape};
        buf_append(&pass->large_keys, bytes_of(&large, sizeof large));
        return;
    }
    for (struct reader r = reader_of(buf_bytes(&pass->parts)); reader_left(&r) > 0;) {
        struct record_part part = {.kind = (enum record_kind)read_u8(&r)};
        part.expires_ms = read_u64(&r);
        part.name = read_sized(&r);
        part.value = read_sized(&r);
        digest_part(pass, &part);
    }
    count_key(pass, pass->digest);
}

static int visit_first(void *context, const struct record *record)
{
    struct pass *pass = context;
    struct record_part part;
    const bool has_part = part_reader_take(&pass->reader, record, &part);
    const enum record_kind kind = pass->reader.kind;
    pass->position += record->kind != RECORD_ELEMENT;
    if (kind != RECORD_SIBLINGS && kind != RECORD_COMPOUND && kind != RECORD_EXPIRING_HASH) {
        if (record->is_last && is_alive(pass, pass->reader.expires_ms)) {
            count_key(pass, record->digest);
        }
        return Q_OK;
    }
    if (record->kind != RECORD_ELEMENT) {
        pass->shape = (struct record_shape){0};
        pass->is_large = false;
        buf_clear(&pass->parts);
        buf_clear(&pass->key);
        buf_append(&pass->key, record->key);
    }
    if (has_part && is_alive(pass, part.expires_ms)) {
        keep_part(pass, &part);
    }
    if (record->is_last) {
        end_key(pass);
    }
    return Q_OK;
}

/* ---- the second pass ---- */

/* Returns whether the key at pass->position is the next large key, and if so loads its shape. */
static bool take_large_key(struct pass *pass)
{
    struct large_key large = {0};
    if (buf_size(&pass->large_keys) > 0) {
        memcpy(&large, buf_bytes(&pass->large_keys).data, sizeof large);
    }
    if (large.position != pass->position) {
        return false;
    }
    buf_trim(&pass->large_keys, sizeof large);
    pass->shape = large.shape;
    return true;
}

static int visit_second(void *context, const struct record *record)
{
    struct pass *pass = context;
    struct record_part part;
    const bool has_part = part_reader_take(&pass->reader, record, &part);
    if (record->kind != RECORD_ELEMENT) {
        pass->position++;
        pass->is_large = take_large_key(pass) && begin_digest(pass, record->key);
    }
    if (pass->is_large && has_part && is_alive(pass, part.expires_ms)) {
        digest_part(pass, &part);
    }
    if (pass->is_large && record->is_last) {
        count_key(pass, pass->digest);
    }
    return Q_OK;
}

int live_sums_add(struct live_sums *sums, record_source_fn read, void *source)
{
    struct pass pass = {.sums = sums};
    int err = read(source, visit_first, &pass);
    if (err == Q_OK && buf_size(&pass.large_keys) > 0) {
        pass.position = 0;
        err = read(source, visit_second, &pass);
    }
    buf_deinit(&pass.large_keys);
    part_reader_deinit(&pass.reader);
    buf_deinit(&pass.key);
    buf_deinit(&pass.parts);
    return err;
}
