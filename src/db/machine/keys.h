/* The layout of a shard's state in the storage engine: storage keys and value headers.
 *
 * Every storage key starts with [group u32 BE][space u8]. The spaces are:
 * - META: the applied index, shard time and counters.
 * - KEY: one row for each key, with its value header and contents.
 * - ELEMENT: list elements, and fields of hashes and sets, in the layout of release 0.1.0.
 * - ID and ID_ORDER: the first reply to each request id, and the ids by age (id_store.h).
 * - EXPIRY: the keys that expire or have fields that do, in order of time.
 * - PAGE: the pages of collections (db/collection/collection.h), by their ids.
 * - WORK: pages to be deleted, and the key that is being converted (layout.h).
 *
 * Keys are ordered by their *place*: the hash slot and then a 48-bit hash. So a slot can be moved
 * as one range, and SCAN needs no state: its cursor holds the upper 14 + 37 bits of the place where
 * it stopped. Keys that share those bits are always returned together. The applied index lives in
 * the same column family and batch as the data it describes (docs/decisions).
 *
 * Each value starts with a header: its type (string, list, hash, set, or one of the leaderless
 * types), flags, the hybrid timestamp of the entry that wrote it, and its expiry time if it has
 * one.
 *
 * docs/formats/storage.md specifies the bytes of every row.
 */
#ifndef Q_DB_MACHINE_KEYS_H
#define Q_DB_MACHINE_KEYS_H

#include "base/bytes.h"
#include "base/cursor.h"
#include "base/ids.h"
#include "base/limits.h"
#include "base/os/buf.h"

#include <stdbool.h>

enum space {
    SPACE_META = 0,
    SPACE_KEY = 1,
    SPACE_ELEMENT = 2,
    SPACE_ID = 3,
    SPACE_ID_ORDER = 4,
    SPACE_EXPIRY = 5,
    SPACE_PAGE = 6,
    SPACE_WORK = 7,
    SPACE_END = 8
};

#define STORAGE_KEY_MAX (KEY_SIZE_MAX + 64)

/* A storage key under construction. */
struct storage_key {
    uint8_t data[STORAGE_KEY_MAX];
    size_t size;
};

static inline struct bytes storage_key_bytes(const struct storage_key *key)
{
    return (struct bytes){.data = key->data, .size = key->size};
}

/* Returns a key's position in the order of SCAN: slot << 48 | hash. It is below 2^62. */
uint64_t key_place(struct bytes key);
#define KEY_PLACE_END       ((uint64_t)1 << 62)
#define KEY_PLACE_HASH_BITS 48 /* The bits of a place below the slot. */
/* A SCAN cursor omits this many low bits of a place, which leaves it room for the number of a
 * shard. So SCAN stops only between places that differ in the higher bits. A slot has 2^37 such
 * coarse places, so two keys hardly ever share one. */
#define KEY_PLACE_COARSE_BITS 11

/* Any row of META. */
void storage_key_named(struct storage_key *out, group_id group, const char *name);
void storage_key_meta(struct storage_key *out, group_id group);
/* The row of the cluster map, in group 0. */
void storage_key_map(struct storage_key *out, group_id group);
void storage_key_of(struct storage_key *out, group_id group, struct bytes key);
#define STORAGE_KEY_PREFIX_SIZE ((size_t)4 + 1 + 8) /* Group, space and place. */
/* As storage_key_of, in `room`, which has STORAGE_KEY_PREFIX_SIZE + key.size bytes. */
struct bytes storage_key_into(uint8_t *room, group_id group, uint64_t place, struct bytes key);
/* The first possible storage key at a place. */
void storage_key_at_place(struct storage_key *out, group_id group, uint64_t place);
void storage_key_element(struct storage_key *out, group_id group, struct bytes key, uint64_t seq);
/* storage_key_page builds a page's key in a small buffer, which the result borrows. A command
 * builds many page keys, and a struct storage_key is so large that putting one on the stack costs
 * several stack probes. */
#define STORAGE_KEY_PAGE_SIZE 21
struct bytes storage_key_page(uint8_t room[STORAGE_KEY_PAGE_SIZE],
                              group_id group,
                              uint64_t id,
                              uint64_t number);
/* Returns false unless `storage_key` is the key of a page. */
bool storage_key_page_split(struct bytes storage_key, uint64_t *out_id, uint64_t *out_number);
/* A row of the stack of pages to delete; `depth` is 0 at the bottom. */
void storage_key_garbage(struct storage_key *out, group_id group, uint64_t depth);
void storage_key_conversion(struct storage_key *out, group_id group);
void storage_key_id(struct storage_key *out, group_id group, uint16_t slot, struct bytes id);
void storage_key_id_order(struct storage_key *out,
                          group_id group,
                          uint64_t unix_ms,
                          struct bytes id_key);
/* The first possible ID_ORDER row of a time. */
void storage_key_id_order_from(struct storage_key *out, group_id group, uint64_t unix_ms);
/* From the key of an ID_ORDER row, these derive the id's time, and the key of its ID row. */
uint64_t storage_key_id_order_ms(struct bytes order);
void storage_key_id_of_order(struct storage_key *out, group_id group, struct bytes order);
/* A key's row in EXPIRY; a key that expires has exactly one. */
void storage_key_expiry(struct storage_key *out,
                        group_id group,
                        uint64_t unix_ms,
                        struct bytes key);
/* The EXPIRY row of a hash whose fields expire, at its `due_ms`. */
void storage_key_field_expiry(struct storage_key *out,
                              group_id group,
                              uint64_t unix_ms,
                              struct bytes key);
/* Whether an EXPIRY row is one for the fields of a hash. */
bool storage_key_is_field_expiry(struct bytes storage_key);
/* The first possible EXPIRY row of a time. */
void storage_key_expiry_from(struct storage_key *out, group_id group, uint64_t unix_ms);
/* The marker row which says that all earlier rows of a leaderless replica were deleted. */
void storage_key_gone(struct storage_key *out, group_id group);
/* The row of the shard's slot ownership: what it knows of its keyspace's reshards. */
void storage_key_ownership(struct storage_key *out, group_id group);
/* The row that tracks an unfinished slot copy from a source shard (staging.h). */
void storage_key_stage(struct storage_key *out, group_id group, uint16_t source);
/* A row of the lock table for cross-shard transactions. */
void storage_key_lock(struct storage_key *out, group_id group, uint64_t row);
void storage_key_message_stamp(struct storage_key *out, group_id group);
/* The row of the shard's causal dependencies. */
void storage_key_dependencies(struct storage_key *out, group_id group);
/* The first possible row of a hash slot in KEY, ELEMENT or ID; SLOT_COUNT for the end of the space.
 */
void storage_key_slot(struct storage_key *out, group_id group, enum space space, uint16_t slot);
/* Whether the row is in the EXPIRY index, which only scans read. */
bool storage_key_is_scan_only(struct bytes storage_key);
/* The start of a space; SPACE_END for the end of the group. */
void storage_key_space(struct storage_key *out, group_id group, enum space space);
/* Splits a KEY storage key into its place and the key, which borrows from it. Returns false if it
 * is malformed. */
bool storage_key_split(struct bytes storage_key, uint64_t *out_place, struct bytes *out_key);
/* Extracts the key that an ELEMENT row belongs to. */
bool storage_key_element_split(struct bytes storage_key, struct bytes *out_key);
/* Returns the element number of an ELEMENT row. */
uint64_t storage_key_element_number(struct bytes storage_key);
/* Splits an EXPIRY storage key into its time and the key. Returns false if it is malformed. */
bool storage_key_expiry_split(struct bytes storage_key,
                              uint64_t *out_unix_ms,
                              struct bytes *out_key);

struct engine;
/* Iterates over KEY from a place on, or over ID_ORDER or EXPIRY from a time on. The caller owns the
 * iterator. */
struct engine_iterator *space_iterate(struct engine *engine,
                                      group_id group,
                                      enum space space,
                                      uint64_t number);

#define VALUE_STRING          'S'
#define VALUE_LIST            'L'
#define VALUE_HASH            'H'
#define VALUE_FIELDS          'F' /* A set in a Raft keyspace: fields without values (fields.h). */
#define VALUE_SET             'M' /* A set in a leaderless keyspace (versions.h). */
#define VALUE_MAP             'D' /* A hash in a leaderless keyspace. */
#define VALUE_EXPIRES         1   /* Header flag: the key has an expiry time. */
#define VALUE_FIELDS_EXPIRE   2   /* Header flag: fields expire. Cluster version 3. */
#define VALUE_HEADER_SIZE_MAX 42

/* Collections that are trees have the lower-case tags. Cluster version 2. */
#define VALUE_LIST_TREE   'l'
#define VALUE_HASH_TREE   'h'
#define VALUE_SET_TREE    'f'
#define VALUE_ZSET_TREE   'z'
#define VALUE_STREAM_TREE 'x'
#define VALUE_STRING_TREE 's' /* A long string, in chunks. */

static inline bool value_is_tree(uint8_t tag)
{
    return tag >= 'a' && tag <= 'z';
}

/* The expiry times of a hash whose fields expire; all zero in any other value. */
struct field_times {
    uint64_t due_ms;  /* When expired fields are to be removed next. */
    uint64_t last_ms; /* When the last field expires; 0 = some field never does. */
    uint64_t key_ms;  /* The time that EXPIRE gave the key; 0 = none. */
};

struct value_header {
    uint8_t type;
    hlc_time hlc;
    uint64_t expires_ms; /* When the key is gone, which may be with its last field; 0 = never. */
    struct field_times field_times;
};

/* Returns when a key is gone: at its own expiry time `own_ms` or with its last field, whichever is
 * first. 0 = never. */
static inline uint64_t field_times_end(const struct field_times *field_times, uint64_t own_ms)
{
    const uint64_t last_ms = field_times->last_ms;
    return last_ms != 0 && (own_ms == 0 || last_ms < own_ms) ? last_ms : own_ms;
}

/* Returns the key's own expiry time, which TTL reports, from these two fields of its header. */
static inline uint64_t key_own_expiry(uint64_t expires_ms, const struct field_times *field_times)
{
    return field_times->due_ms != 0 ? field_times->key_ms : expires_ms;
}

void value_header_write(struct writer *w, const struct value_header *header);
void value_header_append(struct buf *out, const struct value_header *header);
/* Marks `r` as failed if the header is malformed. */
void value_header_read(struct reader *r, struct value_header *out_header);

#endif
