/* A key with all it holds, as bytes: what a node hands out of a cut, and what a backup stores.
 *
 * Records follow each other without anything between them (docs/formats/backup.md):
 *
 *   string  'S'  expires u64  key size u16  key  size u32  value
 *   list    'L'  expires u64  key size u16  key  count u64, then count times: size u32  element
 *   set     'M'  as a list; its members ascend
 *   siblings 'B' as a list; the oldest first
 *   hash    'H'  as a list: each field, and behind it its value; in the order of their hashes
 *   fields  'F'  a set of a raft keyspace: as a list, in the order of their hashes
 *   compound 'C' since format 2, as a list: for each part a descriptor (kind u8, expires u64) and
 *                then its string, its member, or its field and value (base/backup/record_parts)
 *   zset    'Z'  since format 2, as a list: each score as text, and behind it its member
 *   stream  'X'  since format 2, as a list: the name of each element, and behind it its value
 *   bitmap  'P'  since format 5, as a list: each offset as text, and behind it the bytes there
 *   expiring hash 'V' since format 3, as a list: for each field its expiry time (u64, 0 = never),
 * its name and its value slot    'T'  slot u16  keys u64  size u64  digest u64     what a hash slot
 * comes to end     'E'  keys u64  digest u64                         what everything before it
 * comes to
 *
 * The digest of a key is XXH3 of its record up to the contents, and then, for each value in it,
 * XXH3 of that with the digest so far as the seed. Digests of keys are added (mod 2^64): so the sum
 * of a set does not depend on the order in which it is gone through, nor on how it is dealt out to
 * shards. It guards against accidents, not against an adversary.
 *
 * It is in base because those who write it (node) and those who read it (cli, sim) share no other
 * room.
 */
#ifndef Q_BASE_BACKUP_RECORD_H
#define Q_BASE_BACKUP_RECORD_H

#include "base/cursor.h"
#include "base/limits.h"

/* Format 2 adds RECORD_COMPOUND, _ZSET and _STREAM. It is produced from cluster version 2 on. */
#define RECORD_FORMAT_1 1u
#define RECORD_FORMAT_2 2u
/* Adds RECORD_EXPIRING_HASH, which only a cluster of version 3 can hold. */
#define RECORD_FORMAT_3 3u
/* Adds RECORD_BITMAP, from cluster version 5 on. Format 4 of a backup added no record. */
#define RECORD_FORMAT_5 5u

#define RECORD_DESCRIPTOR_SIZE 9
#define RECORD_TIME_SIZE       8
/* A key's record up to its contents. */
#define RECORD_HEAD_SIZE_MAX (KEY_SIZE_MAX + 19)
#define RECORD_SLOT_SIZE     27
#define RECORD_END_SIZE      17
/* None is larger, an element counted for itself. */
#define RECORD_SIZE_MAX (RECORD_HEAD_SIZE_MAX + 4 + VALUE_SIZE_MAX)

enum record_kind {
    RECORD_STRING = 'S',
    RECORD_LIST = 'L',
    RECORD_SET = 'M',
    RECORD_SIBLINGS = 'B',
    RECORD_HASH = 'H',
    RECORD_FIELDS = 'F',
    RECORD_COMPOUND = 'C',
    RECORD_ZSET = 'Z',
    RECORD_STREAM = 'X',
    RECORD_EXPIRING_HASH = 'V',
    RECORD_BITMAP = 'P', /* A string above VALUE_SIZE_MAX, in pieces. */
    RECORD_ELEMENT = 1,  /* Of the LIST, SET ... before it; has no byte of its own. */
    RECORD_SLOT = 'T',
    RECORD_END = 'E'
};

struct record {
    enum record_kind kind;
    struct bytes key;    /* Not SLOT, END. */
    uint64_t expires_ms; /* Likewise: since 1970; 0 = never. */
    struct bytes value;  /* STRING, ELEMENT. */
    uint64_t count;      /* Elements that follow, at least one. */
    uint16_t slot;       /* SLOT. */
    uint64_t keys;       /* SLOT, END. */
    uint64_t size;       /* SLOT: bytes of the records of its keys. */
    uint64_t digest;     /* SLOT, END; of the key in a STRING and in the last ELEMENT. */
    bool is_last;        /* STRING, ELEMENT: the key is complete. */
};

/* All zero at the beginning of a run of records. */
struct record_reader {
    uint64_t keys;   /* Complete ones so far ... */
    uint64_t digest; /* ... and their sum. */
    uint64_t elements_left;
    uint64_t key_digest;   /* Of the key that is being read. */
    enum record_kind kind; /* Of that key's record. */
    uint8_t values_due;    /* Of a compound record: elements before the next descriptor. */
};

/* Takes the next record from the front of `in`; what is in it borrows from there. Q_OK: drop
 * *out_size bytes. Q_EAGAIN: more bytes are needed, RECORD_SIZE_MAX at most. Q_EPROTO: these are no
 * records. */
int record_read(struct record_reader *reader,
                struct bytes in,
                struct record *out_record,
                size_t *out_size);

/* The first format that has such records. */
unsigned record_format_of(enum record_kind kind);

/* Writes a key's record up to its contents. */
void record_write_head(struct writer *w, const struct record *record);
void record_write_slot(struct writer *w, const struct record *record);
void record_write_end(struct writer *w, const struct record *record);

/* The digest of a key: of its head, ... */
uint64_t record_digest_head(struct bytes head);
/* ... and on with each value. */
uint64_t record_digest_value(uint64_t digest, struct bytes value);

#endif
