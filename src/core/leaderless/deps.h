/* A version's dependencies: its writer's token (token.h), as records and rows carry it.
 *
 * Every write of a busy connection names all shards, and few versions are read before they are
 * stable. So the bytes are packed, checked once where they enter a node, and then copied unread.
 *
 * BYTES. Empty bytes are the empty token. With the first byte 1, they are as in token.h. From
 * cluster version 8, they are packed without loss:
 *
 *   u8 2 | u16 size of the rest | u8 1 if there are Raft entries, else 0 | u64 seen |
 *   u8 exact count | u8 others count | u8 (width - 1) * 16 + (counter bits - 1) |
 *   map version | seen - floor | exact entries | other entries
 *
 *   exact:  (shard - the previous shard) * 2 + 1 if an origin follows | [origin] | time
 *   others: origin | time
 *
 * Before the first entry, shard and origin are 0. A Raft group's time is a u64. Any other takes
 * `width` bytes, 1 to 8: its counter in the low bits, and above it its milliseconds before `seen`.
 * Times of equal size decode without mispredicted branches. Other numbers without a type are
 * varints.
 */
#ifndef Q_CORE_LEADERLESS_DEPS_H
#define Q_CORE_LEADERLESS_DEPS_H

#include "core/leaderless/token.h"

/* Of either form. A packed time takes up to 8 bytes, and a shard or origin 5. */
#define DEPS_SIZE_MAX (35 + 18 * TOKEN_EXACT_MAX + 13 * TOKEN_OTHERS_MAX)

/* The result borrows `room`. */
struct bytes deps_encode(const struct token *token, bool packs, uint8_t room[DEPS_SIZE_MAX]);
/* Takes the bytes of either form from `r`, and checks only their size. */
struct bytes deps_take(struct reader *r);
/* Returns false if the bytes are malformed; the token is then unspecified. */
bool deps_decode(struct bytes deps, struct token *out_token);
/* A shortcut that decodes nothing. True only if token_drop_stable would leave nothing to keep. */
bool deps_are_stable(struct bytes deps, hlc_time stable);

#endif
