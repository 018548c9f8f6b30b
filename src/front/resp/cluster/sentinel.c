#include "front/resp/cluster/sentinel.h"

#include "base/text/glob.h"
#include "front/pubsub/channels.h"
#include "front/resp/cluster/cluster.h"
#include "front/resp/handlers.h"
#include "node/control/health/local_status.h"
#include "node/control/membership/master_driver.h"
#include "node/control/membership/sentinel_master.h"

#include <stdio.h>

#define SWITCH_CHANNEL "+switch-master"
/* node-redis listens only to this channel. */
#define DOWN_CHANNEL "+odown"

/* NODE_NONE when no live master is known: the client then asks the next node. */
static node_id current_master(const struct front *front, const struct sentinel_view *view)
{
    const struct cluster_keyspace *keyspace = node_keyspace(front->node->ctx, KEYSPACE_NONE);
    if (keyspace == NULL || view->group == 0) {
        return NODE_NONE;
    }
    if (keyspace->engine == CLUSTER_ENGINE_RAFT && failover_is_isolated(front) &&
        !failover_hears(front->node, node_group_leader(front->node->control, view->group))) {
        return NODE_NONE;
    }
    return view->prefers_leader ? view->leader : view->master;
}

/* Gets the address at which this session's client reaches that node as its master. */
static bool master_address(const struct session *session,
                           node_id id,
                           struct client_address *out_address)
{
    const struct front_listener *own = session->listener;
    return id != NODE_NONE && node_address(session->front->node->links, id) != NULL &&
           cluster_address(session->front, own->master != NULL ? own->master : own, id,
                           out_address);
}

static bool find_master(const struct session *session, struct client_address *out_address)
{
    struct control *control = session->front->node->control;
    const struct sentinel_view view = node_sentinel_view(control);
    if (view.group != 0) {
        node_shows_sentinel_master(control);
    }
    return master_address(session, current_master(session->front, &view), out_address);
}

/* ---- events ---- */

static size_t count_names(const struct failover *failover)
{
    return failover->name_count < FAILOVER_NAMES_MAX ? failover->name_count : FAILOVER_NAMES_MAX;
}

/* Remembers a master name that a client asked for, so that events are sent under it too. Names with
 * blanks are ignored: an event is a line of words, so they could forge its addresses. */
static void remember_name(struct failover *failover, struct bytes name)
{
    bool is_new = name.size > 0 && name.size < FAILOVER_NAME_SIZE &&
                  !bytes_equal(name, bytes_of_text(SENTINEL_MASTER_NAME));
    for (size_t i = 0; i < name.size && is_new; i++) {
        is_new = name.data[i] >= '!' && name.data[i] <= '~';
    }
    for (size_t i = 0; i < count_names(failover) && is_new; i++) {
        is_new = !bytes_equal(name, bytes_of_text(failover->names[i]));
    }
    if (is_new) {
        (void)snprintf(failover->names[failover->name_count++ % FAILOVER_NAMES_MAX],
                       FAILOVER_NAME_SIZE, "%.*s", (int)name.size, (const char *)name.data);
    }
}

/* On a port that serves data, a pattern like `*` belongs to an application, which expects no
 * Sentinel events. */
static bool wants_event(const struct session *session, struct bytes pattern, struct bytes channel)
{
    return glob_matches(pattern, channel, GLOB_EXACT) &&
           (session->listener->mode == LISTENER_SENTINEL ||
            (pattern.data[0] != '*' && pattern.data[0] != '?'));
}

static void push_event(const struct subscriber *subscriber, const char *name, const char *text)
{
    const struct bytes channel = bytes_of_text(name);
    const struct subscription *exact = subscription_find(subscriber, TOPIC_CHANNEL, channel);
    if (exact != NULL) {
        (void)subscription_push(exact, channel, bytes_of_text(text));
    }
    const struct subscription *pattern = subscription_first(subscriber, TOPIC_PATTERN);
    for (; pattern != NULL; pattern = subscription_next(pattern)) {
        if (wants_event(subscriber->resp->session, subscription_name(pattern), channel)) {
            (void)subscription_push(pattern, channel, bytes_of_text(text));
        }
    }
}

static void announce_to(const struct subscriber *subscriber, node_id former, node_id master)
{
    const struct session *session = subscriber->resp->session;
    const struct failover *failover = &session->front->failover;
    struct client_address to;
    if (!master_address(session, master, &to)) {
        return;
    }
    struct client_address from = to;
    /* If the former master has left the cluster, `from` stays the new master's address. */
    (void)master_address(session, former, &from);
    for (size_t i = 0; i <= count_names(failover); i++) {
        const char *name = i == 0 ? SENTINEL_MASTER_NAME : failover->names[i - 1];
        char text[FAILOVER_NAME_SIZE + 2 * CLIENT_HOST_SIZE + 32];
        (void)snprintf(text, sizeof text, "master %s %s %u", name, from.host, (unsigned)from.port);
        push_event(subscriber, DOWN_CHANNEL, text);
        (void)snprintf(text, sizeof text, "%s %s %u %s %u", name, from.host, (unsigned)from.port,
                       to.host, (unsigned)to.port);
        push_event(subscriber, SWITCH_CHANNEL, text);
    }
}

node_id sentinel_master(const struct front *front, const struct sentinel_view *view)
{
    const node_id master = current_master(front, view);
    struct client_address address;
    const bool is_known = master == NODE_NONE || master == front->failover.master ||
                          cluster_address(front, &front->listeners[0], master, &address);
    return is_known ? master : NODE_NONE;
}

void sentinel_announce(struct front *front)
{
    const struct failover *failover = &front->failover;
    const struct subscriber *subscriber = subscriber_next(front, NULL);
    for (; subscriber != NULL; subscriber = subscriber_next(front, subscriber)) {
        if (subscriber->master_changes < failover->change_count) {
            announce_to(subscriber, failover->announced, failover->master);
        }
    }
}

bool sentinel_reserves(struct bytes channel)
{
    return bytes_equal(channel, bytes_of_text(SWITCH_CHANNEL));
}

/* ---- commands ---- */

bool sentinel_has_command(const struct command *command)
{
    static const enum command_id IDS[] = {
        CMD_AUTH,     CMD_CLIENT,    CMD_COMMAND,    CMD_ECHO,        CMD_HELLO,
        CMD_INFO,     CMD_PING,      CMD_QUIT,       CMD_RESET,       CMD_ROLE,
        CMD_SENTINEL, CMD_SUBSCRIBE, CMD_PSUBSCRIBE, CMD_UNSUBSCRIBE, CMD_PUNSUBSCRIBE};
    for (size_t i = 0; i < sizeof IDS / sizeof IDS[0]; i++) {
        if (command->id == IDS[i]) {
            return true;
        }
    }
    return false;
}

void sentinel_print_info(const struct session *session, struct buf *out)
{
    struct client_address address;
    const bool is_known = find_master(session, &address);
    buf_append_format(out, "# Sentinel\r\nsentinel_masters:%d\r\nsentinel_tilt:0\r\n", is_known);
    if (is_known) {
        buf_append_format(out, "master0:name=%s,status=ok,address=%s:%u,slaves=0,sentinels=%zu\r\n",
                          SENTINEL_MASTER_NAME, address.host, (unsigned)address.port,
                          (size_t)node_map(session->front->node->ctx)->node_count);
    }
}

static void print_number(struct buf *out, size_t number)
{
    char text[24];
    (void)snprintf(text, sizeof text, "%zu", number);
    resp_print_text(out, text);
}

static void print_instance(const struct call *call,
                           struct buf *out,
                           struct bytes name,
                           const struct client_address *address,
                           const char *flags)
{
    resp_print_map(out, call->protocol, 6);
    resp_print_bulk_field(out, "name", name);
    resp_print_text_field(out, "ip", address->host);
    resp_print_text(out, "port");
    print_number(out, address->port);
    resp_print_text_field(out, "flags", flags);
    resp_print_text(out, "num-slaves");
    print_number(out, 0);
    resp_print_text(out, "num-other-sentinels");
    print_number(out, node_map(call->resp->session->front->node->ctx)->node_count - 1);
}

void answer_sentinel_address(struct call *call)
{
    remember_name(&call->resp->session->front->failover, call->args[2]);
    struct client_address address;
    if (!find_master(call->resp->session, &address)) {
        resp_print_nil_array(call->out, call->protocol);
        return;
    }
    resp_print_array(call->out, 2);
    resp_print_text(call->out, address.host);
    print_number(call->out, address.port);
}

void answer_sentinel_master(struct call *call)
{
    remember_name(&call->resp->session->front->failover, call->args[2]);
    struct client_address address;
    if (!find_master(call->resp->session, &address)) {
        resp_print_error_format(call->out, "CLUSTERDOWN", "this node knows no leader");
        return;
    }
    print_instance(call, call->out, call->args[2], &address, "master");
}

void answer_sentinel_masters(struct call *call)
{
    struct client_address address;
    const bool is_known = find_master(call->resp->session, &address);
    resp_print_array(call->out, is_known ? 1 : 0);
    if (is_known) {
        print_instance(call, call->out, bytes_of_text(SENTINEL_MASTER_NAME), &address, "master");
    }
}

void answer_sentinel_replicas(struct call *call)
{
    resp_print_array(call->out, 0);
}

void answer_sentinel_sentinels(struct call *call)
{
    const struct session *session = call->resp->session;
    const struct node *node = session->front->node;
    const struct cluster_map *map = node_map(node->ctx);
    struct buf items = {0};
    size_t count = 0;
    for (size_t i = 0; map != NULL && i < map->node_count; i++) {
        const node_id id = map->nodes[i].id;
        struct client_address address;
        if (id != node_self(node->ctx) && node_is_alive(node->control, id) &&
            cluster_address(session->front, session->listener, id, &address)) {
            char name[CLUSTER_NODE_ID_SIZE];
            cluster_node_id(map->cluster_id, id, name);
            print_instance(call, &items, bytes_of_text(name), &address, "sentinel");
            count++;
        }
    }
    resp_print_array(call->out, count);
    buf_append(call->out, buf_bytes(&items));
    buf_deinit(&items);
}
