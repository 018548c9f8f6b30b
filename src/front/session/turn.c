#include "front/session/turn.h"

#include "compat/ring/front/ring_session.h"
#include "front/acl/directory.h"
#include "front/broadcast_receiver.h"
#include "front/pubsub/audience.h"
#include "front/pubsub/inbox.h"
#include "front/pubsub/notifier.h"
#include "front/resp/cluster/topology.h"
#include "front/resp/commands/config_change.h"
#include "front/resp/commands/pause.h"
#include "front/resp/commands/swap.h"
#include "front/resp/commands/swap_gate.h"
#include "front/resp/scripts/functions.h"
#include "front/resp/scripts/script_caches.h"
#include "front/stats/metrics.h"
#include "front/tracking/tracking.h"

static void sample_rates(struct front *front, uint64_t now_ms)
{
    struct metrics *metrics = front->metrics;
    if (front->directory != NULL) {
        usage_sample(front, now_ms, now_ms - metrics->commands.rate.sampled_at_ms);
    }
    command_rate_sample(&metrics->commands.rate, front->commands_processed, now_ms);
    if (metrics->client_traffic != NULL) {
        const struct client_traffic traffic = metrics->client_traffic(metrics->context);
        command_rate_sample(&metrics->commands.input_rate, traffic.input_bytes, now_ms);
        command_rate_sample(&metrics->commands.output_rate, traffic.output_bytes, now_ms);
        command_rate_sample(&metrics->commands.turn_rate, traffic.turns, now_ms);
        command_rate_sample(&metrics->commands.turn_us_rate, traffic.turns_us, now_ms);
    }
}

void front_turn(struct front *front)
{
    const uint64_t now_ms = front_now_ms(front);
    front_receive_broadcasts(front);
    swap_gate_turn(front, now_ms);
    swap_turn(front, now_ms);
    audience_turn(front, now_ms);
    if (front->directory != NULL) {
        directory_turn(front->directory);
    }
    topologies_turn(front, now_ms);
    notifiers_turn(front);
    config_changes_turn(front);
    inbox_turn(front, now_ms);
    failover_turn(front, now_ms);
    pause_turn(front, now_ms);
    if (front->usage_due_ms != 0 && now_ms >= front->usage_due_ms) {
        usage_turn(front, now_ms);
    }
    resp_functions_turn(front, now_ms);
    script_caches_turn(front, now_ms);
    tracking_turn(front, now_ms);
    ring_held_turn(front, now_ms);
    drops_turn(front, now_ms);
    if (front->metrics != NULL && now_ms >= front->metrics->commands.rate.sampled_at_ms + 1000) {
        sample_rates(front, now_ms);
    }
}

uint64_t front_deadline(const struct front *front)
{
    const uint64_t failover_ms = failover_deadline(&front->failover);
    const uint64_t pause_ms = pause_deadline(front);
    const uint64_t tracking_ms = tracking_deadline(front);
    const uint64_t functions_ms = resp_functions_deadline(front);
    uint64_t at_ms = failover_ms < pause_ms ? failover_ms : pause_ms;
    at_ms = functions_ms < at_ms ? functions_ms : at_ms;
    const uint64_t caches_ms = script_caches_deadline(front);
    at_ms = caches_ms < at_ms ? caches_ms : at_ms;
    const uint64_t swap_ms = swap_deadline(front);
    at_ms = swap_ms < at_ms ? swap_ms : at_ms;
    const uint64_t ring_ms = ring_held_deadline(front);
    at_ms = ring_ms < at_ms ? ring_ms : at_ms;
    const uint64_t inbox_ms = inbox_deadline(front);
    at_ms = inbox_ms < at_ms ? inbox_ms : at_ms;
    const uint64_t drops_ms = drops_deadline(front);
    at_ms = drops_ms < at_ms ? drops_ms : at_ms;
    at_ms = front->usage_due_ms != 0 && front->usage_due_ms < at_ms ? front->usage_due_ms : at_ms;
    at_ms = audience_has_work(front) ? 0 : at_ms;
    return tracking_ms < at_ms ? tracking_ms : at_ms;
}

void front_stop(struct front *front)
{
    swap_stop(front);
    audience_stop(front);
    known_passwords_stop(front->directory);
    script_caches_stop(front);
    topologies_stop(front);
}
