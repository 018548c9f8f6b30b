/* Several nodes with a leaderless keyspace, `loose`, of number 1 (tests/harness/root_world.h). */
#ifndef Q_TESTS_HARNESS_LOOSE_WORLD_H
#define Q_TESTS_HARNESS_LOOSE_WORLD_H

#include "harness/cluster_maps.h"
#include "harness/root_world.h"
#include "harness/test.h"

extern struct world world;
extern struct answer answer; /* Of the last loose_run; its request may be given a token. */
extern keyspace_id loose;

void loose_open(size_t nodes, uint8_t replication, uint16_t shards);
/* With one shard, and world.tweak set before the nodes start. */
void loose_open_tweaked(size_t nodes,
                        uint8_t replication,
                        void (*tweak)(const struct world_place *, struct node_options *));
void loose_close(void);
struct node *loose_node(node_id at);
/* That of the key "k". */
group_id loose_shard(void);
/* GET with one word, SET with two, DEL. Answered within a second or two. */
const struct reply_item *loose_run(
    node_id at, enum op op, enum level level, const char *key, const char *value);
void loose_set(node_id at, enum level level, const char *key, const char *value);
/* `value` NULL: there is nothing. */
bool loose_holds(node_id at, enum level level, const char *key, const char *value);
bool loose_is_refused(const struct reply_item *item, const char *prefix);
/* All replicas of that shard have a whole copy, and the same; and waits until they do. */
bool loose_agrees(void);
void loose_settle(void);
void loose_cut_off(node_id at, bool cut);

#endif
