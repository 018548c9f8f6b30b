/* Builds the keys of hashes, sets and sorted sets in their trees: a number, then a name. */
#ifndef Q_DB_TYPES_PREFIXED_KEY_H
#define Q_DB_TYPES_PREFIXED_KEY_H

#include "base/cursor.h"
#include "base/os/buf.h"
#include "base/short_bytes.h"

/* Only `large` needs to be initialised and released. */
struct prefixed_key {
    struct buf large; /* Owned. */
    uint8_t usual[64];
};

/* The prefix is big endian, so that keys sort by it. Borrowed until the next call. */
static inline struct bytes prefixed_key_build(struct prefixed_key *key,
                                              uint64_t prefix,
                                              struct bytes name)
{
    const size_t size = sizeof prefix + name.size;
    uint8_t *room = size <= sizeof key->usual ? key->usual : buf_reserve(&key->large, size);
    struct writer w = writer_of(room, sizeof prefix);
    write_u64_ordered(&w, prefix);
    (void)short_bytes_copy(room + sizeof prefix, name);
    return bytes_of(room, size);
}

#endif
