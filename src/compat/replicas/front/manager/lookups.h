/* Asks the nodes of the profile `replicas` where keys are, and what their replicas have. A `place`
 * is a node's index in the manager.
 *
 * A round trip to a node costs more than the commands in it. So all that one node is asked about a
 * batch of keys goes in one pipeline. Nothing about a key's placement is cached: each request asks.
 */
#ifndef Q_COMPAT_REPLICAS_FRONT_MANAGER_LOOKUPS_H
#define Q_COMPAT_REPLICAS_FRONT_MANAGER_LOOKUPS_H

#include "compat/replicas/front/manager/manager.h"
#include "db/text/version_text.h"

enum found {
    FOUND_NOBODY, /* No replica has answered. */
    FOUND_STALE,  /* A replica is alive, but none that is up to date has answered. */
    FOUND_NOTHING,
    FOUND_DONE,
    FOUND_UNCONFIRMED, /* The write may still take effect. */
    FOUND_SPLIT_BRAIN, /* The write was refused. */
    FOUND_OTHER_TYPE   /* A set or a hash, written through another interface. */
};

/* The indexes of the nodes that hold a key, in the key's preference order. */
struct holding {
    uint32_t nodes[NODES_MAX];
    size_t count; /* 0 = not known. */
    struct replicas_bucket bucket;
};

/* What a lookup asks a node, as bits. */
enum lookup_wants {
    WANTS_HOLDING = 1,
    WANTS_VALUE = 2, /* That of the node's own replica. */
    WANTS_STAMP = 4  /* A stamp above the version of the node's own replica. */
};

struct lookup {
    struct bytes key;  /* Borrowed. */
    struct buf *value; /* Borrowed; needed with WANTS_VALUE. Empty unless `found` is FOUND_DONE. */
    unsigned wants;    /* Bits of enum lookup_wants. */
    bool has_new_view; /* The cluster map has been fetched; once is enough for a batch. */
    /* Results. */
    struct holding holding;
    enum found found;
    char stamp[VERSION_TEXT_SIZE]; /* Empty = none. */
};

/* Appends the commands that ask what the lookup wants. */
void lookup_print(struct buf *out, struct lookup *lookup);
/* Reads their replies; `has_first` says that the first is the connection's last reply. Returns
 * false if the connection has failed. */
bool lookup_receive(struct replicas *replicas,
                    struct replicas_connection *connection,
                    struct lookup *lookup,
                    bool has_first);
/* Asks the node what each lookup wants. What it does not answer is left as unknown. */
void lookups_ask(struct replicas *replicas, size_t place, struct lookup *lookups, size_t count);
/* Asks the live nodes in turn. Returns false if none could name the key's replicas. */
bool lookup_holding(struct replicas *replicas, struct bytes key, struct holding *out);
/* Whether the value that the node has just returned is also on all other up-to-date replicas.
 * `since` is up_to_date_now before it was asked. */
bool lookup_is_final(struct replicas *replicas,
                     const struct lookup *lookup,
                     size_t place,
                     uint64_t since);

static inline uint32_t holding_places(const struct holding *holding)
{
    uint32_t places = 0;
    for (size_t i = 0; i < holding->count; i++) {
        places |= 1U << holding->nodes[i];
    }
    return places;
}

/* connections.c */
void replicas_print_command(struct buf *out, const struct bytes *words, size_t count);
/* Returns a pooled or new connection, or NULL. Pass it to replicas_keep_connection once all its
 * replies are read, or else to replicas_disconnect. */
struct replicas_connection *replicas_take_connection(struct replicas *replicas, size_t place);
/* `connection` may be NULL. */
void replicas_keep_connection(struct replicas *replicas,
                              size_t place,
                              struct replicas_connection *connection);
/* Sends the commands, and reads the first reply. Returns false if none comes. */
bool replicas_exchange(struct replicas *replicas,
                       struct replicas_connection *connection,
                       struct bytes commands);
/* As replicas_take_connection and replicas_exchange, for commands without side effects: they may be
 * sent twice. Returns NULL if there is no answer. */
struct replicas_connection *replicas_ask(struct replicas *replicas,
                                         size_t place,
                                         struct bytes commands);
/* Whether the last reply is an error that begins with `prefix`. */
bool replicas_is_error(const struct replicas_connection *connection, const char *prefix);
enum found replicas_classify_reply(const struct replicas_connection *connection);

#endif
