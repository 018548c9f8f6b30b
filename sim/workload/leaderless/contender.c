#include "sim/workload/leaderless/contender.h"

#include "base/os/heap.h"
#include "node/leaderless/inspect/replica_status.h"
#include "node/leaderless/time/clock_driver.h"
#include "sim/audit/progress_watch.h"
#include "sim/fault/budget.h"
#include "sim/workload/session_token.h"
#include "sim/world/world.h"

#include <stdio.h>

#define BURSTS           12
#define BURST_REQUESTS   8
#define CLOSING_REQUESTS 64
/* Leaves room for the closing bursts among the values that `overwrites` can hold. */
#define REQUESTS_MAX     (OVERWRITES_VALUES_MAX - CONTENDERS_MAX * CLOSING_REQUESTS - 1)
#define SEARCH_STEPS_MAX 500000
/* How far a writer's node may stamp ahead of the others. */
#define SKEW_MS 100

/* Delay of the closing burst: a slow sync that began during the faults lasts up to 8 s. */
#define SETTLE_US (10 * SECOND)
/* A forwarded read with a write-back takes four round trips; the rest is for queues at the disk. */
#define ROUND_TRIPS_MAX 12
/* Each step of a request may first wait for a replica that stays broken. */
#define RETRIES_US (400 * MILLISECOND)
/* With a log of at most SHORT_LOG_BYTES, a replica that lags by a few writes needs a state
 * transfer. A transfer is offered at most twice a second, and a write at `all` waits for it. */
#define SHORT_LOG_BYTES 1024
#define TRANSFER_US     (500 * MILLISECOND)

static const char *const KEYS[CONTENDED_KEYS] = {"hot", "hot-deleted", "hot-any-level"};
static const char *const LEVELS[] = {"one", "causal", "quorum", "all"};

static struct contender *contender_of(const struct actor *actor)
{
    return &actor->world->contenders.all[actor->number];
}

/* Returns the causal clients' keyspace. Returns NULL if it does not exist yet, or if it keeps
 * siblings, because its keys are then not registers. */
static const struct cluster_keyspace *find_keyspace(const struct world *world)
{
    const struct cluster_map *map = world->maps.map;
    const struct cluster_keyspace *keyspace =
        map->version > 0 ? cluster_map_keyspace_by_number(map, CAUSAL_KEYSPACE) : NULL;
    return keyspace != NULL && !keyspace->keeps_siblings ? keyspace : NULL;
}

/* ---- progress ---- */

/* Whether the healthy nodes' clocks and timestamps are within the allowed drift. A node whose
 * timestamps are further ahead makes no new writes, and others reject its writes, until their time
 * catches up. */
static bool times_agree(const struct world *world)
{
    uint64_t earliest_ms = UINT64_MAX;
    uint64_t latest_ms = 0;
    for (node_id id = 1; id <= world->options.node_count; id++) {
        const struct node *node = world->hosts[id].node;
        if (!budget_is_in_core(world, id) || node == NULL ||
            !leaderless_clock_is_set(node->leaderless)) {
            continue;
        }
        uint64_t ms = leaderless_clock_peek_ms(node->leaderless);
        earliest_ms = ms < earliest_ms ? ms : earliest_ms;
        for (size_t i = 0; i < node_leaderless_count(node->leaderless); i++) {
            struct leaderless_status status;
            node_leaderless_status(node->leaderless, i, &status);
            const uint64_t stamped_ms =
                hlc_to_ms(vector_time(&status.applied, node_self(node->ctx)));
            ms = stamped_ms > ms ? stamped_ms : ms;
        }
        latest_ms = ms > latest_ms ? ms : latest_ms;
    }
    return latest_ms < earliest_ms + ORIGIN_CLOCK_DRIFT_MS;
}

/* Returns the strongest level at which this actor's request must succeed. CAUSAL_ONE means that no
 * request has to succeed. */
static enum causal_level level_owed(const struct actor *actor)
{
    const struct world *world = actor->world;
    const struct cluster_map *map = world->maps.map;
    const struct cluster_keyspace *keyspace = find_keyspace(world);
    const struct node *node = world->hosts[actor->connection.host].node;
    if (node_map(node->ctx)->version != map->version ||
        cluster_map_successor(map, keyspace->id) != NULL || !times_agree(world)) {
        return CAUSAL_ONE;
    }
    const struct bytes key = bytes_of_text(KEYS[contender_of(actor)->key]);
    const struct cluster_shard *shard =
        cluster_map_shard(map, node_group_of_key(node->ctx, keyspace->id, key));
    size_t sound = 0;
    for (size_t i = 0; i < shard->replicas.count; i++) {
        sound += budget_is_in_core(world, shard->replicas.nodes[i]);
    }
    if (cluster_shard_is_moving(shard)) {
        return CAUSAL_ONE;
    }
    if (sound == shard->replicas.count) {
        return CAUSAL_ALL;
    }
    /* A node without a replica might forward the request to a replica that stays broken. */
    const bool coordinates = cluster_members_have(&shard->replicas, actor->connection.host);
    return coordinates && sound > shard->replicas.count / 2 ? CAUSAL_QUORUM : CAUSAL_ONE;
}

/* Whether the session's token names a write that no healthy replica's vector covers, and whose
 * origin cannot supply it. Always false if every replica is healthy: the replicas must then have
 * given such a write up as lost. */
static bool depends_on_unreachable_write(const struct actor *actor)
{
    const struct world *world = actor->world;
    const struct node *node = world->hosts[actor->connection.host].node;
    const struct token *token = session_token_of(actor->connection.session);
    if (token == NULL) {
        return false;
    }
    const group_id group = node_group_of_key(node->ctx, find_keyspace(world)->id,
                                             bytes_of_text(KEYS[contender_of(actor)->key]));
    struct holders holders = leaderless_holders(node->leaderless, group);
    holders.stable = 0; /* The coordinator may be another node, which knows less. */
    struct vector reachable = {0};
    bool is_any_broken = false;
    for (size_t i = 0; i < holders.count; i++) {
        const node_id id = holders.members[i].node;
        struct leaderless_status status;
        if (budget_is_in_core(world, id) && host_copy(&world->hosts[id], group, &status)) {
            /* An overflow leaves out writes, which only excuses more failures. */
            (void)vector_merge(&reachable, &status.applied);
            (void)vector_raise(&reachable, (struct dot){.hlc = UINT64_MAX, .origin = id});
        } else {
            is_any_broken = true;
        }
    }
    struct dot missing;
    return is_any_broken && !token_is_covered(token, group, &holders, &reachable, &missing);
}

static bool is_excused_causal(const struct actor *actor, const struct resp_reply *reply)
{
    return reply != NULL && resp_is_error(reply, "CAUSAL ") && contender_of(actor)->may_lack_past;
}

/* Reports a request that had to succeed but failed or took too long. `reply` is NULL if none
 * arrived. */
static void check_progress(const struct actor *actor, const struct resp_reply *reply)
{
    struct world *world = actor->world;
    if (contender_of(actor)->owed_version != world->maps.map->version ||
        is_excused_causal(actor, reply)) {
        return;
    }
    /* Some runs allow a node so few requests in flight that its ordinary clients exhaust the
     * limit. */
    if (reply != NULL && resp_is_error(reply, "BUSY ") &&
        world->options.parked_max < 2 * world->options.client_count) {
        return;
    }
    const uint64_t took_us = world->now_us - actor->sent_us;
    const uint64_t limit_us = ROUND_TRIPS_MAX * watch_round_trip_us(&world->options) + RETRIES_US +
                              (world->options.log_keep_bytes <= SHORT_LOG_BYTES ? TRANSFER_US : 0);
    const bool has_failed = reply == NULL || reply->kind == RESP_ERROR;
    const bool had_time = world->options.request_timeout_ms * MILLISECOND > limit_us;
    if (took_us > limit_us || (has_failed && had_time)) {
        const struct bytes text = reply != NULL ? reply->text : bytes_of_text("nothing");
        violation_report(&world->violation, "contention",
                         "contender %u has enough replicas, and after %llu ms of %llu allowed it "
                         "gets: %.*s",
                         actor->number, (unsigned long long)took_us / MILLISECOND,
                         (unsigned long long)limit_us / MILLISECOND, (int)text.size,
                         (const char *)text.data);
    }
}

/* ---- requests ---- */

static bool has_work(const struct actor *actor)
{
    const struct contender *contender = contender_of(actor);
    return find_keyspace(actor->world) != NULL &&
           (!contender->has_closed || contender->burst_left > 0);
}

/* Starts a burst if one is due. Returns whether a request should be sent. */
static bool continue_burst(struct actor *actor)
{
    const struct world *world = actor->world;
    struct contender *contender = contender_of(actor);
    if (world->phase == PHASE_FIRE) {
        if (contender->burst_left == 0) {
            contender->key = (enum contended_key)(world->now_us / actor->gap_mean_us % 3);
            contender->burst_left = BURST_REQUESTS;
        }
        return world->contenders.request_count < REQUESTS_MAX;
    }
    if (!contender->has_closed && world->now_us >= world->faults_ended_us + SETTLE_US) {
        contender->has_closed = true;
        contender->key = CONTENDED_REGISTER;
        contender->burst_left = CLOSING_REQUESTS;
    }
    if (contender->has_closed && level_owed(actor) == CAUSAL_ONE) {
        contender->burst_left = 0;
    }
    return contender->has_closed && contender->burst_left > 0;
}

static enum causal_level draw_level(struct actor *actor)
{
    const struct contender *contender = contender_of(actor);
    if (actor->world->phase != PHASE_FIRE) {
        return prng_chance(&actor->prng, 1, 4) ? level_owed(actor) : CAUSAL_QUORUM;
    }
    if (contender->key != CONTENDED_ANY_LEVEL) {
        return prng_chance(&actor->prng, 1, 4) ? CAUSAL_ALL : CAUSAL_QUORUM;
    }
    /* A read at `one` proves nothing about the order of writes. */
    const uint64_t least = contender->kind == HISTORY_READ ? CAUSAL_CAUSAL : CAUSAL_ONE;
    return (enum causal_level)prng_between(&actor->prng, least, CAUSAL_ALL);
}

/* Adds the request to the history. The count that a leaderless DEL returns is not atomic with the
 * deletion. So a DEL is recorded as a write that nobody reads plus a deletion that finds a value,
 * and its real count is ignored. */
static void record_request(struct actor *actor, const char *value)
{
    struct world *world = actor->world;
    struct contender *contender = contender_of(actor);
    const bool reads = contender->kind == HISTORY_READ;
    struct history_call call = {.client = actor->number,
                                .kind = reads ? HISTORY_READ : HISTORY_WRITE,
                                .key = bytes_of_text(KEYS[contender->key]),
                                .argument = bytes_of_text(reads ? "" : value)};
    contender->operation = history_invoke(world->contenders.history, &call, world->now_us);
    if (contender->kind == HISTORY_DELETE) {
        call.kind = HISTORY_DELETE;
        call.argument = bytes_of(NULL, 0);
        /* Gets index operation + 1. */
        (void)history_invoke(world->contenders.history, &call, world->now_us);
    }
}

/* Makes the node stamp ahead of the others, as it does after a token from a faster clock. Nodes
 * keep their clocks so close that writes are otherwise ordered by time alone, whatever their
 * queries find. */
static void skew_stamps(const struct actor *actor)
{
    const struct node *node = actor->world->hosts[actor->connection.host].node;
    if (node != NULL && leaderless_clock_is_set(node->leaderless)) {
        hlc_time time = hlc_from_ms(leaderless_clock_peek_ms(node->leaderless) + SKEW_MS);
        (void)leaderless_clock_stamp(node->leaderless, time, &time); /* Or it stays as it is. */
    }
}

static void send_request(struct actor *actor)
{
    struct world *world = actor->world;
    struct contender *contender = contender_of(actor);
    const bool deletes = contender->key == CONTENDED_DELETED && prng_chance(&actor->prng, 1, 3);
    const bool reads = prng_chance(&actor->prng, 1, 2);
    contender->kind = reads ? HISTORY_READ : deletes ? HISTORY_DELETE : HISTORY_WRITE;
    contender->value = ++world->contenders.request_count;
    contender->owed_version = world->phase != PHASE_FIRE ? world->maps.map->version : 0;
    contender->may_lack_past = world->phase != PHASE_FIRE && depends_on_unreachable_write(actor);
    contender->burst_left--;
    char value[16];
    (void)snprintf(value, sizeof value, "%u", contender->value);
    const char *level = LEVELS[draw_level(actor)];
    const char *key = KEYS[contender->key];
    if (contender->kind == HISTORY_WRITE) {
        if (world->phase == PHASE_FIRE && prng_chance(&actor->prng, 1, 3)) {
            skew_stamps(actor);
        }
        actor_send(actor, "SET %s %s LEVEL %s", key, value, level);
    } else {
        actor_send(actor, "Q.WITH LEVEL %s %s %s", level,
                   contender->kind == HISTORY_READ ? "GET" : "DEL", key);
    }
    if (contender->key != CONTENDED_ANY_LEVEL) {
        record_request(actor, value);
    }
}

static void fill_batch(struct actor *actor)
{
    if (find_keyspace(actor->world) == NULL) {
        return;
    }
    if (!actor->is_greeted) {
        contender_of(actor)->last_value = 0;
        actor_send(actor, "SELECT %d", CAUSAL_KEYSPACE);
    } else if (continue_burst(actor)) {
        send_request(actor);
    }
}

/* ---- replies ---- */

static enum history_outcome outcome_of(const struct resp_reply *reply)
{
    if (reply == NULL || resp_is_error(reply, "OUTCOMEUNKNOWN")) {
        return HISTORY_UNKNOWN;
    }
    return reply->kind == RESP_ERROR ? HISTORY_FAILED : HISTORY_OK;
}

static void record_reply(const struct actor *actor, const struct resp_reply *reply)
{
    const struct world *world = actor->world;
    const struct contender *contender = contender_of(actor);
    const enum history_outcome outcome = outcome_of(reply);
    const bool has_read = outcome == HISTORY_OK && contender->kind == HISTORY_READ;
    const bool is_absent = has_read && reply->kind == RESP_NIL;
    history_return(world->contenders.history, contender->operation, outcome, is_absent,
                   has_read && !is_absent ? reply->text : bytes_of(NULL, 0), world->now_us);
    if (contender->kind == HISTORY_DELETE) {
        history_return(world->contenders.history, contender->operation + 1, outcome, false,
                       bytes_of_text(outcome == HISTORY_OK ? "1" : ""), world->now_us);
    }
}

static void check_order(const struct actor *actor, const struct resp_reply *reply)
{
    struct world *world = actor->world;
    struct contender *contender = contender_of(actor);
    int64_t value = contender->kind == HISTORY_WRITE ? contender->value : 0;
    if (reply->kind == RESP_BULK && (!bytes_to_int64(reply->text, &value) || value < 1 ||
                                     value > world->contenders.request_count)) {
        actor_report_reply(actor, reply);
        return;
    }
    overwrites_add(world->contenders.overwrites, contender->last_value, (uint32_t)value,
                   &world->violation);
    contender->last_value = (uint32_t)value;
}

static void end_request(const struct actor *actor, const struct resp_reply *reply)
{
    check_progress(actor, reply);
    if (contender_of(actor)->key != CONTENDED_ANY_LEVEL) {
        record_reply(actor, reply);
    } else if (outcome_of(reply) == HISTORY_OK) {
        check_order(actor, reply);
    }
}

static void on_reply(struct actor *actor, uint32_t at, const struct resp_reply *reply)
{
    (void)at;
    const bool was_greeted = actor->is_greeted;
    if (was_greeted) {
        end_request(actor, reply);
    }
    /* A node may not know the keyspace yet. */
    actor->is_greeted = was_greeted || reply->kind == RESP_STATUS;
    /* A connection that depends on a lost write would wait out the timeout of every later read. */
    if (is_excused_causal(actor, reply) ||
        (reply->kind == RESP_ERROR && actor->world->phase == PHASE_FIRE)) {
        contender_of(actor)->burst_left = 0;
    } else if (actor->is_greeted && (!was_greeted || contender_of(actor)->burst_left > 0)) {
        actor_wake_after(actor, prng_below(&actor->prng, MILLISECOND));
    }
}

static void on_disconnect(struct actor *actor)
{
    if (actor->is_greeted) {
        end_request(actor, NULL);
    }
}

/* ---- the run ---- */

void contenders_init(struct world *world)
{
    static const struct actor_role ROLE = {.name = "contender",
                                           .has_work = has_work,
                                           .fill_batch = fill_batch,
                                           .on_reply = on_reply,
                                           .on_disconnect = on_disconnect,
                                           .wakes_in_step = true};
    struct contenders *contenders = &world->contenders;
    contenders->all = heap_alloc(CONTENDERS_MAX * sizeof *contenders->all);
    contenders->history = history_new();
    contenders->overwrites = heap_alloc(sizeof *contenders->overwrites);
    for (uint32_t i = 0; i < world->options.contender_count; i++) {
        actors_add(world, &ROLE, i, BURSTS);
    }
}

void contenders_deinit(struct world *world)
{
    heap_free(world->contenders.all);
    history_free(world->contenders.history);
    heap_free(world->contenders.overwrites);
}

void contenders_check(struct world *world)
{
    const struct history *history = world->contenders.history;
    const struct verdict verdicts[] = {history_check_failures(history),
                                       history_check_linearizable(history, SEARCH_STEPS_MAX)};
    for (size_t i = 0; i < sizeof verdicts / sizeof verdicts[0]; i++) {
        if (!verdicts[i].ok) {
            violation_report(&world->violation, "register", "%s", verdicts[i].reason);
        }
        world->undecided += verdicts[i].undecided;
    }
}
