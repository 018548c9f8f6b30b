/* What identifies a RESP connection: its id and its names. */
#ifndef Q_FRONT_RESP_COMMANDS_CLIENT_H
#define Q_FRONT_RESP_COMMANDS_CLIENT_H

#include "front/commands.h"

struct front;

/* Libraries derive names from those of queues and hosts, which are far shorter. */
#define CLIENT_NAME_SIZE_MAX ((size_t)64 * 1024)
/* An id is the node's number times this, plus the number of the session. So it is unique in the
 * cluster, and exact as a double for the first 9,000 nodes. */
#define CLIENT_IDS_PER_NODE UINT64_C(1000000000000)

/* Zeroed = empty. */
struct client_name {
    char *text; /* Owned, terminated. */
    size_t size;
};

/* Takes printable bytes without blanks, as Redis does, so that programs can read CLIENT LIST. False
 * after printing an error. */
bool client_name_set(struct call *call, struct client_name *name, struct bytes value);
void client_name_clear(struct client_name *name);
/* Borrowed until it changes; never NULL. */
const char *client_name_text(const struct client_name *name);

void client_register(struct resp_session *resp);
/* Frees its names, too. */
void client_unregister(struct resp_session *resp);
uint64_t client_id(const struct resp_session *resp);
/* Whether a connection with that id would be one of this node. */
bool client_id_is_local(const struct front *front, uint64_t id);
/* NULL when this node has none with that id. */
struct resp_session *client_find(const struct front *front, uint64_t id);
const char *client_user_name(const struct resp_session *resp);

/* Its line of CLIENT LIST: with Redis's fields, or with those of release 0.1.0. */
void client_print_line(struct buf *out, const struct resp_session *resp, bool is_redis_format);
/* Prints text for people and parsers: in RESP3 a stand-alone listener marks it as Redis does. */
void client_print_page(const struct resp_session *resp,
                       int protocol,
                       struct buf *out,
                       struct bytes text);

#endif
