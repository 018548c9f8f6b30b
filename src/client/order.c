/* Keeps a handle's requests in order, across several connections and through retries.
 *
 * Requests that must stay in order share a "lane": one for all, or with `--order shard` one that is
 * derived from their slot. A node keeps the order of one connection, and halts the connection after
 * any error that a retry might not get again. So a request may be sent while earlier ones of its
 * lane are unfinished only if they were all sent on the same connection, in order, since it was
 * last resumed. Otherwise the request waits. A write also waits for earlier reads, because a
 * retried read must not see it.
 *
 * A write that was abandoned with unknown outcome ("in doubt") may still be in the socket of a
 * paused node. Before a later write of its lane is sent, Q.OUTCOME withdraws its id.
 */
#include "base/os/heap_try.h"
#include "client/handle.h"

/* The lane of a request that has no keys and does not write; it is not ordered. */
#define LANE_NONE (-1)
/* The lane of a request with keys in several slots, or with keys unknown to the library (FLUSHDB);
 * it is ordered against all lanes. */
#define LANE_ALL (-2)

/* One key of a write in doubt. */
struct doubt {
    struct list link;
    int32_t slot;  /* SLOT_NONE: the key stands for a transaction on several slots. */
    bool is_asked; /* Q.OUTCOME is in flight. */
    char id[REQUEST_ID_SIZE_MAX + 1];
    size_t key_size;
    uint8_t key[];
};

/* The state of a lane's unfinished requests that order_dispatch has visited so far. All zero =
 * none. */
struct lane {
    struct node_connection *connection;
    uint64_t ticket;
    bool is_blocked;
    bool has_read;
};

struct walk {
    struct lane any; /* Covers the requests of all lanes. */
    struct lane all; /* Covers the requests in LANE_ALL. */
    struct lane lanes[LANE_COUNT];
};

static int lane_of_slot(const struct quorate *db, int32_t slot)
{
    if (!db->keyspace.orders_by_shard) {
        return 0;
    }
    if (db->keyspace.is_leaderless) {
        return slot % LANE_COUNT;
    }
    return db->keyspace.has_slots ? db->routes.lanes[slot] : 0;
}

int32_t order_slot(const struct quorate *db, const struct client_request *request)
{
    const bool has_one_lane = !db->keyspace.has_slots || db->routes.run_count == 1;
    return request->has_other_slots && !has_one_lane ? SLOT_NONE : request->slot;
}

static int lane_of(const struct quorate *db, const struct client_request *request)
{
    if (order_slot(db, request) != SLOT_NONE) {
        return lane_of_slot(db, request->slot);
    }
    const struct command *name = request->name;
    /* The subcommands of OBJECT and MEMORY take a key. */
    const bool is_keyless = name != NULL && !key_spec_has_keys(&name->keys) &&
                            (name->subcommands == NULL || name->subcommands[0].keys.first == 0);
    return is_keyless && (name->flags & COMMAND_WRITE) == 0 ? LANE_NONE : LANE_ALL;
}

/* ---- writes in doubt ---- */

/* Consumes and returns the next word of a command encoded by byte_queue_command and
 * byte_queue_word. */
static struct bytes next_word(struct bytes *in)
{
    const uint8_t *at = (const uint8_t *)memchr(in->data, '$', in->size) + 1;
    size_t size = 0;
    for (; *at != '\r'; at++) {
        size = size * 10 + (size_t)(*at - '0');
    }
    const struct bytes word = bytes_of(at + 2, size);
    const size_t used = (size_t)(word.data - in->data) + size + 2;
    *in = bytes_of(in->data + used, in->size - used);
    return word;
}

/* Records one key of a write in doubt. If out of memory, the write simply stays in doubt, as the
 * program was told. */
static void add_doubt(struct quorate *db, const struct client_request *request, struct bytes key)
{
    struct doubt *doubt = heap_try_alloc(sizeof *doubt + key.size);
    if (doubt != NULL) {
        const bool is_spread = request->before_count > 0 && order_slot(db, request) == SLOT_NONE;
        doubt->slot = is_spread ? SLOT_NONE : routes_slot(key);
        memcpy(doubt->id, request->id, sizeof doubt->id);
        doubt->key_size = key.size;
        memcpy(doubt->key, key.data, key.size);
        list_append(&db->doubts, &doubt->link);
    }
}

static bool is_key_at(const struct key_ranges *keys, size_t index)
{
    bool is_key = false;
    for (size_t i = 0; i < KEY_RANGE_COUNT; i++) {
        const struct key_range *range = &keys->ranges[i];
        is_key |=
            index >= range->from && index < range->end && (index - range->from) % range->step == 0;
    }
    return is_key;
}

void order_note_doubt(struct quorate *db, const struct client_request *request)
{
    /* If the program chose the request id, the id is not withdrawn, because the program may want to
     * retry the write with it. */
    if (!request->has_made_id || db->is_closing) {
        return;
    }
    if (request->before_count > 0) {
        const struct bytes before = byte_queue_bytes(&request->before);
        struct bytes rest = bytes_of(before.data + request->key_at, before.size - request->key_at);
        add_doubt(db, request, next_word(&rest));
        return;
    }
    struct bytes words = byte_queue_bytes(&request->command.words);
    for (size_t i = 0; i < request->command.word_count; i++) {
        const struct bytes word = next_word(&words);
        if (i > 0 && is_key_at(&request->keys, i - 1)) {
            add_doubt(db, request, word);
            if (request->slot != SLOT_NONE) {
                return;
            }
        }
    }
}

static void on_outcome(struct quorate *db,
                       int result,
                       const struct quorate_reply *reply,
                       void *context)
{
    (void)db;
    (void)reply;
    struct doubt *doubt = context;
    doubt->is_asked = false;
    /* Do not retry a refusal, which would recur: the user lacks permission, or the keyspace is
     * gone. */
    if (result == QUORATE_OK || result == QUORATE_REFUSED) {
        list_remove(&doubt->link);
        heap_try_free(doubt);
    }
}

static void ask_outcome(struct quorate *db, struct doubt *doubt, struct client_request *write)
{
    const struct quorate_bytes words[] = {
        quorate_text("Q.OUTCOME"), {doubt->key, doubt->key_size}, quorate_text(doubt->id)};
    const struct command_line line = {.words = words, .count = 3};
    const struct caller caller = {.callback = on_outcome, .context = doubt, .is_unlimited = true};
    struct quorate_options options = QUORATE_OPTIONS_INIT;
    options.request_id = doubt->id; /* With a given id, order_note_doubt skips this request. */
    if (request_begin(db, &line, &options, &caller) != QUORATE_OK) {
        return;
    }
    struct client_request *question =
        LIST_ITEM(db->unfinished.previous, struct client_request, order_link);
    question->deadline_ms = write->deadline_ms;
    list_remove(&question->order_link);
    list_append(&write->order_link, &question->order_link);
    doubt->is_asked = true;
}

/* Returns true if the request must wait because a write in doubt could still be applied after it.
 * Sends Q.OUTCOME for such writes. */
static bool awaits_outcomes(struct quorate *db, struct client_request *request, int lane)
{
    if (!request->tries.writes || request->caller.callback == on_outcome) {
        return false;
    }
    bool is_found = false;
    for (struct list *link = db->doubts.next; link != &db->doubts; link = link->next) {
        struct doubt *doubt = LIST_ITEM(link, struct doubt, link);
        if (lane == LANE_ALL || doubt->slot == SLOT_NONE || lane == lane_of_slot(db, doubt->slot)) {
            is_found = true;
            if (!doubt->is_asked) {
                ask_outcome(db, doubt, request);
            }
        }
    }
    return is_found;
}

void order_deinit(struct quorate *db)
{
    struct list *link = db->doubts.next;
    while (link != &db->doubts) {
        struct doubt *doubt = LIST_ITEM(link, struct doubt, link);
        link = link->next;
        heap_try_free(doubt);
    }
    list_init(&db->doubts);
}

/* ---- lanes ---- */

static void lane_add(struct lane *lane, const struct client_request *request)
{
    struct node_connection *connection =
        request->holder != NULL ? request->holder : request->connection;
    const bool is_in_order =
        connection != NULL && (lane->connection == NULL ||
                               (lane->connection == connection && lane->ticket < request->ticket));
    lane->is_blocked |= !is_in_order || request->ticket < connection->resumed_at;
    lane->has_read |= !request->tries.writes;
    lane->connection = connection;
    lane->ticket = request->ticket;
}

static void try_to_send(struct quorate *db,
                        const struct walk *walk,
                        struct client_request *request,
                        int number,
                        uint64_t now_ms)
{
    const struct lane *own = number == LANE_ALL ? &walk->any : &walk->lanes[number];
    const struct lane *all = &walk->all;
    const bool is_split =
        own->connection != NULL && all->connection != NULL && own->connection != all->connection;
    const bool awaits_read = request->tries.writes && (own->has_read || all->has_read);
    if (!own->is_blocked && !all->is_blocked && !is_split && !awaits_read &&
        !awaits_outcomes(db, request, number)) {
        /* Behind a request with keys in several slots, use that request's connection and let its
         * node forward. Waiting for each such request to finish would prevent pipelining. */
        const bool may_forward = all->connection != NULL && request->slot != SLOT_NONE;
        dispatch_request(db, request, own->connection != NULL ? own->connection : all->connection,
                         may_forward, now_ms);
    }
}

void order_dispatch(struct quorate *db, uint64_t now_ms)
{
    struct walk walk = {0};
    struct list *link = db->unfinished.next;
    while (link != &db->unfinished && !list_is_empty(&db->waiting)) {
        struct client_request *request = LIST_ITEM(link, struct client_request, order_link);
        link = link->next;
        const int number = lane_of(db, request);
        const bool is_waiting = request->connection == NULL && request->holder == NULL;
        if (number == LANE_NONE) {
            if (is_waiting) {
                dispatch_request(db, request, NULL, false, now_ms);
            }
            continue;
        }
        if (is_waiting) {
            try_to_send(db, &walk, request, number, now_ms);
        }
        lane_add(number == LANE_ALL ? &walk.all : &walk.lanes[number], request);
        lane_add(&walk.any, request);
    }
}
