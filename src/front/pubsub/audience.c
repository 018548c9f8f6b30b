#include "front/pubsub/audience.h"

#include "base/hash.h"
#include "base/os/heap.h"
#include "base/text/glob.h"
#include "db/reply.h"
#include "front/peer_hash.h"
#include "front/resp/session.h"
#include "node/links/broadcast.h"
#include "node/links/peers.h"

/* One node's subscriber count for one topic. */
struct share {
    struct hash_entry entry;
    struct list link; /* In audience.shares[kind]. */
    const struct source *source;
    uint32_t count;
    enum topic_kind kind;
    size_t size;
    uint8_t name[];
};

struct source {
    struct list link;
    node_id id;
    uint64_t incarnation;
    uint64_t sequence;
};

struct audience {
    struct list sources;                  /* Owned. */
    struct list shares[TOPIC_KIND_COUNT]; /* Owned. */
    struct hash_table table;
    uint64_t seed; /* Secret hash seed, since clients choose the names. */
    struct broadcast broadcast;
    struct buf changes;
    uint64_t sequence;   /* Sequence number of the next announcement. */
    uint64_t peers_hash; /* Hash of the connected peers at the last full announcement. */
    uint64_t peers_checked_ms;
    bool sends_all;
    bool has_announced;
    bool is_in_flight;
};

/* ---- the local copy of all nodes' counts ---- */

static struct share *share_at(struct list *link)
{
    return LIST_ITEM(link, struct share, link);
}

static struct bytes name_of(const struct share *share)
{
    return bytes_of(share->name, share->size);
}

/* Returns the next share with that kind and name after `after`, or the first if that is NULL. */
static struct share *next_share(const struct audience *audience,
                                enum topic_kind kind,
                                struct bytes name,
                                const struct share *after)
{
    struct hash_entry *at =
        after != NULL ? after->entry.next
                      : hash_table_chain(&audience->table, hash_bytes_seeded(name, audience->seed));
    for (; at != NULL; at = at->next) {
        struct share *share = LIST_ITEM(at, struct share, entry);
        if (share->kind == kind && bytes_equal(name_of(share), name)) {
            return share;
        }
    }
    return NULL;
}

static void remove_share(struct audience *audience, struct share *share)
{
    hash_table_remove(&audience->table, &share->entry);
    list_remove(&share->link);
    heap_free(share);
}

/* Removes the shares of one node, or of all nodes if `source` is NULL. */
static void remove_shares(struct audience *audience, const struct source *source)
{
    for (size_t kind = 0; kind < TOPIC_KIND_COUNT; kind++) {
        const struct list *end = &audience->shares[kind];
        for (struct list *at = end->next, *next = at->next; at != end; at = next, next = at->next) {
            if (source == NULL || share_at(at)->source == source) {
                remove_share(audience, share_at(at));
            }
        }
    }
}

static void put_share(struct audience *audience,
                      const struct source *source,
                      enum topic_kind kind,
                      struct bytes name,
                      uint32_t count)
{
    struct share *share = next_share(audience, kind, name, NULL);
    while (share != NULL && share->source != source) {
        share = next_share(audience, kind, name, share);
    }
    if (share != NULL) {
        remove_share(audience, share);
    }
    if (count == 0) {
        return;
    }
    share = heap_alloc(sizeof *share + name.size);
    *share = (struct share){.source = source, .count = count, .kind = kind, .size = name.size};
    memcpy(share->name, name.data, name.size);
    list_append(&audience->shares[kind], &share->link);
    hash_table_add(&audience->table, &share->entry, hash_bytes_seeded(name, audience->seed));
}

static struct source *need_source(struct audience *audience, node_id id)
{
    for (struct list *at = audience->sources.next; at != &audience->sources; at = at->next) {
        if (LIST_ITEM(at, struct source, link)->id == id) {
            return LIST_ITEM(at, struct source, link);
        }
    }
    struct source *source = heap_alloc(sizeof *source);
    source->id = id;
    list_append(&audience->sources, &source->link);
    return source;
}

void audience_receive(struct front *front, struct bytes message, struct buf *answer)
{
    struct audience *audience = front->audience;
    struct reader r = reader_of(message);
    (void)read_u8(&r);
    const node_id id = read_u32(&r);
    const uint64_t sequence = read_u64(&r);
    const struct peer *peer = links_peer(front->node->links, id);
    if (r.failed || audience == NULL || (peer == NULL && id != node_self(front->node->ctx))) {
        return;
    }
    struct source *source = need_source(audience, id);
    const uint64_t incarnation = peer != NULL ? peer->incarnation : 0;
    if (sequence == 0) {
        remove_shares(audience, source);
    } else if (sequence != source->sequence + 1 || incarnation != source->incarnation) {
        buf_append_uint(answer, 1, 1);
        return;
    }
    source->sequence = sequence;
    source->incarnation = incarnation;
    while (reader_left(&r) > 0 && !r.failed) {
        const uint8_t kind = read_u8(&r);
        const uint32_t count = read_u32(&r);
        const struct bytes name = read_sized(&r);
        if (!r.failed && kind < TOPIC_KIND_COUNT) {
            put_share(audience, source, (enum topic_kind)kind, name, count);
        }
    }
}

/* ---- announcing ---- */

void audience_note(struct front *front, enum topic_kind kind, struct bytes name, size_t count)
{
    struct audience *audience = front->audience;
    if (audience == NULL) {
        return;
    }
    if (buf_size(&audience->changes) + name.size > AUDIENCE_SIZE_MAX) {
        audience->sends_all = true;
        return;
    }
    buf_append_uint(&audience->changes, kind, 1);
    buf_append_uint(&audience->changes, count, 4);
    buf_append_sized(&audience->changes, name);
}

static void on_answer(struct broadcast *broadcast, struct bytes answer)
{
    LIST_ITEM(broadcast, struct audience, broadcast)->sends_all |= answer.size > 0;
}

static void on_done(struct broadcast *broadcast)
{
    LIST_ITEM(broadcast, struct audience, broadcast)->is_in_flight = false;
}

static struct audience *audience_new(const struct front *front)
{
    struct audience *audience = heap_alloc(sizeof *audience);
    list_init(&audience->sources);
    for (size_t kind = 0; kind < TOPIC_KIND_COUNT; kind++) {
        list_init(&audience->shares[kind]);
    }
    audience->seed = hash_bytes_seeded(bytes_of_text(front->run_id), front->started_at_ms);
    return audience;
}

bool audience_has_work(const struct front *front)
{
    const struct audience *audience = front->audience;
    return audience != NULL && !audience->is_in_flight &&
           (audience->sends_all || buf_size(&audience->changes) > 0);
}

void audience_turn(struct front *front, uint64_t now_ms)
{
    if (front->audience == NULL && node_map(front->node->ctx) != NULL) {
        front->audience = audience_new(front);
    }
    struct audience *audience = front->audience;
    if (audience == NULL) {
        return;
    }
    const bool checks_peers = (audience->has_announced || front->channels != NULL) &&
                              now_ms != audience->peers_checked_ms;
    if (!checks_peers && !audience_has_work(front)) {
        return;
    }
    audience->peers_checked_ms = now_ms;
    /* A peer that has started or reconnected needs all topics. */
    const uint64_t peers_hash = front_hash_peers(front);
    audience->sends_all |= peers_hash != audience->peers_hash;
    audience->peers_hash = peers_hash;
    if (!audience_has_work(front)) {
        return;
    }
    if (audience->sends_all) {
        buf_clear(&audience->changes);
        channels_note_all(front);
        audience->sends_all = false;
        audience->sequence = 0;
    }
    struct buf message = {0};
    buf_append_uint(&message, AUDIENCE_TAG, 1);
    buf_append_uint(&message, node_self(front->node->ctx), 4);
    buf_append_uint(&message, audience->sequence++, 8);
    buf_append(&message, buf_bytes(&audience->changes));
    buf_deinit(&audience->changes);
    audience->broadcast =
        (struct broadcast){.answered = on_answer, .done = on_done, .is_advisory = true};
    audience->is_in_flight = true;
    audience->has_announced = true;
    links_broadcast(front->node->links, &audience->broadcast, buf_bytes(&message));
    buf_deinit(&message);
}

void audience_stop(struct front *front)
{
    struct audience *audience = front->audience;
    if (audience == NULL) {
        return;
    }
    if (audience->is_in_flight) {
        links_broadcast_cancel(front->node->links, &audience->broadcast);
    }
    remove_shares(audience, NULL);
    const struct list *end = &audience->sources;
    for (struct list *at = end->next, *next = at->next; at != end; at = next, next = at->next) {
        heap_free(LIST_ITEM(at, struct source, link));
    }
    buf_deinit(&audience->changes);
    heap_free(audience);
    front->audience = NULL;
}

/* ---- answers ---- */

/* The subscribers of a node that is disconnected or has restarted do not count. */
static uint32_t live_count(const struct front *front, const struct share *share)
{
    const struct peer *peer = links_peer(front->node->links, share->source->id);
    const bool is_live = peer != NULL
                             ? peer->connected && peer->incarnation == share->source->incarnation
                             : share->source->id == node_self(front->node->ctx);
    return is_live ? share->count : 0;
}

static int64_t subscribers_of(const struct front *front, enum topic_kind kind, struct bytes name)
{
    int64_t count = 0;
    for (const struct share *share = next_share(front->audience, kind, name, NULL); share != NULL;
         share = next_share(front->audience, kind, name, share)) {
        count += live_count(front, share);
    }
    return count;
}

static int64_t receivers_of(const struct front *front, struct bytes channel)
{
    int64_t count = subscribers_of(front, TOPIC_CHANNEL, channel);
    const struct list *end = &front->audience->shares[TOPIC_PATTERN];
    for (struct list *at = end->next; at != end; at = at->next) {
        count += glob_matches(name_of(share_at(at)), channel, GLOB_EXACT)
                     ? live_count(front, share_at(at))
                     : 0;
    }
    return count;
}

/* Appends each name once, though several nodes may have it. Returns how many there are. */
static size_t list_names(const struct front *front,
                         enum topic_kind kind,
                         struct bytes pattern,
                         struct buf *names)
{
    size_t count = 0;
    const struct list *end = &front->audience->shares[kind];
    for (struct list *at = end->next; at != end; at = at->next) {
        const struct bytes name = name_of(share_at(at));
        const struct share *first = next_share(front->audience, kind, name, NULL);
        if (first == share_at(at) && subscribers_of(front, kind, name) > 0 &&
            glob_matches(pattern, name, GLOB_EXACT)) {
            reply_bulk(names, name);
            count++;
        }
    }
    return count;
}

void audience_answer(const struct front *front, struct bytes question, struct buf *reply)
{
    struct reader r = reader_of(question);
    (void)read_u8(&r);
    const uint16_t id = read_u16(&r);
    const uint32_t count = read_u32(&r);
    const bool is_sharded =
        id == CMD_SPUBLISH || id == CMD_PUBSUB_SHARDNUMSUB || id == CMD_PUBSUB_SHARDCHANNELS;
    const enum topic_kind kind = is_sharded ? TOPIC_SHARD_CHANNEL : TOPIC_CHANNEL;
    struct buf names = {0};
    if (front->audience == NULL || r.failed) {
        return;
    }
    if (id == CMD_PUBLISH) {
        reply_integer(reply, receivers_of(front, read_sized(&r)));
    } else if (id == CMD_SPUBLISH) {
        reply_integer(reply, subscribers_of(front, kind, read_sized(&r)));
    } else if (id == CMD_PUBSUB_NUMPAT) {
        reply_integer(reply, (int64_t)list_names(front, TOPIC_PATTERN, bytes_of_text("*"), &names));
    } else if (id == CMD_PUBSUB_CHANNELS || id == CMD_PUBSUB_SHARDCHANNELS) {
        reply_array(reply, list_names(front, kind, count > 0 ? read_sized(&r) : bytes_of_text("*"),
                                      &names));
        buf_append(reply, buf_bytes(&names));
    } else {
        reply_array(reply, 2 * (size_t)count);
        for (uint32_t i = 0; i < count && !r.failed; i++) {
            const struct bytes name = read_sized(&r);
            reply_bulk(reply, name);
            reply_integer(reply, subscribers_of(front, kind, name));
        }
    }
    buf_deinit(&names);
}
