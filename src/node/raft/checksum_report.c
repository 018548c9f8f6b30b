/* Results of checksum entries on their way to the leader, and what comes of them. */
#include "base/check.h"
#include "base/mark.h"
#include "base/os/log.h"
#include "node/context/context.h"
#include "node/links/peer_message.h"
#include "node/links/peers.h"
#include "node/raft/checksum.h"
#include "node/raft/comparison.h"
#include "node/raft/fence.h"
#include "node/raft/private.h"
#include "node/raft/replica.h"

/* A result without an answer is sent again, at growing distances; then it is given up: without a
 * majority the leader has none. */
#define AGAIN_FIRST_MS 500
#define TRIES_MAX      6

static void send_report(struct replica *replica, node_id to)
{
    struct node *node = replica->node;
    const struct checksum_result *result = &replica->checks.result;
    struct buf *out = node_send_begin(node, to, PEER_CHECKSUM);
    if (out == NULL) {
        return;
    }
    const struct checksum_report report = {.group = replica->group,
                                           .term = result->term,
                                           .index = result->index,
                                           .hash = result->hash};
    struct writer w = writer_of(buf_reserve(out, CHECKSUM_REPORT_SIZE), CHECKSUM_REPORT_SIZE);
    checksum_report_write(&w, &report);
    Q_CHECK(!w.failed);
    buf_added(out, writer_size(&w));
    node_send_end(node, to);
}

static void send_verdict(struct replica *replica,
                         node_id to,
                         const struct checksum_report *report,
                         enum checksum_status status,
                         uint64_t hash)
{
    struct node *node = replica->node;
    struct buf *out = node_send_begin(node, to, PEER_CHECKSUM_VERDICT);
    if (out == NULL) {
        return;
    }
    const struct checksum_verdict verdict = {.group = report->group,
                                             .term = report->term,
                                             .index = report->index,
                                             .status = status,
                                             .hash = hash};
    struct writer w = writer_of(buf_reserve(out, CHECKSUM_VERDICT_SIZE), CHECKSUM_VERDICT_SIZE);
    checksum_verdict_write(&w, &verdict);
    Q_CHECK(!w.failed);
    buf_added(out, writer_size(&w));
    node_send_end(node, to);
}

/* ---- the leader ---- */

static void report_divergence(struct replica *replica,
                              const struct comparison_result *result,
                              uint64_t hash)
{
    struct node *node = replica->node;
    Q_MARK(CHECKSUM_DIVERGES);
    node->counters.divergences++;
    log_event(LOG_ERROR, "replica_diverged",
              "group=%u node=%u index=%llu hash=%016llx others=%016llx", replica->group,
              result->node, (unsigned long long)replica->checks.comparison.index,
              (unsigned long long)result->hash, (unsigned long long)hash);
}

/* Acts on one result of a comparison with a majority. */
static void tell(struct replica *replica, struct comparison_result *result, uint64_t hash)
{
    struct node *node = replica->node;
    const struct comparison *comparison = &replica->checks.comparison;
    const bool diverges = result->hash != hash;
    const struct checksum_report report = {
        .group = replica->group, .term = comparison->term, .index = comparison->index};
    if (diverges && !result->is_told) {
        report_divergence(replica, result, hash);
    }
    result->is_told = true;
    if (result->node == node->self) {
        if (diverges) {
            fence_raise(replica);
        }
    } else {
        send_verdict(replica, result->node, &report, diverges ? CHECKSUM_DIVERGES : CHECKSUM_EQUAL,
                     hash);
    }
}

static void tell_split(struct replica *replica)
{
    struct node *node = replica->node;
    struct comparison *comparison = &replica->checks.comparison;
    const struct checksum_report report = {
        .group = replica->group, .term = comparison->term, .index = comparison->index};
    if (!comparison->is_split) {
        node->counters.splits++;
    }
    for (size_t i = 0; i < comparison->count; i++) {
        const struct comparison_result *result = &comparison->results[i];
        if (!comparison->is_split) {
            log_event(LOG_ERROR, "replicas_disagree",
                      "group=%u node=%u index=%llu hash=%016llx reason=\"no majority agrees, so "
                      "that nobody can tell which one is wrong\"",
                      replica->group, result->node, (unsigned long long)comparison->index,
                      (unsigned long long)result->hash);
        }
        if (result->node != node->self) {
            send_verdict(replica, result->node, &report, CHECKSUM_UNKNOWN, 0);
        }
    }
    comparison->is_split = true;
}

/* Acts on what is new, and once more on the result of `from`, who has not heard of it. */
static void judge(struct replica *replica, node_id from)
{
    struct comparison *comparison = &replica->checks.comparison;
    uint64_t hash = 0;
    switch (comparison_judge(comparison, &replica->raft.configuration, &hash)) {
    case COMPARISON_OPEN: return;
    case COMPARISON_SPLIT: tell_split(replica); return;
    case COMPARISON_DECIDED: break;
    }
    for (size_t i = 0; i < comparison->count; i++) {
        struct comparison_result *result = &comparison->results[i];
        if (!result->is_told || result->node == from) {
            tell(replica, result, hash);
        }
    }
}

/* Is it the entry under comparison, or a later one that this log holds? */
static bool is_compared(const struct replica *replica, const struct checksum_report *report)
{
    const struct comparison *comparison = &replica->checks.comparison;
    if (report->index == comparison->index) {
        return report->term == comparison->term;
    }
    raft_term term = 0;
    return report->index > comparison->index &&
           raft_log_term(&replica->raft.log, report->index, &term) && term == report->term;
}

static void take(struct replica *replica, node_id from, const struct checksum_report *report)
{
    struct comparison *comparison = &replica->checks.comparison;
    if (!is_compared(replica, report)) {
        Q_MARK(CHECKSUM_REPORT_LATE);
        if (from != replica->node->self) {
            send_verdict(replica, from, report, CHECKSUM_UNKNOWN, 0);
        }
        return;
    }
    comparison_begin(comparison, report->term, report->index);
    if (comparison_add(comparison, from, report->hash) != NULL) {
        judge(replica, from);
    }
}

void checksum_report_receive(struct replica *replica,
                             node_id from,
                             const struct checksum_report *report)
{
    if (replica->raft.role == RAFT_LEADER && raft_progress_of(&replica->raft, from) != NULL) {
        take(replica, from, report);
    } else {
        send_verdict(replica, from, report, CHECKSUM_UNKNOWN, 0);
    }
}

/* ---- the replica ---- */

static void link_report(struct replica *replica)
{
    struct node *node = replica->node;
    struct checks *checks = &replica->checks;
    struct list *before = &node->groups->reports;
    while (
        before->previous != &node->groups->reports &&
        LIST_ITEM(before->previous, struct replica, checks.report_link)->checks.result.again_at_ms >
            checks->result.again_at_ms) {
        before = before->previous;
    }
    list_append(before, &checks->report_link);
}

void checksum_deliver(struct replica *replica)
{
    struct node *node = replica->node;
    struct checksum_result *result = &replica->checks.result;
    list_remove(&replica->checks.report_link);
    if (replica->raft.role == RAFT_LEADER) {
        const struct checksum_report report = {.group = replica->group,
                                               .term = result->term,
                                               .index = result->index,
                                               .hash = result->hash};
        take(replica, node->self, &report);
        return;
    }
    if (replica->raft.leader != NODE_NONE) {
        send_report(replica, replica->raft.leader);
    }
    if (result->tries < TRIES_MAX) {
        result->again_at_ms = node->now_ms + ((uint64_t)AGAIN_FIRST_MS << result->tries);
        result->tries++;
        link_report(replica);
    }
}

void checksum_reports_turn(struct node *node)
{
    while (checksum_reports_deadline(node) <= node->now_ms) {
        Q_MARK(CHECKSUM_REPORT_AGAIN);
        checksum_deliver(LIST_ITEM(node->groups->reports.next, struct replica, checks.report_link));
    }
}

uint64_t checksum_reports_deadline(const struct node *node)
{
    return list_is_empty(&node->groups->reports)
               ? UINT64_MAX
               : LIST_ITEM(node->groups->reports.next, struct replica, checks.report_link)
                     ->checks.result.again_at_ms;
}

void checksum_verdict_receive(struct replica *replica,
                              node_id from,
                              const struct checksum_verdict *verdict)
{
    (void)from;
    struct checks *checks = &replica->checks;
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
                  replica->node->self, (unsigned long long)verdict->index,
                  (unsigned long long)checks->result.hash, (unsigned long long)verdict->hash);
        fence_raise(replica);
    }
}
