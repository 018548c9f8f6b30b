/* What holds fields: a hash, whose fields have values, and a set, whose members have none. */
#ifndef Q_DB_TYPES_FIELDS_H
#define Q_DB_TYPES_FIELDS_H

#include "db/machine/machine_private.h"

/* A key that holds fields, or will. */
struct fields {
    struct bytes key;
    uint8_t type;   /* VALUE_HASH or VALUE_FIELDS. */
    uint64_t count; /* Of fields; 0 = there is no such key. */
    uint64_t bytes; /* Fields and values in sum. */
    uint64_t expires_ms;
};

/* Reads the key of a request. `out_usable` false: it holds something else, and was answered. Q_OK
 * or the engine's error. */
int fields_open(struct machine *machine,
                const struct request *request,
                uint8_t type,
                struct buf *reply,
                struct fields *out_fields,
                bool *out_usable);
/* Writes what fields_put and fields_remove have changed; the last field gone, the key is, too.
 * `before`: as it was read. */
void fields_close(struct machine *machine,
                  const struct fields *fields,
                  const struct fields *before);
/* For struct type. */
bool fields_size(struct bytes contents, struct extent *out_extent);

/* One field with its value (empty in a set), in a row that is pinned until value_release. */
struct field {
    bool exists;
    struct bytes value;
    struct value row;
};
int fields_get(struct machine *machine,
               const struct fields *fields,
               struct bytes name,
               struct field *out_field);
/* `out_is_new`: there was no such field. Q_OK, the engine's error, or Q_ETOOBIG: nothing was
 * changed, the row that it belongs to has no room. */
int fields_put(struct machine *machine,
               struct fields *fields,
               struct bytes name,
               struct bytes value,
               bool *out_is_new);
int fields_remove(struct machine *machine,
                  struct fields *fields,
                  struct bytes name,
                  bool *out_removed);

/* Answers Q_ETOOBIG. */
void fields_refuse_row(struct buf *reply);

/* Visits fields in the order of their hashes, from that one on, until `visit` returns false or the
 * end. *out_next is where to go on, 0 = all were visited: fields of one hash go together. */
typedef bool (*fields_visit_fn)(void *context, struct bytes name, struct bytes value);
int fields_walk(struct machine *machine,
                const struct fields *fields,
                uint64_t from,
                fields_visit_fn visit,
                void *context,
                uint64_t *out_next);

/* Replies with fields that the seed chooses (pick.c): an array of at most `wanted` different ones;
 * of exactly -wanted that may repeat; or for PICK_ONE one name or nil. With LIST_VALUES among
 * `parts` the array is of pairs. */
int fields_pick(struct machine *machine,
                const struct fields *fields,
                uint64_t seed,
                int64_t wanted,
                int64_t parts,
                struct buf *reply);
/* Appends the names of `count` different fields, which there are, without an array around them. */
int fields_pick_distinct(struct machine *machine,
                         const struct fields *fields,
                         uint64_t seed,
                         uint64_t count,
                         struct buf *reply);

/* Where a field is in that order; below FIELD_HASH_END, which a cursor of SCAN can say. */
#define FIELD_HASH_END ((uint64_t)1 << 62)
uint64_t field_hash(struct bytes name);

#endif
