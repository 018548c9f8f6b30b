/* Tells whether clients have written to a Redis source between two moments, by INFO commandstats.
 * Unlike replication offsets, those counts ignore expiry, pings and Sentinel's messages. */
#ifndef Q_CLI_IMPORT_REDIS_WRITE_DIGEST_H
#define Q_CLI_IMPORT_REDIS_WRITE_DIGEST_H

#include "base/bytes.h"

/* Adds one master's text of INFO ALL to a digest that starts at 0; the order of masters does not
 * matter. A server that has counted no write adds nothing. Returns false if the text has no command
 * statistics. */
bool write_digest_add(uint32_t *digest, struct bytes info);

#endif
