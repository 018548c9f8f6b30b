/* The cluster map's record of the last import from another server (the source) into a keyspace.
 *
 * The record outlives FLUSHDB and is copied into backups. `quorate export` uses it to tell whether
 * the keyspace may be written back over the source's database.
 */
#ifndef Q_CORE_CLUSTER_IMPORT_RECORD_H
#define Q_CORE_CLUSTER_IMPORT_RECORD_H

#include "base/cursor.h"

enum import_state {
    IMPORT_NONE,
    IMPORT_UNFINISHED,
    IMPORT_COPIED,
    IMPORT_CUT_OVER,
    IMPORT_PARTIAL, /* Finished, but some of the source's keys were left out. */
    IMPORT_STATE_MAX = IMPORT_PARTIAL
};

/* All fields are zero in state IMPORT_NONE. */
struct import_record {
    uint16_t database; /* The source's database that filled the keyspace. */
    uint8_t state;     /* An enum import_state. */
    bool is_all;       /* The import covered every database of the source. */
    /* Digest of the source's write counters when clients were switched over to Quorate. It shows
     * whether the source was written to later (cli/import/redis/write_digest.h). */
    uint32_t write_digest;
};

/* The state's name in Q.IMPORT and in JSON. */
const char *import_state_text(enum import_state state);
/* docs/formats/cluster-map.md. The reader sets r->failed on anything malformed. */
void import_record_write(struct writer *w, const struct import_record *record);
struct import_record import_record_read(struct reader *r);

#endif
