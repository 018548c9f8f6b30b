/* The id and the names that identify a RESP connection, and its line in CLIENT LIST. */
#ifndef Q_FRONT_RESP_COMMANDS_CLIENT_H
#define Q_FRONT_RESP_COMMANDS_CLIENT_H

#include "front/commands.h"

struct front;

/* Longest client name. Libraries build names from queue and host names, which are far shorter. */
#define CLIENT_NAME_SIZE_MAX ((size_t)64 * 1024)
/* An id is the node's number times this, plus the number of the session. So it is unique in the
 * cluster, and exact as a double for the first 9,000 nodes. */
#define CLIENT_IDS_PER_NODE UINT64_C(1000000000000)

/* Zeroed = empty. */
struct client_name {
    char *text; /* Owned, NUL-terminated. */
    size_t size;
};

/* Sets a name. As in Redis, only printable bytes without blanks are allowed, so that programs can
 * parse CLIENT LIST. Returns false after printing an error. */
bool client_name_set(struct call *call, struct client_name *name, struct bytes value);
void client_name_clear(struct client_name *name);
/* The result is never NULL, and is valid until the name changes. */
const char *client_name_text(const struct client_name *name);

void client_register(struct resp_session *resp);
/* Also frees the connection's names. */
void client_unregister(struct resp_session *resp);
uint64_t client_id(const struct resp_session *resp);
/* Returns whether the id belongs to this node's range. */
bool client_id_is_local(const struct front *front, uint64_t id);
/* Returns this node's connection with that id, or NULL. */
struct resp_session *client_find(const struct front *front, uint64_t id);
const char *client_user_name(const struct resp_session *resp);

/* Appends the connection's line of CLIENT INFO, with Redis's fields or with those of a
 * listener in cluster mode. */
void client_print_line(struct buf *out, const struct resp_session *resp, bool is_redis_format);
/* Likewise for CLIENT LIST, which also has the connection's totals. CLIENT INFO must not: libraries
 * parse it, and some fail on a field that Redis 7.4 lacks. */
void client_print_listed(struct buf *out, const struct resp_session *resp, bool is_redis_format);
/* Prints a block of text. In RESP3 it is a verbatim string as in Redis, except on listeners in
 * cluster mode. */
void client_print_page(const struct resp_session *resp,
                       int protocol,
                       struct buf *out,
                       struct bytes text);

#endif
