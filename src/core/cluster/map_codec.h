/* Encodings that are shared by map deltas and by the commands that change the map
 * (docs/formats/cluster-map.md). Readers set r->failed on malformed input. */
#ifndef Q_CORE_CLUSTER_MAP_CODEC_H
#define Q_CORE_CLUSTER_MAP_CODEC_H

#include "core/cluster/map.h"

/* An address is: size u16 | text. Reading an invalid one fails the reader. */
void map_write_address(struct writer *w, const struct cluster_address *address);
void map_read_address(struct reader *r, struct cluster_address *out_address);

/* Encode and decode a node's zone, peer address and listeners. The reader needs a zeroed node. */
void map_write_places(struct writer *w, const struct cluster_node *node);
void map_read_places(struct reader *r, struct cluster_node *out_node);

void map_write_keyspace(struct writer *w, const struct cluster_keyspace *keyspace);
void map_read_keyspace(struct reader *r, struct cluster_keyspace *out_keyspace);

/* Reading needs zeroed members. */
void map_write_members(struct writer *w, const struct cluster_members *members);
void map_read_members(struct reader *r, struct cluster_members *out_members);

/* Reads an enum value from one byte. Fails the reader unless the value is in [1, last]. */
int map_read_choice(struct reader *r, int last);

#endif
