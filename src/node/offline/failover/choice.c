#include "node/offline/failover/choice.h"

#include "core/cluster/processes.h"
#include "core/cluster/text.h"
#include "core/cluster/zones.h"

/* How long to wait for a node that is known to have run a moment ago. It may be restarting. */
#define ABSENT_MS 10000
/* Survivors that reach each other finish their rollback checks within this time. */
#define CHECK_MS 3000
/* A message may still arrive this long after its sender has died. */
#define IN_FLIGHT_MS 300

/* What the reports say of the members that have not answered themselves. */
struct hearsay {
    struct node_set running; /* They have answered, or are known to run by those that have. */
    node_id unasked;         /* One that runs and has not answered, if possible in the zone. */
    bool is_unsure;          /* One was heard shortly before the command began, and not since. */
};

static size_t count_stopped(const struct zone_failover *failover)
{
    size_t count = 0;
    for (size_t i = 0; i < failover->state_count; i++) {
        count += failover->states[i]->order.kind == FAILOVER_STOP;
    }
    return count;
}

static void note_running(const struct zone_failover *failover,
                         const struct cluster_map *map,
                         node_id id,
                         struct hearsay *hearsay)
{
    (void)node_set_add(&hearsay->running, id); /* Several nodes may know of it. */
    if (hearsay->unasked == NODE_NONE || zone_has_node(map, id, &failover->options.zone)) {
        hearsay->unasked = id;
    }
}

static void note_peer(const struct zone_failover *failover,
                      const struct cluster_map *map,
                      const struct failover_peer *peer,
                      struct hearsay *hearsay)
{
    if (cluster_map_node(map, peer->id) == NULL || choice_find_state(failover, peer->id) != NULL) {
        return;
    }
    /* This round's reports were made after the previous round had ended. */
    if (failover->round_at_ms < failover->phase_at_ms + IN_FLIGHT_MS + peer->silent_ms) {
        hearsay->is_unsure = true;
        return;
    }
    note_running(failover, map, peer->id, hearsay);
}

/* A process cannot start with cells of two clusters, so a plan must have all of its cells that run.
 * The first cell always runs. A further one may have been given up, and counts only if it was a
 * survivor of the attempt that has stopped the reporting cell. */
static void note_cells(const struct zone_failover *failover,
                       const struct cluster_map *map,
                       const struct survivor_state *state,
                       struct hearsay *hearsay)
{
    const struct failover_order *order = &state->order;
    for (size_t i = 0; i < map->node_count; i++) {
        const node_id id = map->nodes[i].id;
        const bool was_survivor =
            order->kind == FAILOVER_STOP && failover_order_find(order, id) < order->survivor_count;
        if ((map->nodes[i].first_cell == 0 || was_survivor) &&
            cluster_same_process(map, state->report.self, id) &&
            choice_find_state(failover, id) == NULL) {
            note_running(failover, map, id, hearsay);
        }
    }
}

static struct hearsay collect_hearsay(const struct zone_failover *failover,
                                      const struct cluster_map *map)
{
    struct hearsay hearsay = {0};
    for (size_t i = 0; i < failover->state_count; i++) {
        const struct failover_report *report = &failover->states[i]->report;
        (void)node_set_add(&hearsay.running, report->self); /* Reports are distinct. */
        for (size_t k = 0; k < report->peer_count; k++) {
            note_peer(failover, map, &report->peers[k], &hearsay);
        }
        note_cells(failover, map, failover->states[i], &hearsay);
    }
    return hearsay;
}

static bool is_majority(const struct cluster_members *members, const struct node_set *running)
{
    size_t count = 0;
    for (size_t i = 0; i < members->count; i++) {
        count += node_set_has(running, members->nodes[i]);
    }
    return count > members->count / 2U;
}

/* Whether the cluster map's group and every Raft shard have a running majority. A group that is
 * moving may be in a joint configuration, and then needs one of its target too. */
static bool has_majority(const struct cluster_map *map, const struct node_set *running)
{
    for (size_t i = 0; i <= map->shard_count; i++) {
        const struct cluster_shard *shard = i < map->shard_count ? &map->shards[i] : &map->root;
        if (!cluster_shard_is_leaderless(map, shard) &&
            !(is_majority(&shard->replicas, running) && is_majority(&shard->target, running))) {
            return false;
        }
    }
    return true;
}

static bool awaits_rollback_check(const struct zone_failover *failover)
{
    for (size_t i = 0; i < failover->state_count; i++) {
        const struct node_set *awaited = &failover->states[i]->report.awaited;
        for (size_t k = 0; k < awaited->count; k++) {
            if (choice_find_state(failover, awaited->ids[k]) != NULL) {
                return true;
            }
        }
    }
    return false;
}

static enum choice refuse_zone(struct zone_failover *failover, const struct cluster_map *map)
{
    struct text text = text_of(failover->text, sizeof failover->text);
    struct zone_sizes zones;
    zone_sizes_count(map, NULL, &zones);
    text_word(&text, "no node is in zone ");
    text_word(&text, failover->options.zone.text);
    text_word(&text, zones.count == 0 ? ": none has a --zone" : ". The cluster has ");
    for (size_t i = 0; i < zones.count; i++) {
        text_word(&text, i > 0 ? ", " : "");
        text_word(&text, zones.names[i]->text);
    }
    return CHOICE_REFUSE;
}

static enum choice refuse_running(struct zone_failover *failover,
                                  const struct cluster_map *map,
                                  const struct hearsay *hearsay)
{
    struct text text = text_of(failover->text, sizeof failover->text);
    const bool is_of_zone = zone_has_node(map, hearsay->unasked, &failover->options.zone);
    if (has_majority(map, &hearsay->running)) {
        text_word(&text, FAILOVER_HAS_MAJORITY);
    } else {
        text_word(&text, "node ");
        text_number(&text, hearsay->unasked);
        text_word(&text, is_of_zone ? " is running, so its zone is not lost. Start the other "
                                      "nodes, or stop that one"
                                    : " is running, but does not answer this command, and would be "
                                      "left behind. Add its --http address to --url, or stop it");
    }
    if (count_stopped(failover) > 0) {
        text_word(&text, ". An earlier attempt has stopped nodes: --cancel lets them go on");
    }
    return CHOICE_REFUSE;
}

const struct survivor_state *choice_find_state(const struct zone_failover *failover, node_id id)
{
    for (size_t i = 0; i < failover->state_count; i++) {
        if (failover->states[i]->report.self == id) {
            return failover->states[i];
        }
    }
    return NULL;
}

const struct cluster_map *choice_newest_map(const struct zone_failover *failover)
{
    const struct cluster_map *newest = failover->states[0]->map;
    for (size_t i = 1; i < failover->state_count; i++) {
        const struct cluster_map *map = failover->states[i]->map;
        newest = map->version > newest->version ? map : newest;
    }
    return newest;
}

bool choice_has_zone(const struct cluster_map *map, const struct cluster_name *zone)
{
    for (size_t i = 0; i < map->node_count; i++) {
        if (strcmp(map->nodes[i].zone.text, zone->text) == 0) {
            return true;
        }
    }
    return false;
}

enum choice choice_may_take_over(struct zone_failover *failover, uint64_t now_ms)
{
    node_id decider = NODE_NONE;
    bool is_any_absent = false;
    for (size_t i = 0; i < failover->state_count; i++) {
        const struct failover_order *order = &failover->states[i]->order;
        for (size_t k = 0; order->kind == FAILOVER_STOP && k < order->survivor_count; k++) {
            const bool is_absent = choice_find_state(failover, order->survivors[k].id) == NULL;
            is_any_absent = is_any_absent || is_absent;
            decider = is_absent && k == 0 ? order->survivors[k].id : decider;
        }
    }
    if (is_any_absent && now_ms < failover->phase_at_ms + ABSENT_MS) {
        return CHOICE_WAIT;
    }
    if (decider == NODE_NONE || failover->options.allows_loss) {
        return CHOICE_GO;
    }
    struct text text = text_of(failover->text, sizeof failover->text);
    text_word(&text, "node ");
    text_number(&text, decider);
    text_word(&text, " does not answer, and an earlier attempt may have made it a new cluster. "
                     "Start it, and repeat the command. If it will never run again, add "
                     "--allow-loss");
    return CHOICE_REFUSE;
}

enum choice choice_may_stop(struct zone_failover *failover,
                            const struct cluster_map *map,
                            uint64_t now_ms)
{
    if (!choice_has_zone(map, &failover->options.zone)) {
        return refuse_zone(failover, map);
    }
    const uint64_t waited_ms = now_ms - failover->phase_at_ms;
    const struct hearsay hearsay = collect_hearsay(failover, map);
    /* Once all survivors are stopped, the other nodes may already have gone on without them. */
    const bool is_under_way = count_stopped(failover) == failover->state_count;
    if ((!is_under_way && has_majority(map, &hearsay.running)) ||
        zone_has_node(map, hearsay.unasked, &failover->options.zone)) {
        const bool may_have_majority = hearsay.is_unsure && !has_majority(map, &hearsay.running);
        return may_have_majority && waited_ms < ABSENT_MS ? CHOICE_WAIT
                                                          : refuse_running(failover, map, &hearsay);
    }
    if (hearsay.unasked != NODE_NONE) {
        return waited_ms < ABSENT_MS ? CHOICE_WAIT : refuse_running(failover, map, &hearsay);
    }
    if ((hearsay.is_unsure && waited_ms < ABSENT_MS) ||
        (awaits_rollback_check(failover) && waited_ms < CHECK_MS)) {
        return CHOICE_WAIT;
    }
    return CHOICE_GO;
}
