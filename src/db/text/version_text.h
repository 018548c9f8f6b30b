/* The version of a key as clients have it: "<hybrid time>.<origin>". It is made of digits and a
 * dot, so that it can stand in an ETag as it is. */
#ifndef Q_DB_TEXT_VERSION_TEXT_H
#define Q_DB_TEXT_VERSION_TEXT_H

#include "base/bytes.h"
#include "core/leaderless/token.h"

#include <stdint.h>

#define VERSION_TEXT_SIZE 40

void version_print(struct dot version, char out[VERSION_TEXT_SIZE]);
/* What a write in a raft keyspace can ask for (REQUEST_IF_VERSION). False: that is no version, or
 * one of a leaderless keyspace. */
bool version_parse(struct bytes text, int64_t *out_version);

#endif
