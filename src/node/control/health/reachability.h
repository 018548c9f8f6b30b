/* Decides which members count as up in a node's status, metrics and views (docs/decisions/0115).
 *
 * Each node dials its own connection to each other one, so a member can be heard although nobody
 * can connect to it. A node therefore watches both directions of its links: it asks a silent peer
 * for a sign of life every second, and notes a connection that stays down. While it finds a fault
 * it tells all members (PEER_LINKS), if need be over the connection that they
 * have dialled. Each node then decides from the same reports which members do not count as up
 * (node/control/health/link_graph.h).
 *
 * A connection is judged by the peer's answers, since a proxy may acknowledge what it never passes
 * on. A connection is dialled again if the peer stays silent, or reports that it hears nothing.
 *
 * Elections and the planner do not use this, and do not count a report as a sign of life.
 */
#ifndef Q_NODE_CONTROL_HEALTH_REACHABILITY_H
#define Q_NODE_CONTROL_HEALTH_REACHABILITY_H

#include "base/cursor.h"
#include "base/ids.h"
#include "node/parts.h"

struct peer_header;

/* A link is reported as broken after this long without a connection, or without an answer. */
#define REACHABILITY_CONNECT_MS 2000
#define REACHABILITY_SILENT_MS  5000
/* A report is valid for this long; it is repeated every second. */
#define REACHABILITY_REPORT_MS 3000
#define BROKEN_LINKS_MAX       64

/* Messages from `from` do not arrive at `to`, although both are running. */
struct broken_link {
    node_id from;
    node_id to;
};

/* Sends a message over the connection that `to` has dialled to this node; drops it if there is
 * none. `context` is that of the node's env. */
typedef void (*send_back_fn)(void *context, node_id to, struct bytes body);

/* Closes this node's connection to the peer, and dials it again. `context` is that of the node's
 * env. */
typedef void (*reset_link_fn)(void *context, node_id to);

/* Starts watching links, or updates the callbacks. Until then a member is up if it is alive
 * (node/control/health/local_status.h). */
void node_watch_links(struct control *control, send_back_fn send_back, reset_link_fn reset_link);
/* Whether the node is running and is not cut off. */
bool node_is_up(const struct control *control, node_id id);
/* Whether the node is running but left out because of broken links. That can be true of this
 * node. */
bool node_is_cut_off(const struct control *control, node_id id);
/* Whether this node's link with `id` has been broken for several seconds, while another member's
 * link with it worked. */
bool node_is_reached_by_others_only(const struct control *control, node_id id);
/* Returns the number of broken links, at most BROKEN_LINKS_MAX, sorted by `to` and then `from`. The
 * array is valid until the next turn. */
size_t node_broken_links(const struct control *control, const struct broken_link **out_links);

/* Whether this node has failed to connect to `id` for REACHABILITY_CONNECT_MS. */
bool reachability_cannot_connect(const struct control *control, node_id id);
void reachability_receive(struct control *control,
                          node_id from,
                          const struct peer_header *header,
                          struct reader *r);
void reachability_tick(struct control *control);
uint64_t reachability_deadline(const struct control *control);
void reachability_stop(struct control *control);

#endif
