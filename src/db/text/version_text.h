/* The version of a key as clients see it: "<hybrid time>.<origin>". It consists of digits and a
 * dot, so that it can be used in an ETag as it is. */
#ifndef Q_DB_TEXT_VERSION_TEXT_H
#define Q_DB_TEXT_VERSION_TEXT_H

#include "base/bytes.h"
#include "core/leaderless/token.h"

#include <stdint.h>

#define VERSION_TEXT_SIZE 40

void version_print(struct dot version, char out[VERSION_TEXT_SIZE]);
/* Parses a version that a write in a Raft keyspace can use as its condition (REQUEST_IF_VERSION).
 * Returns false if the text is not a version, or is one of a leaderless keyspace. */
bool version_parse(struct bytes text, int64_t *out_version);

#endif
