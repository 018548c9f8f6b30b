/* Sends the results of checksum entries to the leader, which compares them and has diverged
 * replicas quarantined. */
#include "base/check.h"
#include "base/mark.h"
#include "base/os/log.h"
#include "node/context/context.h"
#include "node/links/peer_message.h"
#include "node/links/peers.h"
#include "node/raft/checksum/checksum.h"
#include "node/raft/checksum/checksum_compare.h"
#include "node/raft/checksum/quarantine.h"
#include "node/raft/private.h"

/* An unanswered result is resent at doubling intervals, and finally given up: without a majority
 * the leader never answers. */
#define AGAIN_FIRST_MS 500
#define TRIES_MAX      6

static void send_report(struct replica *replica, node_id to, const struct checksum_report *report)
{
    uint8_t body[CHECKSUM_REPORT_SIZE];
    struct writer w = writer_of(body, sizeof body);
    checksum_report_write(&w, report);
    Q_CHECK(!w.failed);
    links_send(replica->groups->links, to, PEER_CHECKSUM, bytes_of(body, writer_size(&w)));
}

static void send_verdict(struct replica *replica,
                         node_id to,
                         const struct checksum_report *report,
                         enum checksum_status status,
                         uint64_t hash)
{
    const struct checksum_verdict verdict = {.group = report->group,
                                             .term = report->term,
                                             .index = report->index,
                                             .status = status,
                                             .hash = hash};
    uint8_t body[CHECKSUM_VERDICT_SIZE];
    struct writer w = writer_of(body, sizeof body);
    checksum_verdict_write(&w, &verdict);
    Q_CHECK(!w.failed);
    links_send(replica->groups->links, to, PEER_CHECKSUM_VERDICT, bytes_of(body, writer_size(&w)));
}

/* ---- the leader ---- */

static void report_divergence(struct replica *replica,
                              const struct checksum_compare_result *result,
                              uint64_t hash)
{
    struct node_context *ctx = replica->ctx;
    Q_MARK(CHECKSUM_DIVERGES);
    ctx->counters.divergences++;
    log_event(LOG_ERROR, "replica_diverged",
              "group=%u node=%u index=%llu hash=%016llx others=%016llx", replica->group,
              result->node, (unsigned long long)replica->checks.comparison.index,
              (unsigned long long)result->hash, (unsigned long long)hash);
}

/* Acts on one replica's result, given the majority's `hash`. */
static void act_on_result(struct replica *replica,
                          struct checksum_compare_result *result,
                          uint64_t hash)
{
    struct node_context *ctx = replica->ctx;
    const struct checksum_compare *comparison = &replica->checks.comparison;
    const bool diverges = result->hash != hash;
    const struct checksum_report report = {
        .group = replica->group, .term = comparison->term, .index = comparison->index};
    if (diverges && !result->is_told) {
        report_divergence(replica, result, hash);
    }
    result->is_told = true;
    if (result->node == ctx->self) {
        if (diverges) {
            quarantine_raise(replica);
        }
    } else {
        send_verdict(replica, result->node, &report, diverges ? CHECKSUM_DIVERGES : CHECKSUM_EQUAL,
                     hash);
    }
}

static void report_split(struct replica *replica)
{
    struct node_context *ctx = replica->ctx;
    struct checksum_compare *comparison = &replica->checks.comparison;
    const struct checksum_report report = {
        .group = replica->group, .term = comparison->term, .index = comparison->index};
    if (!comparison->is_split) {
        ctx->counters.splits++;
    }
    for (size_t i = 0; i < comparison->count; i++) {
        const struct checksum_compare_result *result = &comparison->results[i];
        if (!comparison->is_split) {
            log_event(LOG_ERROR, "replicas_disagree",
                      "group=%u node=%u index=%llu hash=%016llx reason=\"no majority agrees, so "
                      "the diverged replica cannot be identified\"",
                      replica->group, result->node, (unsigned long long)comparison->index,
                      (unsigned long long)result->hash);
        }
        if (result->node != ctx->self) {
            send_verdict(replica, result->node, &report, CHECKSUM_UNKNOWN, 0);
        }
    }
    comparison->is_split = true;
}

/* Acts on the results that have no verdict yet, and repeats the verdict to `from`, which has
 * evidently not received it. */
static void evaluate_results(struct replica *replica, node_id from)
{
    struct checksum_compare *comparison = &replica->checks.comparison;
    uint64_t hash = 0;
    switch (checksum_compare_decide(comparison, &replica->raft.configuration, &hash)) {
    case COMPARISON_OPEN: return;
    case COMPARISON_SPLIT: report_split(replica); return;
    case COMPARISON_DECIDED: break;
    }
    for (size_t i = 0; i < comparison->count; i++) {
        struct checksum_compare_result *result = &comparison->results[i];
        if (!result->is_told || result->node == from) {
            act_on_result(replica, result, hash);
        }
    }
}

/* Whether the report is for the entry being compared, or for a later entry that this log holds. */
static bool is_compared(const struct replica *replica, const struct checksum_report *report)
{
    const struct checksum_compare *comparison = &replica->checks.comparison;
    if (report->index == comparison->index) {
        return report->term == comparison->term;
    }
    raft_term term = 0;
    return report->index > comparison->index &&
           raft_log_term(&replica->raft.log, report->index, &term) && term == report->term;
}

static void take_report(struct replica *replica, node_id from, const struct checksum_report *report)
{
    struct checksum_compare *comparison = &replica->checks.comparison;
    if (!is_compared(replica, report)) {
        Q_MARK(CHECKSUM_REPORT_LATE);
        if (from != replica->ctx->self) {
            send_verdict(replica, from, report, CHECKSUM_UNKNOWN, 0);
        }
        return;
    }
    checksum_compare_begin(comparison, report->term, report->index);
    if (checksum_compare_add(comparison, from, report->hash) != NULL) {
        evaluate_results(replica, from);
    }
}

void checksum_report_receive(struct replica *replica,
                             node_id from,
                             const struct checksum_report *report)
{
    if (replica->raft.role == RAFT_LEADER && raft_progress_of(&replica->raft, from) != NULL) {
        take_report(replica, from, report);
    } else {
        send_verdict(replica, from, report, CHECKSUM_UNKNOWN, 0);
    }
}

/* ---- the replica ---- */

static void link_report(struct replica *replica)
{
    struct groups *groups = replica->groups;
    struct replica_checksums *checks = &replica->checks;
    struct list *before = &groups->reports;
    while (
        before->previous != &groups->reports &&
        LIST_ITEM(before->previous, struct replica, checks.report_link)->checks.result.again_at_ms >
            checks->result.again_at_ms) {
        before = before->previous;
    }
    list_append(before, &checks->report_link);
}

void checksum_deliver(struct replica *replica)
{
    struct node_context *ctx = replica->ctx;
    struct checksum_result *result = &replica->checks.result;
    const struct checksum_report report = {.group = replica->group,
                                           .term = result->term,
                                           .index = result->index,
                                           .hash = result->hash};
    list_remove(&replica->checks.report_link);
    if (replica->raft.role == RAFT_LEADER) {
        take_report(replica, ctx->self, &report);
        return;
    }
    if (replica->raft.leader != NODE_NONE) {
        send_report(replica, replica->raft.leader, &report);
    }
    if (result->tries < TRIES_MAX) {
        result->again_at_ms = ctx->now_ms + ((uint64_t)AGAIN_FIRST_MS << result->tries);
        result->tries++;
        link_report(replica);
    }
}

void checksum_reports_turn(struct groups *groups)
{
    while (checksum_reports_deadline(groups) <= groups->ctx->now_ms) {
        Q_MARK(CHECKSUM_REPORT_AGAIN);
        checksum_deliver(LIST_ITEM(groups->reports.next, struct replica, checks.report_link));
    }
}

uint64_t checksum_reports_deadline(const struct groups *groups)
{
    return list_is_empty(&groups->reports)
               ? UINT64_MAX
               : LIST_ITEM(groups->reports.next, struct replica, checks.report_link)
                     ->checks.result.again_at_ms;
}

void checksum_verdict_receive(struct replica *replica,
                              node_id from,
                              const struct checksum_verdict *verdict)
{
    (void)from;
    struct replica_checksums *checks = &replica->checks;
    /* Only an answer to the last result counts, and only once. */
    if (list_is_empty(&checks->report_link) || verdict->index != checks->result.index ||
        verdict->term != checks->result.term) {
        Q_MARK(CHECKSUM_VERDICT_LATE);
        return;
    }
    list_remove(&checks->report_link);
    if (verdict->status == CHECKSUM_DIVERGES && verdict->hash != checks->result.hash) {
        log_event(LOG_ERROR, "replica_diverged",
                  "group=%u node=%u index=%llu hash=%016llx others=%016llx", replica->group,
                  replica->ctx->self, (unsigned long long)verdict->index,
                  (unsigned long long)checks->result.hash, (unsigned long long)verdict->hash);
        quarantine_raise(replica);
    }
}
