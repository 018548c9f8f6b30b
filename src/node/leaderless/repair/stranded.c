/* Sends stranded writes (stranded.h) to the peers that may lack them, in batches. A peer must
 * confirm a batch before it is sent the next one of any shard, so its link and its disk set the
 * pace. */
#include "node/leaderless/repair/stranded.h"

#include "base/err.h"
#include "base/mark.h"
#include "db/machine/versions.h"
#include "node/context/context.h"
#include "node/leaderless/private.h"
#include "node/leaderless/repair/state_page.h"
#include "node/leaderless/repair/stranded_list.h"
#include "node/links/peers.h"
#include "node/links/resend.h"

#define BATCH_KEYS_MAX 256
#define BATCH_SIZE     ((size_t)64 * 1024)
/* Limits on what one event loop turn may read to fill a batch. */
#define READ_KEYS_MAX 1024
#define READ_SIZE_MAX ((size_t)1 << 20)
/* Interval between turns while there is something to send, and while there is not. */
#define SEND_EVERY_MS  5
#define WATCH_EVERY_MS 200
#define RESEND_MS      200

/* The delivery of one list of stranded keys to one peer. */
struct delivery {
    struct stranded_list *list;
    struct stranded_peer *peer;
    /* Counters for the batch that is being filled. */
    size_t size;
    size_t read_count;
    size_t read_size;
};

/* ---- filling a batch ---- */

/* Returns the timestamp of the record's write that the peer may lack; 0 = there is none. */
static hlc_time missing_time(const struct delivery *delivery,
                             const struct leaderless_record *record)
{
    const hlc_time time = stranded_time_in(record, delivery->list->origin);
    return time > stranded_peer_covered(delivery->list, delivery->peer) ? time : 0;
}

/* A stored_visit_fn: adds the key if the peer needs it. False when the batch has to end. */
static bool add_to_batch(void *context, const struct leaderless_record *record)
{
    struct delivery *delivery = context;
    struct stranded_peer *peer = delivery->peer;
    const size_t size = record->key.size + record->value.size;
    if (missing_time(delivery, record) != 0) {
        buf_append_sized(&peer->keys, record->key);
        buf_append_uint(&peer->pending, 1, 1);
        peer->pending_count++;
        delivery->size += size;
    }
    delivery->read_count++;
    delivery->read_size += size;
    return peer->pending_count < BATCH_KEYS_MAX && delivery->size < BATCH_SIZE &&
           delivery->read_count < READ_KEYS_MAX && delivery->read_size < READ_SIZE_MAX;
}

static int fill_from_list(struct delivery *delivery, struct reader *items)
{
    const struct stranded_list *list = delivery->list;
    struct stranded_peer *peer = delivery->peer;
    bool has_room = true;
    while (has_room && reader_left(items) > 0) {
        const struct stranded_item item = stranded_item_read(items);
        if (item.source == peer->node || item.time <= stranded_peer_covered(list, peer)) {
            continue;
        }
        struct stored_version stored;
        const int err = stored_read(&list->replica->machine, item.key, &stored);
        if (err != Q_OK) {
            return err;
        }
        has_room = add_to_batch(delivery, &stored.record);
        stored_release(&list->replica->machine, &stored);
    }
    peer->offset = list->offset + buf_size(&list->items) - reader_left(items);
    return Q_OK;
}

static int fill_from_scan(struct delivery *delivery)
{
    struct leaderless_replica *replica = delivery->list->replica;
    struct stranded_peer *peer = delivery->peer;
    const size_t keys_max = replica->shards->page_keys_max;
    uint64_t place = peer->scan_place;
    const int err = stored_walk(replica->ctx->engine, replica->group, &place,
                                keys_max > 0 ? keys_max : SIZE_MAX, add_to_batch, delivery);
    if (err != Q_OK) {
        return err;
    }
    Q_MARK(STRANDED_SCANNED);
    replica->shards->stranded.scanned_count += delivery->read_count;
    peer->scan_place = place;
    peer->has_scanned = place == 0;
    return Q_OK;
}

static int fill_batch(struct delivery *delivery)
{
    struct leaderless_shards *shards = delivery->list->replica->shards;
    struct stranded_peer *peer = delivery->peer;
    struct reader items = stranded_list_read(delivery->list, peer->offset);
    peer->batch_offset = peer->offset;
    const int err =
        reader_left(&items) > 0 ? fill_from_list(delivery, &items) : fill_from_scan(delivery);
    peer->first_request = STRANDED_REQUEST_FLAG |
                          (leaderless_request_base(shards, 62) + shards->stranded.request_count);
    shards->stranded.request_count += peer->pending_count;
    return err;
}

/* ---- sending a batch ---- */

static void confirm_key(struct stranded_peer *peer, size_t index)
{
    peer->pending_count -= peer->pending.data[index];
    peer->pending.data[index] = 0;
}

static void end_batch(const struct leaderless_shards *shards, struct stranded_peer *peer)
{
    struct peer *link = links_peer(shards->links, peer->node);
    if (link != NULL && link->leaderless->stranded_sent_ms == peer->sent_at_ms) {
        link->leaderless->stranded_sent_ms = 0;
    }
    buf_deinit(&peer->keys);
    buf_deinit(&peer->pending);
}

static void send_record(const struct delivery *delivery,
                        size_t index,
                        const struct leaderless_record *record)
{
    const struct leaderless_replica *replica = delivery->list->replica;
    const hlc_time time = missing_time(delivery, record);
    if (time == 0) {
        confirm_key(delivery->peer, index); /* Overwritten, or covered by now. */
        return;
    }
    struct state_page page = {.shards = replica->shards};
    (void)state_page_add(&page, record); /* The page only encodes this record. */
    struct reader encoded = reader_of(buf_bytes(&page.records));
    const struct leaderless_message message = {
        .kind = LEADERLESS_MSG_CONFIRM,
        .map_version = replica->ctx->view.map->version,
        .request = delivery->peer->first_request + index,
        .dot = {.hlc = time, .origin = delivery->list->origin},
        .key = record->key,
        .record = read_sized(&encoded),
    };
    Q_MARK(STRANDED_SENT);
    replica->shards->stranded.sent_count++;
    /* A message that cannot be sent is repeated like a lost one. */
    (void)leaderless_send(replica->shards, delivery->peer->node, replica->group, &message, 0);
    buf_deinit(&page.records);
}

/* Sends the current version of each key that is not confirmed. */
static int send_batch(const struct delivery *delivery)
{
    struct machine *machine = &delivery->list->replica->machine;
    const struct stranded_peer *peer = delivery->peer;
    struct reader keys = reader_of(buf_bytes(&peer->keys));
    for (size_t i = 0; i < buf_size(&peer->pending); i++) {
        const struct bytes key = read_sized(&keys);
        if (peer->pending.data[i] == 0) {
            continue;
        }
        struct stored_version stored;
        const int err = stored_read(machine, key, &stored);
        if (err != Q_OK) {
            return err;
        }
        uint8_t deps[DEPS_SIZE_MAX];
        if (leaderless_trim_deps(delivery->list->replica->shards, &stored.record, deps)) {
            send_record(delivery, i, &stored.record);
        }
        stored_release(machine, &stored);
    }
    return Q_OK;
}

static void deliver_writes(struct leaderless_shards *shards, struct delivery *delivery)
{
    struct stranded_peer *peer = delivery->peer;
    int err = peer->pending_count == 0 ? fill_batch(delivery) : Q_OK;
    err = err == Q_OK ? send_batch(delivery) : err;
    node_check_read(shards->ctx, err);
    peer->sent_at_ms = shards->ctx->now_ms;
    links_peer(shards->links, peer->node)->leaderless->stranded_sent_ms = peer->sent_at_ms;
    if (peer->pending_count == 0) {
        end_batch(shards, peer);
    }
}

bool stranded_confirmed(struct leaderless_replica *replica, node_id from, uint64_t request)
{
    if (!stranded_owns_request(request)) {
        return false;
    }
    for (struct list *link = replica->stranded.next; link != &replica->stranded;
         link = link->next) {
        struct stranded_peer *peer =
            stranded_list_peer(LIST_ITEM(link, struct stranded_list, link), from);
        if (peer == NULL || request - peer->first_request >= buf_size(&peer->pending)) {
            continue;
        }
        confirm_key(peer, request - peer->first_request);
        if (peer->pending_count == 0) {
            end_batch(replica->shards, peer);
        }
    }
    return true;
}

/* ---- turns ---- */

/* False while an unconfirmed batch, of this list or another, may still be on the link. */
static bool may_send(struct leaderless_shards *shards,
                     const struct stranded_peer *peer,
                     uint64_t link_sent_ms)
{
    const uint64_t own_ms = peer->pending_count > 0 ? peer->sent_at_ms : 0;
    const uint64_t sent_ms = link_sent_ms > own_ms ? link_sent_ms : own_ms;
    return sent_ms == 0 || (shards->ctx->now_ms >= sent_ms + RESEND_MS &&
                            resend_admit(shards->links, peer->node, sent_ms, BATCH_SIZE));
}

/* Updates *next to the delivery that is ready and has waited longest. */
static void choose_delivery(struct stranded_list *list, struct delivery *next)
{
    struct leaderless_shards *shards = list->replica->shards;
    for (size_t i = 0; i < list->peer_count; i++) {
        struct stranded_peer *peer = &list->peers[i];
        const struct peer *link = links_peer(shards->links, peer->node);
        if (link == NULL || !link->connected || !peer_is_live(shards->links, peer->node) ||
            stranded_peer_is_done(list, peer)) {
            continue;
        }
        shards->stranded.is_sending = true;
        if ((next->peer == NULL || peer->sent_at_ms < next->peer->sent_at_ms) &&
            may_send(shards, peer, link->leaderless->stranded_sent_ms)) {
            *next = (struct delivery){.list = list, .peer = peer};
        }
    }
}

void stranded_turn(struct leaderless_shards *shards)
{
    struct stranded *stranded = &shards->stranded;
    if (stranded->list_count == 0 || shards->ctx->now_ms < stranded->turn_at_ms) {
        return;
    }
    struct delivery next = {0};
    stranded->is_sending = false;
    for (struct list *each = shards->all.next; each != &shards->all; each = each->next) {
        struct leaderless_replica *replica = LIST_ITEM(each, struct leaderless_replica, link);
        for (struct list *link = replica->stranded.next; link != &replica->stranded;) {
            struct stranded_list *list = LIST_ITEM(link, struct stranded_list, link);
            link = link->next;
            /* A shard that is sealed for a reshard must not change while the new shards read it. */
            if (stranded_list_update(list) && list->is_stalled && replica->life.sealed == 0) {
                choose_delivery(list, &next);
            }
        }
    }
    if (next.peer != NULL) {
        deliver_writes(shards, &next);
    }
    stranded->turn_at_ms =
        shards->ctx->now_ms + (stranded->is_sending ? SEND_EVERY_MS : WATCH_EVERY_MS);
}

uint64_t stranded_deadline(const struct leaderless_shards *shards)
{
    /* Watching the lists needs no timer, because a node with replicas wakes up to send
     * keepalives. */
    const struct stranded *stranded = &shards->stranded;
    return stranded->list_count > 0 && stranded->is_sending ? stranded->turn_at_ms : UINT64_MAX;
}
