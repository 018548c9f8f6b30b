/* Prefetches, on a follower, the keys that a reshard is about to delete, so that applying its
 * OP_CLEAN entries finds them in the kernel's page cache. The leader needs no prefetch: it has just
 * read the keys to copy them. */
#ifndef Q_NODE_ROUTER_READ_DELETE_PREFETCH_H
#define Q_NODE_ROUTER_READ_DELETE_PREFETCH_H

#include <stdbool.h>

struct delete_prefetch;
struct raft_entry;
struct replica;

/* Call it when a replica that knows of a reshard has logged entries. */
void delete_prefetch_follow(struct replica *replica);
/* Whether applying the entry should wait, because it may delete keys that are still being read. The
 * replica is scheduled again after each slice of the background read. Call it only if the replica
 * knows of a reshard. */
bool delete_prefetch_holds(struct replica *replica, const struct raft_entry *entry);
void delete_prefetch_free(struct delete_prefetch *ahead);

#endif
