/* Parses the reply to INFO, from a node or a Redis server: lines of the form `name:value`. */
#ifndef Q_CLI_CONNECT_RESP_INFO_H
#define Q_CLI_CONNECT_RESP_INFO_H

#include "base/bytes.h"

/* A cluster id as text: 16 hex digits and a NUL. */
#define CLUSTER_ID_TEXT_SIZE 17
/* The id that a node reports until it knows its cluster. */
#define NO_CLUSTER "0000000000000000"

/* Takes everything up to `separator`, or all that is left, from the front of `rest`. */
struct bytes resp_info_take(struct bytes *rest, char separator);
bool resp_info_equals(struct bytes part, const char *text);
/* Returns the value of a field, borrowed from `info`, or empty bytes if there is no such field. */
struct bytes resp_info_field(struct bytes info, const char *name);
/* Reads the field cluster_id. Returns false if the server is not a Quorate node. */
bool resp_info_cluster_id(struct bytes info, char out_id[CLUSTER_ID_TEXT_SIZE]);

#endif
