/* Reads and writes keys for the profile `replicas`, by sending commands to the nodes that hold
 * them. A `place` is a node's index in the manager.
 *
 * The dialect favours availability. A write asks for all replicas while all are alive, and
 * otherwise for a majority or for one. This process knows first which nodes are alive, because it
 * is the one that kills them. The node weakens the level further if it must. If the node itself
 * fails, the next one gets the write with the same stamp (the write's version), so that it takes
 * effect only once (node/leaderless/rounds/retry.h).
 *
 * Only a replica that is up to date (up_to_date.h) answers a read or takes a write. After a write,
 * each live replica's own value is read, to learn which of them still are. Quorums would not do,
 * because one replica must serve while all others are dead.
 *
 * A write goes to the longest-running node first. It has missed the fewest writes, and need not
 * wait for its clock to pass the timestamps that its previous process reserved.
 */
#include "base/hash.h"
#include "base/os/heap.h"
#include "compat/replicas/front/manager/manager.h"
#include "db/text/version_text.h"

#include <stdio.h>

#define PAUSE_MS 20
/* A replica with another value is asked again after this pause, and for this long. */
#define AGREE_PAUSE_MS 2
#define AGREE_MS       50

enum reach { REACH_ALL, REACH_QUORUM, REACH_ONE };

static const char *const LEVELS[] = {"all", "quorum", "one"};

/* The indexes of the nodes that hold a key, in the key's preference order. */
struct holding {
    uint32_t nodes[NODES_MAX];
    size_t count;
    struct replicas_bucket bucket;
};

struct command {
    const char *name;
    struct bytes key;
    struct bytes value; /* SET only. */
    bool writes;
};

/* What the attempts of one write share. */
struct write_state {
    char stamp[VERSION_TEXT_SIZE];
    bool is_in_doubt; /* Some node may have logged the write. */
};

enum found {
    FOUND_NOBODY, /* No replica has answered. */
    FOUND_STALE,  /* A replica is alive, but none that is up to date has answered. */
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
        node->is_silent = false;
        return kept;
    }
    /* The pooled connection may have led to a process that has ended. */
    replicas_disconnect(replicas, kept);
    void *transport = replicas->env.connect(replicas->env.context, place);
    struct replicas_connection *fresh = NULL;
    if (transport != NULL) {
        fresh = heap_alloc(sizeof *fresh);
        fresh->transport = transport;
    }
    if (fresh != NULL && !replicas->env.ask(replicas->env.context, fresh, words, count)) {
        replicas_disconnect(replicas, fresh);
        fresh = NULL;
    }
    node->is_silent = fresh == NULL;
    return fresh;
}

/* ---- finding a key's replicas ---- */

/* Reads the end of a Q.EXPLAIN reply: the shard, "leader", its number, "replicas", and an array of
 * member numbers. Returns false if one of those is unknown here. */
static bool read_holding(const struct replicas *replicas,
                         struct bytes key,
                         const struct replicas_connection *connection,
                         struct holding *out)
{
    size_t at = connection->item_count;
    while (at > 0 && connection->items[at - 1].type == RESP_TYPE_INTEGER) {
        at--;
    }
    const size_t said = connection->item_count - at;
    out->bucket = up_to_date_bucket(at >= 5 ? connection->items[at - 5].number : 0, key);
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
            if (!read_holding(replicas, key, connection, out)) {
                struct replicas_view view;
                replicas_view_init(&view, replicas); /* Learns the numbers of new members. */
                replicas_view_deinit(&view);
                (void)read_holding(replicas, key, connection, out);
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

/* Reads the node's own replica. `out_value` is empty unless the result is FOUND_DONE. */
static enum found read_at(struct replicas *replicas,
                          size_t place,
                          struct bytes key,
                          struct buf *out_value)
{
    const struct bytes words[] = {bytes_of_text("Q.WITH"),
                                  bytes_of_text("LEVEL"),
                                  bytes_of_text(LEVELS[REACH_ONE]),
                                  bytes_of_text("STAMP"),
                                  bytes_of_text("HERE"),
                                  bytes_of_text("GET"),
                                  key};
    struct replicas_connection *connection = ask(replicas, place, words, 7);
    buf_clear(out_value);
    if (connection == NULL) {
        return FOUND_NOBODY;
    }
    const enum found found = classify_reply(connection);
    if (found == FOUND_DONE) {
        buf_append(out_value, connection->items[0].bytes);
    }
    keep_connection(replicas, place, connection);
    return found;
}

/* Reads the key at the live replicas that are not in the bit set `agreeing`, and shrinks its
 * up-to-date nodes to those that have this result. Returns false if a client must not be told the
 * result. */
static bool confirm(struct replicas *replicas,
                    const struct holding *holding,
                    struct bytes key,
                    enum found found,
                    struct bytes value,
                    uint32_t agreeing)
{
    const uint64_t until_ms = replicas_now_ms(replicas) + AGREE_MS;
    struct buf stored = {0};
    for (;;) {
        bool differs = false;
        for (size_t i = 0; i < holding->count; i++) {
            const uint32_t place = holding->nodes[i];
            if ((agreeing >> place & 1) != 0 || replicas->nodes[place].is_silent ||
                !replicas_is_member(replicas, place)) {
                continue;
            }
            const enum found here = read_at(replicas, place, key, &stored);
            const bool agrees = here == found && bytes_equal(buf_bytes(&stored), value);
            agreeing |= agrees ? 1U << place : 0;
            differs |= !agrees && here != FOUND_NOBODY;
        }
        if (!differs || replicas_now_ms(replicas) >= until_ms) {
            break;
        }
        replicas_sleep(replicas, AGREE_PAUSE_MS);
    }
    buf_deinit(&stored);
    return up_to_date_shrink(replicas, holding->bucket, agreeing);
}

/* Asks the node for a stamp, and then sends it the write. FOUND_NOBODY means that another node may
 * be tried. */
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
    if (found != FOUND_DONE) {
        keep_connection(replicas, place, connection);
        return found;
    }
    if (!state->is_in_doubt) {
        const struct bytes stamp = connection->items[0].bytes;
        (void)snprintf(state->stamp, sizeof state->stamp, "%.*s", (int)stamp.size,
                       (const char *)stamp.data);
    }
    words[4] = bytes_of_text(state->stamp);
    words[7] = command->value;
    if (!replicas->env.ask(replicas->env.context, connection, words, count)) {
        replicas_disconnect(replicas, connection);
        state->is_in_doubt = true;
        return FOUND_NOBODY;
    }
    state->is_in_doubt |= is_error(connection, "OUTCOMEUNKNOWN");
    found = classify_reply(connection);
    keep_connection(replicas, place, connection);
    return found;
}

/* Tries the live, up-to-date replicas in turn until one gives a result. */
static enum found write_to(struct replicas *replicas,
                           const struct command *command,
                           const struct holding *holding,
                           struct write_state *state)
{
    struct holding live = *holding;
    live.count = replicas_order_live(replicas, live.nodes, live.count);
    const enum reach weaker = 2 * live.count > holding->count ? REACH_QUORUM : REACH_ONE;
    const enum reach reach = live.count == holding->count ? REACH_ALL : weaker;
    const uint32_t up_to_date = up_to_date_members(replicas, holding->bucket);
    enum found found = FOUND_NOBODY;
    up_to_date_begin_write(replicas, holding->bucket);
    for (size_t i = 0; i < live.count && found == FOUND_NOBODY; i++) {
        if ((up_to_date >> live.nodes[i] & 1) != 0) {
            found = write_at(replicas, live.nodes[i], command, reach, state);
        }
    }
    const enum found wanted = command->value.size > 0 ? FOUND_DONE : FOUND_NOTHING;
    if (found == FOUND_DONE &&
        !confirm(replicas, holding, command->key, wanted, command->value, 0)) {
        state->is_in_doubt = true;
        found = FOUND_NOBODY;
    }
    up_to_date_end_write(replicas, holding->bucket, state->is_in_doubt && found != FOUND_DONE);
    return found;
}

/* Returns the result of the first up-to-date replica that answers, in the key's preference order.
 * Silent ones are asked last. */
static enum found read_from(struct replicas *replicas,
                            struct bytes key,
                            const struct holding *holding,
                            struct replicas_answer *answer)
{
    uint32_t unasked = up_to_date_members(replicas, holding->bucket);
    enum found found = FOUND_NOBODY;
    for (size_t i = 0; i < 2 * holding->count && found == FOUND_NOBODY; i++) {
        answer->node = holding->nodes[i < holding->count ? i : i - holding->count];
        if ((unasked >> answer->node & 1) != 0 && replicas_is_member(replicas, answer->node) &&
            (i >= holding->count || !replicas->nodes[answer->node].is_silent)) {
            unasked &= ~(1U << answer->node);
            found = read_at(replicas, answer->node, key, &answer->value);
        }
    }
    const bool is_final =
        found == FOUND_NOBODY || up_to_date_is_settled(replicas, holding->bucket) ||
        confirm(replicas, holding, key, found, buf_bytes(&answer->value), 1U << answer->node);
    return is_final ? found : FOUND_NOBODY;
}

/* Says why no replica has served: FOUND_STALE or FOUND_NOBODY. `out_is_hopeless` says that none
 * will before a client recovers a node. Any other node that does not answer is restarting. */
static enum found explain_failure(struct replicas *replicas,
                                  const struct command *command,
                                  const struct holding *holding,
                                  bool *out_is_hopeless)
{
    const uint32_t all = (1U << replicas->count) - 1;
    uint32_t holders = holding->count == 0 ? all : 0;
    for (size_t i = 0; i < holding->count; i++) {
        holders |= 1U << holding->nodes[i];
    }
    uint32_t failed = 0;
    uint32_t live = 0;
    for (size_t i = 0; i < replicas->count; i++) {
        failed |= replicas_is_failed(replicas, i) ? 1U << i : 0;
        live |= replicas_is_member(replicas, i) ? 1U << i : 0;
    }
    *out_is_hopeless = (holders & ~failed) == 0;
    if (holding->count == 0 ||
        (holders & live & ~up_to_date_members(replicas, holding->bucket)) == 0) {
        return !command->writes && (holders & live) != 0 ? FOUND_STALE : FOUND_NOBODY;
    }
    (void)replicas_catch_up(replicas, 0, 0); /* The stale replicas may have caught up. */
    const uint32_t with_data = replicas_places_with_data(replicas);
    const uint32_t sources = up_to_date_members(replicas, holding->bucket) & with_data;
    *out_is_hopeless = sources != 0 ? (sources & ~failed) == 0 : (with_data & failed) != 0;
    return FOUND_STALE;
}

/* Runs the command with retries. */
static enum found run_command(struct replicas *replicas,
                              const struct command *command,
                              struct replicas_answer *answer)
{
    const uint64_t until_ms = replicas_now_ms(replicas) + REPLICAS_PATIENCE_MS;
    struct write_state write = {0};
    for (;;) {
        struct holding holding;
        enum found found = FOUND_NOBODY;
        if (find_holding(replicas, command->key, &holding)) {
            found = command->writes ? write_to(replicas, command, &holding, &write)
                                    : read_from(replicas, command->key, &holding, answer);
        }
        bool is_over = true;
        if (found == FOUND_NOBODY) {
            found = explain_failure(replicas, command, &holding, &is_over);
        }
        if (is_over || replicas->is_stopping || replicas_now_ms(replicas) >= until_ms) {
            return write.is_in_doubt && found != FOUND_DONE ? FOUND_UNCONFIRMED : found;
        }
        replicas_sleep(replicas, PAUSE_MS);
    }
}

/* ---- client requests ---- */

static enum replicas_outcome outcome_of(enum found found, struct replicas_answer *answer)
{
    answer->reason = "No replica of the key is alive; nothing is known to be written";
    switch (found) {
    case FOUND_NOBODY: return REPLICAS_UNAVAILABLE;
    case FOUND_STALE:
        answer->reason = "No live replica is known to have the key's newest write; nothing is "
                         "written. Recover the dead nodes";
        return REPLICAS_UNAVAILABLE;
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
