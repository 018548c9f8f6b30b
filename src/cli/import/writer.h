/* What `quorate import` reads, written into a keyspace: the sink of its first pass.
 *
 * The writing itself is that of `quorate restore`. This adds which keys are wanted, and goes on
 * after a key that the keyspace refuses.
 */
#ifndef Q_CLI_IMPORT_WRITER_H
#define Q_CLI_IMPORT_WRITER_H

#include "cli/backup/restore/writer.h"
#include "cli/connect/cluster_session.h"
#include "cli/import/source.h"

/* So many refusals, and something is wrong with more than single keys. */
#define IMPORT_REFUSED_MAX 1000

struct import_writer {
    struct restore_writer writer;
    struct cluster_session *reader; /* Borrowed. */
    bool skips;                     /* Keys that are there stay as they are. */
    struct import_key *choices;     /* Borrowed: those that are asked for just now. */
    uint64_t kept;                  /* Keys that were there, and stayed. */
    uint64_t refused;
    char refused_key[IMPORT_EXAMPLE_SIZE]; /* The first one, ... */
    char refusal[IMPORT_ERROR_SIZE];       /* ... and why. */
    struct buf last_refused;               /* Owned: the key that was refused last. */
};

/* Writes where `reader`, which is borrowed, reads. */
void import_writer_init(struct import_writer *writer, struct cluster_session *reader);
void import_writer_deinit(struct import_writer *writer);

/* For struct import_sink; `context` is the writer. */
int import_writer_choose(void *context, struct import_key *keys, size_t count);
int import_writer_take(void *context, const struct record *record);
int import_writer_end_page(void *context);

#endif
