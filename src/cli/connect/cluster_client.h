/* The CLI's client of the administrative HTTP API under /v1/cluster (docs/reference/http.md). It
 * fetches the cluster map, requests changes, and prints errors. Also has helpers to read the JSON
 * answers. */
#ifndef Q_CLI_CONNECT_CLUSTER_CLIENT_H
#define Q_CLI_CONNECT_CLUSTER_CLIENT_H

#include "cli/text/output.h"

#include <jansson.h>
#include <stdbool.h>
#include <stdint.h>

#define STATUS_OTHER_CLUSTER 421
/* Replaces the status of an answer which shows that the cluster runs below CLUSTER_VERSION_MIN. */
#define STATUS_OLD_CLUSTER 505

struct locator;

struct cluster_client {
    const char *command; /* The subcommand, such as "member drain". Every message names it. */
    const char *http;    /* host:port of any node. */
    /* The nodes that the user has named; may be NULL. While `http` points to locator->address,
     * requests fail over to another node, but never to another cluster. */
    struct locator *locator;
    int timeout_ms;           /* The timeout of one request. */
    bool accepts_old_cluster; /* Never fail with STATUS_OLD_CLUSTER. */
    enum cli_output output;
    FILE *out;
    FILE *errors; /* Also for progress, so that `out` can be piped. */
};

/* Returns a client for only the node at `address`, which it borrows. The node must belong to the
 * same cluster. */
struct cluster_client cluster_client_at(const struct cluster_client *client, const char *address);

/* Sends a GET of `path`, whose answer must be an object with an array named `array`. On failure,
 * prints an error and returns NULL. The caller owns the result. */
json_t *cluster_get(const struct cluster_client *client, const char *path, const char *array);
/* Sends GET /v1/cluster. On failure returns NULL, and prints an error to `errors` unless that is
 * NULL. The caller owns the result. */
json_t *cluster_fetch(const struct cluster_client *client, FILE *errors);
/* Like cluster_fetch, but waits up to a second until the node's map has reached `version`. */
json_t *cluster_fetch_version(const struct cluster_client *client, uint64_t version);

/* Like cluster_fetch, for a command that contacts all members: returns /status, with the addresses
 * that cli/connect/member_addresses.h adds. */
json_t *cluster_fetch_members(const struct cluster_client *client, FILE *errors);
/* Lets a long command fail over to members that the user did not list. */
void cluster_learn_members(const struct cluster_client *client);

#define KEYSPACE_NAME_SIZE 128

/* Resolves `text`, a keyspace's name or number, to its name. A name takes precedence. A text that
 * is neither is passed on, for the node to refuse. Prints an error and returns false if the cluster
 * cannot be queried. */
bool cluster_keyspace_name(const struct cluster_client *client,
                           const char *text,
                           char out_name[KEYSPACE_NAME_SIZE]);

/* Sends one request without printing anything, and takes ownership of `body`, which may be NULL.
 * Returns the HTTP status, or the error of http_call. The caller owns *out_answer, an object or
 * NULL. */
int cluster_ask(const struct cluster_client *client,
                const char *method,
                const char *path,
                json_t *body,
                json_t **out_answer);
/* Like cluster_ask, but retries through elections and failovers, so the request must be safe to
 * repeat. Borrows `body`. *out_was_in_doubt is set if an attempt with an unknown outcome may have
 * taken effect. */
int cluster_ask_until_served(const struct cluster_client *client,
                             const char *method,
                             const char *path,
                             json_t *body,
                             json_t **out_answer,
                             bool *out_was_in_doubt);
/* Prints why a request has failed, and returns the exit code for a change that fails in this
 * way. */
enum cli_exit cluster_error_of(const struct cluster_client *client,
                               int status,
                               const json_t *answer);

/* Requests a change, and takes ownership of `body`, which may be NULL. Prints an error unless it
 * returns CLI_OK. *out_id and *out_version are taken from the answer. */
enum cli_exit cluster_change(const struct cluster_client *client,
                             const char *method,
                             const char *path,
                             json_t *body,
                             uint64_t *out_id,
                             uint64_t *out_version);

/* Prints a line "quorate <command>: ..." to client->errors. */
void cluster_error(const struct cluster_client *client, const char *format, ...)
    __attribute__((format(printf, 2, 3)));

/* Formats a member of an object as text: "-" if it is missing, "yes" or "no" for a boolean. A
 * number is formatted into `scratch`. */
const char *cluster_field(const json_t *object, const char *name, char scratch[24]);
/* Returns a string member, borrowed. If there is none, these return NULL and "-" respectively. */
const char *cluster_string(const json_t *object, const char *name);
const char *cluster_text(const json_t *object, const char *name);
/* Whether a member of an object is the string `text`. */
bool cluster_field_is(const json_t *object, const char *name, const char *text);
/* Returns the address that identifies a node in an answer: its peer address if it has one, and "-"
 * if it has no address. */
const char *cluster_node_address(const json_t *node);
/* Returns the width of a table column for the addresses of `nodes`, at least `least`. */
int cluster_address_width(const json_t *nodes, size_t least);
/* Returns an integer member, or 0 if it is missing or not an integer. */
int64_t cluster_number(const json_t *object, const char *name);
bool cluster_truth(const json_t *object, const char *name);
/* Returns the node with that number, borrowed, or NULL if it is not a member. */
const json_t *cluster_node(const json_t *cluster, int64_t number);
/* Returns the number of the first cell of the process that runs `node`. */
int64_t cluster_process_of(const json_t *node);
bool cluster_list_has(const json_t *list, int64_t number);
/* Whether recoveries have made the cluster of that /status from the one with `former_id`. */
bool cluster_succeeds(const json_t *status, const char *former_id);
/* Return the first object in `list` whose member `name` has the given value, borrowed, or NULL. */
const json_t *cluster_find(const json_t *list, const char *name, const json_t *value);
const json_t *cluster_find_text(const json_t *list, const char *name, const char *text);
const json_t *cluster_find_number(const json_t *list, const char *name, int64_t number);

/* For json_dump_callback: appends to the struct buf at `out`. */
int cluster_append_json(const char *text, size_t size, void *out);
/* Prints JSON, indented, and a newline. */
void cluster_print_json(const json_t *json, FILE *out);
/* Like cluster_print_json, but takes ownership of `json`. */
void cluster_print_json_new(json_t *json, FILE *out);

#endif
