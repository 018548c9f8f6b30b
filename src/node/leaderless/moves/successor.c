/* Fills a replica of a new shard from the old shards in a leaderless reshard (successor.h).
 *
 * The replica fetches pages from each old shard (a "source"): first a scan of its keys, then its
 * newer writes. When all new replicas have caught up, the cluster map seals the keyspace, which
 * pauses writes until they have the last ones. `place` is a position in key order; 0 is both the
 * start and the end of a scan.
 */
#include "node/leaderless/moves/successor.h"

#include "base/check.h"
#include "base/mark.h"
#include "base/min_max.h"
#include "base/os/heap.h"
#include "node/background/pacer.h"
#include "node/context/context.h"
#include "node/groups/groups.h"
#include "node/leaderless/moves/life_driver.h"
#include "node/leaderless/moves/predecessor.h"
#include "node/leaderless/private.h"
#include "node/leaderless/repair/state_page.h"
#include "node/leaderless/time/clock_driver.h"
#include "node/links/peers.h"
#include "node/links/pieces.h"
#include "node/links/resend.h"
#include "node/router/map/map_change.h"

/* An unanswered request is repeated after ASK_AGAIN_MS, and goes to another replica after
 * GIVE_UP_MS. After a scan, new writes are fetched every FOLLOW_MS. */
#define ASK_AGAIN_MS  300
#define GIVE_UP_MS    1500
#define FOLLOW_MS     200
#define SEALED_ASK_MS 5 /* Short, because writes are paused. */
/* Replaces FOLLOW_MS under write load, when a source may keep its recent writes for less than
 * that. */
#define FOLLOW_WRITES_MS 40
/* Clients wait while an answer is logged. After an answer with at least MANY_WRITES, the next one
 * is fetched after FOLLOW_MANY_MS. */
#define MANY_WRITES    32
#define FOLLOW_MANY_MS 10
/* While sealed, how often a replica checks whether it can report that it has all writes. */
#define SEALED_LOOK_MS 2
/* Maximum requests in flight. Each answer can be as large as a page. */
#define QUESTIONS_MAX 4
/* Maximum pages that a node reads from its own replicas in one event loop turn. Each may take
 * milliseconds, and Raft messages must not be delayed for long. */
#define OWN_PAGES_MAX 2
/* After this many scans a source counts as caught up, because only a seal can close the gap. */
#define SCANS_MAX 3
/* The longest pause of writes. The seal is then lifted, because a replica is down or slow. */
#define SEALED_MS 2000
/* Wait after a lifted seal. It doubles only up to 16 s, because it outlasts the fault behind it. */
#define REST_MS     2000
#define DOUBLES_MAX 3
#define PAUSE_MS    200 /* Wait after a failed map change. */

/* A shard of the old keyspace. */
struct source {
    group_id group;
    uint64_t epoch;     /* The shard's epoch when the first page was requested. */
    node_id from;       /* The replica that requests are sent to. */
    uint32_t number;    /* Identifies the request, and its repeats. */
    bool is_asked;      /* A request is unanswered. */
    uint64_t since_ms;  /* When the request was first sent. */
    uint64_t asked_ms;  /* When the request was last sent. */
    uint64_t place;     /* Start of the requested page; 0 = the first page, or only new writes. */
    struct vector has;  /* The source's writes that this replica has. */
    struct vector will; /* What `has` becomes once the scan's last page has arrived. */
    uint32_t scan_count;
    bool has_all;  /* This replica has caught up with the source at least once. */
    bool has_last; /* This replica has the source's last write under the current seal. */
    bool will_be_last;
    size_t record_count; /* Records in the last answer. */
    bool are_all_live;   /* The last answer said that all of the source's replicas are live. */
};

struct filling {
    uint64_t about;     /* Map version that created the successor keyspace. */
    uint64_t sealed;    /* The keyspace's seal as of the last turn; 0 = not sealed. */
    uint64_t sealed_ms; /* When this node saw the seal. */
    uint32_t seals;     /* Number of seals that were lifted again. */
    uint64_t rest_until_ms;
    wal_lsn ticket; /* Log position of the record that says the replica has all writes. */
    bool is_asking;
    uint64_t wait_until_ms;
    struct map_change change;
    bool is_unsealing;
    struct map_change unseal;
    size_t next; /* The source that is first in line for a request. */
    size_t count;
    struct source sources[];
};

static const struct cluster_shard *shard_of(const struct leaderless_replica *replica)
{
    return cluster_map_shard(replica->ctx->view.map, replica->group);
}

static const struct cluster_keyspace *keyspace_of(const struct leaderless_replica *replica)
{
    return cluster_map_keyspace(replica->ctx->view.map, shard_of(replica)->keyspace);
}

void successor_stop(struct leaderless_replica *replica)
{
    if (replica->filling != NULL) {
        router_change_map_cancel(replica->shards->router, &replica->filling->change);
        router_change_map_cancel(replica->shards->router, &replica->filling->unseal);
        heap_free(replica->filling);
        replica->filling = NULL;
    }
}

static void start_filling(struct leaderless_replica *replica,
                          const struct cluster_keyspace *successor)
{
    const struct cluster_map *map = replica->ctx->view.map;
    const size_t count = cluster_map_keyspace(map, successor->succeeds)->shard_count;
    struct filling *filling = heap_alloc(sizeof *filling + count * sizeof filling->sources[0]);
    filling->about = successor->created;
    for (size_t i = 0; i < map->shard_count; i++) {
        if (map->shards[i].keyspace == successor->succeeds) {
            filling->sources[filling->count++].group = map->shards[i].group;
        }
    }
    Q_CHECK(filling->count == count);
    replica->filling = filling;
}

/* ---- taking over ---- */

static bool is_filled(const struct leaderless_replica *replica)
{
    return replica->life.filled != 0 && replica->life.filled == keyspace_of(replica)->filled;
}

bool successor_is(const struct leaderless_replica *replica)
{
    return !leaderless_has_state(replica) &&
           (keyspace_of(replica)->succeeds != KEYSPACE_NONE || is_filled(replica));
}

bool successor_is_activating(const struct leaderless_replica *replica)
{
    return leaderless_replica_is_member(replica) && successor_is(replica) &&
           keyspace_of(replica)->succeeds == KEYSPACE_NONE;
}

/* ---- requests ---- */

/* Chooses the source's replica to ask: the local one first, if any, and another after each failed
 * try. */
static node_id choose_replica(const struct leaderless_replica *replica, const struct source *source)
{
    const struct leaderless_shards *shards = replica->shards;
    const struct cluster_shard *shard = cluster_map_shard(shards->ctx->view.map, source->group);
    const size_t count = shard != NULL ? shard->replicas.count : 0;
    if (count > 0 && source->number == 0 &&
        cluster_members_have(&shard->replicas, shards->ctx->self)) {
        return shards->ctx->self;
    }
    for (size_t i = 0; i < count; i++) {
        const node_id id = shard->replicas.nodes[(source->number + i) % count];
        const struct peer *peer = links_peer(shards->links, id);
        if (id == shards->ctx->self || (peer != NULL && peer->connected)) {
            return id;
        }
    }
    return NODE_NONE;
}

/* Scans the source again after its replicas have changed: a lost replica may have left writes that
 * no version vector covers. */
static void follow_epoch(const struct leaderless_replica *replica, struct source *source)
{
    const struct cluster_shard *shard = cluster_map_shard(replica->ctx->view.map, source->group);
    if (shard != NULL && shard->epoch != source->epoch) {
        *source = (struct source){.group = source->group, .epoch = shard->epoch};
    }
}

static bool is_served_here(const struct leaderless_replica *replica,
                           const struct cluster_shard *source)
{
    const struct leaderless_replica *here =
        source != NULL && cluster_members_have(&source->replicas, replica->ctx->self)
            ? groups_leaderless(replica->shards->groups, source->group)
            : NULL;
    return here != NULL && predecessor_serves(here, shard_of(replica)->keyspace);
}

static void ask_here(struct leaderless_replica *replica,
                     struct source *source,
                     const struct leaderless_message *question)
{
    struct leaderless_shards *shards = replica->shards;
    struct leaderless_replica *here = groups_leaderless(shards->groups, source->group);
    if (shards->own_pages == OWN_PAGES_MAX) {
        source->is_asked = false;
        source->asked_ms = 0;
        source->since_ms = 0;
        shards->fill_at_ms = shards->ctx->now_ms;
    } else if (here != NULL) {
        shards->own_pages++;
        shards->last_filled = replica->group;
        predecessor_asked(here, shards->ctx->self, question);
    }
}

static void ask_source(struct leaderless_replica *replica, struct source *source)
{
    struct leaderless_shards *shards = replica->shards;
    const struct cluster_shard *shard = cluster_map_shard(shards->ctx->view.map, source->group);
    const bool has_left = shard == NULL || !cluster_members_have(&shard->replicas, source->from);
    const bool is_silent =
        shards->ctx->now_ms >= source->since_ms + GIVE_UP_MS &&
        shards->ctx->now_ms >= pieces_heard_at_ms(shards->links, source->from) + GIVE_UP_MS;
    const bool gives_up = source->is_asked && (has_left || is_silent);
    if (gives_up || has_left) {
        source->from = choose_replica(replica, source);
    } else if (!source->is_asked && is_served_here(replica, shard)) {
        source->from = shards->ctx->self; /* Even after a timeout: local pages need no network. */
    }
    if (gives_up || !source->is_asked) {
        source->number = (uint32_t)leaderless_request_base(shards, 31) + ++shards->fetches;
        source->since_ms = shards->ctx->now_ms;
        source->is_asked = true;
    }
    source->asked_ms = shards->ctx->now_ms;
    uint8_t since[LEADERLESS_SINCE_SIZE_MAX];
    const struct leaderless_message message = {
        .kind = LEADERLESS_MSG_FETCH,
        .map_version = shards->ctx->view.map->version,
        .number = source->number,
        .other = replica->group,
        .place = source->place,
        .applied = source->has,
        .since = leaderless_since_encode(&source->will, since),
    };
    if (source->from == shards->ctx->self) {
        ask_here(replica, source, &message);
    } else if (source->from != NODE_NONE) {
        (void)leaderless_send(shards, source->from, source->group, &message, 0);
    }
}

/* Whether the answer to the last request may still come. May probe the link (resend_admit). */
static bool is_awaited(const struct leaderless_replica *replica, const struct source *source)
{
    struct links *links = replica->shards->links;
    if (source->is_asked && source->from == replica->ctx->self) {
        const struct leaderless_replica *here =
            groups_leaderless(replica->shards->groups, source->group);
        if (here != NULL && predecessor_is_reading(here, source->from, replica->group)) {
            return true;
        }
    }
    return source->is_asked && (replica->ctx->now_ms < source->asked_ms + ASK_AGAIN_MS ||
                                (peer_is_live(links, source->from) &&
                                 !resend_admit(links, source->from, source->asked_ms, PAGE_SIZE)));
}

/* Whether `at_ms` has been reached. If not, schedules a turn of the successors for that time. */
static bool has_come(const struct leaderless_replica *replica, uint64_t at_ms)
{
    if (at_ms > replica->ctx->now_ms) {
        replica->shards->fill_at_ms = min_u64(replica->shards->fill_at_ms, at_ms);
    }
    return at_ms <= replica->ctx->now_ms;
}

/* Whether to delay the next page request. A source paces its reads only by its own node's load. So
 * this node delays requests while its pacer pauses the reshard, but by at most FOLLOW_WRITES_MS, so
 * that the source still has the writes made in between. */
static bool defers_page(const struct leaderless_replica *replica, const struct source *source)
{
    const struct node_context *ctx = replica->ctx;
    return source->from != ctx->self && replica->filling->sealed == 0 &&
           pacer_reshard_rests(ctx->pacer) &&
           !has_come(replica, min_u64(source->since_ms + FOLLOW_WRITES_MS,
                                      pacer_reshard_due_ms(ctx->pacer)));
}

static bool is_due(const struct leaderless_replica *replica, const struct source *source)
{
    const uint64_t now_ms = replica->ctx->now_ms;
    if (source->is_asked) {
        return !is_awaited(replica, source);
    }
    if (source->place != 0) {
        return !defers_page(replica, source);
    }
    if (replica->filling->sealed != 0) {
        return !source->has_last && now_ms >= source->asked_ms + SEALED_ASK_MS;
    }
    if (source->has_all && source->record_count >= MANY_WRITES) {
        return has_come(replica, source->since_ms + FOLLOW_MANY_MS);
    }
    return !source->has_all ||
           now_ms >= source->since_ms + (source->record_count > 0 ? FOLLOW_WRITES_MS : FOLLOW_MS);
}

static void ask_what_is_due(struct leaderless_replica *replica)
{
    struct filling *filling = replica->filling;
    size_t open = 0;
    if (leaderless_replica_is_backlogged(replica)) {
        return; /* More pages would only wait in memory. */
    }
    for (size_t i = 0; i < filling->count; i++) {
        struct source *source = &filling->sources[i];
        follow_epoch(replica, source);
        open += is_awaited(replica, source);
    }
    /* The sources take turns, because the first few may be due again whenever a request ends. */
    for (size_t i = 0; i < filling->count && open < QUESTIONS_MAX; i++) {
        struct source *source = &filling->sources[filling->next];
        filling->next = (filling->next + 1) % filling->count;
        if (is_due(replica, source)) {
            ask_source(replica, source);
            open++;
        }
    }
}

/* ---- answers ---- */

static struct source *find_source(const struct leaderless_replica *replica, group_id group)
{
    struct filling *filling = replica->filling;
    for (size_t i = 0; filling != NULL && i < filling->count; i++) {
        if (filling->sources[i].group == group) {
            return &filling->sources[i];
        }
    }
    return NULL;
}

/* Records the progress that a page brings. */
static void note_page(struct source *source,
                      const struct leaderless_message *answer,
                      uint64_t sealed)
{
    source->will = answer->applied;
    source->will_be_last = answer->is_done && answer->map_version >= sealed && sealed != 0;
    source->are_all_live = answer->are_all_live;
    source->record_count = answer->record_count;
    source->place = answer->next;
    if (answer->next == 0) {
        (void)vector_merge(&source->has, &source->will);
        /* A long scan may end far behind the writes, and a seal would stop them in vain. */
        source->has_all =
            source->has_all || answer->place == 0 || ++source->scan_count >= SCANS_MAX;
        source->has_last = source->has_last || source->will_be_last;
    }
}

void successor_answered(struct leaderless_replica *replica,
                        const struct leaderless_message *answer,
                        const struct origin_operation *records)
{
    struct leaderless_shards *shards = replica->shards;
    struct source *source = find_source(replica, answer->other);
    const struct vector since = leaderless_since_decode(answer->since);
    if (source == NULL || !source->is_asked || source->number != answer->number ||
        source->place != answer->place || !vector_includes(&source->will, &since)) {
        return; /* A duplicate or late answer. */
    }
    for (size_t i = 0; i < answer->record_count; i++) {
        if (!leaderless_replica_repair(replica, records[i].payload, NULL)) {
            return; /* Refused for now; the page will be requested again. */
        }
    }
    source->is_asked = false;
    note_page(source, answer, replica->filling->sealed);
    /* Send the next request without waiting for a heartbeat. While sealed, also send the next
     * report early. */
    const uint64_t sealed_ms = shards->ctx->now_ms + SEALED_ASK_MS;
    if (source->place != 0 || source->record_count >= MANY_WRITES) {
        shards->fill_at_ms = shards->ctx->now_ms;
    }
    if (source->place == 0 && replica->filling->sealed != 0 && sealed_ms < shards->beat_at_ms) {
        shards->beat_at_ms = sealed_ms;
    }
    if (source->from != shards->ctx->self && answer->next != answer->place) {
        pacer_note_reshard_step(shards->ctx->pacer);
    }
}

/* ---- reports ---- */

static void on_report_done(struct map_change *change)
{
    struct leaderless_replica *replica = change->owner;
    replica->filling->is_asking = false;
    replica->filling->wait_until_ms =
        replica->ctx->now_ms + (change->result == Q_OK ? 0 : PAUSE_MS);
}

static void report_filled(struct leaderless_replica *replica)
{
    struct filling *filling = replica->filling;
    struct leaderless_shards *shards = replica->shards;
    const struct cluster_shard *shard = shard_of(replica);
    size_t place = 0;
    while (place < shard->replicas.count && shard->replicas.nodes[place] != shards->ctx->self) {
        place++;
    }
    if (filling->is_asking || shards->ctx->now_ms < filling->wait_until_ms ||
        place == shard->replicas.count || (shard->passed >> place & 1) != 0 ||
        leaderless_clock_awaits_ceiling(shards)) {
        return;
    }
    const struct cluster_command command = {
        .kind = CLUSTER_COMMAND_FILLED,
        .group = replica->group,
        .epoch = shard->epoch,
        .filler = shards->ctx->self,
        .sealed = filling->sealed,
        .time = filling->sealed != 0 ? shards->clock.stamps.hlc.last : 0,
    };
    filling->is_asking = true;
    filling->change.done = on_report_done;
    filling->change.owner = replica;
    router_change_map(shards->router, &filling->change, &command, 0);
}

static void on_unseal_done(struct map_change *change)
{
    struct leaderless_replica *replica = change->owner;
    replica->filling->is_unsealing = false;
    /* Retries after SEALED_MS if the seal is still there. */
    replica->filling->sealed_ms = replica->ctx->now_ms;
}

static void unseal(struct leaderless_replica *replica)
{
    struct filling *filling = replica->filling;
    const struct cluster_command command = {
        .kind = CLUSTER_COMMAND_UNSEAL,
        .made_for = filling->sealed,
        .keyspace = {.id = shard_of(replica)->keyspace},
    };
    Q_MARK(SUCCESSOR_UNSEALS);
    filling->is_unsealing = true;
    filling->unseal.done = on_unseal_done;
    filling->unseal.owner = replica;
    router_change_map(replica->shards->router, &filling->unseal, &command, 0);
}

/* ---- turns ---- */

static void note_seal(struct leaderless_replica *replica, uint64_t sealed)
{
    struct filling *filling = replica->filling;
    const uint64_t now_ms = replica->ctx->now_ms;
    if (filling->sealed == sealed) {
        return;
    }
    if (sealed == 0) {
        const uint32_t doubles = filling->seals < DOUBLES_MAX ? filling->seals : DOUBLES_MAX;
        filling->rest_until_ms = now_ms + ((uint64_t)REST_MS << doubles);
        filling->seals++;
    }
    filling->sealed = sealed;
    filling->sealed_ms = now_ms;
    filling->ticket = 0;
    for (size_t i = 0; i < filling->count; i++) {
        filling->sources[i].has_last = false;
        filling->sources[i].will_be_last = false;
    }
}

/* Whether all fetched versions are durable and applied, so that a report survives a crash. */
static bool is_applied(const struct leaderless_replica *replica)
{
    return replica->machine.meta.applied_index == replica->last;
}

/* Whether the successor is ready for the seal. Writes must not pause for a replica that is down. */
static bool is_following(const struct leaderless_replica *replica)
{
    const struct filling *filling = replica->filling;
    bool is = replica->ctx->now_ms >= filling->rest_until_ms;
    for (size_t i = 0; i < filling->count; i++) {
        is = is && filling->sources[i].has_all && filling->sources[i].are_all_live;
    }
    return is;
}

static bool has_the_last(struct leaderless_replica *replica)
{
    struct filling *filling = replica->filling;
    for (size_t i = 0; i < filling->count; i++) {
        if (!filling->sources[i].has_last) {
            return false;
        }
    }
    if (!is_applied(replica)) {
        return false;
    }
    if (filling->ticket == 0) {
        life_driver_notify(replica,
                           (struct life_event){.kind = LIFE_FILLED, .seal = filling->sealed});
        filling->ticket = wal_appended(replica->ctx->wal);
    }
    return filling->ticket <= wal_durable(replica->ctx->wal);
}

void successor_turn(struct leaderless_replica *replica)
{
    const struct cluster_keyspace *keyspace = keyspace_of(replica);
    if (keyspace->succeeds == KEYSPACE_NONE) {
        successor_stop(replica);
        if (!leaderless_has_state(replica) && is_filled(replica)) {
            life_driver_notify(
                replica, (struct life_event){.kind = LIFE_RESHARDED, .time = keyspace->since});
        }
        return;
    }
    if (replica->filling != NULL && replica->filling->about != keyspace->created) {
        successor_stop(replica);
    }
    if (replica->filling == NULL) {
        start_filling(replica, keyspace);
    }
    note_seal(replica, keyspace->sealed);
    ask_what_is_due(replica);
    if (keyspace->sealed == 0 ? is_following(replica) : has_the_last(replica)) {
        report_filled(replica);
    } else if (keyspace->sealed != 0) {
        (void)has_come(replica, replica->ctx->now_ms + SEALED_LOOK_MS);
    }
    if (keyspace->sealed != 0 && !replica->filling->is_unsealing &&
        replica->ctx->now_ms >= replica->filling->sealed_ms + SEALED_MS) {
        unseal(replica);
    }
}
