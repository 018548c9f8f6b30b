/* Keys of the profile `replicas`: commands to the nodes that hold them.
 *
 * A write asks for all replicas while all live, else for a majority or for one: answering is what
 * this system is for. Who lives is known here first, since it is this process that kills. A node
 * that knows better says NOREPLICAS, and the next weaker level is tried. Every command may be
 * repeated: a SET of the same value and a DEL come to the same.
 *
 * A read compares the local values of a majority of the replicas, or of all that are left, and
 * repeats that until they agree. Level quorum was rejected: it is bound to the causal token of the
 * connection, which all clients share here, and fails while that names a node that is dead.
 *
 * The node that has run longest is asked first. It has missed the least, and its clock is not
 * waiting out the reservation of an earlier process.
 */
#include "base/err.h"
#include "base/hash.h"
#include "base/os/clock.h"
#include "compat/replicas/server/replicas.h"

#include <poll.h>
#include <stdio.h>

#define PAUSE_MS 20
/* Replicas differ while a write is on its way, or one of them catches up. */
#define AGREE_PAUSE_MS 2

enum reach { REACH_ALL, REACH_QUORUM, REACH_ONE };

static const char *const LEVELS[] = {"all", "quorum", "one"};

/* The nodes that hold a key, by place, in their order. */
struct holding {
    uint32_t nodes[NODES_MAX];
    size_t count;
};

struct command {
    const char *name;
    struct bytes key;
    struct bytes value; /* Of a SET. */
    bool writes;
};

enum found {
    FOUND_NOBODY, /* No replica has answered. */
    FOUND_NOTHING,
    FOUND_DONE,
    FOUND_SPLIT_BRAIN, /* The write was refused. */
    FOUND_OTHER_TYPE   /* A set or a hash, written through another interface. */
};

/* ---- questions to a node ---- */

static struct resp_connection *take_kept(struct replicas_node *node, pthread_mutex_t *lock)
{
    (void)pthread_mutex_lock(lock);
    struct resp_connection *kept = node->kept_count > 0 ? node->kept[--node->kept_count] : NULL;
    (void)pthread_mutex_unlock(lock);
    return kept;
}

static void keep(struct replicas *replicas, size_t place, struct resp_connection *connection)
{
    struct replicas_node *node = &replicas->nodes[place];
    (void)pthread_mutex_lock(&replicas->lock);
    if (node->kept_count < REPLICAS_CONNECTIONS_MAX && !node->is_failed && !replicas->is_stopping) {
        node->kept[node->kept_count++] = connection;
        connection = NULL;
    }
    (void)pthread_mutex_unlock(&replicas->lock);
    resp_connection_free(connection);
}

/* The connection has the reply; `keep` it. NULL: the node does not answer. */
static struct resp_connection *ask(struct replicas *replicas,
                                   size_t place,
                                   const struct bytes *words,
                                   size_t count)
{
    struct replicas_node *node = &replicas->nodes[place];
    struct resp_connection *kept = take_kept(node, &replicas->lock);
    if (kept != NULL && resp_connection_ask(kept, words, count, REPLICAS_ASK_MS) == Q_OK) {
        return kept;
    }
    /* It may have been of a process that is gone. */
    resp_connection_free(kept);
    char address[32];
    char error[200];
    struct resp_connection *fresh = NULL;
    (void)snprintf(address, sizeof address, "127.0.0.1:%u", (unsigned)node->child.port);
    char keyspace[8];
    (void)snprintf(keyspace, sizeof keyspace, "%d", REPLICAS_KEYSPACE_NUMBER);
    (void)resp_connection_open(address, keyspace, REPLICAS_ASK_MS, &fresh, error, sizeof error);
    if (fresh != NULL && resp_connection_ask(fresh, words, count, REPLICAS_ASK_MS) != Q_OK) {
        resp_connection_free(fresh);
        return NULL;
    }
    return fresh;
}

/* ---- who holds a key ---- */

/* They are the last thing that Q.EXPLAIN says. False: one of them is not known here. */
static bool read_holding(const struct replicas *replicas,
                         const struct resp_connection *connection,
                         struct holding *out)
{
    size_t at = connection->item_count;
    while (at > 0 && connection->items[at - 1].type == RESP_TYPE_INTEGER) {
        at--;
    }
    const size_t said = connection->item_count - at;
    out->count = 0;
    for (; at < connection->item_count; at++) {
        for (uint32_t i = 0; i < replicas->count && out->count < NODES_MAX; i++) {
            if (connection->items[at].number == (int64_t)replicas->nodes[i].member) {
                out->nodes[out->count++] = i;
            }
        }
    }
    return out->count == said;
}

/* False: no node can tell. */
static bool find_holding(struct replicas *replicas, struct bytes key, struct holding *out)
{
    const struct bytes words[] = {bytes_of_text("Q.EXPLAIN"), bytes_of_text("GET"), key};
    uint32_t places[NODES_MAX];
    for (uint32_t i = 0; i < replicas->count; i++) {
        places[i] = i;
    }
    const size_t live = replicas_order_live(replicas, places, replicas->count);
    out->count = 0;
    for (size_t i = 0; i < live && out->count == 0; i++) {
        struct resp_connection *connection = ask(replicas, places[i], words, 3);
        if (connection != NULL) {
            if (!read_holding(replicas, connection, out)) {
                struct replicas_view view;
                replicas_view_init(&view, replicas); /* Learns the numbers of new members. */
                replicas_view_deinit(&view);
                (void)read_holding(replicas, connection, out);
            }
            keep(replicas, places[i], connection);
        }
    }
    if (out->count == replicas->count) {
        for (uint32_t i = 0; i < out->count; i++) {
            out->nodes[i] = i; /* On all of them, none is first by right. */
        }
    }
    return out->count > 0;
}

/* ---- commands ---- */

static struct resp_connection *ask_with_level(struct replicas *replicas,
                                              size_t place,
                                              const struct command *command,
                                              enum reach reach)
{
    struct bytes words[6] = {bytes_of_text("Q.WITH"), bytes_of_text("LEVEL"),
                             bytes_of_text(LEVELS[reach]), bytes_of_text(command->name),
                             command->key};
    size_t count = 5;
    if (command->value.size > 0) {
        words[count++] = command->value;
    }
    return ask(replicas, place, words, count);
}

static enum found judge(const struct resp_connection *connection)
{
    const struct resp_reply_item *reply = &connection->items[0];
    if (resp_connection_failed(connection, "CLUSTERDOWN split brain:")) {
        return FOUND_SPLIT_BRAIN;
    }
    if (reply->type == RESP_TYPE_ERROR) {
        return resp_connection_failed(connection, "WRONGTYPE") ? FOUND_OTHER_TYPE : FOUND_NOBODY;
    }
    return reply->type == RESP_TYPE_NIL ? FOUND_NOTHING : FOUND_DONE;
}

/* Whether a weaker level may do. One replica that is too slow to confirm does not keep a write from
 * being done: reads ask a majority, and that has it then. */
static bool asks_too_much(const struct resp_connection *connection, enum reach reach)
{
    return (reach != REACH_ONE && resp_connection_failed(connection, "NOREPLICAS")) ||
           (reach == REACH_ALL && resp_connection_failed(connection, "OUTCOMEUNKNOWN"));
}

/* Asks the replicas one after the other until one has done it. */
static enum found write_to(struct replicas *replicas,
                           const struct command *command,
                           const struct holding *holding)
{
    struct holding live = *holding;
    live.count = replicas_order_live(replicas, live.nodes, live.count);
    const enum reach weaker = 2 * live.count > holding->count ? REACH_QUORUM : REACH_ONE;
    enum reach reach = live.count == holding->count ? REACH_ALL : weaker;
    enum found found = FOUND_NOBODY;
    for (size_t i = 0; i < live.count && found == FOUND_NOBODY; i++) {
        const uint32_t place = live.nodes[i];
        struct resp_connection *connection = ask_with_level(replicas, place, command, reach);
        while (connection != NULL && asks_too_much(connection, reach)) {
            keep(replicas, place, connection);
            reach++;
            connection = ask_with_level(replicas, place, command, reach);
        }
        if (connection != NULL) {
            found = judge(connection);
            keep(replicas, place, connection);
        }
    }
    return found;
}

/* The live replicas as a read asks them: the longest running one, then the others in the order of
 * the key, so that the first live one of that order is always among a majority. */
static struct holding order_for_read(struct replicas *replicas, const struct holding *holding)
{
    struct holding order = *holding;
    order.count = replicas_order_live(replicas, order.nodes, order.count) > 0 ? 1 : 0;
    for (size_t i = 0; i < holding->count && order.count > 0; i++) {
        if (holding->nodes[i] != order.nodes[0] &&
            replicas_is_member(replicas, holding->nodes[i])) {
            order.nodes[order.count++] = holding->nodes[i];
        }
    }
    return order;
}

/* The result is that of the first replica to answer; `out_agree`: the others have the same. */
static enum found compare(struct replicas *replicas,
                          const struct command *command,
                          const struct holding *holding,
                          struct replicas_answer *answer,
                          bool *out_agree)
{
    const struct holding order = order_for_read(replicas, holding);
    enum found found = FOUND_NOBODY;
    size_t answered = 0;
    uint32_t agreeing = 0;
    *out_agree = true;
    buf_clear(&answer->value);
    for (size_t i = 0; i < order.count && 2 * answered <= holding->count; i++) {
        const uint32_t place = order.nodes[i];
        struct resp_connection *connection = ask_with_level(replicas, place, command, REACH_ONE);
        if (connection == NULL) {
            continue;
        }
        const enum found here = judge(connection);
        const struct bytes value =
            here == FOUND_DONE ? connection->items[0].bytes : bytes_of_text("");
        if (here != FOUND_NOBODY) {
            if (answered++ == 0) {
                found = here;
                buf_append(&answer->value, value);
            }
            const bool agrees = here == found && bytes_equal(value, buf_bytes(&answer->value));
            agreeing |= agrees ? 1U << place : 0;
            *out_agree = *out_agree && agrees;
        }
        keep(replicas, place, connection);
    }
    for (size_t i = holding->count; i > 0; i--) {
        if ((agreeing >> holding->nodes[i - 1] & 1) != 0) {
            answer->node = holding->nodes[i - 1];
        }
    }
    return found;
}

static bool are_failed(struct replicas *replicas, const struct holding *holding)
{
    bool are_failed = true;
    for (uint32_t i = 0; i < replicas->count && holding->count == 0; i++) {
        are_failed = are_failed && replicas_is_failed(replicas, i);
    }
    for (size_t i = 0; i < holding->count; i++) {
        are_failed = are_failed && replicas_is_failed(replicas, holding->nodes[i]);
    }
    return are_failed;
}

/* Nodes that are meant to live and do not answer are starting, or about to: they are waited for. */
static enum found run(struct replicas *replicas,
                      const struct command *command,
                      struct replicas_answer *answer)
{
    const uint64_t began_ms = clock_monotonic_ms();
    for (;;) {
        struct holding holding;
        enum found found = FOUND_NOBODY;
        bool agree = true;
        if (find_holding(replicas, command->key, &holding)) {
            found = command->writes ? write_to(replicas, command, &holding)
                                    : compare(replicas, command, &holding, answer, &agree);
        }
        const uint64_t waited_ms = clock_monotonic_ms() - began_ms;
        if ((found != FOUND_NOBODY && (agree || waited_ms >= REPLICAS_ASK_MS)) ||
            are_failed(replicas, &holding) || replicas->is_stopping ||
            waited_ms >= REPLICAS_PATIENCE_MS) {
            return found;
        }
        (void)poll(NULL, 0, agree ? PAUSE_MS : AGREE_PAUSE_MS);
    }
}

/* ---- what is asked for ---- */

static enum replicas_outcome outcome_of(enum found found, struct replicas_answer *answer)
{
    answer->reason = "No replica of the key is alive; nothing is known to be written";
    switch (found) {
    case FOUND_NOBODY: return REPLICAS_UNAVAILABLE;
    case FOUND_SPLIT_BRAIN:
        answer->reason = "Split brain: a new cluster was founded while a directory of the old one "
                         "was away; nothing is written. To return to the old one, fail the other "
                         "nodes, delete their directories and recover them";
        return REPLICAS_UNAVAILABLE;
    case FOUND_NOTHING: return REPLICAS_MISSING;
    case FOUND_DONE: return REPLICAS_DONE;
    case FOUND_OTHER_TYPE: return REPLICAS_NOT_TEXT;
    }
    return REPLICAS_UNAVAILABLE;
}

static enum found look_up(struct replicas *replicas, struct bytes key, struct replicas_answer *out)
{
    const struct command get = {.name = "GET", .key = key};
    return run(replicas, &get, out);
}

static pthread_mutex_t *lock_key(struct replicas *replicas, struct bytes key)
{
    pthread_mutex_t *lock = &replicas->key_locks[hash_bytes(key) % REPLICAS_KEY_LOCKS];
    (void)pthread_mutex_lock(lock);
    return lock;
}

void replicas_write(struct replicas *replicas,
                    const struct replicas_request *request,
                    struct replicas_answer *answer)
{
    const struct command set = {.name = "SET",
                                .key = buf_bytes(&request->key),
                                .value = buf_bytes(&request->value),
                                .writes = true};
    pthread_mutex_t *lock = lock_key(replicas, set.key);
    enum found found = look_up(replicas, set.key, answer);
    const bool exists = found == FOUND_DONE || found == FOUND_OTHER_TYPE;
    if (request->verb == REPLICAS_UPDATE) {
        answer->outcome = outcome_of(exists ? run(replicas, &set, answer) : found, answer);
    } else if (exists) {
        answer->outcome = REPLICAS_EXISTS;
    } else {
        found = found == FOUND_NOTHING ? run(replicas, &set, answer) : found;
        answer->outcome = outcome_of(found, answer);
    }
    (void)pthread_mutex_unlock(lock);
}

void replicas_read(struct replicas *replicas,
                   const struct replicas_request *request,
                   struct replicas_answer *answer)
{
    const enum found found = look_up(replicas, buf_bytes(&request->key), answer);
    answer->outcome = found == FOUND_NOBODY ? REPLICAS_MISSING : outcome_of(found, answer);
}

void replicas_delete(struct replicas *replicas,
                     const struct replicas_request *request,
                     struct replicas_answer *answer)
{
    const struct command del = {.name = "DEL", .key = buf_bytes(&request->key), .writes = true};
    pthread_mutex_t *lock = lock_key(replicas, del.key);
    enum found found = look_up(replicas, del.key, answer);
    if (found == FOUND_DONE || found == FOUND_OTHER_TYPE) {
        found = run(replicas, &del, answer);
    }
    answer->outcome = outcome_of(found, answer);
    (void)pthread_mutex_unlock(lock);
}

void replicas_nodes_for_key(struct replicas *replicas,
                            const struct replicas_request *request,
                            struct replicas_answer *answer)
{
    struct holding holding;
    if (replicas_is_full(replicas)) {
        answer->outcome = REPLICAS_NOT_CONSISTENT;
    } else if (!find_holding(replicas, buf_bytes(&request->key), &holding)) {
        answer->reason = "No node is alive that could tell";
        answer->outcome = REPLICAS_UNAVAILABLE;
    } else {
        memcpy(answer->nodes, holding.nodes, sizeof answer->nodes);
        answer->node_count = holding.count;
    }
}
