/* The cluster map's record of the last import into a keyspace. Cluster version 4.
 *
 * It outlives FLUSHDB and is copied into backups, so `quorate export` can tell whether a keyspace
 * may replace a database of the server that it came from.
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

/* All zero with IMPORT_NONE. */
struct import_record {
    uint16_t database;     /* The source's database that filled the keyspace. */
    uint8_t state;         /* An enum import_state. */
    bool is_all;           /* The import covered every database of the source. */
    uint32_t write_digest; /* Of the source at the cut-over: cli/import/redis/write_digest.h. */
};

/* The state's name in Q.IMPORT and in JSON. */
const char *import_state_text(enum import_state state);
/* docs/formats/cluster-map.md. The reader sets r->failed on anything malformed. */
void import_record_write(struct writer *w, const struct import_record *record);
struct import_record import_record_read(struct reader *r);

#endif
