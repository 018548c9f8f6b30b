/* Whether a keyspace holds what a source does: the sink of the second pass of `quorate import`.
 *
 * Each key becomes questions to the keyspace whose answers are known to the byte, such as GET, or
 * LRANGE for each part of a list; many are sent together. So neither side's collections are ever
 * held whole.
 */
#ifndef Q_CLI_IMPORT_CHECK_H
#define Q_CLI_IMPORT_CHECK_H

#include "cli/connect/cluster_session.h"
#include "cli/import/source.h"

#define IMPORT_EXAMPLES_MAX 5

/* Keys that are not as they should be. */
struct import_found {
    uint64_t count;
    struct buf names; /* Each behind its size, for read_sized. */
};

void import_found_add(struct import_found *found, struct bytes name);
void import_found_deinit(struct import_found *found);

struct import_question;
struct import_asked;

struct import_check {
    struct cluster_session *reader; /* Borrowed. */
    uint64_t expiry_slack_ms;
    bool
        has_whole_sets; /* The keyspace is leaderless: sets are small there, and asked for whole. */
    bool has_rough_groups; /* See import_stream_digest. */
    /* Out. */
    uint64_t same;
    struct import_found different;
    struct import_found missing;
    /* Private: the questions that wait, ... */
    struct buf commands;
    struct buf answers;    /* As they must be. */
    uint64_t streams_size; /* Of the answers about streams, which are known only as digests. */
    struct import_question *questions;
    size_t question_count;
    size_t question_room;
    /* ... the keys that they are about, ... */
    struct buf names;
    struct import_asked *keys;
    size_t key_count;
    size_t key_room;
    /* ... and the collection that is being read. */
    enum record_kind kind;
    uint64_t count;
    uint64_t asked;        /* Elements of it. */
    struct buf part_names; /* Members and fields that wait, ... */
    struct buf part;       /* ... and the answers for these elements; of a whole set its members. */
    size_t part_count;
    uint64_t stream_size; /* Of a stream's pairs. */
    uint64_t digest;      /* Likewise. */
    int64_t piece_offset; /* Of the next piece of a bitmap. */
    bool has_times;       /* Each field of the hash comes behind its expiry time, ... */
    int64_t field_ms;     /* ... this one; -1 = the next element is that time. */
    bool has_field; /* The next element is its value; in a sorted set, the member of that score. */
    char score[32]; /* With 17 digits. */
    bool is_alone;  /* The last name is asked for without others. */
};

void import_check_deinit(struct import_check *check);

/* For struct import_sink; `context` is the check. */
int import_check_choose(void *context, struct import_key *keys, size_t count);
int import_check_take(void *context, const struct record *record);
int import_check_end_page(void *context);

#endif
