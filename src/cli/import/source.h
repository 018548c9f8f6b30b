/* Where `quorate import` reads from: something that can be gone through, several times, a page of
 * keys after the other (cli/import/redis/source, cli/import/etcd).
 *
 * What is read goes to a sink as records, as it comes: one that writes it into the keyspace
 * (cli/import/writer), and one that compares it with what is there
 * (cli/import/check). Neither side ever holds more than a page, or a part of a large
 * collection.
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
/* Kinds of things that stay behind; what is beyond is counted with the last. */
#define IMPORT_LEFT_MAX     16
#define IMPORT_LEFT_SIZE    40
#define IMPORT_EXAMPLE_SIZE 64

/* Keys of a kind that Quorate cannot take. */
struct import_left {
    char kind[IMPORT_LEFT_SIZE];       /* "ReJSON-RL" */
    char example[IMPORT_EXAMPLE_SIZE]; /* One of them, as import_print_key writes it. */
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

/* All return Q_OK, or an error that ends the reading. */
struct import_sink {
    void *context;
    /* Clears `is_wanted` of keys that need not be read. */
    int (*choose)(void *context, struct import_key *keys, size_t count);
    /* What base/backup/record.h says: a string, or a collection and then its elements. */
    int (*take)(void *context, const struct record *record);
    /* After the last key of a page. */
    int (*end_page)(void *context);
    struct progress *progress; /* Borrowed; is told now and then. */
};

struct import_source {
    char name[IMPORT_NAME_SIZE]; /* For people. */
    /* Goes through all of it. Q_OK; else `error` says what is wrong with the source, or is empty:
     * then it was the sink. */
    int (*read)(struct import_source *source, const struct import_sink *sink);
    /* These two are NULL unless the source is a server. Results as for `read`. */
    int (*read_keys)(struct import_source *source,
                     const struct bytes *keys,
                     size_t count,
                     const struct import_sink *sink);
    /* Looks up the keys whose entry in `presences` is IMPORT_FOREIGN, and corrects it. */
    int (*find_keys)(struct import_source *source,
                     const struct bytes *keys,
                     size_t count,
                     enum import_presence *presences);
    void (*close)(struct import_source *source);
    char error[IMPORT_ERROR_SIZE];
    char note[IMPORT_ERROR_SIZE]; /* What else people should know; empty = nothing. */
    /* Owned, or NULL: data that exists beside what was requested, as an array of {database, keys}
     * and {master}. */
    json_t *not_imported;
    bool lacks_slots; /* Other masters of its Redis Cluster are not read. */
    /* When the source is a keyspace of Quorate; else the id is empty. */
    char cluster_id[CLUSTER_ID_TEXT_SIZE];
    unsigned keyspace;
    /* Of the last `read`, also while it is under way: */
    double part; /* Done, from 0 to 1; about. */
    uint64_t keys;
    uint64_t bytes;
    struct import_left left[IMPORT_LEFT_MAX];
    size_t left_count;
    /* When a key expires is known as exactly as that. */
    uint64_t expiry_slack_ms;
};

/* Before each `read`. */
void import_source_begin(struct import_source *source);
int import_source_end_page(struct import_source *source, const struct import_sink *sink);
/* Notes a key that cannot come along, and why. */
void import_source_leave(struct import_source *source, struct bytes kind, struct bytes key);
/* A key as people can read it on one line: what is no plain ASCII is escaped, a long one is cut. */
void import_print_key(struct bytes key, char out[IMPORT_EXAMPLE_SIZE]);

#endif
