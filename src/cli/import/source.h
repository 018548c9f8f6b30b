/* The interface of a source of `quorate import`: data that can be read several times, one page of
 * keys at a time (cli/import/redis/source.h, cli/import/etcd.h).
 *
 * The source passes what it reads to a sink, as backup records. One sink writes them into the
 * keyspace (cli/import/writer.h), and another compares them with it (cli/import/check.h). Neither
 * side ever holds more than a page, or a part of a large collection.
 */
#ifndef Q_CLI_IMPORT_SOURCE_H
#define Q_CLI_IMPORT_SOURCE_H

#include "base/backup/record.h"
#include "base/os/buf.h"
#include "cli/connect/resp_info.h"
#include "cli/text/progress.h"

#include <jansson.h>

#define IMPORT_ERROR_SIZE 600
#define IMPORT_NAME_SIZE  400
/* The most kinds of keys that are reported as left out. Further kinds are counted with the last. */
#define IMPORT_LEFT_MAX     16
#define IMPORT_LEFT_SIZE    40
#define IMPORT_EXAMPLE_SIZE 64

/* Keys of a kind that Quorate cannot store. */
struct import_left {
    char kind[IMPORT_LEFT_SIZE];       /* Such as "ReJSON-RL". */
    char example[IMPORT_EXAMPLE_SIZE]; /* One such key, formatted by import_print_key. */
    uint64_t count;
};

struct import_key {
    struct bytes key;
    bool is_wanted;
};

enum import_presence {
    IMPORT_FOREIGN, /* The key belongs to another master of the source's cluster. */
    IMPORT_ABSENT,
    IMPORT_PRESENT
};

/* Each callback returns Q_OK, or an error that ends the reading. */
struct import_sink {
    void *context;
    /* Clears `is_wanted` of keys that need not be read. NULL: all are read. */
    int (*choose)(void *context, struct import_key *keys, size_t count);
    /* Takes a record as in base/backup/record.h: a string, or a collection and then its
     * elements. */
    int (*take)(void *context, const struct record *record);
    /* Called after the last key of a page. May be NULL for `read`. */
    int (*end_page)(void *context);
    struct progress *progress; /* Borrowed; updated after each page. */
};

struct import_source {
    char name[IMPORT_NAME_SIZE]; /* For messages. */
    /* Reads the whole source. On failure, `error` says what is wrong with the source, or is empty
     * if the sink failed. */
    int (*read)(struct import_source *source, const struct import_sink *sink);
    /* read_keys and find_keys are NULL unless the source is a server. Their results are as for
     * `read`. */
    int (*read_keys)(struct import_source *source,
                     const struct bytes *keys,
                     size_t count,
                     const struct import_sink *sink);
    /* Looks up the keys whose entry in `presences` is IMPORT_FOREIGN, and updates the entries of
     * those that this source is responsible for. */
    int (*find_keys)(struct import_source *source,
                     const struct bytes *keys,
                     size_t count,
                     enum import_presence *presences);
    void (*close)(struct import_source *source);
    char error[IMPORT_ERROR_SIZE];
    char note[IMPORT_ERROR_SIZE];     /* An additional note for the user; empty = none. */
    char eviction[IMPORT_ERROR_SIZE]; /* Describes the source's eviction policy; empty = none. */
    /* Owned, or NULL: data that exists beside what was requested, as an array of {database, keys}
     * and {master}. */
    json_t *not_imported;
    bool lacks_slots; /* Other masters of the source's Redis Cluster are not read. */
    /* Set if the source is a keyspace of Quorate; otherwise the id is empty. */
    char cluster_id[CLUSTER_ID_TEXT_SIZE];
    unsigned keyspace;
    /* Statistics of the last `read`, also updated while it runs: */
    double part; /* The approximate share that is done, from 0 to 1. */
    uint64_t keys;
    uint64_t bytes;
    struct import_left left[IMPORT_LEFT_MAX];
    size_t left_count;
    /* The precision with which the source knows expiry times. */
    uint64_t expiry_slack_ms;
};

/* Resets the statistics and the error. Call it at the start of each `read`. */
void import_source_begin(struct import_source *source);
int import_source_end_page(struct import_source *source, const struct import_sink *sink);
/* Records a key that cannot be imported because of its kind. */
void import_source_leave(struct import_source *source, struct bytes kind, struct bytes key);
/* Formats a key for a one-line message: bytes other than plain ASCII are escaped, and a long key is
 * truncated. */
void import_print_key(struct bytes key, char out[IMPORT_EXAMPLE_SIZE]);

#endif
