/* Reads and writes keys for the profile `replicas`, by sending commands to the nodes that hold
 * them. A `place` is a node's index in the manager.
 *
 * The dialect favours availability. A write asks for all replicas while all are alive, and
 * otherwise for a majority or for one. This process knows first which nodes are alive, because it
 * is the one that kills them. The node weakens the level further if it must. If the node itself
 * fails, the next one gets the write with the same stamp (the write's version), so that it takes
 * effect only once (node/leaderless/rounds/retry.h).
 *
 * A read compares the local values of a majority of the replicas, or of all that are left, and
 * repeats until they agree. A read at level quorum would not work: it depends on the connection's
 * causal token, which all clients share here, and it fails while that token names a dead node.
 *
 * The longest-running node is asked first. It has missed the fewest writes, and need not wait for
 * its clock to pass the timestamps that its previous process reserved.
 */
#include "base/hash.h"
#include "base/os/heap.h"
#include "compat/replicas/front/manager/manager.h"
#include "db/text/version_text.h"

#include <stdio.h>

#define PAUSE_MS 20
/* Pause before a read is repeated. Replicas differ while a write is in flight or one of them
 * catches up. */
#define AGREE_PAUSE_MS 2

enum reach { REACH_ALL, REACH_QUORUM, REACH_ONE };

static const char *const LEVELS[] = {"all", "quorum", "one"};

/* The indexes of the nodes that hold a key, in the key's preference order. */
struct holding {
    uint32_t nodes[NODES_MAX];
    size_t count;
};

struct command {
    const char *name;
    struct bytes key;
    struct bytes value; /* SET only. */
    bool writes;
};

/* What the attempts of one write share. */
struct write_state {
    char stamp[VERSION_TEXT_SIZE]; /* Empty before cluster version 5. */
    bool is_in_doubt;              /* Some node may have logged the write. */
};

enum found {
    FOUND_NOBODY, /* No replica has answered. */
    FOUND_NOTHING,
    FOUND_DONE,
    FOUND_UNCONFIRMED, /* The write may still take effect. */
    FOUND_SPLIT_BRAIN, /* The write was refused. */
    FOUND_OTHER_TYPE   /* A set or a hash, written through another interface. */
};

/* ---- requests to a node ---- */

static bool is_error(const struct replicas_connection *connection, const char *prefix)
{
    return connection->items[0].type == RESP_TYPE_ERROR &&
           bytes_starts_with(connection->items[0].bytes, prefix);
}

void replicas_disconnect(struct replicas *replicas, struct replicas_connection *connection)
{
    if (connection != NULL) {
        replicas->env.disconnect(replicas->env.context, connection->transport);
        heap_free(connection);
    }
}

static struct replicas_connection *take_kept(struct replicas *replicas, struct replicas_node *node)
{
    replicas_lock(replicas, REPLICAS_LOCK_STATE);
    struct replicas_connection *kept = node->kept_count > 0 ? node->kept[--node->kept_count] : NULL;
    replicas_unlock(replicas, REPLICAS_LOCK_STATE);
    return kept;
}

static void keep_connection(struct replicas *replicas,
                            size_t place,
                            struct replicas_connection *connection)
{
    struct replicas_node *node = &replicas->nodes[place];
    replicas_lock(replicas, REPLICAS_LOCK_STATE);
    if (node->kept_count < REPLICAS_CONNECTIONS_MAX && !node->is_failed && !replicas->is_stopping) {
        node->kept[node->kept_count++] = connection;
        connection = NULL;
    }
    replicas_unlock(replicas, REPLICAS_LOCK_STATE);
    replicas_disconnect(replicas, connection);
}

/* Sends a command that has no side effects, since it may be sent twice. Returns the connection,
 * which holds the reply and must be passed to keep_connection, or NULL if there is no answer. */
static struct replicas_connection *ask(struct replicas *replicas,
                                       size_t place,
                                       const struct bytes *words,
                                       size_t count)
{
    struct replicas_node *node = &replicas->nodes[place];
    struct replicas_connection *kept = take_kept(replicas, node);
    if (kept != NULL && replicas->env.ask(replicas->env.context, kept, words, count)) {
        return kept;
    }
    /* The pooled connection may have led to a process that has ended. */
    replicas_disconnect(replicas, kept);
    void *transport = replicas->env.connect(replicas->env.context, place);
    if (transport == NULL) {
        return NULL;
    }
    struct replicas_connection *fresh = heap_alloc(sizeof *fresh);
    fresh->transport = transport;
    if (!replicas->env.ask(replicas->env.context, fresh, words, count)) {
        replicas_disconnect(replicas, fresh);
        return NULL;
    }
    return fresh;
}

/* ---- finding a key's replicas ---- */

/* Reads the member numbers that end a Q.EXPLAIN reply. Returns false if one of them is unknown
 * here. */
static bool read_holding(const struct replicas *replicas,
                         const struct replicas_connection *connection,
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

/* Returns false if no node could name the key's replicas. */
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
        struct replicas_connection *connection = ask(replicas, places[i], words, 3);
        if (connection != NULL) {
            if (!read_holding(replicas, connection, out)) {
                struct replicas_view view;
                replicas_view_init(&view, replicas); /* Learns the numbers of new members. */
                replicas_view_deinit(&view);
                (void)read_holding(replicas, connection, out);
            }
            keep_connection(replicas, places[i], connection);
        }
    }
    if (out->count == replicas->count) {
        for (uint32_t i = 0; i < out->count; i++) {
            out->nodes[i] = i; /* With a replica on every node, use index order. */
        }
    }
    return out->count > 0;
}

/* ---- commands ---- */

static struct replicas_connection *read_at(struct replicas *replicas,
                                           size_t place,
                                           const struct command *command)
{
    const struct bytes words[] = {bytes_of_text("Q.WITH"), bytes_of_text("LEVEL"),
                                  bytes_of_text(LEVELS[REACH_ONE]), bytes_of_text(command->name),
                                  command->key};
    return ask(replicas, place, words, 5);
}

static enum found classify_reply(const struct replicas_connection *connection)
{
    const struct resp_reply_item *reply = &connection->items[0];
    if (is_error(connection, "CLUSTERDOWN split brain:")) {
        return FOUND_SPLIT_BRAIN;
    }
    if (reply->type == RESP_TYPE_ERROR) {
        return is_error(connection, "WRONGTYPE") ? FOUND_OTHER_TYPE : FOUND_NOBODY;
    }
    return reply->type == RESP_TYPE_NIL ? FOUND_NOTHING : FOUND_DONE;
}

/* Identifies the node's process; 0 = none runs. */
static uint64_t process_of(struct replicas *replicas, size_t place)
{
    replicas_lock(replicas, REPLICAS_LOCK_STATE);
    const uint64_t started_at_ms = replicas->nodes[place].started_at_ms;
    replicas_unlock(replicas, REPLICAS_LOCK_STATE);
    return replicas_is_alive(replicas, place) ? started_at_ms : 0;
}

/* Waits for that process to exit, and returns whether it did. A process closes its connections
 * shortly before its exit is noticed. */
static bool has_exited(struct replicas *replicas, size_t place, uint64_t process)
{
    for (unsigned waited_ms = 0; waited_ms < REPLICAS_ASK_MS; waited_ms += PAUSE_MS) {
        const bool is_gone = process == 0 || process_of(replicas, place) != process;
        replicas_sleep(replicas, PAUSE_MS); /* Also makes the retry's timestamp the later one. */
        if (is_gone) {
            return true;
        }
    }
    return false;
}

/* Asks the node for a stamp, and then sends it the write. FOUND_NOBODY means that another node may
 * be tried.
 *
 * A write without a stamp is repeated only after its node has exited. That node may have logged the
 * write, but the key's lock keeps other writes from coming between the two attempts.
 */
static enum found write_at(struct replicas *replicas,
                           size_t place,
                           const struct command *command,
                           enum reach reach,
                           struct write_state *state)
{
    struct bytes words[] = {bytes_of_text("Q.WITH"),
                            bytes_of_text("LEVEL"),
                            bytes_of_text(LEVELS[reach]),
                            bytes_of_text("STAMP"),
                            bytes_of_text("NEW"),
                            bytes_of_text(command->name),
                            command->key,
                            bytes_of_text("")};
    const size_t count = command->value.size > 0 ? 8 : 7;
    struct replicas_connection *connection = ask(replicas, place, words, count);
    if (connection == NULL) {
        return FOUND_NOBODY;
    }
    enum found found = classify_reply(connection);
    if (found != FOUND_DONE && found != FOUND_NOTHING) {
        keep_connection(replicas, place, connection);
        return found;
    }
    if (found == FOUND_DONE && !state->is_in_doubt) {
        const struct bytes stamp = connection->items[0].bytes;
        (void)snprintf(state->stamp, sizeof state->stamp, "%.*s", (int)stamp.size,
                       (const char *)stamp.data);
    }
    const bool has_stamp = state->stamp[0] != '\0';
    const uint64_t process = process_of(replicas, place);
    words[4] = bytes_of_text(has_stamp ? state->stamp : "NONE");
    words[7] = command->value;
    if (!replicas->env.ask(replicas->env.context, connection, words, count)) {
        replicas_disconnect(replicas, connection);
        state->is_in_doubt = true;
        return has_stamp || has_exited(replicas, place, process) ? FOUND_NOBODY : FOUND_UNCONFIRMED;
    }
    const bool is_unknown = is_error(connection, "OUTCOMEUNKNOWN");
    state->is_in_doubt |= is_unknown;
    found = is_unknown && !has_stamp ? FOUND_UNCONFIRMED : classify_reply(connection);
    keep_connection(replicas, place, connection);
    return found;
}

/* Tries the live replicas in turn until one gives a result. */
static enum found write_to(struct replicas *replicas,
                           const struct command *command,
                           const struct holding *holding,
                           struct write_state *state)
{
    struct holding live = *holding;
    live.count = replicas_order_live(replicas, live.nodes, live.count);
    const enum reach weaker = 2 * live.count > holding->count ? REACH_QUORUM : REACH_ONE;
    const enum reach reach = live.count == holding->count ? REACH_ALL : weaker;
    enum found found = FOUND_NOBODY;
    for (size_t i = 0; i < live.count && found == FOUND_NOBODY; i++) {
        found = write_at(replicas, live.nodes[i], command, reach, state);
    }
    return found;
}

/* Returns the live replicas in reading order: the longest-running one, then the others in the key's
 * preference order. So the key's first live replica is always among the majority that is read. */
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

/* Returns the result of the first replica to answer. `out_agree` says whether the other replicas
 * that were read have the same value. */
static enum found compare_replicas(struct replicas *replicas,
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
        struct replicas_connection *connection = read_at(replicas, place, command);
        if (connection == NULL) {
            continue;
        }
        const enum found here = classify_reply(connection);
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
        keep_connection(replicas, place, connection);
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

/* Runs the command with retries. A node that was not failed on purpose and does not answer is
 * restarting, so it is waited for. */
static enum found run_command(struct replicas *replicas,
                              const struct command *command,
                              struct replicas_answer *answer)
{
    const uint64_t began_ms = replicas_now_ms(replicas);
    struct write_state write = {0};
    for (;;) {
        struct holding holding;
        enum found found = FOUND_NOBODY;
        bool agree = true;
        if (find_holding(replicas, command->key, &holding)) {
            found = command->writes ? write_to(replicas, command, &holding, &write)
                                    : compare_replicas(replicas, command, &holding, answer, &agree);
        }
        const uint64_t waited_ms = replicas_now_ms(replicas) - began_ms;
        if ((found != FOUND_NOBODY && (agree || waited_ms >= REPLICAS_ASK_MS)) ||
            are_failed(replicas, &holding) || replicas->is_stopping ||
            waited_ms >= REPLICAS_PATIENCE_MS) {
            return write.is_in_doubt && found != FOUND_DONE ? FOUND_UNCONFIRMED : found;
        }
        replicas_sleep(replicas, agree ? PAUSE_MS : AGREE_PAUSE_MS);
    }
}

/* ---- client requests ---- */

static enum replicas_outcome outcome_of(enum found found, struct replicas_answer *answer)
{
    answer->reason = "No replica of the key is alive; nothing is known to be written";
    switch (found) {
    case FOUND_NOBODY: return REPLICAS_UNAVAILABLE;
    case FOUND_UNCONFIRMED:
        answer->reason = "The replicas have not confirmed the write; it may still take effect";
        return REPLICAS_UNAVAILABLE;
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
    return run_command(replicas, &get, out);
}

static size_t lock_key(struct replicas *replicas, struct bytes key)
{
    const size_t lock = REPLICAS_LOCK_FIRST_KEY + hash_bytes(key) % REPLICAS_KEY_LOCKS;
    replicas_lock(replicas, lock);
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
    const size_t lock = lock_key(replicas, set.key);
    enum found found = look_up(replicas, set.key, answer);
    const bool exists = found == FOUND_DONE || found == FOUND_OTHER_TYPE;
    if (request->verb == REPLICAS_UPDATE) {
        answer->outcome = outcome_of(exists ? run_command(replicas, &set, answer) : found, answer);
    } else if (exists) {
        answer->outcome = REPLICAS_EXISTS;
    } else {
        found = found == FOUND_NOTHING ? run_command(replicas, &set, answer) : found;
        answer->outcome = outcome_of(found, answer);
    }
    replicas_unlock(replicas, lock);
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
    const size_t lock = lock_key(replicas, del.key);
    enum found found = look_up(replicas, del.key, answer);
    if (found == FOUND_DONE || found == FOUND_OTHER_TYPE) {
        found = run_command(replicas, &del, answer);
    }
    answer->outcome = outcome_of(found, answer);
    replicas_unlock(replicas, lock);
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
