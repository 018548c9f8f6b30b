/* Confirms this node's leadership of many groups at once, without waking quiesced groups.
 *
 * The reasoning is that of ReadIndex: if a quorum answers that it is still in the leader's term, no
 * other leader had been elected when the check began. Each peer gets one PEER_TERMS
 * (docs/formats/log-feed.md), and answers from its replicas' terms alone.
 */
#ifndef Q_NODE_CONTROL_BACKUP_TERM_CHECK_H
#define Q_NODE_CONTROL_BACKUP_TERM_CHECK_H

#include "db/archive/log_page.h"
#include "node/parts.h"

struct term_check {
    uint64_t id;
    struct term_claim *claims; /* Owned: one for each group asked about. */
    size_t count;
    size_t open_count; /* Groups that this node leads, and that are not confirmed yet. */
};

/* Asks the peers about the groups in `positions` that this node leads. `id` must be unique in this
 * process. */
void term_check_begin(struct term_check *check,
                      struct control *control,
                      uint64_t id,
                      const struct log_positions *positions);
void term_check_deinit(struct term_check *check);
/* Whether the commit index of the group at index `place` of the positions covers every write that
 * was acknowledged before the check began. */
bool term_check_confirms(const struct term_check *check,
                         const struct control *control,
                         size_t place);

/* Handles a PEER_TERMS. For a question, sends the answer and returns 0. For an answer, returns the
 * id of the check to pass to term_check_count. */
uint64_t term_check_receive(struct control *control, node_id from, struct reader *r);
void term_check_count(struct term_check *check,
                      const struct control *control,
                      node_id from,
                      struct reader *r);

#endif
