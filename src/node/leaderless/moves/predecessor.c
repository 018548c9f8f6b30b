/* Serves pages of an old shard's keys to the new shards (successors) in a leaderless reshard.
 *
 * A successor first scans the stored keys, then follows the new writes, which are taken from the
 * in-memory write streams. `place` is a position in key order; 0 is both the start and the end of a
 * scan. The seal is the map change that pauses writes for the switch to the new shards.
 */
#include "node/leaderless/moves/predecessor.h"

#include "base/mark.h"
#include "db/machine/keys.h"
#include "node/context/context.h"
#include "node/groups/disk_space.h"
#include "node/leaderless/moves/life_driver.h"
#include "node/leaderless/private.h"
#include "node/leaderless/repair/page_reader.h"

/* Replaces PAGE_WAIT_MS in a shard without writes. A successor repeats its question soon after. */
#define QUIET_WAIT_MS 250
/* Clients wait while a successor logs and applies the new writes of a page. After a page with at
 * least MANY_WRITES of them, the next page waits only BUSY_WAIT_MS. */
#define MANY_WRITES  32
#define BUSY_WAIT_MS 10

/* State of the pages served to one successor. */
struct feed {
    struct page_reader reader; /* First, so that a struct page_reader is a struct feed. */
    raft_index applied_index;  /* The replica's applied index at the last page. */
    bool is_busy;              /* At least MANY_WRITES were applied between the last two pages. */
};

/* ---- the seal ---- */

void predecessor_follow_map(struct leaderless_replica *replica)
{
    const struct cluster_map *map = replica->ctx->view.map;
    const struct cluster_shard *shard = cluster_map_shard(map, replica->group);
    const struct cluster_keyspace *successor = cluster_map_successor(map, shard->keyspace);
    const uint64_t sealed = successor != NULL ? successor->sealed : 0;
    replica->successor = successor != NULL ? successor->id : KEYSPACE_NONE;
    replica->since = cluster_map_keyspace(map, shard->keyspace)->since;
    if (replica->life.sealed != sealed) {
        life_driver_notify(replica, (struct life_event){.kind = LIFE_SEAL_CHANGED, .seal = sealed});
    }
}

/* ---- answers ---- */

static struct feed *feed_of(struct page_reader *reader)
{
    return (struct feed *)(void *)reader;
}

/* Returns how many stored keys the next page may read. While the pacer pauses the reshard, pages
 * carry only the new writes, so that the scan does not fall behind them. */
static size_t keys_max_of(const struct page_reader *reader)
{
    const struct leaderless_replica *replica = reader->replica;
    struct pacer *pacer = replica->ctx->pacer;
    if (replica->life.sealed != 0 || page_reader_is_past_keys(reader)) {
        return RESHARD_STEP_KEYS;
    }
    pacer_rest_for_compactions(pacer, disk_compactions_are_behind(replica->shards->groups));
    if (pacer_reshard_rests(pacer)) {
        return reader->position.place == 0 ? 1 : 0;
    }
    const unsigned halvings = pacer_reshard_halvings(pacer);
    pacer_note_reshard_step(pacer);
    return (size_t)RESHARD_STEP_KEYS >> halvings;
}

static bool begin_page(struct page_reader *reader)
{
    struct leaderless_replica *replica = reader->replica;
    struct leaderless_message *message = &reader->message;
    if (!predecessor_serves(replica, reader->page.keyspace)) {
        page_reader_free(reader);
        return false;
    }
    struct feed *feed = feed_of(reader);
    const raft_index applied = replica->machine.meta.applied_index;
    feed->is_busy = feed->applied_index != 0 && applied >= feed->applied_index + MANY_WRITES;
    feed->applied_index = applied;
    page_reader_begin(reader, keys_max_of(reader));
    const struct holders holders = leaderless_holders(replica->shards, replica->group);
    message->applied = reader->position.upto;
    message->is_done = replica_life_has_all_writes(&replica->life, &replica->core, &holders) &&
                       vector_dominates(&message->applied, &replica->core.applied);
    message->are_all_live = holders_live(&holders) == (1u << holders.count) - 1;
    return true;
}

static void send_page(struct page_reader *reader)
{
    page_reader_send(reader);
    if (reader->position.place == 0) {
        page_reader_free(reader);
    }
}

/* Positions the reader for a request. A successor that has finished a scan continues after the last
 * key, where pages hold only new writes. It scans again if the streams no longer hold all writes
 * that it lacks. */
static void take_question(struct page_reader *reader, const struct leaderless_message *question)
{
    const struct leaderless_replica *replica = reader->replica;
    const struct vector *known = &question->applied;
    const struct vector since = leaderless_since_decode(question->since);
    const bool has_scanned = question->place == 0 && (known->count > 0 || known->floor > 0);
    const bool follows = has_scanned && page_streams_reach(&replica->core, known);
    Q_MARK_IF(SUCCESSOR_WALKS_AGAIN, has_scanned && !follows);
    reader->known = *known;
    reader->page.keyspace = replica->successor;
    reader->position = follows ? (struct scan_position){KEY_PLACE_END, *known}
                               : (struct scan_position){question->place, since};
    reader->message = (struct leaderless_message){
        .number = question->number,
        .place = question->place,
        .other = replica->group,
        .since = leaderless_since_encode(&since, reader->since),
    };
}

static bool is_repeat(const struct page_reader *reader, const struct leaderless_message *question)
{
    return reader->message.number == question->number && reader->message.place == question->place &&
           bytes_equal(reader->message.since, question->since) &&
           vector_includes(&question->applied, &reader->known);
}

bool predecessor_is_reading(const struct leaderless_replica *replica, node_id to, group_id group)
{
    const struct page_reader *reader = page_reader_find(replica, to, group);
    return reader != NULL && !bulk_scan_is_idle(reader->scan);
}

bool predecessor_serves(const struct leaderless_replica *replica, keyspace_id successor)
{
    return replica_life_is_synced(&replica->life) && successor != KEYSPACE_NONE &&
           successor == replica->successor;
}

void predecessor_asked(struct leaderless_replica *replica,
                       node_id from,
                       const struct leaderless_message *question)
{
    struct leaderless_shards *shards = replica->shards;
    const struct cluster_shard *asks = cluster_map_shard(shards->ctx->view.map, question->other);
    if (question->map_version > shards->ctx->view.map->version || asks == NULL ||
        !predecessor_serves(replica, asks->keyspace)) {
        return;
    }
    static const struct page_reader_ops ops = {JOB_RESHARD, sizeof(struct feed), begin_page,
                                               send_page};
    struct page_reader *reader = page_reader_find(replica, from, question->other);
    const bool is_reading = predecessor_is_reading(replica, from, question->other);
    if (is_reading && is_repeat(reader, question)) {
        return;
    }
    if (reader == NULL || is_reading) {
        reader = page_reader_new(replica, from, question->other, &ops);
    }
    reader->heard_at_ms = shards->ctx->now_ms;
    take_question(reader, question);
    if (page_reader_is_past_keys(reader)) {
        if (begin_page(reader)) {
            send_page(reader);
        }
        return;
    }
    const bool is_quiet = feed_of(reader)->applied_index == replica->machine.meta.applied_index;
    const bool is_busy = feed_of(reader)->is_busy;
    page_reader_note_clients(reader, !is_quiet || is_busy);
    const uint32_t wait_ms = is_busy ? BUSY_WAIT_MS : is_quiet ? QUIET_WAIT_MS : PAGE_WAIT_MS;
    bulk_scan_request(reader->scan, replica->life.sealed != 0 ? 0 : wait_ms);
}
