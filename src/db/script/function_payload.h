/* The payload of FUNCTION DUMP and FUNCTION RESTORE, in Redis's encoding (docs/formats/rdb.md). */
#ifndef Q_DB_SCRIPT_FUNCTION_PAYLOAD_H
#define Q_DB_SCRIPT_FUNCTION_PAYLOAD_H

#include "base/os/buf.h"

/* In both functions `texts` holds the text of each library as a bulk reply (db/reply.h). */
void function_payload_write(struct bytes texts, struct buf *payload);
/* Appends the libraries to `texts`, and counts them. Returns false after appending an error
 * reply. */
bool function_payload_read(struct bytes payload,
                           struct buf *texts,
                           size_t *out_count,
                           struct buf *error);

#endif
