/* Administration as a client of /v1/cluster (docs/reference/http.md): fetching the map, asking for
 * changes, and saying what came of it.
 */
#ifndef Q_CLI_CONNECT_CLUSTER_CLIENT_H
#define Q_CLI_CONNECT_CLUSTER_CLIENT_H

#include "cli/text/output.h"

#include <jansson.h>
#include <stdbool.h>
#include <stdint.h>

#define STATUS_OTHER_CLUSTER 421

struct locator;

struct cluster_client {
    const char *command; /* "member drain": begins every message. */
    const char *http;    /* host:port of any node. */
    /* The nodes that the user has named; may be NULL. While `http` points to its address, requests
     * go to another node when that one fails, and never to another cluster. */
    struct locator *locator;
    int timeout_ms; /* Of one request. */
    enum cli_output output;
    FILE *out;
    FILE *errors; /* Also for progress, so that `out` can be piped. */
};

/* A client of the one node at `address`, which it borrows. That must be of the same cluster. */
struct cluster_client cluster_client_at(const struct cluster_client *client, const char *address);

/* GET of a path, which is to answer an object with an array of that name. NULL after a sentence on
 * client->errors. The caller owns the result. */
json_t *cluster_get(const struct cluster_client *client, const char *path, const char *array);
/* GET /v1/cluster. NULL after a sentence on `errors`, which may be NULL: then it is silent. The
 * caller owns the result. */
json_t *cluster_fetch(const struct cluster_client *client, FILE *errors);
/* As cluster_fetch, but waits, for a second, until the node knows this version. */
json_t *cluster_fetch_version(const struct cluster_client *client, uint64_t version);

/* As cluster_fetch, for a command that visits all members: /status, with the addresses of
 * cli/connect/member_addresses.h. */
json_t *cluster_fetch_members(const struct cluster_client *client, FILE *errors);
/* Lets a long command fail over to members that the user did not list. */
void cluster_learn_members(const struct cluster_client *client);

#define KEYSPACE_NAME_SIZE 128

/* The name of the keyspace that `text` names or numbers. A name wins; a text that is neither is
 * passed on, for the node to refuse. False after a sentence: the cluster cannot be asked. */
bool cluster_keyspace_name(const struct cluster_client *client,
                           const char *text,
                           char out_name[KEYSPACE_NAME_SIZE]);

/* One request, silently; takes over `body`, which may be NULL. Returns the HTTP status, or the
 * error of http_call. The caller owns *out_answer, an object or NULL. */
int cluster_ask(const struct cluster_client *client,
                const char *method,
                const char *path,
                json_t *body,
                json_t **out_answer);
/* The same for a request that is safe to repeat, through elections and failovers. Borrows `body`.
 * *out_was_in_doubt: an attempt may have taken effect without saying so. */
int cluster_ask_until_served(const struct cluster_client *client,
                             const char *method,
                             const char *path,
                             json_t *body,
                             json_t **out_answer,
                             bool *out_was_in_doubt);
/* Says why that has failed, and returns the exit code for a change that has. */
enum cli_exit cluster_error_of(const struct cluster_client *client,
                               int status,
                               const json_t *answer);

/* Asks for a change; takes over `body`, which may be NULL. CLI_OK; else a sentence was printed.
 * `out_id` and `out_version` are of the answer. */
enum cli_exit cluster_change(const struct cluster_client *client,
                             const char *method,
                             const char *path,
                             json_t *body,
                             uint64_t *out_id,
                             uint64_t *out_version);

/* A line on client->errors: "quorate <command>: ..." */
void cluster_error(const struct cluster_client *client, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

/* A member of an object; "-" when there is none, "yes" and "no" for truth. `scratch` holds numbers.
 */
const char *cluster_field(const json_t *object, const char *name, char scratch[24]);
/* The address that names a node in an answer: its peer address if it has one. "-" = none. */
const char *cluster_node_address(const json_t *node);
/* The width of a table's column for the addresses of `nodes`, at least `least`. */
int cluster_address_width(const json_t *nodes, size_t least);
/* 0 when it is no whole number. */
int64_t cluster_number(const json_t *object, const char *name);
bool cluster_truth(const json_t *object, const char *name);
/* The node with that number; NULL when it is no member. Borrowed. */
const json_t *cluster_node(const json_t *cluster, int64_t number);
bool cluster_list_has(const json_t *list, int64_t number);

/* For json_dump_callback: appends to the struct buf at `out`. */
int cluster_append_json(const char *text, size_t size, void *out);
/* Prints JSON, indented, and a newline. */
void cluster_print_json(const json_t *json, FILE *out);

#endif
