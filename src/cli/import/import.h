/* `quorate import`: brings what another store holds into a keyspace, and compares the two.
 *
 * The first pass writes, the second one reads both sides. Nothing is remembered between runs: one
 * that broke off is done again from the beginning, with `replaces`, and ends in the same state.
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
    struct cluster_client client; /* Without `http`. */
    const char *resp;             /* host:port of any node. */
    const char *keyspace_name;    /* Of the jobs whose keyspace is IMPORT_UNNUMBERED. */
    /* What becomes of keys that are there; with none of them the keyspace must be empty. */
    bool replaces;
    bool prunes;    /* With `replaces`: keys that only the target has are deleted. */
    bool is_forced; /* With `prunes`: even if those are most of a keyspace. */
    bool skips;
    bool verify_only;
    /* Of a server, to compare beside `--follow`; else NULL. */
    const struct import_redis_options *server;
    int pause_ms;    /* For which that server may be paused to compare changing keys; 0 = never. */
    bool is_of_many; /* --all: JSON output is an array, with an object for each source. */
};

/* A source, and the number of the keyspace that it fills. Several may fill one. */
struct import_job {
    struct import_source *source;
    uint16_t keyspace;
};

/* The number of the keyspace that `text` names or numbers; IMPORT_UNNUMBERED for a name that the
 * node does not list, which may be that of a keyspace without a number. False after a message. */
bool import_keyspace_number(const struct cluster_client *client,
                            const char *text,
                            uint16_t *out_number);

/* The numbers of the keyspaces that have keys. NULL after a message. The caller owns the array. */
json_t *import_filled_keyspaces(const struct cluster_client *client);

/* Writes nothing unless every job may begin. Takes over the sources. */
enum cli_exit import_run(const struct import_request *request,
                         const struct import_job *jobs,
                         size_t count);

/* ---- for the files of import ---- */

struct import {
    const struct import_request *request;
    struct import_source *source;
    struct cluster_session reader;
    uint16_t keyspace; /* Its number, or IMPORT_UNNUMBERED. */
    struct import_writer writer;
    struct import_check check;
    uint64_t others;              /* Keys of the keyspace that no source has. */
    struct import_found extra;    /* Those of them that this source would have, if it had them. */
    struct import_found changing; /* Keys that were never at rest to be compared. */
    uint64_t pruned;
    uint64_t scanned; /* Keys of the keyspace, by import_find_extra; ... */
    uint64_t absent;  /* ... those that its sources lack. Only in the keyspace's first import. */
    struct progress progress;
};

/* Says which side has failed: the source, or else the keyspace with `error`. */
void import_print_error(const struct import *import, const char *error);

enum extra_action { EXTRA_COUNT, EXTRA_LIST, EXTRA_DELETE };

/* extra_keys.c: finds the keys that only the keyspace has. `imports` are all of
 * the run; the keyspace is that of the first. False after a message. */
bool import_find_extra(struct import *imports, size_t count, enum extra_action action);
/* After EXTRA_COUNT: says what will be deleted. False after a message: that is most of the
 * keyspace, as it is when the wrong source is named. */
bool import_announce_pruning(const struct import *import, bool is_forced);

/* recheck.c: beside a following import, compares the keys that were found to differ again,
 * until they are equal or at rest. False after a message. */
bool import_recheck(struct import *imports, size_t count, struct observer *observer);

/* report.c: says what the comparison has found. CLI_OK: it has found no
 * difference, but for keys that were to be skipped. JSON is appended to the array `reports`. */
enum cli_exit import_report(const struct import *import, json_t *reports);

#endif
