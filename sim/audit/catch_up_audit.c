#include "sim/audit/catch_up_audit.h"

#include "core/hlc/hlc.h"
#include "node/context/log_memory.h"
#include "node/control/health/tolerance.h"
#include "node/leaderless/time/clock_driver.h"
#include "sim/world/world.h"

#include <stdio.h>

/* Within this time of a fault, nodes have noticed it and elected new leaders. */
#define NOTICE_US        (3 * SECOND)
#define RECENT_MS        500
#define CLOCK_LAG_MS_MAX 250
/* Allowed for the start of a refill and for each interruption: the time to find the receiver's
 * position, and the bytes that were in flight. */
#define RESUME_US    (2 * SECOND)
#define RESUME_BYTES (UINT64_C(1) << 20)
/* Allowance for unapplied entries, which the log cannot drop: the largest value plus other
 * writes. */
#define UNAPPLIED_BYTES (VALUE_SIZE_DEFAULT + (UINT64_C(1) << 20))

static bool is_on(const struct world *world, enum catch_up_check check)
{
    return (world->options.catch_up_skips & check) == 0;
}

static bool is_excused(const struct world *world)
{
    return world->catch_up.stage == CATCH_UP_FORMING ||
           world->now_us < world->catch_up.audit.excused_until_us;
}

static void check_terms(struct world *world, group_id group)
{
    raft_term *known = &world->catch_up.audit.terms[group];
    for (node_id id = 1; id <= world->options.node_count; id++) {
        const struct raft *raft = host_raft(&world->hosts[id], group);
        if (raft == NULL || raft->role != RAFT_LEADER || raft->hard.term <= *known) {
            continue;
        }
        if (*known > 0 && !is_excused(world) && is_on(world, CHECK_LOAD_ELECTION)) {
            violation_report(&world->violation, "load_election",
                             "group %u has elected node %u in term %llu, though nothing failed",
                             group, id, (unsigned long long)raft->hard.term);
        }
        *known = raft->hard.term;
    }
}

/* Whether the node's replica has what the shard had when the claim was made. */
static bool has_reached(const struct world *world, node_id id, const struct spare_claim *claim)
{
    const group_id group = world->catch_up.group;
    if (!world->options.bulk_leaderless) {
        const struct mirror *mirror = &world->oracles[group].mirrors[id];
        return mirror->is_up && mirror->durable_last >= claim->index;
    }
    struct leaderless_status status;
    return host_copy(&world->hosts[id], group, &status) &&
           vector_dominates(&status.applied, &claim->writes);
}

static bool is_borne_out(const struct world *world,
                         const struct cluster_members *replicas,
                         const struct spare_claim *claim)
{
    int count = 0;
    for (size_t i = 0; i < replicas->count; i++) {
        count += has_reached(world, replicas->nodes[i], claim);
    }
    return count - claim->spare > (int)replicas->count / 2;
}

/* The last write of each origin that any running replica of a leaderless shard has. */
static struct vector newest_writes(const struct world *world)
{
    struct vector writes = {0};
    for (node_id id = 1; id <= world->options.node_count; id++) {
        struct leaderless_status status;
        const bool has_copy = host_copy(&world->hosts[id], world->catch_up.group, &status);
        for (size_t i = 0; has_copy && i < status.applied.count; i++) {
            const struct dot last = {status.last_writes[i], status.applied.entries[i].origin};
            (void)vector_raise(&writes, last); /* The vector fits all simulated nodes. */
        }
    }
    return writes;
}

/* Whether a load at level `one` has just begun. At that level no link slows the writers, so they
 * can queue more than a request timeout's worth of writes before any status report could show
 * it. */
static bool is_load_beginning(const struct world *world)
{
    const struct cluster_keyspace *bulk =
        cluster_map_keyspace_by_number(world->maps.map, BULK_DATABASE);
    return world->options.bulk_leaderless && bulk->level == CLUSTER_LEVEL_ONE &&
           world->now_us < world->catch_up.audit.load_began_us + NOTICE_US;
}

/* Checks claims of fault tolerance in hindsight. If, a request timeout after a claim, a replica
 * still lacks what was committed at the time of the claim, that replica could not have acknowledged
 * a write. */
static void check_claims(struct world *world, const struct cluster_shard *shard)
{
    struct spare_claim *claim = &world->catch_up.audit.claim;
    if (is_excused(world) || is_borne_out(world, &shard->replicas, claim)) {
        *claim = (struct spare_claim){0};
    }
    const uint64_t age_ms = (world->now_us - claim->at_us) / MILLISECOND;
    if (claim->by != NODE_NONE && age_ms > world->options.request_timeout_ms) {
        violation_report(&world->violation, "may_fail",
                         "node %u said that %d more may fail, but %llu ms later too few replicas "
                         "have the writes from before",
                         claim->by, claim->spare, (unsigned long long)age_ms);
    }
    if (is_excused(world) || is_load_beginning(world)) {
        return;
    }
    for (node_id id = 1; id <= world->options.node_count; id++) {
        const struct host *host = &world->hosts[id];
        const int spare =
            host_has_booted(host) ? node_fault_tolerance(host->node->control).may_fail : 0;
        if (spare > claim->spare) {
            *claim = (struct spare_claim){.by = id,
                                          .spare = spare,
                                          .index = world->oracles[shard->group].committed_last,
                                          .writes = newest_writes(world),
                                          .at_us = world->now_us};
        }
    }
}

static void check_log_memory(struct world *world, const struct host *host)
{
    const uint64_t budget = world->options.log_memory_max;
    const uint64_t used = host->node != NULL ? log_memory_stats(host->node->ctx).size : 0;
    if (budget > 0 && used > budget + UNAPPLIED_BYTES) {
        violation_report(&world->violation, "log_memory",
                         "the logs of node %u take %llu bytes; their budget is %llu", host->id,
                         (unsigned long long)used, (unsigned long long)budget);
    }
}

/* Checks that leaderless time keeps up with true time. All wall clocks are correct in catch-up
 * runs. */
static void check_clock(struct world *world, const struct host *host)
{
    if (host->node == NULL || !leaderless_clock_is_set(host->node->leaderless) ||
        is_excused(world) || !is_on(world, CHECK_LOAD_CLOCK)) {
        return;
    }
    const uint64_t wall_ms = SIM_WALL_BASE_MS + world->now_us / MILLISECOND;
    const uint64_t time_ms = leaderless_clock_peek_expiry_ms(host->node->leaderless);
    if (time_ms + CLOCK_LAG_MS_MAX < wall_ms) {
        violation_report(&world->violation, "load_clock",
                         "the leaderless time of node %u is %llu ms behind its wall clock",
                         host->id, (unsigned long long)(wall_ms - time_ms));
    }
}

void catch_up_audit_step(struct world *world)
{
    struct catch_up_audit *audit = &world->catch_up.audit;
    for (group_id group = CLUSTER_GROUP_ROOT; group < world->group_end; group++) {
        check_terms(world, group);
    }
    for (node_id id = 1; id <= world->options.node_count; id++) {
        check_log_memory(world, &world->hosts[id]);
        check_clock(world, &world->hosts[id]);
    }
    const struct cluster_shard *shard = cluster_map_shard(world->maps.map, world->catch_up.group);
    if (shard == NULL) {
        return;
    }
    audit->commits[audit->step_count++ % CATCH_UP_RECENT_STEPS] =
        world->oracles[shard->group].committed_last;
    if (is_on(world, CHECK_MAY_FAIL)) {
        check_claims(world, shard);
    }
}

void catch_up_audit_disturb(struct world *world, uint64_t outage_us)
{
    struct catch_up_audit *audit = &world->catch_up.audit;
    audit->excused_until_us = world->now_us + NOTICE_US;
    audit->refill.outage_us += outage_us;
    audit->refill.interruption_count++;
}

void catch_up_audit_error(struct world *world, node_id asked, struct bytes text)
{
    if (!is_excused(world) && is_on(world, CHECK_LOAD_ERROR)) {
        violation_report(&world->violation, "load_error", "a request to node %u has failed: %.*s",
                         asked, (int)text.size, (const char *)text.data);
    }
}

static bool copy_is_current(const struct world *world, node_id id)
{
    const group_id group = world->catch_up.group;
    const struct cluster_members *replicas = &cluster_map_shard(world->maps.map, group)->replicas;
    struct leaderless_status own;
    if (!host_copy(&world->hosts[id], group, &own) || !own.is_whole) {
        return false;
    }
    for (size_t i = 0; i < replicas->count; i++) {
        const node_id origin = replicas->nodes[i];
        struct leaderless_status other;
        if (host_copy(&world->hosts[origin], group, &other) &&
            hlc_to_ms(vector_time(&other.applied, origin)) >
                hlc_to_ms(vector_time(&own.applied, origin)) + RECENT_MS) {
            return false;
        }
    }
    return true;
}

bool catch_up_audit_is_current(const struct world *world, node_id id)
{
    if (world->options.bulk_leaderless) {
        return copy_is_current(world, id);
    }
    const struct catch_up_audit *audit = &world->catch_up.audit;
    const struct raft *raft = host_raft(&world->hosts[id], world->catch_up.group);
    return raft != NULL &&
           raft->applied_index >= audit->commits[audit->step_count % CATCH_UP_RECENT_STEPS];
}

void catch_up_audit_begin_refill(struct world *world, uint64_t missing_bytes)
{
    world->catch_up.audit.refill = (struct refill_account){
        .missing_bytes = missing_bytes,
        .began_us = world->now_us,
        .written_before = world->catch_up.bulk.sent_bytes,
        .received_before = network_bytes_to(&world->network, world->catch_up.receiver)};
}

static uint64_t received_bytes(const struct world *world)
{
    return network_bytes_to(&world->network, world->catch_up.receiver) -
           world->catch_up.audit.refill.received_before;
}

uint64_t catch_up_audit_percent(const struct world *world)
{
    return 100 * received_bytes(world) / (world->catch_up.audit.refill.missing_bytes + 1);
}

void catch_up_audit_refill(struct world *world, bool is_done)
{
    const struct refill_account *refill = &world->catch_up.audit.refill;
    const uint64_t starts = 1 + refill->interruption_count;
    const uint64_t written = world->catch_up.bulk.sent_bytes - refill->written_before;
    const uint64_t bytes_max = refill->missing_bytes * 13 / 10 + written + starts * RESUME_BYTES;
    /* Writes use a third of the capacity, so an outage's backlog takes half its length to send. */
    const uint64_t spare_rate = catch_up_capacity(&world->options) * 2 / 3;
    const uint64_t ideal_us = refill->missing_bytes * SECOND / spare_rate + refill->outage_us / 2;
    const uint64_t limit_us = ideal_us * 3 / 2 + refill->outage_us + starts * RESUME_US;
    const uint64_t took_us = world->now_us - refill->began_us;
    const bool is_wasteful = received_bytes(world) > bytes_max && is_on(world, CHECK_REFILL_BYTES);
    const bool is_late = took_us > limit_us && is_on(world, CHECK_CATCHES_UP);
    if (!is_wasteful && !is_late && !is_done) {
        return;
    }
    char text[256];
    (void)snprintf(
        text, sizeof text,
        "node %u lacked %llu bytes, and %llu were written since; it was sent %llu (limit "
        "%llu) in %llu ms (limit %llu)",
        world->catch_up.receiver, (unsigned long long)refill->missing_bytes,
        (unsigned long long)written, (unsigned long long)received_bytes(world),
        (unsigned long long)bytes_max, (unsigned long long)(took_us / MILLISECOND),
        (unsigned long long)(limit_us / MILLISECOND));
    world_trace(world, "catch-up: %s", text);
    if (is_wasteful || is_late) {
        violation_report(&world->violation, is_late ? "catches_up" : "refill_bytes", "%s", text);
    }
}
