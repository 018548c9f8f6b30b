/* The record format of backups: a key and its value as bytes. A node exports records from a backup
 * snapshot, and a backup stores them, without separators (docs/formats/backup.md):
 *   string   'S'  expires u64, key size u16, key, size u32, value
 *   list     'L'  expires u64, key size u16, key, count u64, then count times: size u32, element
 *
 * These kinds have the layout of a list, with the following elements:
 *   set      'M'  members, ascending
 *   siblings 'B'  concurrent values, oldest first
 *   hash     'H'  field and value, in the order of the fields' hashes
 *   fields   'F'  members of a set in a Raft keyspace, in the order of their hashes
 *   compound 'C'  since format 2; for each part a descriptor (kind u8, expires u64), then its
 *                 string, member, or field and value (base/backup/record_parts.h)
 *   zset     'Z'  since format 2; score as text, and member
 *   stream   'X'  since format 2; name and value of each element
 *   bitmap   'P'  since format 5; offset as text, and the bytes at that offset
 *   expiring hash 'V'  since format 3; expiry time (u64, 0 = never), field and value
 *
 * Two kinds hold totals:
 *   slot     'T'  slot u16, keys u64, size u64, digest u64: totals of one hash slot
 *   end      'E'  keys u64, digest u64: totals of all records before it
 *
 * A key's digest starts as XXH3 of its record's head. Each value is then hashed with the digest so
 * far as the seed. The digests of keys are added mod 2^64, so the sum depends neither on the order
 * of the keys nor on their distribution over shards. It guards against accidents, not against an
 * adversary.
 *
 * This module is in base because its writer (node) and its readers (cli, sim) share no other layer.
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
/* The largest head: the part of a key's record before its value or elements. */
#define RECORD_HEAD_SIZE_MAX (KEY_SIZE_MAX + 19)
#define RECORD_SLOT_SIZE     27
#define RECORD_END_SIZE      17
/* The largest record that record_read returns. Each element counts as a record of its own. */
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
    RECORD_ELEMENT = 1,  /* An element of the preceding collection; has no kind byte. */
    RECORD_SLOT = 'T',
    RECORD_END = 'E'
};

struct record {
    enum record_kind kind;
    struct bytes key;    /* All kinds but SLOT and END. */
    uint64_t expires_ms; /* Not SLOT, END. Since 1970; 0 = never. */
    struct bytes value;  /* STRING, ELEMENT. */
    uint64_t count;      /* Elements that follow, at least one. */
    uint16_t slot;       /* SLOT. */
    uint64_t keys;       /* SLOT, END. */
    uint64_t size;       /* SLOT: bytes of the records of its keys. */
    uint64_t digest;     /* SLOT, END; the key's digest in a STRING and in the last ELEMENT. */
    bool is_last;        /* STRING, ELEMENT: the key is complete. */
};

/* State of the parser. Zero it before the first record. */
struct record_reader {
    uint64_t keys;   /* Keys that were read completely. */
    uint64_t digest; /* Sum of their digests. */
    uint64_t elements_left;
    uint64_t key_digest;   /* Digest so far of the key being read. */
    enum record_kind kind; /* Record kind of the key being read. */
    uint8_t values_due;    /* In a compound record: elements before the next descriptor. */
};

/* Parses the record at the front of `in`; the result borrows from `in`. Q_OK: the caller drops
 * *out_size bytes. Q_EAGAIN: more input is needed, at most RECORD_SIZE_MAX bytes. Q_EPROTO: the
 * input is malformed. */
int record_read(struct record_reader *reader,
                struct bytes in,
                struct record *out_record,
                size_t *out_size);

/* The first format that has such records. */
unsigned record_format_of(enum record_kind kind);

/* Writes the head of a key's record: everything before its value or elements. */
void record_write_head(struct writer *w, const struct record *record);
void record_write_slot(struct writer *w, const struct record *record);
void record_write_end(struct writer *w, const struct record *record);

/* Starts a key's digest from the head of its record. */
uint64_t record_digest_head(struct bytes head);
/* Adds the next value or element to a key's digest. */
uint64_t record_digest_value(uint64_t digest, struct bytes value);

#endif
