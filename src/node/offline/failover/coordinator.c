#include "node/offline/failover/coordinator.h"

#include "base/array.h"
#include "base/err.h"
#include "base/os/heap.h"
#include "db/map_buf.h"
#include "node/offline/failover/choice.h"

#include <stdarg.h>
#include <stdio.h>

/* How long to wait for the first report. */
#define FIRST_ANSWER_MS 10000

#define TAKEN_OVER "another quorate recover zone is at work: let it finish, or repeat this one"

__attribute__((format(printf, 2, 3))) static enum failover_step refuse(
    struct zone_failover *failover, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(failover->text, sizeof failover->text, format, arguments);
    va_end(arguments);
    return FAILOVER_REFUSED;
}

/* ---- a round's reports ---- */

static void free_state(struct survivor_state *state)
{
    buf_deinit(&state->bytes);
    heap_free(state->map);
    heap_free(state);
}

static void drop_state(struct zone_failover *failover, size_t at)
{
    free_state(failover->states[at]);
    ARRAY_REMOVE(failover->states, failover->state_count, at, 1);
}

static void drop_states(struct zone_failover *failover)
{
    while (failover->state_count > 0) {
        drop_state(failover, failover->state_count - 1);
    }
}

/* Drops the reports of nodes that are in the lost zone, or are no longer members. A node that was
 * removed while it was stopped stays, because it may decide its attempt. The map must not belong to
 * a report. */
static void keep_survivors(struct zone_failover *failover, const struct cluster_map *map)
{
    for (size_t i = failover->state_count; i > 0; i--) {
        const struct failover_report *report = &failover->states[i - 1]->report;
        const struct cluster_node *node = cluster_map_node(map, report->self);
        const bool is_member = node != NULL && node->nonce == report->nonce;
        if (is_member ? strcmp(node->zone.text, failover->options.zone.text) == 0
                      : failover->states[i - 1]->order.kind != FAILOVER_STOP) {
            drop_state(failover, i - 1);
        }
    }
}

static struct failover_survivor *find_contact(struct zone_failover *failover, node_id id)
{
    for (size_t i = 0; i < failover->contact_count; i++) {
        if (failover->contacts[i].id == id) {
            return &failover->contacts[i];
        }
    }
    return NULL;
}

static void note_lost_nodes(struct zone_failover *failover, const struct cluster_map *map)
{
    for (size_t i = 0; i < map->node_count && failover->lost.count < CLUSTER_NODES_MAX; i++) {
        if (strcmp(map->nodes[i].zone.text, failover->options.zone.text) == 0) {
            (void)node_set_add(&failover->lost, map->nodes[i].id); /* It may be known already. */
        }
    }
}

/* ---- phases ---- */

/* From now on, only the attempt's survivors are asked. */
static void begin_phase(struct zone_failover *failover, enum failover_phase phase, uint64_t now_ms)
{
    struct failover_order *attempt = &failover->attempt;
    for (size_t i = 0; i < attempt->survivor_count; i++) {
        const struct failover_survivor *contact = find_contact(failover, attempt->survivors[i].id);
        if (contact != NULL) {
            attempt->survivors[i].http = contact->http;
        }
    }
    memcpy(failover->contacts, attempt->survivors, sizeof failover->contacts);
    failover->contact_count = attempt->survivor_count;
    failover->lost.count = 0;
    failover->phase = phase;
    failover->phase_at_ms = now_ms;
}

/* Sends the order to the recipients, if there are any. Otherwise waits for the node `awaited`. */
static enum failover_step send_or_wait(struct zone_failover *failover,
                                       const struct failover_order *order,
                                       node_id awaited,
                                       uint64_t now_ms)
{
    failover->awaited = awaited;
    if (now_ms >= failover->phase_at_ms + FAILOVER_RESTART_MS) {
        return refuse(failover, "node %u does not answer, or does not obey. See its log, and %s",
                      awaited,
                      failover->phase == FAILOVER_STOPPING
                          ? "repeat the command; --cancel lets the stopped nodes go on instead"
                          : "repeat the command when it runs. If it is lost too, stop the other "
                            "survivors, and use quorate recover plan and apply");
    }
    if (failover->recipient_count == 0) {
        return FAILOVER_WAIT;
    }
    buf_clear(&failover->order);
    failover_order_write(order, &failover->order);
    return FAILOVER_SEND;
}

/* Cancels one attempt after the other. Each needs the answers of all survivors, because one of them
 * may have applied its plan. */
static enum failover_step release(struct zone_failover *failover, uint64_t now_ms)
{
    struct failover_order *attempt = &failover->attempt;
    const struct failover_order *stop = NULL;
    for (size_t i = 0; i < attempt->survivor_count; i++) {
        const node_id id = attempt->survivors[i].id;
        const struct survivor_state *state = choice_find_state(failover, id);
        if (state == NULL) {
            failover->recipient_count = 0;
            return send_or_wait(failover, attempt, id, now_ms);
        }
        if (state->map->cluster_id != attempt->cluster_id) {
            return refuse(failover, TAKEN_OVER);
        }
        const bool is_stopped = state->order.kind == FAILOVER_STOP;
        stop = stop == NULL && is_stopped ? &state->order : stop;
        if (is_stopped && !failover->options.cancels &&
            state->order.attempt != failover->options.attempt) {
            return refuse(failover, TAKEN_OVER);
        }
        if (is_stopped && state->order.attempt == stop->attempt) {
            failover->recipients[failover->recipient_count++] = id;
        }
    }
    if (stop == NULL) {
        return failover->options.cancels ? FAILOVER_DONE : FAILOVER_REFUSED;
    }
    attempt->kind = FAILOVER_CANCEL;
    attempt->attempt = stop->attempt;
    return send_or_wait(failover, attempt, failover->recipients[0], now_ms);
}

/* Only the first survivor may get the plan before it is known to have taken it. */
static enum failover_step apply(struct zone_failover *failover, uint64_t now_ms)
{
    const struct failover_order *attempt = &failover->attempt;
    const struct cluster_map *new_map = NULL;
    for (size_t i = 0; i < failover->state_count; i++) {
        const struct cluster_map *map = failover->states[i]->map;
        new_map = map->cluster_id == attempt->new_cluster_id ? map : new_map;
    }
    node_id awaited = NODE_NONE;
    for (size_t i = 0; i < attempt->survivor_count; i++) {
        const node_id id = attempt->survivors[i].id;
        const struct survivor_state *state = choice_find_state(failover, id);
        if ((state != NULL && state->map->cluster_id == attempt->new_cluster_id) ||
            (new_map != NULL && cluster_map_node(new_map, id) == NULL)) {
            continue; /* It has the plan, or has been removed since. */
        }
        awaited = awaited == NODE_NONE ? id : awaited;
        if (state == NULL && new_map == NULL) {
            break;
        }
        if (state != NULL &&
            (state->order.kind != FAILOVER_STOP ||
             (new_map == NULL && i == 0 && state->order.attempt != attempt->attempt))) {
            return refuse(failover, TAKEN_OVER);
        }
        if (state != NULL) {
            failover->recipients[failover->recipient_count++] = id;
        }
    }
    return awaited == NODE_NONE ? FAILOVER_DONE : send_or_wait(failover, attempt, awaited, now_ms);
}

/* Makes the plan and its proof from the attempt's order. */
static bool make_plan(struct zone_failover *failover)
{
    const struct failover_order *attempt = &failover->attempt;
    if (order_plan_make(&failover->made, attempt, failover->text, sizeof failover->text) != Q_OK) {
        return false;
    }
    struct node_set unchecked = {0};
    for (size_t i = 0; i < attempt->survivor_count; i++) {
        if (attempt->survivors[i].is_unchecked) {
            (void)node_set_add(&unchecked, attempt->survivors[i].id); /* They are distinct. */
        }
    }
    failover->plan = failover->made.plan;
    failover->has_plan = true;
    recover_proof_make(&failover->plan, &unchecked, &failover->proof);
    return true;
}

/* The map can understate a majority: it lags behind a group that moves. */
static bool can_all_elect(const struct recover_plan *plan)
{
    for (size_t i = 0; i < plan->group_count; i++) {
        if (!plan->groups[i].is_leaderless && plan->groups[i].fate != RECOVER_WHOLE) {
            return false;
        }
    }
    return true;
}

/* Every survivor is stopped, and has sent its survey. */
static enum failover_step plan(struct zone_failover *failover, uint64_t now_ms)
{
    struct failover_order *attempt = &failover->attempt;
    for (size_t i = 0; i < attempt->survivor_count; i++) {
        const struct survivor_state *state = choice_find_state(failover, attempt->survivors[i].id);
        attempt->survivors[i].is_unchecked = state->order.survivors[i].is_unchecked;
        buf_append_sized(&failover->surveys, state->report.survey);
    }
    attempt->surveys = buf_bytes(&failover->surveys);
    bool is_planned = make_plan(failover);
    if (is_planned && can_all_elect(&failover->plan)) {
        is_planned = false;
        (void)refuse(failover, FAILOVER_HAS_MAJORITY); /* The refusal follows the release. */
    }
    const keyspace_id torn = is_planned ? failover->plan.torn_keyspace : KEYSPACE_NONE;
    if (torn != KEYSPACE_NONE && !failover->proof.is_lossless) {
        is_planned = false;
        (void)refuse(failover, /* The refusal follows the release. */
                     "keyspace %s was at the end of a reshard, and a failover could drop keys that "
                     "the survivors have. Nothing was changed. Bring back what is missing, or stop "
                     "the survivors, and use quorate recover plan --reshard and apply",
                     cluster_map_keyspace(failover->plan.old_map, torn)->name.text);
    }
    if (is_planned && (failover->proof.is_lossless || failover->options.allows_loss)) {
        attempt->kind = FAILOVER_APPLY;
        attempt->new_cluster_id = failover->plan.map->cluster_id;
        attempt->is_lossless = failover->proof.is_lossless;
        attempt->plan_hash = failover->plan.hash;
        begin_phase(failover, FAILOVER_APPLYING, now_ms);
        return apply(failover, now_ms);
    }
    if (is_planned) {
        failover->is_at_risk = true;
        (void)refuse(failover, /* The refusal follows the release. */
                     "acknowledged writes may be lost, so nothing was changed. Bring back what is "
                     "missing, or accept the loss with --allow-loss");
    }
    begin_phase(failover, FAILOVER_RELEASING, now_ms);
    return release(failover, now_ms);
}

/* A survivor gets the order only after all before it have confirmed it. So while any survivor obeys
 * this attempt, the first one has it too, or has ended it. */
static enum failover_step stop(struct zone_failover *failover, uint64_t now_ms)
{
    const struct failover_order *attempt = &failover->attempt;
    node_id awaited = NODE_NONE;
    for (size_t i = 0; i < attempt->survivor_count; i++) {
        const node_id id = attempt->survivors[i].id;
        const struct survivor_state *state = choice_find_state(failover, id);
        const bool has_order = state != NULL && state->order.kind == FAILOVER_STOP &&
                               state->order.attempt == attempt->attempt;
        if (!has_order || state->report.survey.size == 0) {
            awaited = awaited == NODE_NONE ? id : awaited;
        }
        if (state == NULL) {
            break;
        }
        if (has_order) {
            (void)node_set_add(&failover->stopped, id); /* It may be known already. */
        } else if (node_set_has(&failover->stopped, id) ||
                   state->map->cluster_id != attempt->cluster_id) {
            return refuse(failover, TAKEN_OVER);
        } else {
            failover->recipients[failover->recipient_count++] = id;
        }
    }
    return awaited == NODE_NONE ? plan(failover, now_ms)
                                : send_or_wait(failover, attempt, awaited, now_ms);
}

/* ---- choosing ---- */

/* Returns the order of an earlier attempt for this zone that some survivor has applied, or NULL.
 * That attempt is history once all have applied it and the zone has nodes again. */
static const struct failover_order *find_applied_order(const struct zone_failover *failover)
{
    for (size_t i = 0; i < failover->state_count; i++) {
        const struct failover_order *order = &failover->states[i]->order;
        if (order->kind != FAILOVER_APPLY ||
            strcmp(order->zone.text, failover->options.zone.text) != 0) {
            continue;
        }
        bool is_current = !choice_has_zone(failover->states[i]->map, &order->zone);
        for (size_t k = 0; k < order->survivor_count; k++) {
            const struct survivor_state *state =
                choice_find_state(failover, order->survivors[k].id);
            is_current =
                is_current || (state != NULL && state->map->cluster_id == order->cluster_id);
        }
        if (is_current) {
            return order;
        }
    }
    return NULL;
}

static enum failover_step resume(struct zone_failover *failover,
                                 const struct failover_order *order,
                                 uint64_t now_ms)
{
    if (failover->options.cancels) {
        return refuse(failover, "it is too late to cancel: a survivor already belongs to the new "
                                "cluster. Repeat the command without --cancel");
    }
    failover->attempt = *order;
    buf_append(&failover->surveys, order->surveys);
    failover->attempt.surveys = buf_bytes(&failover->surveys);
    failover->was_planned = true;
    if (!make_plan(failover)) {
        return FAILOVER_REFUSED;
    }
    begin_phase(failover, FAILOVER_APPLYING, now_ms);
    return apply(failover, now_ms);
}

static enum failover_step begin_attempt(struct zone_failover *failover, uint64_t now_ms)
{
    struct failover_order *attempt = &failover->attempt;
    attempt->kind = FAILOVER_STOP;
    attempt->cluster_id = failover->states[0]->map->cluster_id;
    attempt->attempt = failover->options.attempt;
    attempt->zone = failover->options.zone;
    attempt->allows_loss = failover->options.allows_loss;
    for (size_t i = 0; i < failover->state_count; i++) {
        attempt->survivors[attempt->survivor_count++].id = failover->states[i]->report.self;
        failover->released_count += failover->states[i]->order.kind == FAILOVER_STOP;
    }
    if (failover->options.cancels) {
        begin_phase(failover, FAILOVER_RELEASING, now_ms);
        return release(failover, now_ms);
    }
    begin_phase(failover, FAILOVER_STOPPING, now_ms);
    return stop(failover, now_ms);
}

static enum failover_step choose_survivors(struct zone_failover *failover,
                                           const struct cluster_map *map,
                                           uint64_t now_ms)
{
    keep_survivors(failover, map);
    if (failover->state_count == 0) {
        return refuse(failover, "only nodes of zone %s answer. Name the lost zone, not this one",
                      failover->options.zone.text);
    }
    enum choice choice = choice_may_take_over(failover, now_ms);
    if (choice == CHOICE_GO && !failover->options.cancels) {
        choice = choice_may_stop(failover, map, now_ms);
    }
    if (choice == CHOICE_GO) {
        return begin_attempt(failover, now_ms);
    }
    return choice == CHOICE_WAIT ? FAILOVER_WAIT : FAILOVER_REFUSED;
}

static enum failover_step choose(struct zone_failover *failover, uint64_t now_ms)
{
    if (failover->state_count == 0) {
        return now_ms < failover->phase_at_ms + FIRST_ANSWER_MS
                   ? FAILOVER_WAIT
                   : refuse(failover, "no node outside zone %s answers: name one with --url",
                            failover->options.zone.text);
    }
    const struct failover_order *applied = find_applied_order(failover);
    if (applied != NULL) {
        return resume(failover, applied, now_ms);
    }
    const struct cluster_map *newest = choice_newest_map(failover);
    for (size_t i = 0; i < failover->state_count; i++) {
        if (failover->states[i]->map->cluster_id != newest->cluster_id) {
            return refuse(failover,
                          "the nodes that answer belong to two clusters, %016llx and %016llx. If "
                          "the recovery of another zone was interrupted, repeat that first",
                          (unsigned long long)newest->cluster_id,
                          (unsigned long long)failover->states[i]->map->cluster_id);
        }
    }
    struct cluster_map *map = map_new();
    cluster_map_copy(map, newest);
    const enum failover_step step = choose_survivors(failover, map, now_ms);
    heap_free(map);
    return step;
}

/* ---- the interface ---- */

struct zone_failover *failover_new(const struct failover_options *options)
{
    struct zone_failover *failover = heap_alloc(sizeof *failover);
    failover->options = *options;
    return failover;
}

void failover_free(struct zone_failover *failover)
{
    if (failover == NULL) {
        return;
    }
    drop_states(failover);
    order_plan_deinit(&failover->made);
    buf_deinit(&failover->surveys);
    buf_deinit(&failover->order);
    heap_free(failover);
}

void failover_add_contact(struct zone_failover *failover, node_id id, const char *http)
{
    struct failover_survivor *contact = find_contact(failover, id);
    if (contact == NULL && failover->contact_count < CLUSTER_NODES_MAX) {
        contact = &failover->contacts[failover->contact_count++];
        *contact = (struct failover_survivor){.id = id};
    }
    if (contact != NULL && contact->http.text[0] == '\0' &&
        cluster_address_set(&contact->http, bytes_of_text(http)) != Q_OK) {
        contact->http = (struct cluster_address){0};
    }
}

bool failover_add_report(struct zone_failover *failover, struct bytes report, const char *http)
{
    struct survivor_state *state = heap_alloc(sizeof *state);
    state->map = map_new();
    buf_append(&state->bytes, report);
    const struct failover_report *decoded = &state->report;
    const bool is_valid =
        failover_report_read(buf_bytes(&state->bytes), &state->report) &&
        map_merge(state->map, decoded->map) == Q_OK && state->map->version > 0 &&
        (decoded->order.size == 0 || failover_order_read(decoded->order, &state->order));
    if (!is_valid || choice_find_state(failover, decoded->self) != NULL ||
        failover->state_count == CLUSTER_NODES_MAX) {
        free_state(state);
        return is_valid;
    }
    size_t at = failover->state_count++;
    for (; at > 0 && failover->states[at - 1]->report.self > decoded->self; at--) {
        failover->states[at] = failover->states[at - 1];
    }
    failover->states[at] = state;
    if (failover->phase == FAILOVER_CHOOSING) {
        failover_add_contact(failover, decoded->self, http);
        note_lost_nodes(failover, state->map);
        for (size_t i = 0; i < state->order.survivor_count; i++) {
            const struct failover_survivor *other = &state->order.survivors[i];
            failover_add_contact(failover, other->id, other->http.text);
        }
    }
    return true;
}

enum failover_step failover_decide(struct zone_failover *failover, uint64_t now_ms)
{
    if (!failover->has_begun) {
        failover->has_begun = true;
        failover->phase_at_ms = now_ms;
        failover->round_at_ms = now_ms;
    }
    failover->recipient_count = 0;
    enum failover_step step = FAILOVER_WAIT;
    switch (failover->phase) {
    case FAILOVER_CHOOSING: step = choose(failover, now_ms); break;
    case FAILOVER_STOPPING: step = stop(failover, now_ms); break;
    case FAILOVER_APPLYING: step = apply(failover, now_ms); break;
    case FAILOVER_RELEASING: step = release(failover, now_ms); break;
    }
    failover->round_at_ms = now_ms;
    drop_states(failover);
    return step;
}
