/* Cluster discovery: learns the keyspace's number and properties, the cluster's time, and which
 * node leads which hash slots.
 *
 * Discovery uses a dedicated connection to one node. It takes two round trips: the keyspace's
 * number must be known before it can be selected, and CLUSTER SLOTS describes the selected
 * keyspace.
 */
#include "base/os/clock.h"
#include "client/handle.h"
#include "client/reply.h"

#include <stdio.h>

/* Minimum interval between discoveries, and the interval when nothing triggers one. */
#define LEARN_PAUSE_MS 100
#define LEARN_EVERY_MS 60000
/* How long a keyspace may be missing before requests fail. A new keyspace is known on all nodes
 * after a message or two. */
#define MISSING_MS 1000

/* ---- keyspaces ---- */

/* Returns the value of `field=` in "db0:name=default,engine=raft,...". */
static struct bytes field_of(struct bytes line, const char *field)
{
    const size_t size = strlen(field);
    for (size_t i = 0; i + size < line.size; i++) {
        const bool begins = i > 0 && (line.data[i - 1] == ':' || line.data[i - 1] == ',');
        if (begins && memcmp(line.data + i, field, size) == 0) {
            const uint8_t *start = line.data + i + size;
            const size_t left = line.size - i - size;
            const uint8_t *end = memchr(start, ',', left);
            return bytes_of(start, end != NULL ? (size_t)(end - start) : left);
        }
    }
    return bytes_of("", 0);
}

/* Fills in `keyspace` from a line of INFO keyspace. Returns false if the line describes another
 * keyspace. */
static bool take_keyspace(struct keyspace *keyspace, struct bytes line)
{
    const uint8_t *colon = memchr(line.data, ':', line.size);
    int64_t number = 0;
    if (colon == NULL || line.size < 4 || memcmp(line.data, "db", 2) != 0 ||
        !bytes_to_int64(bytes_of(line.data + 2, (size_t)(colon - line.data) - 2), &number) ||
        number < 0 || number > UINT16_MAX) {
        return false;
    }
    int64_t wanted = -1;
    const struct bytes name = bytes_of_text(keyspace->name);
    (void)bytes_to_int64(name, &wanted);
    if (wanted != number && !bytes_equal(field_of(line, "name="), name)) {
        return false;
    }
    keyspace->number = (uint16_t)number;
    keyspace->is_leaderless = bytes_equal(field_of(line, "engine="), bytes_of_text("leaderless"));
    keyspace->has_slots = bytes_equal(field_of(line, "placement="), bytes_of_text("slots"));
    keyspace->orders_by_shard = bytes_equal(field_of(line, "order="), bytes_of_text("shard"));
    keyspace->is_causal = bytes_equal(field_of(line, "level="), bytes_of_text("causal"));
    return true;
}

/* Searches the text of INFO keyspace for the wanted keyspace. Returns the number of keyspace lines
 * examined. */
static size_t find_keyspace(struct keyspace *keyspace, struct bytes text, bool *out_found)
{
    size_t count = 0;
    size_t start = 0;
    *out_found = false;
    while (start < text.size && !*out_found) {
        const uint8_t *end = memchr(text.data + start, '\r', text.size - start);
        const size_t stop = end != NULL ? (size_t)(end - text.data) : text.size;
        const struct bytes line = bytes_of(text.data + start, stop - start);
        count += line.size > 2 && memcmp(line.data, "db", 2) == 0 ? 1 : 0;
        *out_found = take_keyspace(keyspace, line);
        start = stop + 2;
    }
    return count;
}

bool discovery_is_same_keyspace(const struct quorate *db, const struct quorate_reply *reply)
{
    bool is_found = false;
    struct keyspace now = db->keyspace;
    (void)find_keyspace(&now, reply_text(reply), &is_found);
    return is_found && now.number == db->keyspace.number &&
           now.is_leaderless == db->keyspace.is_leaderless &&
           now.orders_by_shard == db->keyspace.orders_by_shard;
}

/* Closes the discovery connection after success. The node is evidently alive, so its other
 * connections no longer count as silent. */
static void release_discovery(struct quorate *db, struct node_connection *discovery)
{
    discovery->place->failures = 0;
    discovery->is_dead = true;
    db->discovery = NULL;
    for (size_t i = 0; i < ROUTE_COUNT; i++) {
        struct node_connection *connection = discovery->place->connections[i];
        if (connection != NULL) {
            connection->quiet_since_ms = clock_monotonic_ms();
            connection->is_silent = false;
        }
    }
}

/* Fails all waiting requests, because the keyspace does not exist. */
static void refuse_all(struct quorate *db)
{
    char why[ERROR_SIZE];
    (void)snprintf(why, sizeof why,
                   "there is no keyspace '%s' that can be selected; `quorate keyspace list` shows "
                   "those there are, with their numbers",
                   db->keyspace.name);
    requests_refuse_waiting(db, why);
}

static void ask_for_slots(const struct quorate *db, struct node_connection *discovery)
{
    char number[8];
    (void)snprintf(number, sizeof number, "%u", (unsigned)db->keyspace.number);
    connection_ask(discovery, TICKET_SETUP, (const char *[]){"SELECT", number, NULL});
    connection_ask(discovery, TICKET_SLOTS, (const char *[]){"CLUSTER", "SLOTS", NULL});
}

static void learn_keyspace(struct quorate *db,
                           struct node_connection *discovery,
                           const struct quorate_reply *reply)
{
    bool is_found = false;
    const size_t count = find_keyspace(&db->keyspace, reply_text(reply), &is_found);
    if (is_found) {
        db->missing_since_ms = 0;
        ask_for_slots(db, discovery);
        return;
    }
    if (count == 0) {
        on_connection_failed(db, discovery,
                             "it is not part of a cluster yet, or this is its stand-alone port "
                             "or its Redis Cluster port");
        return;
    }
    const uint64_t now_ms = clock_monotonic_ms();
    db->missing_since_ms = db->missing_since_ms == 0 ? now_ms : db->missing_since_ms;
    if (now_ms - db->missing_since_ms >= MISSING_MS) {
        refuse_all(db);
    }
    release_discovery(db, discovery);
}

/* ---- time and slots ---- */

/* Records the offset of the cluster's clock, against which nodes check the timestamps in request
 * ids. */
static void learn_time(struct quorate *db, const struct quorate_reply *reply)
{
    int64_t seconds = 0;
    if (bytes_to_int64(reply_text(quorate_reply_at(reply, 0)), &seconds) && seconds > 0 &&
        seconds < INT64_C(1) << 40) {
        const int64_t ahead_ms = seconds * 1000 - (int64_t)clock_wall_ms();
        /* TIME is truncated to seconds here, and small differences do no harm. */
        db->clock_ahead_ms = ahead_ms > 5000 || ahead_ms < -5000 ? ahead_ms : 0;
    }
}

static void learn_slots(struct quorate *db,
                        struct node_connection *discovery,
                        const struct quorate_reply *reply)
{
    if (!routes_learn(&db->routes, reply)) {
        on_connection_failed(db, discovery, "it does not answer as a node of Quorate does");
        return;
    }
    db->has_learnt = true;
    release_discovery(db, discovery);
    if (db->keyspace.is_leaderless ||
        (db->keyspace.is_causal && db->level == QUORATE_LEVEL_DEFAULT)) {
        dispatch_keep_tokens(db);
    }
}

void discovery_take_reply(struct quorate *db,
                          struct node_connection *discovery,
                          enum ticket_kind kind,
                          const struct quorate_reply *reply)
{
    if (kind == TICKET_KEYSPACES) {
        learn_keyspace(db, discovery, reply);
    } else if (kind == TICKET_TIME) {
        learn_time(db, reply);
    } else {
        learn_slots(db, discovery, reply);
    }
}

/* Returns the next node to ask, round robin, skipping avoided ones; NULL if there is none. */
static struct place *find_teacher(struct quorate *db, uint64_t now_ms)
{
    for (size_t i = 0; i < db->routes.count; i++) {
        const uint16_t at = (uint16_t)((db->next_teacher + i) % db->routes.count);
        struct place *place = &db->routes.places[at];
        if ((place->is_member || place->is_seed) && !place_is_avoided(place, now_ms)) {
            db->next_teacher = (uint16_t)(at + 1);
            return place;
        }
    }
    return NULL;
}

void discover_cluster(struct quorate *db)
{
    const uint64_t now_ms = clock_monotonic_ms();
    const bool is_needed = db->request_count > 0 && (!db->has_learnt || db->wants_to_learn ||
                                                     now_ms - db->learnt_at_ms >= LEARN_EVERY_MS);
    if (!is_needed || db->discovery != NULL || now_ms - db->learnt_at_ms < LEARN_PAUSE_MS) {
        return;
    }
    struct place *place = find_teacher(db, now_ms);
    struct node_connection *discovery =
        place != NULL ? dispatch_connect(db, place, ROUTE_DIRECT) : NULL;
    if (discovery == NULL) {
        return;
    }
    discovery->is_discovery = true;
    db->discovery = discovery;
    db->wants_to_learn = false;
    db->learnt_at_ms = now_ms;
    connection_ask(discovery, TICKET_TIME, (const char *[]){"TIME", NULL});
    connection_ask(discovery, TICKET_KEYSPACES, (const char *[]){"INFO", "keyspace", NULL});
}
