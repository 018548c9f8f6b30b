#include "compat/replicas/front/manager/lookups.h"

#include "base/check.h"
#include "base/os/heap.h"

#include <stdio.h>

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

static void take_holding(struct replicas *replicas,
                         const struct replicas_connection *connection,
                         struct lookup *lookup)
{
    struct holding *holding = &lookup->holding;
    if (!read_holding(replicas, lookup->key, connection, holding) && !lookup->has_new_view) {
        lookup->has_new_view = true;
        struct replicas_view view;
        replicas_view_init(&view, replicas); /* Learns the numbers of new members. */
        replicas_view_deinit(&view);
        (void)read_holding(replicas, lookup->key, connection, holding);
    }
    for (uint32_t i = 0; i < holding->count && holding->count == replicas->count; i++) {
        holding->nodes[i] = i; /* With a replica on every node, use index order. */
    }
}

/* Appends the command that asks for the one bit `wanted`, and forgets its earlier result. */
static void print_question(struct buf *out, struct lookup *lookup, unsigned wanted)
{
    if (wanted == WANTS_HOLDING) {
        const struct bytes words[] = {bytes_of_text("Q.EXPLAIN"), bytes_of_text("GET"),
                                      lookup->key};
        replicas_print_command(out, words, 3);
        lookup->holding.count = 0;
        return;
    }
    const bool reads = wanted == WANTS_VALUE;
    const struct bytes words[] = {bytes_of_text("Q.WITH"),
                                  bytes_of_text("LEVEL"),
                                  bytes_of_text("one"),
                                  bytes_of_text("STAMP"),
                                  bytes_of_text(reads ? "HERE" : "NEW"),
                                  bytes_of_text(reads ? "GET" : "DEL"),
                                  lookup->key};
    replicas_print_command(out, words, 7);
    if (reads) {
        lookup->found = FOUND_NOBODY;
        buf_clear(lookup->value);
    } else {
        lookup->stamp[0] = '\0';
    }
}

static void take_answer(struct replicas *replicas,
                        const struct replicas_connection *connection,
                        struct lookup *lookup,
                        unsigned wanted)
{
    const enum found found = replicas_classify_reply(connection);
    const struct bytes text = connection->items[0].bytes;
    if (wanted == WANTS_HOLDING) {
        take_holding(replicas, connection, lookup);
    } else if (wanted == WANTS_VALUE) {
        lookup->found = found;
        buf_append(lookup->value, found == FOUND_DONE ? text : bytes_of(NULL, 0));
    } else if (found == FOUND_DONE) {
        (void)snprintf(lookup->stamp, sizeof lookup->stamp, "%.*s", (int)text.size,
                       (const char *)text.data);
    }
}

void lookup_print(struct buf *out, struct lookup *lookup)
{
    for (unsigned wants = lookup->wants; wants != 0; wants &= wants - 1) {
        print_question(out, lookup, wants & -wants);
    }
}

bool lookup_receive(struct replicas *replicas,
                    struct replicas_connection *connection,
                    struct lookup *lookup,
                    bool has_first)
{
    for (unsigned wants = lookup->wants; wants != 0; wants &= wants - 1) {
        if (!(has_first && wants == lookup->wants) &&
            !replicas->env.receive(replicas->env.context, connection)) {
            return false;
        }
        take_answer(replicas, connection, lookup, wants & -wants);
    }
    return true;
}

void lookups_ask(struct replicas *replicas, size_t place, struct lookup *lookups, size_t count)
{
    struct buf commands = {0};
    for (size_t i = 0; i < count; i++) {
        lookup_print(&commands, &lookups[i]);
    }
    struct replicas_connection *connection =
        buf_size(&commands) > 0 ? replicas_ask(replicas, place, buf_bytes(&commands)) : NULL;
    buf_deinit(&commands);
    bool has_first = true;
    for (size_t i = 0; i < count && connection != NULL; i++) {
        lookups[i].has_new_view = i > 0 && lookups[i - 1].has_new_view;
        if (!lookup_receive(replicas, connection, &lookups[i], has_first)) {
            replicas_disconnect(replicas, connection);
            connection = NULL;
        }
        has_first = has_first && lookups[i].wants == 0;
    }
    replicas_keep_connection(replicas, place, connection);
}

bool lookup_holding(struct replicas *replicas, struct bytes key, struct holding *out)
{
    uint32_t places[NODES_MAX];
    const size_t live = replicas_order_all(replicas, places);
    struct lookup lookup = {.key = key, .wants = WANTS_HOLDING};
    for (size_t i = 0; i < live && lookup.holding.count == 0; i++) {
        lookups_ask(replicas, places[i], &lookup, 1);
    }
    *out = lookup.holding;
    return out->count > 0;
}

bool lookup_is_final(struct replicas *replicas,
                     const struct lookup *lookup,
                     size_t place,
                     uint64_t since)
{
    const struct holding *holding = &lookup->holding;
    const bool has_answer = lookup->found == FOUND_DONE || lookup->found == FOUND_NOTHING;
    return has_answer && (holding_places(holding) >> place & 1) != 0 &&
           (up_to_date_members(replicas, holding->bucket) >> place & 1) != 0 &&
           up_to_date_is_unchanged(replicas, holding->bucket, place, since) &&
           up_to_date_is_settled(replicas, holding->bucket);
}

/* Returns the first up-to-date replica among the bit set `serving`, or NODES_MAX. */
static size_t choose_reader(struct replicas *replicas,
                            const struct holding *holding,
                            uint32_t serving)
{
    const uint32_t readers =
        holding->count > 0 ? serving & up_to_date_members(replicas, holding->bucket) : 0;
    for (size_t i = 0; i < holding->count; i++) {
        if ((readers >> holding->nodes[i] & 1) != 0) {
            return holding->nodes[i];
        }
    }
    return NODES_MAX;
}

/* The bit set `serving` has the members that are not silent, and is not empty. */
static void read_batch(struct replicas *replicas,
                       struct replicas_batch *batch,
                       struct lookup *lookups,
                       uint32_t serving)
{
    const uint64_t since = up_to_date_now(replicas);
    /* If every node has every key, the first one is nearly always the reader. */
    const size_t first = (size_t)__builtin_ctz(serving);
    const bool guesses = replicas_is_full(replicas);
    for (size_t i = 0; i < batch->count; i++) {
        lookups[i] = (struct lookup){.key = buf_bytes(&batch->reads[i].request->key),
                                     .value = &batch->reads[i].answer->value,
                                     .wants = WANTS_HOLDING | (guesses ? WANTS_VALUE : 0)};
    }
    lookups_ask(replicas, first, lookups, batch->count);
    size_t readers[REPLICAS_BATCH_MAX];
    for (size_t i = 0; i < batch->count; i++) {
        readers[i] = choose_reader(replicas, &lookups[i].holding, serving);
    }
    for (size_t place = 0; place < replicas->count; place++) {
        for (size_t i = 0; i < batch->count; i++) {
            lookups[i].wants =
                readers[i] == place && !(guesses && place == first) ? WANTS_VALUE : 0;
        }
        lookups_ask(replicas, place, lookups, batch->count);
    }
    for (size_t i = 0; i < batch->count; i++) {
        struct replicas_batched_read *read = &batch->reads[i];
        read->is_done =
            readers[i] != NODES_MAX && lookup_is_final(replicas, &lookups[i], readers[i], since);
        if (read->is_done) {
            read->answer->node = (uint32_t)readers[i];
            read->answer->outcome =
                lookups[i].found == FOUND_DONE ? REPLICAS_DONE : REPLICAS_MISSING;
        }
    }
}

void replicas_read_batch(struct replicas *replicas, struct replicas_batch *batch)
{
    Q_CHECK(batch->count <= REPLICAS_BATCH_MAX);
    uint32_t serving = 0;
    for (size_t i = 0; i < replicas->count; i++) {
        serving |= !replicas->nodes[i].is_silent && replicas_is_member(replicas, i) ? 1U << i : 0;
    }
    if (serving != 0) {
        struct lookup *lookups = heap_alloc_raw(batch->count * sizeof *lookups);
        read_batch(replicas, batch, lookups, serving);
        heap_free(lookups);
    }
}
