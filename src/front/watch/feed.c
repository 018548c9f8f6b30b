#include "front/watch/feed.h"

#include "base/check.h"
#include "base/os/heap_array.h"
#include "node/router/read/watch_changes.h"
#include "node/router/request/keyspaces.h"

#include <stdio.h>

/* ---- positions ---- */

static uint32_t cluster_digits(const struct feed *feed)
{
    const struct cluster_map *map = node_map(feed->front->node->ctx);
    return map != NULL ? (uint32_t)map->cluster_id : 0;
}

static struct feed_place *find_place(struct feed_place *places, size_t count, group_id group)
{
    for (size_t i = 0; i < count; i++) {
        if (places[i].group == group) {
            return &places[i];
        }
    }
    return NULL;
}

/* Whether a shard may have been added and removed again between two reads, by two reshards. The map
 * does not record which keyspace a removed shard belonged to, so any removed shard counts if the
 * keyspace has changed too. */
static bool may_have_missed_shard(const struct feed *feed,
                                  const struct cluster_map *map,
                                  const struct cluster_keyspace *keyspace)
{
    /* A leaderless reshard replaces every shard, which follow_map sees in `places`. */
    if (keyspace->engine != CLUSTER_ENGINE_RAFT || feed->keyspace_version == 0 ||
        keyspace->changed <= feed->keyspace_version) {
        return false;
    }
    for (group_id group = feed->next_group; group < map->next_group; group++) {
        if (cluster_map_is_gone(map, CLUSTER_GONE_SHARD, group)) {
            return true;
        }
    }
    return false;
}

/* Updates `places` to the keyspace's current shards. A new shard is read from its first entry. A
 * removed shard may have had unread changes, so it sets `has_missed`. */
static void follow_map(struct feed *feed)
{
    const struct cluster_map *map = node_map(feed->front->node->ctx);
    const struct cluster_keyspace *keyspace = node_keyspace(feed->front->node->ctx, feed->keyspace);
    if (map == NULL || keyspace == NULL) {
        return; /* The next read of a shard reports the error. */
    }
    struct feed_place *places = heap_alloc((map->shard_count + 1) * sizeof *places);
    size_t count = 0;
    size_t known = 0;
    for (size_t i = 0; i < map->shard_count; i++) {
        if (map->shards[i].keyspace != keyspace->id) {
            continue;
        }
        const group_id group = map->shards[i].group;
        const struct feed_place *place = find_place(feed->places, feed->place_count, group);
        places[count++] =
            place != NULL ? *place
                          : (struct feed_place){.group = group,
                                                .next = feed->place_count > 0 || feed->from_first};
        known += place != NULL;
    }
    feed->has_missed |= known < feed->place_count || may_have_missed_shard(feed, map, keyspace);
    feed->keyspace_version = keyspace->changed;
    feed->next_group = map->next_group;
    heap_free(feed->places);
    feed->places = places;
    feed->place_count = count;
}

static bool take_byte(struct reader *r, uint8_t byte)
{
    return reader_left(r) > 0 && *r->at == byte && read_u8(r) == byte;
}

/* Reads a decimal number from 1 to `max`. */
static bool take_number(struct reader *r, uint64_t max, uint64_t *out_number)
{
    *out_number = 0;
    for (size_t digits = 0; digits < 18 && reader_left(r) > 0 && *r->at >= '0' && *r->at <= '9';
         digits++) {
        *out_number = *out_number * 10 + (uint64_t)(read_u8(r) - '0');
    }
    return *out_number >= 1 && *out_number <= max;
}

static bool take_place(struct reader *r, struct feed_place *out_place)
{
    uint64_t group = 0;
    uint64_t next = 0;
    uint64_t node = 0;
    uint64_t epoch = 0;
    if (!take_number(r, UINT32_MAX, &group) || !take_byte(r, ':') ||
        !take_number(r, INT64_MAX, &next)) {
        return false;
    }
    if (take_byte(r, '@') && !(take_number(r, UINT32_MAX, &node) && take_byte(r, '.') &&
                               take_number(r, CHANGE_EPOCH_MAX, &epoch))) {
        return false;
    }
    *out_place = (struct feed_place){(group_id)group, next, {(node_id)node, epoch}};
    return reader_left(r) == 0 || take_byte(r, ',');
}

static bool take_map_state(struct feed *feed, struct reader *r)
{
    uint64_t next_group = 0;
    if (take_byte(r, '.') && !(take_number(r, INT64_MAX, &feed->keyspace_version) &&
                               take_byte(r, '.') && take_number(r, UINT32_MAX, &next_group))) {
        return false;
    }
    feed->next_group = (group_id)next_group;
    return take_byte(r, '/');
}

static bool take_places(struct feed *feed, struct bytes text)
{
    struct reader r = reader_of(text);
    if (!take_map_state(feed, &r)) {
        return false;
    }
    size_t capacity = 0;
    while (reader_left(&r) > 0) {
        struct feed_place place;
        if (!take_place(&r, &place) || feed->place_count == SHARDS_MAX) {
            return false;
        }
        ARRAY_RESERVE(feed->places, feed->place_count, capacity, 16);
        feed->places[feed->place_count++] = place;
    }
    return feed->place_count > 0;
}

bool feed_init(struct feed *feed, struct bytes prefix, struct bytes position)
{
    list_init(&feed->link);
    list_init(&feed->poll_link);
    if (position.size > 0) {
        char cluster[16];
        const size_t size = (size_t)snprintf(cluster, sizeof cluster, "%08x", cluster_digits(feed));
        const bool is_ours = position.size > size && memcmp(position.data, cluster, size) == 0;
        if (!is_ours || !take_places(feed, bytes_of(position.data + size, position.size - size))) {
            heap_free(feed->places);
            feed->places = NULL;
            return false;
        }
    }
    buf_append(&feed->prefix, prefix);
    return true;
}

void feed_print_position(const struct feed *feed, struct buf *out)
{
    buf_append_format(out, "%08x", cluster_digits(feed));
    if (feed->keyspace_version > 0) {
        buf_append_format(out, ".%llu.%u", (unsigned long long)feed->keyspace_version,
                          feed->next_group);
    }
    buf_append_text(out, "/");
    for (size_t i = 0; i < feed->place_count; i++) {
        buf_append_format(out, "%s%u:%llu", i > 0 ? "," : "", feed->places[i].group,
                          (unsigned long long)feed->places[i].next);
        const struct change_source source = feed->places[i].source;
        if (source.node != NODE_NONE) {
            buf_append_format(out, "@%u.%llu", source.node, (unsigned long long)source.epoch);
        }
    }
}

void feed_deinit(struct feed *feed)
{
    if (feed->state == FEED_ASKING) {
        router_cancel(feed->front->node->router, &feed->request);
    }
    list_remove(&feed->link);
    list_remove(&feed->poll_link);
    feed->state = FEED_IDLE;
    buf_deinit(&feed->found);
    buf_deinit(&feed->prefix);
    buf_deinit(&feed->answer);
    heap_free(feed->places);
    feed->places = NULL;
}

/* ---- asking ---- */

static void finish_feed(struct feed *feed, struct bytes error)
{
    feed->state = FEED_IDLE;
    feed->is_stepping = false;
    feed->done(feed, error);
}

/* Returns true after ending the feed, because its keyspace is being restored. */
static bool ends_for_restore(struct feed *feed)
{
    static const char PREFIX[] = "LOADING ";
    const struct node_context *ctx = feed->front->node->ctx;
    char error[sizeof PREFIX + RESTORE_MARK_TEXT_SIZE];
    if (feed->outlasts_restore ||
        !restore_mark_explain(node_map(ctx), node_keyspace(ctx, feed->keyspace),
                              error + sizeof PREFIX - 1)) {
        return false;
    }
    memcpy(error, PREFIX, sizeof PREFIX - 1);
    finish_feed(feed, bytes_of_text(error));
    return true;
}

/* Whether a reshard has removed the current shard since follow_map. */
static bool is_shard_removed(const struct feed *feed)
{
    const struct node_context *ctx = feed->front->node->ctx;
    return node_keyspace(ctx, feed->keyspace) != NULL &&
           cluster_map_shard(node_map(ctx), feed->places[feed->at].group) == NULL;
}

/* Handles a shard's answer. Returns false if it ended the feed. */
static bool take_answer(struct feed *feed)
{
    struct change_page page;
    struct bytes error;
    if (!change_page_read(buf_bytes(&feed->answer), &page, &error)) {
        if (is_shard_removed(feed)) {
            feed->asks_leader = false;
            feed->at = 0;
            follow_map(feed);
            return true;
        }
        if (!feed->asks_leader && !feed->is_confirming) {
            feed->asks_leader = true; /* Retry once, at the leader. */
            return true;
        }
        finish_feed(feed, error);
        return false;
    }
    feed->asks_leader = false;
    struct feed_place *place = &feed->places[feed->at];
    const bool takes_any_source =
        place->next == 0 || (feed->from_first && place->source.node == NODE_NONE);
    if (!takes_any_source && !change_source_is_same(place->source, page.source)) {
        feed->has_missed = true;
    } else if (place->next != 0 && place->next < page.first) {
        feed->has_missed = true;
        page.next = page.first;
    }
    place->next = page.next;
    place->source = page.source;
    feed->found_count += page.count;
    buf_append(&feed->found, page.events);
    feed->at++;
    return true;
}

static void on_answer(struct node_request *request, struct bytes reply);

/* Whether to read at the leader. One reason is that a replica that does not hear from its leader
 * lacks the entries that woke the feed. */
static bool needs_leader(const struct feed *feed, const struct feed_place *place)
{
    return feed->is_linearizable || feed->asks_leader || feed->is_confirming ||
           (node_shard_contact(feed->front->node->router, place->group) == SHARD_UNCERTAIN &&
            feed_hub_is_ahead(feed, place));
}

static void submit_read(struct feed *feed)
{
    const struct feed_place *place = &feed->places[feed->at];
    uint8_t source[CHANGE_SOURCE_SIZE];
    const struct bytes args[] = {buf_bytes(&feed->prefix),
                                 change_source_encode(place->source, source)};
    feed->request = (struct node_request){
        .request = {.op = OP_CHANGES,
                    .flags = feed->wants_events ? CHANGES_AS_EVENTS : 0,
                    .level = needs_leader(feed, place) ? LEVEL_LINEARIZABLE
                             : feed->token != NULL     ? LEVEL_CAUSAL
                                                       : LEVEL_LOCAL,
                    .keyspace = feed->keyspace,
                    .a = (int64_t)place->next,
                    .b = (int64_t)(feed->count_max - feed->found_count),
                    .args = args,
                    .arg_count = 2},
        .only_group = place->group,
        .token = feed->token,
        .done = on_answer,
        .owner = feed,
    };
    buf_clear(&feed->answer);
    feed->is_answered = false;
    feed->state = FEED_ASKING;
    router_submit(feed->front->node->router, &feed->request);
}

/* Whether the current shard can be skipped because the hub knows that it has nothing new, as is
 * true of most shards. A feed with a token skips nothing at first, because the hub may not have
 * heard of the client's own writes yet. */
static bool may_pass_over(const struct feed *feed)
{
    return (feed->token == NULL || feed->woken > 0) && !feed->asks_leader &&
           !feed->is_linearizable && feed_hub_has_nothing(feed, &feed->places[feed->at]);
}

static bool is_time_up(const struct feed *feed)
{
    return feed->wait_ms == 0 || front_now_ms(feed->front) >= feed->until_ms;
}

/* Whether the current shard's leader must be asked, because this node may be unaware of changes. A
 * feed that goes on waiting leaves that to the hub. */
static bool needs_confirming(const struct feed *feed)
{
    const struct feed_place *place = &feed->places[feed->at];
    if (node_shard_contact(feed->front->node->router, place->group) == SHARD_IN_CONTACT) {
        return false;
    }
    return is_time_up(feed) || feed_hub_has_lost(feed, place);
}

/* Asks the shards one after another, as long as they answer immediately. Returns true when all have
 * answered. */
static bool ask_shards(struct feed *feed)
{
    while (feed->at < feed->place_count && feed->found_count < feed->count_max) {
        if (feed->is_confirming ? !needs_confirming(feed) : may_pass_over(feed)) {
            feed->at++;
            continue;
        }
        if (feed->is_confirming &&
            node_shard_contact(feed->front->node->router, feed->places[feed->at].group) ==
                SHARD_CUT_OFF) {
            finish_feed(feed, bytes_of_text("NOREPLICAS this node reaches too few replicas to tell "
                                            "whether anything has changed; ask another node"));
            return false;
        }
        submit_read(feed);
        if (!feed->is_answered) {
            feed->is_stepping = false;
            return false;
        }
        if (!take_answer(feed)) {
            return false;
        }
    }
    return true;
}

static bool has_news(const struct feed *feed)
{
    return feed->found_count > 0 || feed->has_missed;
}

static void advance_feed(struct feed *feed)
{
    feed->is_stepping = true;
    if (!ask_shards(feed)) {
        return;
    }
    /* Keyspace notifications need no confirmation: they do not promise that nothing happened
     * between two of them. */
    if (!has_news(feed) && !feed->is_confirming && !feed->wants_events && !feed->is_linearizable) {
        feed->is_confirming = true;
        feed->at = 0;
        if (!ask_shards(feed)) {
            return;
        }
    }
    feed->is_stepping = false;
    feed->is_confirming = false;
    if (ends_for_restore(feed)) {
        return;
    }
    if (has_news(feed) || is_time_up(feed)) {
        finish_feed(feed, (struct bytes){0});
        return;
    }
    feed->state = FEED_WAITING;
    feed_hub_wait(feed);
}

static void on_answer(struct node_request *request, struct bytes reply)
{
    struct feed *feed = request->owner;
    buf_append(&feed->answer, reply);
    feed->is_answered = true;
    feed->state = FEED_IDLE;
    if (!feed->is_stepping && take_answer(feed)) {
        advance_feed(feed);
    }
}

void feed_woken(struct feed *feed, struct bytes error)
{
    Q_CHECK(feed->state == FEED_WAITING);
    if (error.size > 0) {
        finish_feed(feed, error);
        return;
    }
    feed->at = 0;
    follow_map(feed);
    advance_feed(feed);
}

void feed_set_prefix(struct feed *feed, struct bytes prefix)
{
    const bool is_wider = !bytes_has_prefix(prefix, buf_bytes(&feed->prefix));
    buf_clear(&feed->prefix);
    buf_append(&feed->prefix, prefix);
    if (is_wider && feed->state == FEED_ASKING && !feed->is_stepping) {
        /* The read under way would pass over changes to the added keys. */
        router_cancel(feed->front->node->router, &feed->request);
        feed->state = FEED_IDLE;
        advance_feed(feed);
    }
}

void feed_stop_waiting(struct feed *feed)
{
    feed->wait_ms = 0;
    if (feed->state == FEED_WAITING) {
        list_remove(&feed->link);
        finish_feed(feed, (struct bytes){0});
    }
}

void feed_start(struct feed *feed)
{
    Q_CHECK(feed->state == FEED_IDLE);
    buf_clear(&feed->found);
    feed->found_count = 0;
    feed->has_missed = false;
    feed->asks_leader = false;
    feed->is_confirming = false;
    feed->woken = 0;
    feed->at = 0;
    feed->until_ms = front_now_ms(feed->front) + feed->wait_ms;
    follow_map(feed);
    if (feed->place_count == 0) {
        finish_feed(feed, bytes_of_text("ERR the keyspace was dropped, or is not known here yet"));
        return;
    }
    advance_feed(feed);
}
