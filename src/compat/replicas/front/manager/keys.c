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
 * A write is "prepared" if its first lookup has shown that no other write of the key is in doubt.
 * The stamp then needs no quorum, and comes with that lookup. And if all replicas confirm the
 * write, none can have a newer one, so only one is read.
 *
 * A write goes to the longest-running node first. It has missed the fewest writes, and need not
 * wait for its clock to pass the timestamps that its previous process reserved.
 */
#include "base/hash.h"
#include "compat/replicas/front/manager/lookups.h"

#include <stdio.h>

#define PAUSE_MS 20
/* A replica with another value is asked again after this pause, and for this long. */
#define AGREE_PAUSE_MS 2
#define AGREE_MS       50

enum reach { REACH_ALL, REACH_QUORUM, REACH_ONE };

static const char *const LEVELS[] = {"all", "quorum", "one"};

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
    /* The first attempt has `stamp` and `holding` from the node `prepared_at`. */
    bool is_prepared;
    size_t prepared_at;
    struct holding holding;
    uint32_t confirmed; /* Bit set of the nodes that are known to have the write. */
    struct dot dot;     /* Of the last attempt; zero = unknown. */
};

/* ---- commands ---- */

/* Reads the node's own replica. `out_value` is empty unless the result is FOUND_DONE. */
static enum found read_at(struct replicas *replicas,
                          size_t place,
                          struct bytes key,
                          struct buf *out_value)
{
    struct lookup lookup = {.key = key, .value = out_value, .wants = WANTS_VALUE};
    lookups_ask(replicas, place, &lookup, 1);
    return lookup.found;
}

/* Reads the key at the live replicas that are not in `known->confirmed`, and shrinks its
 * up-to-date nodes to those that have this result. Returns false if a client must not be told the
 * result. */
static bool confirm(struct replicas *replicas,
                    const struct holding *holding,
                    struct bytes key,
                    enum found found,
                    struct bytes value,
                    const struct write_state *known)
{
    uint32_t agreeing = known->confirmed;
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
    return up_to_date_shrink(replicas, holding->bucket, agreeing, known->dot);
}

/* What a read finds after the write. */
static enum found result_of(const struct command *command)
{
    return command->value.size > 0 ? FOUND_DONE : FOUND_NOTHING;
}

/* The reply has five elements, and the fourth is the level that the write has reached. */
static void print_write(struct buf *out,
                        const struct command *command,
                        enum reach reach,
                        const char *stamp)
{
    const struct bytes words[] = {
        bytes_of_text("Q.WITH"),      bytes_of_text("LEVEL"), bytes_of_text(LEVELS[reach]),
        bytes_of_text("STAMP"),       bytes_of_text(stamp),   bytes_of_text("WITHMETA"),
        bytes_of_text(command->name), command->key,           command->value};
    replicas_print_command(out, words, command->value.size > 0 ? 9 : 8);
}

static bool has_reached_all(const struct replicas_connection *connection)
{
    return connection->item_count == 6 &&
           bytes_equal(connection->items[4].bytes, bytes_of_text(LEVELS[REACH_ALL]));
}

/* Returns the dot under which the node has logged the write that it has just acknowledged, or zero.
 * The reply's version is only the stamp, but the write is the newest in the reply's token. */
static struct dot dot_of(const struct replicas *replicas,
                         size_t place,
                         const struct replicas_connection *connection)
{
    struct token token = {0};
    if (connection->item_count == 6) {
        /* After an error the token stays empty. */
        (void)causal_take(replicas->cluster_id, connection->items[3].bytes, &token);
    }
    const struct dot dot = {token_newest(&token), replicas->nodes[place].member};
    for (size_t i = 0; i < token.exact_count; i++) {
        if (dot_compare(token.exact[i].dot, dot) == 0) {
            return dot;
        }
    }
    return (struct dot){0};
}

/* Asks the node for a stamp, and keeps that unless the write may be logged with an earlier one. */
static enum found ask_for_stamp(struct replicas *replicas,
                                size_t place,
                                struct command command,
                                enum reach reach,
                                struct write_state *state)
{
    struct buf query = {0};
    command.value.size = command.value.size > 0; /* The query needs a value, but not all of it. */
    print_write(&query, &command, reach, "NEW");
    struct replicas_connection *connection = replicas_ask(replicas, place, buf_bytes(&query));
    buf_deinit(&query);
    const enum found found =
        connection != NULL ? replicas_classify_reply(connection) : FOUND_NOBODY;
    if (found == FOUND_DONE && connection->item_count > 1 && !state->is_in_doubt) {
        const struct bytes stamp = connection->items[1].bytes;
        (void)snprintf(state->stamp, sizeof state->stamp, "%.*s", (int)stamp.size,
                       (const char *)stamp.data);
    }
    replicas_keep_connection(replicas, place, connection);
    return found;
}

/* Sends the write, and classifies its reply. If `checks`, a lookup follows in the same pipeline,
 * and `state->confirmed` gets the replicas that need not be read.
 *
 * The replicas are asked for after the write, because one that left before it has not confirmed it.
 * One that has joined since was filled by those that have. */
static enum found send_write(struct replicas *replicas,
                             size_t place,
                             const struct command *command,
                             enum reach reach,
                             bool checks,
                             struct write_state *state)
{
    struct replicas_connection *connection = replicas_take_connection(replicas, place);
    if (connection == NULL) {
        return FOUND_NOBODY;
    }
    struct buf commands = {0};
    struct buf value = {0};
    struct lookup after = {
        .key = command->key, .value = &value, .wants = WANTS_HOLDING | WANTS_VALUE};
    print_write(&commands, command, reach, state->stamp);
    if (checks) {
        const struct bytes barrier = bytes_of_text("Q.TOKEN"); /* It waits for the write. */
        replicas_print_command(&commands, &barrier, 1);
        lookup_print(&commands, &after);
    }
    bool is_usable = replicas_exchange(replicas, connection, buf_bytes(&commands));
    const enum found found = is_usable ? replicas_classify_reply(connection) : FOUND_NOBODY;
    const bool is_only_copy = found == FOUND_DONE && !state->is_in_doubt;
    state->dot = is_only_copy ? dot_of(replicas, place, connection) : (struct dot){0};
    state->is_in_doubt |= !is_usable || replicas_is_error(connection, "OUTCOMEUNKNOWN");
    if (is_usable && checks) {
        const bool is_everywhere = has_reached_all(connection);
        is_usable = replicas->env.receive(replicas->env.context, connection) &&
                    lookup_receive(replicas, connection, &after, false);
        const bool agrees =
            after.found == result_of(command) && bytes_equal(buf_bytes(&value), command->value);
        state->confirmed = is_everywhere && agrees ? holding_places(&after.holding) : 0;
    }
    if (is_usable) {
        replicas_keep_connection(replicas, place, connection);
    } else {
        replicas_disconnect(replicas, connection);
    }
    buf_deinit(&commands);
    buf_deinit(&value);
    return found;
}

/* Sends the write to the node, which is first asked for a stamp unless it has prepared the write.
 * FOUND_NOBODY means that another node may be tried. */
static enum found write_at(struct replicas *replicas,
                           size_t place,
                           const struct command *command,
                           enum reach reach,
                           struct write_state *state)
{
    const bool is_prepared = state->is_prepared && state->prepared_at == place;
    const enum found found =
        is_prepared ? FOUND_DONE : ask_for_stamp(replicas, place, *command, reach, state);
    return found == FOUND_DONE ? send_write(replicas, place, command, reach,
                                            is_prepared && reach == REACH_ALL, state)
                               : found;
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
    state->confirmed = 0;
    up_to_date_begin_write(replicas, holding->bucket);
    for (size_t i = 0; i < live.count && found == FOUND_NOBODY; i++) {
        if ((up_to_date >> live.nodes[i] & 1) != 0) {
            found = write_at(replicas, live.nodes[i], command, reach, state);
            state->is_prepared = false;
        }
    }
    if (found == FOUND_DONE &&
        !confirm(replicas, holding, command->key, result_of(command), command->value, state)) {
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
    const bool is_final = found == FOUND_NOBODY ||
                          up_to_date_is_settled(replicas, holding->bucket) ||
                          confirm(replicas, holding, key, found, buf_bytes(&answer->value),
                                  &(struct write_state){.confirmed = 1U << answer->node});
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
    const uint32_t holders = holding->count == 0 ? all : holding_places(holding);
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

/* Runs the command with retries. `write` is zeroed or prepared. */
static enum found run_command(struct replicas *replicas,
                              const struct command *command,
                              struct write_state write,
                              struct replicas_answer *answer)
{
    const uint64_t until_ms = replicas_now_ms(replicas) + REPLICAS_PATIENCE_MS;
    for (;;) {
        struct holding holding = write.holding;
        enum found found = FOUND_NOBODY;
        if (write.is_prepared || lookup_holding(replicas, command->key, &holding)) {
            found = command->writes ? write_to(replicas, command, &holding, &write)
                                    : read_from(replicas, command->key, &holding, answer);
        }
        write.is_prepared = false;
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
    return run_command(replicas, &get, (struct write_state){0}, out);
}

/* Like look_up, and prepares a write if it can. The caller holds the key's lock. */
static enum found prepare_write(struct replicas *replicas,
                                struct bytes key,
                                struct write_state *out_state,
                                struct replicas_answer *answer)
{
    const uint64_t since = up_to_date_now(replicas);
    struct lookup lookup = {
        .key = key, .value = &answer->value, .wants = WANTS_VALUE | WANTS_STAMP};
    uint32_t places[NODES_MAX];
    size_t live = 0;
    if (replicas_is_full(replicas)) {
        lookup.wants |= WANTS_HOLDING;
        live = replicas_order_all(replicas, places);
    } else if (lookup_holding(replicas, key, &lookup.holding)) {
        memcpy(places, lookup.holding.nodes, sizeof places);
        live = replicas_order_live(replicas, places, lookup.holding.count);
    }
    if (live > 0 && !replicas->nodes[places[0]].is_silent) {
        lookups_ask(replicas, places[0], &lookup, 1);
    }
    if (live == 0 || !lookup_is_final(replicas, &lookup, places[0], since)) {
        *out_state = (struct write_state){0};
        return look_up(replicas, key, answer);
    }
    *out_state = (struct write_state){.is_prepared = lookup.stamp[0] != '\0',
                                      .prepared_at = places[0],
                                      .holding = lookup.holding};
    memcpy(out_state->stamp, lookup.stamp, sizeof lookup.stamp);
    return lookup.found;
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
    struct write_state state;
    enum found found = prepare_write(replicas, set.key, &state, answer);
    const bool exists = found == FOUND_DONE || found == FOUND_OTHER_TYPE;
    if (request->verb == REPLICAS_UPDATE) {
        answer->outcome =
            outcome_of(exists ? run_command(replicas, &set, state, answer) : found, answer);
    } else if (exists) {
        answer->outcome = REPLICAS_EXISTS;
    } else {
        found = found == FOUND_NOTHING ? run_command(replicas, &set, state, answer) : found;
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
    struct write_state state;
    enum found found = prepare_write(replicas, del.key, &state, answer);
    if (found == FOUND_DONE || found == FOUND_OTHER_TYPE) {
        found = run_command(replicas, &del, state, answer);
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
    } else if (!lookup_holding(replicas, buf_bytes(&request->key), &holding)) {
        answer->reason = "No node is alive that could tell";
        answer->outcome = REPLICAS_UNAVAILABLE;
    } else {
        memcpy(answer->nodes, holding.nodes, sizeof answer->nodes);
        answer->node_count = holding.count;
    }
}
