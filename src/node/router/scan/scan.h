/* Runs SCAN over the shards of a keyspace. */
#ifndef Q_NODE_ROUTER_SCAN_SCAN_H
#define Q_NODE_ROUTER_SCAN_SCAN_H

#include "node/router/request/node_request.h"

/* A decoded SCAN cursor. */
struct scan_stop {
    group_id group;     /* The group to ask next. */
    uint64_t place;     /* The key position at which the scan starts. */
    uint64_t place_end; /* With hash slots: the end of the group's run of slots. */
    uint64_t next;      /* The cursor of the following group; 0 = none. */
};
/* Decodes a cursor of SCAN_BY_PLACE. Returns false if it is invalid. The keyspace must exist. */
bool scan_stop_at(const struct node_context *ctx,
                  keyspace_id keyspace,
                  uint64_t cursor,
                  struct scan_stop *out_stop);
/* Appends a group's reply, with its cursor translated into one of the keyspace. */
void scan_reply_at(const struct scan_stop *stop,
                   const struct request *request,
                   struct bytes of_group,
                   struct buf *out);
/* Runs a SCAN that may involve several groups. Returns false for any other request. */
bool scan_submit(struct router *router, struct node_request *whole);
/* A SCAN cursor at a random position. The keyspace must exist. */
int64_t node_random_cursor(const struct node_context *ctx, keyspace_id keyspace, uint64_t random);

#endif
