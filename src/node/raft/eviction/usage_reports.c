#include "node/raft/eviction/usage_reports.h"

#include "base/min_max.h"
#include "base/os/heap.h"
#include "node/context/context.h"
#include "node/links/peers.h"
#include "node/raft/eviction/usage.h"
#include "node/raft/eviction/write_gate.h"
#include "node/raft/private.h"

/* The intervals of reports: for urgent changes, for other changes, and for all shards. The first
 * grows by a millisecond for each PEERS_PER_MS peers. */
#define URGENT_MS    2
#define PEERS_PER_MS 8
#define CHANGES_MS   100
#define ALL_MS       1000
/* The changes that all nodes have yet to report stay below 1/UNREPORTED_PART of the quota. */
#define UNREPORTED_PART 100
/* A node that has not reported for this long is assumed to lead no shard. */
#define REPORT_VALID_MS ((uint64_t)3 * ALL_MS)

static void count_leaders(struct keyspace_usage *keyspace, uint64_t now_ms)
{
    keyspace->leader_count = 1;
    for (size_t i = 0; i < keyspace->peer_count; i++) {
        const struct peer_usage *peer = &keyspace->peers[i];
        keyspace->leader_count += peer->usage.leads && now_ms < peer->heard_at_ms + REPORT_VALID_MS;
    }
}

/* ---- sending ---- */

static bool has_news(const struct keyspace_usage *keyspace, const struct node_usage *now)
{
    const struct node_usage *before = &keyspace->reported;
    return (keyspace->has_unreported && now->leads) || now->leads != before->leads ||
           now->rank > 0 || before->rank > 0 ||
           memcmp(&now->counts, &before->counts, sizeof now->counts) != 0;
}

/* Whether other nodes would evict, or admit writes, differently if they knew. */
static bool is_urgent(const struct keyspace_usage *keyspace, const struct node_usage *now)
{
    const uint64_t before = keyspace->reported.led_bytes;
    const uint64_t change = max_u64(now->led_bytes, before) - min_u64(now->led_bytes, before);
    const bool is_tight = usage_is_over_quota(keyspace) || keyspace->reported_over_quota;
    return change > keyspace->quota / UNREPORTED_PART / keyspace->leader_count ||
           (is_tight && (keyspace->has_unreported || now->rank != keyspace->reported.rank));
}

static uint64_t next_report_ms(const struct groups *groups,
                               const struct keyspace_usage *keyspace,
                               const struct node_usage *now)
{
    const uint64_t all_ms =
        keyspace->shard_count > 0 ? keyspace->reported_all_at_ms + ALL_MS : UINT64_MAX;
    const uint64_t crowd_ms = links_peer_count(groups->links) / PEERS_PER_MS;
    if (keyspace->owes_room) {
        return keyspace->reported_at_ms + crowd_ms;
    }
    if (!has_news(keyspace, now)) {
        return all_ms;
    }
    const uint64_t urgent_ms = URGENT_MS + crowd_ms;
    return min_u64(all_ms,
                   keyspace->reported_at_ms + (is_urgent(keyspace, now) ? urgent_ms : CHANGES_MS));
}

static void append_rows(struct keyspace_usage *keyspace,
                        bool is_all,
                        bool has_room,
                        struct buf *out)
{
    for (size_t i = 0; i < keyspace->led_count; i++) {
        struct shard_usage *shard = keyspace->shards[i];
        const struct usage_row row = {.size = shard->size,
                                      .has_room = has_room && shard->lead.has_sent_back};
        if (is_all || shard->is_unreported || row.has_room) {
            usage_row_write(out, &row);
        }
        shard->is_unreported = false;
        shard->lead.has_sent_back &= !has_room;
    }
}

/* A node that cannot hear a shard's leader learns the size from its followers. */
static void append_followed(const struct groups *groups,
                            const struct keyspace_usage *keyspace,
                            struct buf *out)
{
    for (size_t i = keyspace->led_count; i < keyspace->shard_count; i++) {
        const struct shard_size *size = &keyspace->shards[i]->size;
        if (groups_replica(groups, size->group) != NULL) {
            usage_row_write(out, &(struct usage_row){.size = *size, .is_from_follower = true});
        }
    }
}

static void send_report(struct groups *groups,
                        struct keyspace_usage *keyspace,
                        const struct node_usage *now)
{
    const bool has_room = keyspace->owes_room;
    const uint64_t now_ms = groups->ctx->now_ms;
    const bool is_all = now_ms >= keyspace->reported_all_at_ms + ALL_MS;
    struct buf *body = &groups->ctx->scratch;
    buf_clear(body);
    usage_head_write(body, keyspace->id, now);
    append_rows(keyspace, is_all, has_room, body);
    if (is_all) {
        append_followed(groups, keyspace, body);
    }
    /* A report that resumes writes must not overtake the replies that sent them back. */
    const enum channel channel = has_room ? CHANNEL_DATA : CHANNEL_CONTROL;
    for (size_t i = 0; i < links_peer_count(groups->links); i++) {
        const node_id to = links_peer_at(groups->links, i)->id;
        struct buf *out = links_send_begin_on(groups->links, to, PEER_USAGE, channel);
        if (out != NULL) {
            buf_append(out, buf_bytes(body));
            links_send_end(groups->links, to);
        }
    }
    keyspace->reported = *now;
    keyspace->reported_at_ms = now_ms;
    keyspace->reported_all_at_ms = is_all ? now_ms : keyspace->reported_all_at_ms;
    keyspace->reported_over_quota = usage_is_over_quota(keyspace);
    keyspace->has_unreported = false;
    keyspace->owes_room = false;
    count_leaders(keyspace, now_ms);
}

uint64_t usage_reports_send(struct groups *groups,
                            struct keyspace_usage *keyspace,
                            uint64_t rank,
                            bool has_room)
{
    const struct node_usage now = {.leads = keyspace->led_count > 0,
                                   .led_bytes = keyspace->led_bytes,
                                   .rank = rank,
                                   .counts = keyspace->own_counts};
    keyspace->owes_room |= has_room;
    if (groups->ctx->now_ms >= next_report_ms(groups, keyspace, &now)) {
        send_report(groups, keyspace, &now);
    }
    return next_report_ms(groups, keyspace, &now);
}

/* ---- receiving ---- */

/* Finds the sender's record, or makes one, in the place of a node that has left if there is one. */
static struct peer_usage *record_of(const struct links *links,
                                    struct keyspace_usage *keyspace,
                                    node_id id)
{
    size_t place = keyspace->peer_count;
    for (size_t i = 0; i < keyspace->peer_count; i++) {
        if (keyspace->peers[i].id == id) {
            return &keyspace->peers[i];
        }
    }
    for (size_t i = 0; i < keyspace->peer_count; i++) {
        place = links_peer(links, keyspace->peers[i].id) == NULL ? i : place;
    }
    if (place == keyspace->peer_count) {
        keyspace->peer_count++;
        keyspace->peers =
            heap_realloc(keyspace->peers, keyspace->peer_count * sizeof *keyspace->peers);
    }
    keyspace->peers[place] = (struct peer_usage){.id = id};
    return &keyspace->peers[place];
}

static void take_head(struct keyspace_usage *keyspace,
                      struct peer_usage *peer,
                      struct node_usage usage,
                      uint64_t now_ms)
{
    const struct eviction_counts *before = &peer->usage.counts;
    const struct eviction_counts more = {
        .evicted_keys = minus_u64(usage.counts.evicted_keys, before->evicted_keys),
        .delayed_writes = minus_u64(usage.counts.delayed_writes, before->delayed_writes),
        .refused_writes = minus_u64(usage.counts.refused_writes, before->refused_writes)};
    usage_count(keyspace, more, false);
    usage.counts = *before;
    eviction_counts_add(&usage.counts, more);
    peer->usage = usage;
    peer->heard_at_ms = now_ms;
    keyspace->delayed_at_ms = more.delayed_writes > 0 ? now_ms : keyspace->delayed_at_ms;
    keyspace->work_at_ms = now_ms;
    count_leaders(keyspace, now_ms);
}

static bool rows_are_sound(struct reader r)
{
    while (!r.failed && reader_left(&r) > 0) {
        (void)usage_row_read(&r); /* Only its effect on `r` matters. */
    }
    return !r.failed;
}

void usage_reports_receive(struct groups *groups,
                           node_id from,
                           uint64_t incarnation,
                           struct reader *r)
{
    const uint64_t now_ms = groups->ctx->now_ms;
    keyspace_id id = KEYSPACE_NONE;
    const struct node_usage usage = usage_head_read(r, &id);
    struct keyspace_usage *keyspace = usage_of_keyspace(groups->eviction, id);
    if (keyspace == NULL || !rows_are_sound(*r)) {
        return;
    }
    struct peer_usage *peer = record_of(groups->links, keyspace, from);
    if (incarnation < peer->incarnation) {
        return;
    }
    if (incarnation > peer->incarnation) {
        *peer = (struct peer_usage){.id = from, .incarnation = incarnation};
    }
    take_head(keyspace, peer, usage, now_ms);
    while (reader_left(r) > 0) {
        const struct usage_row row = usage_row_read(r);
        struct shard_usage *shard = usage_of_shard(groups->eviction, row.size.group);
        if (shard == NULL || shard->keyspace != keyspace ||
            (row.is_from_follower && row.size.index <= shard->size.index)) {
            continue;
        }
        (void)usage_set_size(shard, &row.size, now_ms); /* The keyspace has work in any case. */
        if (row.has_room) {
            write_gate_resume_shard(groups, shard);
        }
    }
}
