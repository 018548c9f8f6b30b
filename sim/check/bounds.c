/* Checks that a node's queues and buffers stay within their limits. A "gated" message is one that
 * waits for a log sync. */
#include "db/machine/machine.h"
#include "front/session/session.h"
#include "sim/check/checks.h"

#define GATED_SIZE_MAX 256 /* Gated messages carry no entries. */

static void report_excess(
    struct oracle *oracle, node_id node, const char *what, uint64_t value, uint64_t max)
{
    if (value > max) {
        oracle_report(oracle, "bounds", "node %u: %s is %llu, limit %llu", node, what,
                      (unsigned long long)value, (unsigned long long)max);
    }
}

/* An entry larger than the message size limit is sent in a message of its own. */
#define LONE_ENTRY_MAX VALUE_SIZE_DEFAULT

void check_bounds(struct oracle *oracle, const struct mirror *mirror, const struct raft *raft)
{
    report_excess(oracle, mirror->id, "outbox", raft->outbox_count, RAFT_OUTBOX_MAX);
    report_excess(oracle, mirror->id, "saves in flight", raft->save_count, RAFT_SAVES_MAX);
    if (mirror->role != RAFT_LEADER) {
        return;
    }
    report_excess(oracle, mirror->id, "uncommitted bytes", raft->uncommitted_bytes,
                  raft->config.uncommitted_bytes_max + raft->config.append_bytes_max);
    for (size_t i = 0; i < raft->progress_count; i++) {
        const struct raft_progress *progress = &raft->progress[i];
        report_excess(oracle, mirror->id, "messages in flight", progress->inflight_count,
                      raft->config.window.messages_max);
        report_excess(oracle, mirror->id, "bytes in flight", progress->inflight_bytes,
                      raft->config.window.bytes_max + raft->config.append_bytes_max +
                          LONE_ENTRY_MAX);
        /* An empty window must count no bytes; a leak would eventually stall replication. */
        if (progress->inflight_count == 0) {
            report_excess(oracle, mirror->id, "bytes in an empty window", progress->inflight_bytes,
                          0);
        }
    }
}

static void loaded(
    struct violation *violation, node_id node, const char *what, uint64_t value, uint64_t max)
{
    if (value > max) {
        violation_report(violation, "bounds", "node %u holds %llu %s, limit %llu", node,
                         (unsigned long long)value, what, (unsigned long long)max);
    }
}

void check_load(struct violation *violation,
                node_id node,
                const struct load_limits *limits,
                const struct node_load *load)
{
    const uint64_t gated_max = limits->groups * (uint64_t)GATED_MESSAGES_MAX;
    loaded(violation, node, "requests in flight", load->requests, limits->requests);
    if (load->requests > 1) {
        loaded(violation, node, "bytes of requests in flight", load->request_bytes,
               limits->request_bytes);
    }
    loaded(violation, node, "gated messages", load->gated_messages, gated_max);
    loaded(violation, node, "bytes of gated messages", load->gated_bytes,
           gated_max * GATED_SIZE_MAX);
    loaded(violation, node, "payloads of log entries", load->payloads, limits->entries);
    loaded(violation, node, "request ids", load->id_rows, limits->groups * ID_ROWS_MAX);
    loaded(violation, node, "bytes of request ids", load->id_bytes, limits->groups * ID_BYTES_MAX);
}

void check_session(struct violation *violation, size_t input, size_t output)
{
    if (input > REQUEST_SIZE_MAX || output > SESSION_OUTPUT_MAX + VALUE_SIZE_DEFAULT) {
        violation_report(violation, "bounds", "a session holds %zu bytes of input, %zu of output",
                         input, output);
    }
}
