/* Which members count as up in what a node reports: status, metrics, views (docs/decisions/0053).
 *
 * Each node dials its own connection to each other one, so a member can be heard although nobody
 * can connect to it. A node therefore watches both directions of its links: it asks a silent peer
 * for a sign of life every second, and notes a connection that stays down. While it finds a fault
 * it tells all members (PEER_LINKS, cluster version 2), if need be over the connection that they
 * have dialled. Each node then decides from the same reports who is left out
 * (node/control/health/link_graph.h).
 *
 * A connection is judged by the peer's answers, since a proxy may acknowledge what it never passes
 * on. One over which the peer stays silent, or hears nothing by its report, is dialled again.
 *
 * Elections and the planner do not use this, and a report is no sign of life for them.
 */
#ifndef Q_NODE_CONTROL_HEALTH_REACHABILITY_H
#define Q_NODE_CONTROL_HEALTH_REACHABILITY_H

#include "base/cursor.h"
#include "base/ids.h"
#include "node/parts.h"

struct peer_header;

/* A link is reported broken after so long without a connection, or without an answer. */
#define REACHABILITY_CONNECT_MS 2000
#define REACHABILITY_SILENT_MS  5000
/* A report counts for so long; it is repeated every second. */
#define REACHABILITY_REPORT_MS 3000
#define BROKEN_LINKS_MAX       64

/* What `from` sends does not arrive at `to`, although both run. */
struct broken_link {
    node_id from;
    node_id to;
};

/* Sends a message over the connection that `to` has dialled to this node; drops it if there is
 * none. `context` is that of the node's env. */
typedef void (*send_back_fn)(void *context, node_id to, struct bytes body);

/* Closes this node's connection to the peer, and dials it again. `context` as above. */
typedef void (*reset_link_fn)(void *context, node_id to);

/* Begins to watch, or goes on. Until then a member is up when it is alive
 * (node/control/health/local_status.h). */
void node_watch_links(struct control *control, send_back_fn send_back, reset_link_fn reset_link);
/* It runs, and is not cut off. */
bool node_is_up(const struct control *control, node_id id);
/* It runs, but is left out because of broken links. That can be this node. */
bool node_is_cut_off(const struct control *control, node_id id);
/* This node's link with it has been broken for some seconds, during which another member's worked.
 */
bool node_is_reached_by_others_only(const struct control *control, node_id id);
/* The first BROKEN_LINKS_MAX, in order of `to` and then `from`. Borrowed until the next turn. */
size_t node_broken_links(const struct control *control, const struct broken_link **out_links);

/* This node has tried to connect to it for REACHABILITY_CONNECT_MS. */
bool reachability_cannot_connect(const struct control *control, node_id id);
void reachability_receive(struct control *control,
                          node_id from,
                          const struct peer_header *header,
                          struct reader *r);
void reachability_tick(struct control *control);
uint64_t reachability_deadline(const struct control *control);
void reachability_stop(struct control *control);

#endif
