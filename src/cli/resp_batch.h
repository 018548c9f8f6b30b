/* Writes that are sent together and repeated until each is done: what `quorate restore` needs of
 * RESP.
 *
 * Nobody else writes these keys, and commands of one batch are for different keys: so it does not
 * matter in which order they take effect, nor how often, as long as each is safe to repeat. One
 * that is not (RPUSH) carries a REQID, by which the cluster does it once.
 */
#ifndef Q_CLI_RESP_BATCH_H
#define Q_CLI_RESP_BATCH_H

#include "base/os/buf.h"

#include <stdbool.h>

struct resp_batch {
    struct buf bytes; /* The commands, one behind the other. */
    size_t *ends;     /* Owned: where each ends in `bytes`. */
    size_t count;
    size_t room;
};

/* A command that the cluster will never do, as resp_command wrote it, and what was answered. False:
 * the batch fails. */
typedef bool (*resp_refused_fn)(void *context, struct bytes command, const char *reply);

void resp_batch_deinit(struct resp_batch *batch);
/* Adds a command. */
void resp_batch_add(struct resp_batch *batch, const struct bytes *words, size_t count);
/* Adds one that resp_command has written. */
void resp_batch_add_written(struct resp_batch *batch, struct bytes command);
/* Borrowed until the batch changes. */
struct bytes resp_batch_at(const struct resp_batch *batch, size_t place);
/* A command in three pieces, of which resp_word has written the middle one. */
struct resp_pieces {
    const struct bytes *first;
    size_t first_count;
    struct bytes middle;
    size_t middle_count;
    const struct bytes *last;
    size_t last_count;
};
void resp_batch_add_pieces(struct resp_batch *batch, const struct resp_pieces *pieces);
void resp_word(struct buf *out, struct bytes word);
void resp_command(struct buf *out, const struct bytes *words, size_t count);
/* A word that a node of 0.1.0 may take for a trailing option, or for the name of one. */
bool resp_is_like_option(struct bytes word);
/* The word at `place` of a command that was written so; it has that many. */
struct bytes resp_word_of(struct bytes command, size_t place);

struct locator;

/* A connection that comes back. */
struct resp_target {
    const char *address;       /* host:port */
    struct locator *locator;   /* Borrowed; may be NULL. Moves `address` to another node. */
    uint16_t keyspace;         /* Its number, */
    const char *keyspace_name; /* ... unless this names it. */
    int timeout_ms;            /* So long without any progress, and it is given up. */
    struct resp_connection *connection; /* Owned; NULL = not connected. */
    const char *level;       /* Of the connection, where the keyspace has it; NULL = its own. */
    resp_refused_fn refused; /* NULL: the first refusal ends the batch. */
    void *refused_context;
    const char *cluster_id; /* Checked on every new connection; NULL = any cluster. */
    bool has_option_prefix; /* The node knows Q.WITH, and trailing options are turned off. */
};

void resp_target_deinit(struct resp_target *target);
/* Connects to another keyspace from now on. */
void resp_target_select(struct resp_target *target, uint16_t keyspace);
/* Has all of it done, and empties the batch. Q_OK; else `error` says what the node said: Q_EINVAL:
 * it never will; Q_EUNAVAILABLE: not within the time. */
int resp_batch_run(struct resp_batch *batch,
                   struct resp_target *target,
                   char *error,
                   size_t error_size);
/* One command whose answer is a number. As resp_batch_run. */
int resp_ask_number(struct resp_target *target,
                    const char *command,
                    int64_t *out_number,
                    char *error,
                    size_t error_size);

#endif
