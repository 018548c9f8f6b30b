/* The receiver of a state transfer, which sends a replica every version that it lacks. A replica
 * needs one if it is new, or was away for longer than its peers keep their streams of recent
 * writes.
 *
 * The receiver logs the pages of one other replica's scan (page_reader.h), and then adopts a
 * version vector of that sender (LEADERLESS_ENTRY_JUMP). It adopts the last page's vector if the
 * pages have kept up with new writes, and otherwise the first page's.
 *
 * A scan can resume at any replica, also after a restart. If it has missed writes meanwhile, it
 * goes back to the first key, and fetches only the missed writes until it reaches its earlier
 * position. A "place" is a position in key order; 0 is both the start and the end of a scan.
 */
#include "node/leaderless/repair/transfer.h"

#include "base/check.h"
#include "base/err.h"
#include "base/min_max.h"
#include "base/os/heap.h"
#include "base/os/log.h"
#include "core/cluster/epoch.h"
#include "db/machine/keys.h"
#include "node/background/pacer.h"
#include "node/context/context.h"
#include "node/groups/disk_admission.h"
#include "node/groups/disk_space.h"
#include "node/groups/groups.h"
#include "node/leaderless/moves/life_driver.h"
#include "node/leaderless/private.h"
#include "node/leaderless/repair/state_page.h"
#include "node/leaderless/storage/crdt_store.h"
#include "node/leaderless/storage/expired_values.h"
#include "node/leaderless/time/clock_driver.h"
#include "node/links/peer_health.h"
#include "node/links/pieces.h"
#include "node/links/resend.h"
#include "node/router/request/requests.h"

#define ASK_AGAIN_MS 500
/* After this long without an answer, another replica is asked. If the answer then comes after all,
 * the wait doubles until the transfer ends; otherwise a slow path would never deliver a page. */
#define GIVE_UP_MS            5000
#define GIVE_UP_DOUBLINGS_MAX 5
/* For this long after a scan, peers may still consider the replica behind because of its earlier
 * reports. */
#define SETTLE_MS 1000
/* The longest that an acknowledgement waits for the pacer, so that a transfer ends under any load.
 * It exceeds the delay at which the sender's window shrinks. */
#define REST_MS_MAX 100
/* A scan that falls behind new writes more often than this continues without them, so that it
 * ends. */
#define REWINDS_MAX 2
/* A scan that frees disk space is repeated after FREE_AGAIN_MS plus its duration. If it freed
 * nothing, the duration is multiplied by FREE_AGAIN_FACTOR. */
#define FREE_AGAIN_MS     5000
#define FREE_AGAIN_FACTOR 20
/* The smallest part of a state transfer that is applied at a time, while all other work waits. */
#define PART_VERSIONS 64
#define PART_SIZE     ((size_t)128 * 1024)
/* When event loop turns are long, parts are sized so that the backlog is applied within this much
 * time spent on other work. */
#define BACKLOG_MS 128
/* A longer turn counts as this long, so that clients do not wait for a whole backlog. */
#define TURN_MS_MAX 64

struct transfer {
    node_id from;
    uint32_t number; /* Identifies this transfer in requests and answers. */
    bool only_frees; /* See transfer_free_space. */
    uint64_t began_at_ms;
    struct scan_position position;
    struct vector first; /* The sender's version vector at the first page. */
    bool has_first;      /* False if the scan was resumed, so that `first` is unknown. */
    uint32_t rewind_count;
    uint32_t page_count;
    bool owes_acknowledgement;
    uint64_t owed_since_ms;
    uint64_t asked_at_ms;
    uint64_t heard_at_ms;
    uint64_t count; /* Versions received. */
};

/* Acknowledges the pages so far; with none to acknowledge, asks for the following ones again. */
static void request_pages(struct leaderless_replica *replica)
{
    struct transfer *transfer = replica->transfer;
    uint8_t since[LEADERLESS_SINCE_SIZE_MAX];
    struct leaderless_message message = {
        .kind = LEADERLESS_MSG_FETCH,
        .map_version = replica->ctx->view.map->version,
        .number = transfer->number,
        .place = transfer->position.place,
        .applied = *leaderless_replica_vector(replica),
        .since = leaderless_since_encode(&transfer->position.upto, since),
        .request = replica->ctx->identity.incarnation,
        .sequence = transfer->page_count,
        .asks = !transfer->owes_acknowledgement,
    };
    if (transfer->position.place < replica->resume.earlier.place) {
        /* If the vector is full it covers less, which is safe. */
        (void)vector_merge(&message.applied, &replica->resume.earlier.upto);
    }
    transfer->owes_acknowledgement = false;
    transfer->asked_at_ms = replica->ctx->now_ms;
    replica->progress.tried_at_ms = replica->ctx->now_ms;
    (void)leaderless_send(replica->shards, transfer->from, replica->group, &message, 0);
}

/* Holding the acknowledgement back paces the sender by this node's disk and event loop. */
void transfer_acknowledge_if_due(struct leaderless_replica *replica)
{
    struct leaderless_shards *shards = replica->shards;
    const struct transfer *transfer = replica->transfer;
    if (transfer == NULL || !transfer->owes_acknowledgement ||
        leaderless_replica_is_backlogged(replica)) {
        return;
    }
    const uint64_t due_ms =
        min_u64(pacer_intake_due_ms(shards->ctx->pacer), transfer->owed_since_ms + REST_MS_MAX);
    if (due_ms > shards->ctx->now_ms) {
        shards->fill_at_ms = min_u64(shards->fill_at_ms, due_ms);
    } else {
        request_pages(replica);
    }
}

static void acknowledge_page(struct leaderless_replica *replica)
{
    struct transfer *transfer = replica->transfer;
    if (!transfer->owes_acknowledgement) {
        transfer->owes_acknowledgement = true;
        transfer->owed_since_ms = replica->ctx->now_ms;
    }
    transfer->heard_at_ms = replica->ctx->now_ms;
    pacer_note_served(replica->ctx->pacer, requests_load(replica->shards->router).served_total);
    transfer_acknowledge_if_due(replica);
}

static bool has_space(const struct leaderless_replica *replica)
{
    return disk_admission_takes(replica->shards->groups, replica->group, ADMISSION_BACKLOG, 0);
}

static void begin_transfer(struct leaderless_replica *replica, node_id from, bool only_frees)
{
    struct leaderless_shards *shards = replica->shards;
    Q_CHECK(replica->transfer == NULL);
    replica->transfer = heap_alloc(sizeof *replica->transfer);
    shards->transfer_count++;
    leaderless_shards_are_busy(shards);
    replica->transfer->from = from;
    replica->transfer->number = ++shards->fetches;
    replica->transfer->only_frees = only_frees;
    replica->transfer->began_at_ms = shards->ctx->now_ms;
    if (!only_frees) {
        replica->transfer->position = replica->resume.current;
    }
    replica->transfer->heard_at_ms = shards->ctx->now_ms;
    if (replica->progress.tried_at_ms == 0 ||
        shards->ctx->now_ms > replica->progress.tried_at_ms + GIVE_UP_MS) {
        replica->progress = (struct transfer_progress){.moved_at_ms = shards->ctx->now_ms};
    }
    request_pages(replica);
}

void transfer_start(struct leaderless_replica *replica, node_id from)
{
    if (has_space(replica)) {
        log_event(LOG_INFO, "transfer_begins", "shard=%u from=%u new=%d", replica->group, from,
                  !leaderless_has_state(replica));
        begin_transfer(replica, from, false);
    }
}

static struct replica_space *space_of(const struct leaderless_replica *replica)
{
    return &groups_route(replica->shards->groups, replica->group)->space;
}

void transfer_free_space(struct leaderless_replica *replica)
{
    if (!disk_admission_is_stuck(replica->shards->groups) || !space_of(replica)->is_blocked ||
        replica->ctx->now_ms < space_of(replica)->free_at_ms || !transfer_may_start(replica) ||
        replica->filling != NULL || replica_life_is_retired(&replica->life)) {
        return;
    }
    const node_id from = transfer_choose_source(replica, NODE_NONE);
    if (from != NODE_NONE) {
        begin_transfer(replica, from, true);
    }
}

/* Whether the last transfer's final entry is not applied yet. Until it is, the version vector is
 * unchanged, and the same state would be fetched and logged again and again. */
static bool is_end_pending(const struct leaderless_replica *replica)
{
    return replica->machine.meta.applied_index < replica->jump_index;
}

bool transfer_may_start(const struct leaderless_replica *replica)
{
    return replica->transfer == NULL && replica->ctx->now_ms >= replica->transfer_at_ms &&
           !is_end_pending(replica);
}

void transfer_stop(struct leaderless_replica *replica)
{
    replica->patience = (struct transfer_patience){0};
    replica->shards->transfer_count -= replica->transfer != NULL;
    replica->transfer_index = replica->last;
    heap_free(replica->transfer);
    replica->transfer = NULL;
}

bool transfer_has_pending_pages(const struct leaderless_replica *replica)
{
    return replica->transfer != NULL ||
           replica->machine.meta.applied_index < replica->transfer_index;
}

/* A part grows with the time that other work took since the last one, and with the backlog. Pages
 * also bring the shard's new writes, so a saturated node would otherwise never catch up. */
static uint64_t part_factor(const struct leaderless_replica *replica, uint64_t waited_ms)
{
    if (waited_ms <= 1) {
        return 1;
    }
    const uint64_t backlog = replica->last - replica->machine.meta.applied_index;
    const uint64_t versions_per_ms = max_u64(backlog / BACKLOG_MS, PART_VERSIONS);
    return min_u64(waited_ms, TURN_MS_MAX) * versions_per_ms / PART_VERSIONS;
}

struct transfer_part transfer_next_part(const struct leaderless_replica *replica,
                                        uint64_t waited_ms)
{
    const uint64_t factor = part_factor(replica, waited_ms);
    return (struct transfer_part){.count = factor * PART_VERSIONS, .size = factor * PART_SIZE};
}

void transfer_stop_from(struct leaderless_replica *replica, node_id from)
{
    if (replica->transfer != NULL && replica->transfer->from == from) {
        transfer_stop(replica);
    }
}

/* Returns the later of `at_ms` and the arrival of the source's last message piece. A page may be
 * arriving in pieces, or be queued behind other large messages. */
static uint64_t or_last_piece(const struct leaderless_replica *replica, uint64_t at_ms)
{
    const uint64_t piece_ms = pieces_heard_at_ms(replica->shards->links, replica->transfer->from);
    return piece_ms > at_ms ? piece_ms : at_ms;
}

uint64_t transfer_stalled_ms(const struct leaderless_replica *replica)
{
    return replica->transfer != NULL ? replica->ctx->now_ms - replica->progress.moved_at_ms : 0;
}

void transfer_note_piece(struct leaderless_shards *shards, node_id from, struct bytes incoming)
{
    struct reader r = reader_of(incoming);
    const uint8_t type = read_u8(&r);
    (void)read_u32(&r); /* The size. */
    struct leaderless_replica *replica = groups_leaderless(shards->groups, read_u32(&r));
    struct leaderless_message page;
    if (type != PEER_LEADERLESS || replica == NULL || replica->transfer == NULL ||
        !leaderless_message_peek_state(read_bytes(&r, reader_left(&r)), &page)) {
        return;
    }
    const struct transfer *transfer = replica->transfer;
    struct transfer_progress *progress = &replica->progress;
    if (transfer->from == from && transfer->number == page.number && page.other == 0 &&
        page.place >= progress->place && incoming.size > progress->arrived) {
        progress->arrived = incoming.size;
        progress->moved_at_ms = shards->ctx->now_ms;
    }
}

node_id transfer_choose_source(const struct leaderless_replica *replica, node_id but)
{
    const struct holders holders = leaderless_holders(replica->shards, replica->group);
    const size_t salt = (size_t)(replica->ctx->now_ms / GIVE_UP_MS);
    for (size_t i = 0; i < holders.count; i++) {
        const struct holder *holder = &holders.members[(salt + i) % holders.count];
        if (holder->is_now && holder->is_live && holder->node != replica->ctx->self &&
            holder->node != but) {
            return holder->node;
        }
    }
    return NODE_NONE;
}

/* Changes to another source. A link can fail in one direction, so that the present source keeps
 * offering its state and never hears the requests. */
static void switch_source(struct leaderless_replica *replica)
{
    const node_id other = transfer_choose_source(replica, replica->transfer->from);
    const struct transfer_patience patience = {.given_up = replica->transfer->number,
                                               .doublings = replica->patience.doublings};
    transfer_stop(replica);
    replica->patience = patience;
    if (other != NODE_NONE) {
        transfer_start(replica, other);
    }
}

void transfer_turn(struct leaderless_replica *replica)
{
    const struct node_context *ctx = replica->ctx;
    const struct transfer *transfer = replica->transfer;
    const bool is_live = peer_is_live(replica->shards->links, transfer->from);
    const uint64_t wait_ms = (uint64_t)GIVE_UP_MS << (is_live ? replica->patience.doublings : 0);
    if (ctx->now_ms >= or_last_piece(replica, transfer->heard_at_ms) + wait_ms ||
        cluster_node_is_lost(cluster_map_node(ctx->view.map, transfer->from))) {
        switch_source(replica);
    } else if (transfer->owes_acknowledgement) {
        acknowledge_page(replica);
    } else if (ctx->now_ms >= transfer->asked_at_ms + ASK_AGAIN_MS &&
               resend_admit(replica->shards->links, transfer->from, transfer->asked_at_ms,
                            PAGE_SIZE)) {
        request_pages(replica);
    }
}

/* ---- pages ---- */

/* Makes the sender continue at `place`. Pages that are already in flight are ignored. */
static void continue_at(struct leaderless_replica *replica, uint64_t place)
{
    struct transfer *transfer = replica->transfer;
    transfer->number = ++replica->shards->fetches;
    transfer->position.place = place;
    transfer->owes_acknowledgement = false;
    transfer->heard_at_ms = replica->ctx->now_ms;
    replica->resume.current = transfer->position;
    request_pages(replica);
}

/* Restarts the scan, because the sender's streams no longer hold all writes to the keys that it has
 * passed. */
static void rewind_scan(struct leaderless_replica *replica)
{
    struct transfer *transfer = replica->transfer;
    if (transfer->position.place == 0) {
        transfer->position.place = KEY_PLACE_END; /* The last page was reached. */
    }
    if (transfer->position.place >= replica->resume.earlier.place) {
        replica->resume.earlier = transfer->position;
    }
    transfer->rewind_count++;
    replica->progress.place = 0;
    continue_at(replica, 0);
}

static void finish_transfer(struct leaderless_replica *replica, const struct vector *upto)
{
    const struct transfer *transfer = replica->transfer;
    log_event(LOG_INFO, "transfer_ends", "shard=%u from=%u versions=%llu", replica->group,
              transfer->from, (unsigned long long)transfer->count);
    leaderless_log_jump(replica, upto);
    replica->progress.tried_at_ms = 0;
    /* Only a complete scan of a single replica brings all of its versions that no version vector
     * covers. */
    if (transfer->has_first) {
        life_driver_notify(replica,
                           (struct life_event){.kind = LIFE_FETCHED, .peer = transfer->from});
    }
    if (replica->resume.current.place != 0 || replica->resume.earlier.place != 0) {
        replica->resume = (struct transfer_resume){0};
        replica->transfer_at_ms = replica->ctx->now_ms + SETTLE_MS;
        leaderless_save_state(replica);
    }
    transfer_stop(replica);
}

static bool is_next_page(const struct leaderless_replica *replica,
                         node_id from,
                         const struct leaderless_message *page)
{
    const struct transfer *transfer = replica->transfer;
    if (transfer == NULL || transfer->from != from || transfer->number != page->number ||
        transfer->position.place != page->place) {
        return false;
    }
    const struct vector since = leaderless_since_decode(page->since);
    return page->request == replica->ctx->identity.incarnation &&
           page->sequence == transfer->page_count &&
           vector_includes(&transfer->position.upto, &since);
}

static void note_position(struct leaderless_replica *replica)
{
    struct transfer *transfer = replica->transfer;
    const uint64_t now_ms = replica->ctx->now_ms;
    if (transfer->position.place > replica->progress.place) {
        replica->progress.place = transfer->position.place;
        replica->progress.arrived = 0;
        replica->progress.moved_at_ms = now_ms;
    }
    replica->resume.current = transfer->position;
    leaderless_save_state(replica); /* The position is logged after its pages. */
}

/* Logs the page's records. Returns false if one was refused; the page must then be sent again. */
static bool take_page(struct leaderless_replica *replica,
                      const struct leaderless_message *page,
                      const struct origin_operation *records)
{
    bool has_all = true;
    for (size_t i = 0; i < page->record_count && has_all; i++) {
        has_all = leaderless_replica_repair(replica, records[i].payload, NULL);
    }
    return has_all;
}

/* Whether the record is worth taking on a full disk. A tombstone of an absent key frees nothing,
 * but prevents the key's value from being stored when it arrives in a stream. */
static bool frees_space(struct leaderless_replica *replica, struct bytes encoded)
{
    struct leaderless_record record;
    if (leaderless_record_decode(encoded, &record) != Q_OK) {
        return false;
    }
    const struct disk_status disk = node_disk_status(replica->shards->groups);
    const bool shrinks = record.value.size < crdt_stored_of(replica, record.key).size;
    const bool is_gone = record.version.is_tombstone || expired_values_emptied_at(&record) != 0;
    return (shrinks || (is_gone && disk_status_can_compact(&disk))) &&
           crdt_has_unseen_write(replica, &record);
}

static void take_freeing_page(struct leaderless_replica *replica,
                              const struct leaderless_message *page,
                              const struct origin_operation *records)
{
    struct groups *groups = replica->shards->groups;
    struct transfer *transfer = replica->transfer;
    const uint64_t now_ms = replica->ctx->now_ms;
    for (size_t i = 0; i < page->record_count; i++) {
        const struct bytes record = records[i].payload;
        transfer->count +=
            frees_space(replica, record) &&
            disk_admission_takes(groups, replica->group, ADMISSION_FREEING, record.size) &&
            leaderless_log_repair(replica, record, NULL);
    }
    transfer->position = (struct scan_position){.place = page->next, .upto = page->applied};
    transfer->page_count++;
    replica->progress.place = page->next;
    replica->progress.moved_at_ms = now_ms;
    if (page->next != 0) {
        acknowledge_page(replica);
        return;
    }
    log_event(LOG_INFO, "deletions_fetched", "shard=%u from=%u versions=%llu", replica->group,
              transfer->from, (unsigned long long)transfer->count);
    const uint64_t factor = transfer->count > 0 ? 1 : FREE_AGAIN_FACTOR;
    space_of(replica)->free_at_ms =
        now_ms + FREE_AGAIN_MS + factor * (now_ms - transfer->began_at_ms);
    transfer_stop(replica);
}

void transfer_answered(struct leaderless_replica *replica,
                       node_id from,
                       const struct leaderless_message *message,
                       const struct origin_operation *records)
{
    if (message->number <= replica->patience.given_up) {
        replica->patience.given_up = 0;
        replica->patience.doublings += replica->patience.doublings < GIVE_UP_DOUBLINGS_MAX;
    }
    if (!is_next_page(replica, from, message)) {
        return;
    }
    if (replica->transfer->only_frees) {
        take_freeing_page(replica, message, records);
        return;
    }
    if (!take_page(replica, message, records)) {
        if (!has_space(replica)) {
            transfer_stop(replica);
        }
        return;
    }
    struct transfer *transfer = replica->transfer;
    if (message->place == 0) {
        transfer->first = message->applied;
        transfer->has_first = true;
    }
    transfer->position = (struct scan_position){.place = message->next, .upto = message->applied};
    transfer->page_count++;
    transfer->count += message->record_count;
    const uint64_t earlier = replica->resume.earlier.place;
    const bool is_behind = !message->is_done && message->next != message->place;
    if (message->place < earlier && (message->next == 0 || message->next >= earlier)) {
        /* The earlier scan ended within this page. The sender omits writes that it covered, which
         * is valid only up to there, so continue from that place. */
        continue_at(replica, earlier);
    } else if (is_behind && (!transfer->has_first || transfer->rewind_count < REWINDS_MAX)) {
        rewind_scan(replica);
    } else if (message->next == 0) {
        finish_transfer(replica, message->is_done ? &message->applied : &transfer->first);
    } else {
        note_position(replica);
        acknowledge_page(replica);
    }
}
