/* Writes what `quorate import` reads into a keyspace: the sink of its first pass.
 *
 * The writing itself is done by the writer of `quorate restore`. This module adds the choice of
 * which keys to import, and continues after a key that the keyspace refuses.
 *
 * With `skips`, a key is written under a temporary name, and RENAMENX then gives it its own. So a
 * key that a client creates meanwhile stays. A repeated import reuses the temporary names.
 */
#ifndef Q_CLI_IMPORT_WRITER_H
#define Q_CLI_IMPORT_WRITER_H

#include "cli/backup/restore/writer.h"
#include "cli/connect/cluster_session.h"
#include "cli/import/source.h"

/* The import stops after this many refusals, which suggest a general problem. */
#define IMPORT_REFUSED_MAX 1000

struct import_writer {
    struct restore_writer writer;
    struct cluster_session *reader; /* Borrowed. */
    bool skips;                     /* Existing keys are left unchanged. */
    struct import_key *choices;     /* Borrowed: the keys whose existence is being queried. */
    uint64_t kept;                  /* Keys that existed, and were left unchanged. */
    struct resp_batch renames;      /* Owned: a RENAMENX for each complete key of the page. */
    struct resp_batch leftovers;    /* Owned: a DEL for each of their temporary names. */
    struct buf key;                 /* Owned: the own name of the key that is being written. */
    uint64_t overtaken;             /* Those of `renames` that found the name taken. */
    uint64_t refused;
    char refused_key[IMPORT_EXAMPLE_SIZE]; /* The first refused key. */
    char refusal[IMPORT_ERROR_SIZE];       /* Why that key was refused. */
    struct buf last_refused;               /* Owned: the key that was refused last. */
};

/* The writer uses the session `reader`, which it borrows. */
void import_writer_init(struct import_writer *writer, struct cluster_session *reader);
void import_writer_deinit(struct import_writer *writer);

/* The callbacks of struct import_sink; `context` is the writer. */
int import_writer_choose(void *context, struct import_key *keys, size_t count);
int import_writer_take(void *context, const struct record *record);
int import_writer_end_page(void *context);

#endif
