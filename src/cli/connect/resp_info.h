/* The reply to INFO: lines of the form `name:value`, from a node or from a Redis server. */
#ifndef Q_CLI_CONNECT_RESP_INFO_H
#define Q_CLI_CONNECT_RESP_INFO_H

#include "base/bytes.h"

/* A cluster id as text: 16 hex digits and a NUL. */
#define CLUSTER_ID_TEXT_SIZE 17
/* The id that a node reports until it knows its cluster. */
#define NO_CLUSTER "0000000000000000"

/* Takes everything up to `separator`, or all that is left, from the front of `rest`. */
struct bytes resp_info_take(struct bytes *rest, char separator);
/* The value of a field, borrowed from `info`; empty when there is no such field. */
struct bytes resp_info_field(struct bytes info, const char *name);
/* False when the server is no Quorate node. */
bool resp_info_cluster_id(struct bytes info, char out_id[CLUSTER_ID_TEXT_SIZE]);

#endif
