/* Decides when a known cluster no longer exists, so that a node may found a new one.
 *
 * A node that has heard of a cluster founds no other (known_cluster.h). If all nodes are recreated
 * with empty disks one after another, a new node hears of the cluster from an old node that is
 * still running, and tells the other new nodes. All would then wait for a cluster that has no
 * member left.
 *
 * A timeout cannot end that wait, because a member that is down still has its data. Asking only the
 * listed nodes misses the members that joined later. And answers from different times prove
 * nothing: A can answer, then join and copy B's data, before B is emptied and answers.
 *
 * So the node asks every listed address and every known member (known_members.h), and needs all of
 * them to answer "empty" in one round. A new round begins when an answer comes from a new data
 * directory, when the known members change, and when a member is heard. Each directory has thus
 * answered both before and after the last round began, and at that moment all were empty.
 *
 * Pure. The caller owns everything.
 */
#ifndef Q_CORE_CLUSTER_BOOT_EMPTY_CHECK_H
#define Q_CORE_CLUSTER_BOOT_EMPTY_CHECK_H

#include "core/cluster/boot/known_cluster.h"
#include "core/cluster/boot/known_members.h"
#include "core/cluster/text.h"

/* A member counts as running for this long after it was heard. Members send a CLAIM message every
 * second. */
#define EMPTY_CHECK_QUIET_MS 1500
/* A round ends after this long without a new answer, so that old answers do not count. */
#define EMPTY_CHECK_ROUND_MS 3000

struct empty_answer {
    uint64_t nonce; /* 0 = the address has not answered. */
    uint64_t round;
    uint64_t at_ms;
};

struct empty_check {
    struct cluster_address self;
    const struct cluster_list *list; /* Borrowed; empty for a node that only answers. */
    struct known_members known;
    /* The listed addresses, followed by those of `known`. */
    struct empty_answer answers[2 * CLUSTER_NODES_MAX];
    uint64_t round; /* Never 0. */
    uint64_t round_ends_at_ms;
    uint64_t quiet_at_ms;
    size_t next_unlisted;
    bool is_unstored; /* `known` has changed; the caller clears this. */
    bool has_passed;  /* All were empty, and no member or other map has been heard of since. */
};

/* `run` is random, so that answers to an earlier process do not count. */
void empty_check_init(struct empty_check *check,
                      const struct cluster_address *self,
                      const struct cluster_list *list,
                      uint64_t run,
                      uint64_t now_ms);

/* Records that the node has heard of `cluster`, from one of its members or from another empty node.
 * From then on the check passes only if the address cluster->member answers "empty", even if no
 * reported map lists it. */
void empty_check_note_cluster(struct empty_check *check,
                              uint64_t now_ms,
                              const struct known_cluster *cluster,
                              bool is_from_member);
/* Handles a report of any kind. Answering a MEMBERS_QUESTION is left to the caller. */
void empty_check_receive(struct empty_check *check,
                         uint64_t now_ms,
                         const struct members_report *report,
                         const struct known_members *known);
/* Returns has_passed, after updating it. */
bool empty_check_tick(struct empty_check *check, uint64_t now_ms);

/* Selects, round-robin, up to `max` unlisted members that have not answered in this round, and
 * returns their number. The addresses are valid until the next call on `check`. */
size_t empty_check_next_unlisted(struct empty_check *check,
                                 const struct cluster_address **out_addresses,
                                 size_t max);
/* True when no member has been heard lately. */
bool empty_check_is_quiet(const struct empty_check *check, uint64_t now_ms);
/* Appends "; " and what keeps the check from passing, or nothing while a member is heard. */
void empty_check_explain(const struct empty_check *check, uint64_t now_ms, struct text *text);

#endif
