#include "harness/life_model.h"

#include "base/check.h"

#define FIRST_DEPARTED 100

static bool has(uint64_t set, uint64_t member)
{
    return (set >> member & 1) != 0;
}

uint32_t life_model_set_of(const struct cluster_members *members)
{
    uint32_t set = 0;
    for (size_t i = 0; i < members->count; i++) {
        set |= 1U << members->nodes[i];
    }
    return set;
}

static struct cluster_members members_of(uint32_t set)
{
    struct cluster_members members = {0};
    for (node_id id = 1; id <= LIFE_NODES; id++) {
        if (has(set, id)) {
            members.nodes[members.count++] = id;
        }
    }
    return members;
}

static uint32_t wanted_by(const struct model_map *map)
{
    return life_model_set_of(&map->shard.replicas) | life_model_set_of(&map->shard.target);
}

static uint32_t holders_of(const struct model_map *map)
{
    return wanted_by(map) | life_model_set_of(&map->shard.abandoned);
}

static bool hears(const struct life_model *model, const struct model_node *node, node_id peer)
{
    return !model->nodes[peer - 1].is_down && !has(node->unheard, peer);
}

static bool has_state(const struct model_node *node)
{
    return node->has_replica && replica_life_has_state(&node->life);
}

static bool serves(const struct model_node *node)
{
    return !node->is_down && has_state(node) &&
           cluster_members_have(&node->map.shard.replicas, node->id);
}

static bool is_jump_pending(const struct model_node *node)
{
    for (size_t i = 0; i < node->log_count; i++) {
        if (node->log[i].kind == MODEL_JUMP) {
            return true;
        }
    }
    return false;
}

static struct life_view view_of(struct life_model *model, const struct model_node *node)
{
    const struct cluster_shard *shard = &node->map.shard;
    struct life_view view = {
        .core = &node->core,
        .shard = shard,
        .holders = {.map_version = shard->changed, .stable = node->stable.time},
        .first_stamp = node->first_stamp,
        .is_vector_pending = is_jump_pending(node),
    };
    const struct cluster_members all = members_of(holders_of(&node->map));
    for (size_t i = 0; i < all.count; i++) {
        const node_id id = all.nodes[i];
        view.holders.members[view.holders.count++] = (struct holder){
            .node = id,
            .origin = id,
            .is_now = cluster_members_have(&shard->replicas, id),
            .is_next = !move_step_is_drain(shard) && cluster_members_have(&shard->target, id),
            .is_live = hears(model, node, id),
        };
        if (has(node->map.removed, id) && !hears(model, node, id)) {
            view.lost |= 1U << i;
            model->given_up |= 1U << id;
        }
    }
    return view;
}

/* ---- effects ---- */

static void append(struct model_node *node, const struct model_entry *entry)
{
    Q_CHECK(node->log_count < LIFE_LOG_MAX);
    node->log[node->log_count++] = *entry;
}

static void place(struct life_model *model, uint64_t made_for)
{
    struct cluster_shard *shard = &model->map.shard;
    if (made_for == shard->changed) {
        const uint32_t leaving = holders_of(&model->map) & ~life_model_set_of(&shard->target);
        shard->abandoned = members_of(move_step_is_drain(shard) ? 0 : leaving);
        shard->replicas = shard->target;
        shard->changed++;
        model->now++;
    }
}

static void step(struct life_model *model,
                 struct model_node *node,
                 const struct life_view *view,
                 struct life_event event)
{
    const struct life_effects effects = replica_life_step(&node->life, view, &event);
    if (effects.is_rolled_back || effects.is_data_lost) {
        model->violation = "a replica reports a loss of data that has not happened";
    }
    if (effects.stops_transfer) {
        node->transfer = (struct model_transfer){0};
    }
    if (effects.saves) {
        const struct model_saved saved = {has_state(node), node->life.needs_resync,
                                          replica_life_is_retired(&node->life)};
        append(node, &(struct model_entry){.kind = MODEL_SAVE, .saved = saved});
    }
    if (effects.proposes) {
        place(model, node->map.shard.changed);
    }
    if (effects.logs_floor) {
        append(node, &(struct model_entry){.kind = MODEL_JUMP, .vector.floor = effects.floor});
    }
    /* A full log stands for the backlog at which a node stops asking for pages. */
    if (node->transfer.from == NODE_NONE && node->log_count < LIFE_LOG_MAX / 2 &&
        (effects.is_resync || !is_jump_pending(node))) {
        node->transfer.from = effects.fetch_from;
    }
}

/* ---- the log ---- */

static struct origin_clock clock_of(const struct life_model *model)
{
    struct origin_clock clock;
    origin_clock_init(&clock, model->now, ORIGIN_CLOCK_DRIFT_MS);
    return clock;
}

static void meet_origin(struct model_node *node, origin_id origin)
{
    if (vector_place(&node->core.applied, origin) == node->core.applied.count) {
        Q_CHECK(leaderless_add_origin(&node->core, origin, 0) != NULL);
    }
    struct origin_stream *stream = leaderless_stream(&node->core, origin);
    stream->slots = node->rings[origin - 1];
    stream->capacity = LIFE_WRITES_MAX;
}

/* As after a truncation of the log: the streams start empty. */
static void recover(struct life_model *model, struct model_node *node)
{
    node->log_count = 0;
    node->has_old_entries = false;
    node->transfer = (struct model_transfer){0};
    replica_life_init(&node->life, node->saved.has_state, node->saved.needs_resync, 0);
    leaderless_init(&node->core, 1);
    node->core.applied.floor = node->logged.floor;
    for (size_t i = 0; i < node->logged.count; i++) {
        const struct dot entry = node->logged.entries[i];
        Q_CHECK(leaderless_add_origin(&node->core, entry.origin, entry.hlc) != NULL);
    }
    for (node_id id = 1; id <= LIFE_NODES; id++) {
        if (id == node->id || has(holders_of(&node->map), id)) {
            meet_origin(node, id);
        }
    }
    struct origin_clock clock = clock_of(model);
    leaderless_recovered(&node->core, &clock, node->id, 0);
    if (node->saved.has_state) {
        node->life.rollback = rollback_baseline(&node->core);
    }
}

static void store(struct model_node *node, struct dot dot)
{
    static const struct vector nothing;
    if (version_replaces(&(struct version){.dot = node->stored}, &(struct version){.dot = dot},
                         has_state(node) ? &node->core.applied : &nothing)) {
        node->stored = dot;
    }
}

static void apply(struct life_model *model,
                  struct model_node *node,
                  const struct model_entry *entry)
{
    switch (entry->kind) {
    case MODEL_WRITE:
        store(node, entry->dot);
        leaderless_applied(&node->core, entry->dot);
        Q_CHECK(vector_raise(&node->logged, entry->dot));
        model->writes[entry->dot.origin - 1] |= UINT64_C(1) << entry->dot.hlc;
        break;
    case MODEL_REPAIR: store(node, entry->dot); break;
    case MODEL_JUMP:
        leaderless_jump(&node->core, &entry->vector);
        Q_CHECK(vector_merge(&node->logged, &entry->vector));
        vector_compact(&node->logged);
        step(model, node, NULL, (struct life_event){.kind = LIFE_VECTOR_ADOPTED});
        break;
    case MODEL_SAVE: node->saved = entry->saved; break;
    }
    node->saved.has_state = has_state(node);
}

/* ---- the map ---- */

static void reset_replica(struct life_model *model, struct model_node *node)
{
    node->has_replica = has(wanted_by(&node->map), node->id);
    node->saved = (struct model_saved){
        .has_state = cluster_members_have(&node->map.shard.replicas, node->id)};
    node->stored = (struct dot){0};
    node->logged = (struct vector){0};
    recover(model, node);
}

static void follow_map(struct life_model *model, struct model_node *node)
{
    const uint32_t holders = holders_of(&node->map);
    const bool is_usable = node->has_replica && !replica_life_is_retired(&node->life);
    if (!has(holders, node->id) || (has(wanted_by(&node->map), node->id) && !is_usable)) {
        reset_replica(model, node);
    }
    const struct cluster_members all = members_of(holders);
    stable_set_nodes(&node->stable, node->map.shard.changed, all.nodes, all.count);
    if (!node->has_replica) {
        return;
    }
    const struct life_view view = view_of(model, node);
    for (size_t i = 0; i < node->core.peer_count; i++) {
        const node_id id = node->core.peers[i].node;
        if (has(holders, id)) {
            continue;
        }
        struct life_event event = {.kind = LIFE_PEER_DRAINED, .peer = id};
        if (has(node->map.removed, id)) {
            event.kind = hears(model, node, id) ? LIFE_PEER_REMOVED : LIFE_PEER_LOST;
        }
        if (node->transfer.from == id) {
            node->transfer = (struct model_transfer){0};
        }
        node->has_old_entries = node->log_count > 0;
        step(model, node, NULL, event);
    }
    leaderless_set_peers(&node->core, &view.holders, node->id);
    node->move = (struct move_step){.version = move_step_version(&view)};
    node->life.move = node->move.version != 0 ? &node->move : NULL;
}

/* ---- messages ---- */

/* A link holds one message: the latest, or the first while it is delayed. NULL = dropped. */
static struct model_message *post(struct life_model *model,
                                  const struct model_node *node,
                                  node_id to)
{
    struct model_node *peer = &model->nodes[to - 1];
    struct model_message *message = &peer->inbox[node->id - 1];
    if (peer->is_down || (has(peer->unheard, node->id) && message->map_version != 0)) {
        return NULL;
    }
    *message = (struct model_message){.map_version = node->map.shard.changed};
    return message;
}

static void add_stretch(struct model_node *node,
                        const struct model_node *peer,
                        origin_id origin,
                        struct model_message *message)
{
    struct origin_range range;
    const enum origin_lookup found = leaderless_relay(
        &node->core, origin, vector_time(&peer->core.applied, origin), SIZE_MAX, &range);
    message->is_trimmed = message->is_trimmed || found == ORIGIN_LOOKUP_GONE;
    if (found != ORIGIN_LOOKUP_RANGE) {
        return;
    }
    message->stretches[origin - 1] = range;
    const struct origin_stream *stream = leaderless_stream(&node->core, origin);
    for (size_t i = 0; i < range.count; i++) {
        message->times[origin - 1] |= UINT64_C(1) << origin_stream_at(stream, range.first + i)->hlc;
    }
}

static void send_to(struct life_model *model, struct model_node *node, node_id to, hlc_time low)
{
    struct model_message *message = post(model, node, to);
    if (message == NULL) {
        return;
    }
    message->low = low;
    message->stable = node->stable.time;
    message->is_done = replica_life_is_done(
        &node->life, &node->core, has(wanted_by(&node->map), node->id), node->saved.is_retired);
    if (!has_state(node)) {
        return;
    }
    message->applied = node->core.applied;
    const size_t its = vector_place(&node->core.applied, to);
    message->written = its < node->core.applied.count ? node->core.origins[its].written : 0;
    const struct model_node *peer = &model->nodes[to - 1];
    /* Streams continue from the vector that the peer has reported. */
    const bool has_reported = has_state(peer) && hears(model, node, to);
    for (origin_id origin = 1; origin <= LIFE_NODES && has_reported; origin++) {
        const bool is_silent = !hears(model, peer, origin) || !has_state(&model->nodes[origin - 1]);
        if (origin == node->id || is_silent) {
            add_stretch(node, peer, origin, message);
        }
    }
}

static void take_stretch(struct life_model *model,
                         struct model_node *node,
                         const struct origin_range *range,
                         uint64_t times)
{
    struct origin_operation operations[LIFE_WRITES_MAX] = {0};
    for (size_t i = 0; times != 0; times &= times - 1) {
        operations[i++].hlc = (hlc_time)__builtin_ctzll(times);
    }
    meet_origin(node, range->origin);
    struct origin_clock clock = clock_of(model);
    size_t first = 0;
    if (leaderless_take(&node->core, &clock, 0, range, operations, &first) != LEADERLESS_TAKEN) {
        return;
    }
    for (size_t i = first; i < range->count; i++) {
        append(node, &(struct model_entry){.kind = MODEL_WRITE,
                                           .dot = {operations[i].hlc, range->origin}});
    }
}

static void receive(struct life_model *model, struct model_node *node, node_id from)
{
    const struct model_message *message = &node->inbox[from - 1];
    if (!node->has_replica) {
        struct model_message *answer = message->applied.count > 0 ? post(model, node, from) : NULL;
        if (answer != NULL) {
            answer->is_done = true;
        }
        return;
    }
    const struct life_view view = view_of(model, node);
    if (message->applied.count > 0 || message->is_done) {
        const struct leaderless_message report = {.map_version = message->map_version,
                                                  .is_done = message->is_done,
                                                  .applied = message->applied,
                                                  .written = message->written};
        step(model, node, &view,
             (struct life_event){.kind = LIFE_REPORTED, .peer = from, .report = &report});
    }
    if (message->map_version <= node->map.shard.changed) {
        stable_reported(&node->stable,
                        &(struct stable_report){from, message->map_version, message->low});
    }
    stable_adopt(&node->stable, message->stable);
    for (size_t i = 0; i < LIFE_NODES && has_state(node); i++) {
        const struct origin_range *range = &message->stretches[i];
        if (range->until != 0 && holders_has_origin(&view.holders, range->origin)) {
            take_stretch(model, node, range, message->times[i]);
        }
    }
    if (message->is_trimmed) {
        step(model, node, NULL, (struct life_event){.kind = LIFE_STREAM_TRIMMED, .peer = from});
    }
}

/* ---- state transfer ---- */

static node_id choose_source(const struct life_model *model,
                             const struct model_node *node,
                             node_id but)
{
    for (node_id i = 0; i < LIFE_NODES; i++) {
        const node_id id = (but + i) % LIFE_NODES + 1;
        if (id != but && id != node->id && hears(model, node, id) &&
            cluster_members_have(&node->map.shard.replicas, id)) {
            return id;
        }
    }
    return NODE_NONE;
}

static void continue_transfer(struct life_model *model, struct model_node *node)
{
    struct model_transfer *transfer = &node->transfer;
    const struct model_node *source = &model->nodes[transfer->from - 1];
    if (transfer->is_read) {
        if (!has(node->unheard, source->id)) {
            append(node, &(struct model_entry){.kind = MODEL_REPAIR, .dot = transfer->stored});
            append(node, &(struct model_entry){.kind = MODEL_JUMP, .vector = transfer->vector});
            step(model, node, NULL, (struct life_event){.kind = LIFE_FETCHED, .peer = source->id});
            *transfer = (struct model_transfer){0};
        }
    } else if (source->is_down || !hears(model, source, node->id) || !has_state(source)) {
        transfer->from = choose_source(model, node, source->id);
    } else if (source->map.shard.changed >= node->map.shard.changed && !source->has_old_entries) {
        transfer->is_read = true;
        transfer->stored = source->stored;
        transfer->vector = source->core.applied;
    }
}

/* ---- turns ---- */

static void purge(struct life_model *model, struct model_node *node)
{
    const hlc_time time = node->stored.hlc;
    const bool has_pending_pages = node->transfer.from != NODE_NONE || is_jump_pending(node);
    if (has(model->deletions, time) && time <= node->stable.time && !has_pending_pages) {
        node->stored = (struct dot){0};
        if (time > model->purged && !has(model->given_up, node->id)) {
            model->purged = time;
        }
    }
}

static void beat(struct life_model *model, struct model_node *node)
{
    struct life_view view = view_of(model, node);
    if (serves(node)) {
        leaderless_heartbeat(&node->core, model->now);
    }
    const bool may_purge = replica_life_may_purge(&node->life, &view) && !model->is_stable_stuck;
    const hlc_time low = may_purge ? leaderless_low(&node->core, &view.holders) : 0;
    purge(model, node);
    leaderless_trim(&node->core, node->stable.time, SIZE_MAX);
    stable_reported(&node->stable, &(struct stable_report){node->id, node->map.shard.changed, low});
    view.holders.stable = node->stable.time;
    for (size_t i = 0; i < node->core.peer_count; i++) {
        send_to(model, node, node->core.peers[i].node, low);
    }
    if (node->transfer.from != NODE_NONE) {
        continue_transfer(model, node);
    } else {
        const node_id source = choose_source(model, node, NODE_NONE);
        step(model, node, &view, (struct life_event){.kind = LIFE_CAN_FETCH, .peer = source});
    }
    step(model, node, &view, (struct life_event){.kind = LIFE_TICK});
    for (size_t i = node->core.applied.count; i > 0; i--) {
        if (leaderless_is_spent(&node->core, i - 1, &view.holders)) {
            (void)leaderless_drop_origin(&node->core, i - 1); /* The ring is part of the node. */
        }
    }
}

/* Whether the node lacks a write that `vector` covers, except those of lost nodes. */
static bool lacks_write(const struct life_model *model,
                        const struct model_node *node,
                        const struct vector *vector)
{
    const hlc_time newest = node->stored.hlc != 0 ? node->stored.hlc : model->purged;
    for (origin_id origin = 1; origin <= LIFE_NODES; origin++) {
        const uint64_t covered =
            model->writes[origin - 1] & ((UINT64_C(2) << vector_time(vector, origin)) - 1);
        if (!has(model->given_up, origin) && covered >> newest > 1) {
            return true;
        }
    }
    return false;
}

static void check_replica(struct life_model *model, const struct model_node *node)
{
    leaderless_check(&node->core);
    replica_life_check(&node->life, &node->core, &node->map.shard);
    if (!cluster_members_have(&model->map.shard.replicas, node->id)) {
        return;
    }
    const hlc_time time = node->stored.hlc;
    if (node->life.phase != LIFE_ACTIVE) {
        model->violation = "a member of the shard is not active";
    } else if (time != 0 && time < model->purged && !has(model->deletions, time)) {
        model->violation = "a value outlives the tombstone that deleted it";
    } else if (lacks_write(model, node, &node->core.applied)) {
        model->violation = "a vector covers a write that its replica lacks";
    }
}

void life_model_turn(struct life_model *model)
{
    struct model_node *node = &model->nodes[model->next - 1];
    model->next = model->next % LIFE_NODES + 1;
    if (node->is_down) {
        return;
    }
    if (!node->is_disk_slow) {
        for (size_t i = 0; i < node->log_count; i++) {
            apply(model, node, &node->log[i]);
        }
        node->log_count = 0;
        node->has_old_entries = false;
    }
    if (!node->is_map_late && node->map.shard.changed != model->map.shard.changed) {
        node->map = model->map;
        follow_map(model, node);
    }
    for (node_id from = 1; from <= LIFE_NODES; from++) {
        if (node->inbox[from - 1].map_version != 0 && !has(node->unheard, from)) {
            receive(model, node, from);
            node->inbox[from - 1].map_version = 0;
        }
    }
    if (node->has_replica) {
        beat(model, node);
        check_replica(model, node);
    }
}

void life_model_check_final(struct life_model *model)
{
    const struct cluster_shard *shard = &model->map.shard;
    if (cluster_shard_is_moving(shard)) {
        model->violation = "a move never ends";
    }
    for (size_t i = 0; i < shard->replicas.count && model->violation == NULL; i++) {
        const struct model_node *node = &model->nodes[shard->replicas.nodes[i] - 1];
        const bool is_tidy = !has(model->deletions, node->stored.hlc) &&
                             node->core.applied.count == shard->replicas.count;
        if (!replica_life_is_synced(&node->life) || node->transfer.from != NODE_NONE ||
            node->log_count > 0) {
            model->violation = "a replica never stops fetching";
        } else if (lacks_write(model, node, &(struct vector){.floor = model->now})) {
            model->violation = "a write is lost";
        } else if (node->stored.hlc != model->nodes[shard->replicas.nodes[0] - 1].stored.hlc) {
            model->violation = "replicas differ for good";
        } else if (departed_count(shard, &node->core.applied) > DEPARTED_MAX) {
            model->violation = "a vector has no room for the next move";
        } else if (!is_tidy && !model->is_stable_stuck) {
            model->violation = "a tombstone or a departed origin stays for good";
        }
    }
}

/* ---- events from outside ---- */

void life_model_init(struct life_model *model, uint8_t count, size_t departed_count)
{
    const struct cluster_members replicas = members_of((2U << count) - 2);
    memset(model, 0, sizeof *model);
    model->map.shard =
        (struct cluster_shard){.changed = 1, .replicas = replicas, .target = replicas};
    model->now = 1;
    model->next = 1;
    for (node_id id = 1; id <= LIFE_NODES; id++) {
        struct model_node *node = &model->nodes[id - 1];
        node->id = id;
        node->map = model->map;
        reset_replica(model, node);
        for (origin_id i = 0; i < departed_count; i++) {
            Q_CHECK(vector_add(&node->logged, (struct dot){1, FIRST_DEPARTED + i}));
        }
        life_model_restart(model, id);
    }
}

bool life_model_heal(struct life_model *model)
{
    bool has_changed = false;
    for (size_t i = 0; i < LIFE_NODES; i++) {
        struct model_node *node = &model->nodes[i];
        has_changed = has_changed || node->unheard != 0 || node->is_down != node->is_dead ||
                      node->is_map_late || node->is_disk_slow;
        node->unheard = 0;
        node->is_down = node->is_dead;
        node->is_map_late = false;
        node->is_disk_slow = false;
    }
    return has_changed;
}

bool life_model_write(struct life_model *model, node_id at, bool is_deletion)
{
    struct model_node *node = &model->nodes[at - 1];
    if (!serves(node)) {
        return false;
    }
    const hlc_time time = ++model->now;
    model->deletions |= (uint64_t)is_deletion << time;
    leaderless_write(&node->core, &(struct origin_operation){.hlc = time});
    append(node, &(struct model_entry){.kind = MODEL_WRITE, .dot = {time, at}});
    return true;
}

bool life_model_repair(struct life_model *model, node_id from, node_id to)
{
    const struct model_node *sender = &model->nodes[from - 1];
    struct model_node *node = &model->nodes[to - 1];
    if (!serves(sender) || !has(wanted_by(&sender->map), to) || node->is_down ||
        !node->has_replica || !hears(model, node, from) ||
        sender->map.shard.changed < node->map.shard.changed ||
        sender->stored.hlc <= node->stored.hlc) {
        return false;
    }
    append(node, &(struct model_entry){.kind = MODEL_REPAIR, .dot = sender->stored});
    return true;
}

bool life_model_retarget(struct life_model *model, uint32_t nodes)
{
    struct cluster_shard *shard = &model->map.shard;
    if (nodes == life_model_set_of(&shard->target) || (nodes & model->map.removed) != 0) {
        return false;
    }
    shard->abandoned =
        members_of(holders_of(&model->map) & ~nodes & ~life_model_set_of(&shard->replicas));
    shard->target = members_of(nodes);
    shard->changed++;
    model->now++;
    return true;
}

void life_model_restart(struct life_model *model, node_id id)
{
    struct model_node *node = &model->nodes[id - 1];
    memset(node->inbox, 0, sizeof node->inbox);
    node->stable.count = 0;
    node->first_stamp = model->now + 1;
    if (node->saved.is_retired) {
        reset_replica(model, node);
    } else {
        recover(model, node);
    }
    follow_map(model, node);
}
