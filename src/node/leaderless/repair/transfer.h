/* State transfer: fills a leaderless replica that is new, or too far behind to catch up from its
 * peers' streams of recent writes.
 *
 * Streams are bounded, so they cannot replay a shard's history. A snapshot cannot replace the
 * receiver's state either, which may hold writes that the sender lacks. So the sender scans its
 * keys, and the receiver merges the versions that its version vector does not cover, and then
 * adopts the sender's vector. transfer.c is the receiver, and transfer_send.c the sender.
 */
#ifndef Q_NODE_LEADERLESS_REPAIR_TRANSFER_H
#define Q_NODE_LEADERLESS_REPAIR_TRANSFER_H

#include "node/leaderless/shards.h"

/* False while a transfer runs, and until peers can have seen the result of the last one. */
bool transfer_may_start(const struct leaderless_replica *replica);
/* Returns a live replica other than `but` and this one; NODE_NONE if there is none. */
node_id transfer_choose_source(const struct leaderless_replica *replica, node_id but);
/* Fetches the state of `from`. No transfer to this replica may be running. Does nothing while the
 * disk has no room. */
void transfer_start(struct leaderless_replica *replica, node_id from);
/* If the disk is full of outdated values (disk_admission_is_stuck), scans another replica and takes
 * only the versions that free space. They merge like read repairs, so the version vector is
 * unchanged and no write is lost. */
void transfer_free_space(struct leaderless_replica *replica);
void transfer_asked(struct leaderless_replica *replica,
                    node_id from,
                    const struct leaderless_message *question);
void transfer_answered(struct leaderless_replica *replica,
                       node_id from,
                       const struct leaderless_message *message,
                       const struct origin_operation *records);
/* Notes progress if `incoming`, the part received so far of a large message from `from`, is the
 * page that a transfer awaits. */
void transfer_note_piece(struct leaderless_shards *shards, node_id from, struct bytes incoming);
/* Sends the acknowledgement that was held back, if there is one and its time has come. */
void transfer_acknowledge_if_due(struct leaderless_replica *replica);
/* Repeats a request of the running transfer, or changes its source. */
void transfer_turn(struct leaderless_replica *replica);
/* Returns how long the running transfer has made no progress, across all its attempts. */
uint64_t transfer_stalled_ms(const struct leaderless_replica *replica);
/* Ends the transfer to this replica; the next one resumes it. */
void transfer_stop(struct leaderless_replica *replica);
/* Calls transfer_stop if the transfer's source is `from`. */
void transfer_stop_from(struct leaderless_replica *replica, node_id from);
/* Whether pages may be in flight or unapplied in the log. No tombstone may be purged meanwhile: a
 * page that was read before the deletion can hold a version from a lost replica, which the version
 * vector does not cover, and would resurrect the key. */
bool transfer_has_pending_pages(const struct leaderless_replica *replica);

/* Limits on the versions and bytes of pending pages that are applied in one go. */
struct transfer_part {
    uint64_t count;
    uint64_t size;
};

/* Returns the limits for the next part. `waited_ms` is the time that other work has taken since the
 * last part. */
struct transfer_part transfer_next_part(const struct leaderless_replica *replica,
                                        uint64_t waited_ms);

#endif
