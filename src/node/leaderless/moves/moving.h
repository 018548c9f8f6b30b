/* Leaderless replicas that come and go: when a shard is where the map wants it. */
#ifndef Q_NODE_LEADERLESS_MOVES_MOVING_H
#define Q_NODE_LEADERLESS_MOVES_MOVING_H

#include "core/leaderless/message.h"
#include "node/parts.h"

struct copy;

/* A peer reported its V. */
void moving_reported(struct copy *copy, node_id from, const struct leaderless_message *report);
/* All replicas of the shard are lost, and this copy is to be one (node_options.gives_up_lost). */
bool moving_is_from_nothing(const struct copy *copy);
/* From time to time, as often as reports are sent. */
void moving_turn(struct copy *copy);
/* The copy goes, or its shard has come to rest. */
void moving_stop(struct copy *copy);

#endif
