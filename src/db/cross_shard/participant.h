/* Internal declarations for a shard's side of a cross-shard transaction: granting locks, answering
 * the coordinator, and applying writes. */
#ifndef Q_DB_CROSS_SHARD_PARTICIPANT_H
#define Q_DB_CROSS_SHARD_PARTICIPANT_H

#include "db/cross_shard/lock_table.h"
#include "db/machine/machine_private.h"

/* ---- participant.c ---- */

/* Whether the shard can be locked with the scope in `head`. A coordinator that locks all shards
 * must have a cluster map that lists them all. */
bool shard_has_scope(const struct machine *machine, const struct lock_head *head);
/* Answers ANSWER_WAIT with the owner's place in its queues. Returns Q_OK. */
int answer_waiting(const struct machine *machine,
                   const struct lock_owner *owner,
                   struct buf *reply);

/* ---- lock_grants.c: both return Q_OK or the engine's error ---- */

/* Makes the owner a holder, with the running log entry's timestamp. The caller stores the owner's
 * row. */
int lock_owner_grant(struct machine *machine, struct lock_owner *owner);
/* Called at the end of a log entry that has changed the lock table: grants locks to the waiters
 * that the entry has unblocked. `written` is the version of the entry's own writes, or 0. If that
 * is the entry's stamp, the grants get the next one, so that no key has one version twice. */
int locks_grant(struct machine *machine, hlc_time written);

/* ---- shard_reads.c ---- */

/* An answer is a bulk whose size is filled in at its end. answer_end takes the result of
 * answer_begin, and replaces an answer that is too large. */
size_t answer_begin(struct buf *reply, enum shard_answer answer);
void answer_end(struct buf *reply, size_t start);
/* Appends an answer followed by `number` in `width` bytes; width 0 = no number. Returns Q_OK. */
int answer_with(struct buf *reply, enum shard_answer answer, uint64_t number, size_t width);
/* Answers ANSWER_WAIT. Returns Q_OK. */
int answer_queued(struct buf *reply, uint32_t ahead, bool is_shard_locked);
/* Answers ANSWER_MOVED. Returns Q_OK. */
int answer_moved(const struct machine *machine, struct buf *reply);
/* Whether the shard owns all keys of a validated list, and none is frozen for migration. */
bool shard_has_keys(const struct machine *machine, struct bytes keys);
static inline enum row_detail row_detail_of(const struct request *request)
{
    return (uint64_t)request->a <= ROWS_NONE ? (enum row_detail)request->a : ROWS_WHOLE;
}
/* Answers ACQUIRE or READ_KEYS with the rows of the keys in the request's last argument, or of as
 * many of the first keys as fit. */
int answer_rows(struct machine *machine,
                const struct request *request,
                hlc_time stamp,
                struct buf *reply);

/* ---- shard_pages.c ---- */

/* Deletes the pages that a transaction has staged (sent ahead of its commit) under the collection
 * ids from `first_id` on. */
void staged_pages_discard(struct machine *machine, uint64_t first_id);

/* ---- write_set.c ---- */

/* Writes a validated list of pages into the overlay, under the collection `id`. */
void page_list_put(struct machine *machine, uint64_t id, struct bytes pages);
/* Writes the write set into the overlay, with `stamp` as the keys' version. Returns Q_OK or the
 * engine's error. */
int write_set_apply(struct machine *machine, const struct write_set *set, hlc_time stamp);

#endif
