/* `quorate import`: copies the data of another store into a keyspace, and compares the two.
 *
 * The first pass writes, and the second reads both sides. Nothing is remembered between runs: an
 * interrupted import is repeated from the beginning, with `replaces`, and ends in the same state.
 */
#ifndef Q_CLI_IMPORT_IMPORT_H
#define Q_CLI_IMPORT_IMPORT_H

#include "cli/connect/cluster_client.h"
#include "cli/import/check.h"
#include "cli/import/source.h"
#include "cli/import/writer.h"

struct import_redis_options;
#define IMPORT_UNNUMBERED UINT16_MAX

struct observer;

struct import_request {
    struct cluster_client client; /* Its `http` is not set. */
    const char *resp;             /* host:port of any node. */
    const char *keyspace_name;    /* The keyspace of the jobs whose number is IMPORT_UNNUMBERED. */
    /* What happens to existing keys. If none of these is set, the keyspace must be empty. */
    bool replaces;
    bool prunes;    /* With `replaces`: keys that only the target has are deleted. */
    bool is_forced; /* With `prunes`: even if those are most of a keyspace. */
    bool skips;
    bool verify_only;
    /* The source's options if it is a Redis server, for comparing while `--follow` runs; else
     * NULL. */
    const struct import_redis_options *server;
    int pause_ms;    /* How long that server may be paused to compare changing keys; 0 = never. */
    bool is_of_many; /* --all: JSON output is an array, with an object for each source. */
};

/* A source, and the number of the keyspace that it fills. Several sources may fill one keyspace. */
struct import_job {
    struct import_source *source;
    uint16_t keyspace;
};

/* Resolves `text`, a keyspace's name or number, to its number. A name that the node does not list
 * gives IMPORT_UNNUMBERED, because it may belong to a keyspace without a number. Prints an error
 * and returns false on failure. */
bool import_keyspace_number(const struct cluster_client *client,
                            const char *text,
                            uint16_t *out_number);

/* Returns the numbers of the keyspaces that have keys, in an array that the caller owns. Prints an
 * error and returns NULL on failure. */
json_t *import_filled_keyspaces(const struct cluster_client *client);

/* Runs the jobs, and takes ownership of their sources. Writes nothing unless every job may
 * begin. */
enum cli_exit import_run(const struct import_request *request,
                         const struct import_job *jobs,
                         size_t count);

/* ---- internals, shared by the files of this folder ---- */

struct import {
    const struct import_request *request;
    struct import_source *source;
    struct cluster_session reader;
    uint16_t keyspace; /* The keyspace's number, or IMPORT_UNNUMBERED. */
    struct import_writer writer;
    struct import_check check;
    uint64_t others; /* Keys of the keyspace that no source has. */
    /* Keys of the keyspace that this source is responsible for, but lacks. */
    struct import_found extra;
    struct import_found changing; /* Keys that kept changing, and so could not be compared. */
    uint64_t pruned;
    uint64_t scanned; /* Keys of the keyspace that import_find_extra has scanned. */
    /* Scanned keys that the sources lack. Both are set only in a keyspace's first import. */
    uint64_t absent;
    struct progress progress;
};

/* Prints the source's error if it has one, and otherwise the target's `error`. */
void import_print_error(const struct import *import, const char *error);

enum extra_action { EXTRA_COUNT, EXTRA_LIST, EXTRA_DELETE };

/* extra_keys.c: finds the keys that only the target has, in the keyspace of imports[0]. All of
 * `imports` that fill that keyspace count as its sources. Prints an error and returns false on
 * failure. */
bool import_find_extra(struct import *imports, size_t count, enum extra_action action);
/* After EXTRA_COUNT, prints what --prune will delete. Unless `is_forced`, prints an error and
 * returns false if that is most of the keyspace, as happens when the wrong source is named. */
bool import_announce_pruning(const struct import *import, bool is_forced);

/* recheck.c: while `--follow` runs, compares the keys that were found to differ again, until they
 * are equal or stop changing. Prints an error and returns false on failure. */
bool import_recheck(struct import *imports, size_t count, struct observer *observer);

/* report.c: prints the result of the comparison, or with JSON output appends it to the array
 * `reports`. Returns CLI_OK if there is no difference, except in keys that were to be skipped. */
enum cli_exit import_report(const struct import *import, json_t *reports);

#endif
