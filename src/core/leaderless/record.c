#include "core/leaderless/record.h"

#include "base/check.h"
#include "base/err.h"

enum flag {
    FLAG_TOMBSTONE = 1,
    FLAG_EXPIRES = 2,
    FLAG_DEPS = 4,
    FLAG_HEAD = 8,
    FLAG_MERGED = 16,
    FLAG_STAMP = 32
};
#define FLAGS_ALL 63

void leaderless_stamp_encode(const struct version *version, struct writer *w)
{
    write_u32(w, version->stamp.origin);
    write_u64(w, version->stamp.hlc);
    write_u8(w, version->had_value);
}

void leaderless_stamp_decode(struct reader *r, struct version *version)
{
    version->stamp.origin = read_u32(r);
    version->stamp.hlc = read_u64(r);
    const uint8_t had_value = read_u8(r);
    version->had_value = had_value == 1;
    r->failed = r->failed || had_value > 1 || version->stamp.hlc == 0 ||
                version->stamp.hlc >= version->dot.hlc;
}

void leaderless_record_encode(const struct leaderless_record *record, struct writer *w)
{
    const struct version *version = &record->version;
    Q_CHECK(version_exists(version));
    Q_CHECK(record->is_head == (record->key.size == 0));
    Q_CHECK(record->value.size == 0 || record->is_merged ||
            (!record->is_head && !version->is_tombstone));
    write_u8(w,
             (uint8_t)((version->is_tombstone ? FLAG_TOMBSTONE : 0) |
                       (version->expires != 0 ? FLAG_EXPIRES : 0) |
                       (record->deps.size > 0 ? FLAG_DEPS : 0) | (record->is_head ? FLAG_HEAD : 0) |
                       (record->is_merged ? FLAG_MERGED : 0) |
                       (version->stamp.hlc != 0 ? FLAG_STAMP : 0)));
    write_u32(w, version->dot.origin);
    write_u64(w, version->dot.hlc);
    if (version->expires != 0) {
        write_u64(w, version->expires);
    }
    if (version->stamp.hlc != 0) {
        leaderless_stamp_encode(version, w);
    }
    write_bytes(w, record->deps);
    if (!record->is_head) {
        write_sized(w, record->key);
    }
    write_bytes(w, record->value);
}

/* Whether the value is a valid plain value or CRDT. A head has no plain value and no CRDT
 * entries. */
static bool is_value(const struct leaderless_record *record)
{
    struct crdt crdt;
    if (!record->is_merged) {
        return record->value.size == 0 || (!record->is_head && !record->version.is_tombstone);
    }
    return record->value.size > 0 && crdt_read(record->value, &crdt) &&
           (crdt.bytes.size == 0 || !record->is_head);
}

/* Splits the bytes into fields. Returns false if those are malformed, but does not look into the
 * dependencies and the value. */
static bool split(struct bytes in, struct leaderless_record *record)
{
    struct reader r = reader_of(in);
    const unsigned flags = read_u8(&r);
    *record = (struct leaderless_record){0};
    record->version.is_tombstone = (flags & FLAG_TOMBSTONE) != 0;
    record->is_head = (flags & FLAG_HEAD) != 0;
    record->is_merged = (flags & FLAG_MERGED) != 0;
    record->version.dot.origin = read_u32(&r);
    record->version.dot.hlc = read_u64(&r);
    if ((flags & FLAG_EXPIRES) != 0) {
        record->version.expires = read_u64(&r);
    }
    if ((flags & FLAG_STAMP) != 0) {
        leaderless_stamp_decode(&r, &record->version);
    }
    if ((flags & FLAG_DEPS) != 0) {
        record->deps = deps_take(&r);
    }
    if (!record->is_head) {
        record->key = read_sized(&r);
    }
    record->value = read_bytes(&r, reader_left(&r));
    const bool has_key = record->key.size > 0 && record->key.size <= KEY_SIZE_MAX;
    return reader_is_done(&r) && flags <= FLAGS_ALL && version_exists(&record->version) &&
           (record->version.expires == 0) == ((flags & FLAG_EXPIRES) == 0) &&
           has_key != record->is_head;
}

int leaderless_record_decode(struct bytes in, struct leaderless_record *out_record)
{
    struct token token;
    const bool is_valid =
        split(in, out_record) && is_value(out_record) && deps_decode(out_record->deps, &token);
    return is_valid ? Q_OK : Q_EPROTO;
}

struct leaderless_record leaderless_record_of(struct bytes in)
{
    struct leaderless_record record;
    const bool is_sound = split(in, &record);
    Q_CHECK(is_sound);
    return record;
}

struct bytes leaderless_record_head(const struct leaderless_record *record)
{
    struct crdt crdt;
    const bool is_sound = !record->is_merged || crdt_read(record->value, &crdt);
    Q_CHECK(is_sound);
    return bytes_of(record->value.data,
                    record->is_merged ? record->value.size - crdt.bytes.size : 0);
}

bool leaderless_record_is_covered(const struct leaderless_record *record,
                                  const struct vector *known)
{
    struct crdt crdt;
    return vector_covers(known, record->version.dot) &&
           (!record->is_merged ||
            (crdt_read(record->value, &crdt) && vector_dominates(known, &crdt.seen)));
}

struct dot leaderless_record_dot(struct bytes in)
{
    struct reader r = reader_of(in);
    (void)read_u8(&r);
    const origin_id origin = read_u32(&r);
    const hlc_time hlc = read_u64(&r);
    Q_CHECK(!r.failed);
    return (struct dot){.hlc = hlc, .origin = origin};
}

struct bytes leaderless_record_key(struct bytes in)
{
    return leaderless_record_of(in).key;
}

bool leaderless_record_merges(struct bytes in)
{
    struct reader r = reader_of(in);
    return (read_u8(&r) & FLAG_MERGED) != 0;
}

bool leaderless_record_is_tombstone(struct bytes in)
{
    return (in.data[0] & FLAG_TOMBSTONE) != 0;
}
