/* Checks whether a keyspace holds the same data as a source: the sink of the second pass of
 * `quorate import`.
 *
 * Each key of the source becomes queries ("questions") to the keyspace whose exact answers are
 * known, such as GET, or LRANGE for each part of a list. Many queries are pipelined. So no
 * collection of either side is ever held in memory whole.
 */
#ifndef Q_CLI_IMPORT_CHECK_H
#define Q_CLI_IMPORT_CHECK_H

#include "cli/connect/cluster_session.h"
#include "cli/import/source.h"

#define IMPORT_EXAMPLES_MAX 5

/* A list of keys that a comparison has flagged. */
struct import_found {
    uint64_t count;
    struct buf names; /* Each name is prefixed by its size, for read_sized. */
};

void import_found_add(struct import_found *found, struct bytes name);
void import_found_deinit(struct import_found *found);

struct import_question;
struct import_asked;

struct import_check {
    struct cluster_session *reader; /* Borrowed. */
    uint64_t expiry_slack_ms;
    bool
        has_whole_sets; /* The keyspace is leaderless: its sets are small, and are fetched whole. */
    bool has_rough_groups; /* See import_stream_digest. */
    /* Output. */
    uint64_t same;
    struct import_found different;
    struct import_found missing;
    /* Private. The questions that wait to be sent. */
    struct buf commands;
    struct buf answers; /* The expected answers. */
    /* Bytes of the expected answers about streams, which are kept only as digests. */
    uint64_t streams_size;
    struct import_question *questions;
    size_t question_count;
    size_t question_room;
    /* The keys that the questions are about. */
    struct buf names;
    struct import_asked *keys;
    size_t key_count;
    size_t key_room;
    /* The collection that is being read. */
    enum record_kind kind;
    uint64_t count;
    uint64_t asked;        /* The collection's elements seen so far. */
    struct buf part_names; /* Members and fields that wait for a question. */
    struct buf part;       /* The expected answers for these; for a whole set, its members. */
    size_t part_count;
    uint64_t stream_size; /* Bytes of a stream's pairs. */
    uint64_t digest;      /* The sum of the digests of a stream's pairs. */
    int64_t piece_offset; /* The offset of a bitmap's next piece. */
    bool has_times;       /* Each field of the hash is preceded by its expiry time. */
    int64_t field_ms;     /* That time for the next field; -1 = the next element is the time. */
    bool has_field; /* The next element is a field's value or, in a sorted set, a score's member. */
    char score[32]; /* The last score, with 17 digits. */
};

void import_check_deinit(struct import_check *check);

/* The callbacks of struct import_sink; `context` is the check. */
int import_check_take(void *context, const struct record *record);
int import_check_end_page(void *context);

#endif
