/* The replica manager's RESP connections to its nodes, and their pool. */
#include "base/os/heap.h"
#include "compat/replicas/front/manager/lookups.h"
#include "front/resp/print.h"

static struct replicas_connection *take_kept(struct replicas *replicas, struct replicas_node *node)
{
    replicas_lock(replicas, REPLICAS_LOCK_STATE);
    struct replicas_connection *kept = node->kept_count > 0 ? node->kept[--node->kept_count] : NULL;
    replicas_unlock(replicas, REPLICAS_LOCK_STATE);
    return kept;
}

static struct replicas_connection *connect_to(struct replicas *replicas, size_t place)
{
    void *transport = replicas->env.connect(replicas->env.context, place);
    if (transport == NULL) {
        return NULL;
    }
    struct replicas_connection *connection = heap_alloc(sizeof *connection);
    connection->transport = transport;
    return connection;
}

void replicas_disconnect(struct replicas *replicas, struct replicas_connection *connection)
{
    if (connection != NULL) {
        replicas->env.disconnect(replicas->env.context, connection->transport);
        heap_free(connection);
    }
}

void replicas_print_command(struct buf *out, const struct bytes *words, size_t count)
{
    resp_print_array(out, count);
    for (size_t i = 0; i < count; i++) {
        resp_print_bulk(out, words[i]);
    }
}

struct replicas_connection *replicas_take_connection(struct replicas *replicas, size_t place)
{
    struct replicas_connection *kept = take_kept(replicas, &replicas->nodes[place]);
    return kept != NULL ? kept : connect_to(replicas, place);
}

void replicas_keep_connection(struct replicas *replicas,
                              size_t place,
                              struct replicas_connection *connection)
{
    struct replicas_node *node = &replicas->nodes[place];
    replicas_lock(replicas, REPLICAS_LOCK_STATE);
    if (connection != NULL && node->kept_count < REPLICAS_CONNECTIONS_MAX && !node->is_failed &&
        !replicas->is_stopping) {
        node->kept[node->kept_count++] = connection;
        connection = NULL;
    }
    replicas_unlock(replicas, REPLICAS_LOCK_STATE);
    replicas_disconnect(replicas, connection);
}

bool replicas_exchange(struct replicas *replicas,
                       struct replicas_connection *connection,
                       struct bytes commands)
{
    const struct replicas_env *env = &replicas->env;
    return env->send(env->context, connection, commands) && env->receive(env->context, connection);
}

struct replicas_connection *replicas_ask(struct replicas *replicas,
                                         size_t place,
                                         struct bytes commands)
{
    struct replicas_node *node = &replicas->nodes[place];
    struct replicas_connection *kept = take_kept(replicas, node);
    if (kept != NULL && replicas_exchange(replicas, kept, commands)) {
        node->is_silent = false;
        return kept;
    }
    /* The pooled connection may have led to a process that has ended. */
    replicas_disconnect(replicas, kept);
    struct replicas_connection *fresh = connect_to(replicas, place);
    if (fresh != NULL && !replicas_exchange(replicas, fresh, commands)) {
        replicas_disconnect(replicas, fresh);
        fresh = NULL;
    }
    node->is_silent = fresh == NULL;
    return fresh;
}

bool replicas_is_error(const struct replicas_connection *connection, const char *prefix)
{
    return connection->items[0].type == RESP_TYPE_ERROR &&
           bytes_starts_with(connection->items[0].bytes, prefix);
}

enum found replicas_classify_reply(const struct replicas_connection *connection)
{
    const struct resp_reply_item *reply = &connection->items[0];
    if (replicas_is_error(connection, "CLUSTERDOWN split brain:")) {
        return FOUND_SPLIT_BRAIN;
    }
    if (reply->type == RESP_TYPE_ERROR) {
        return replicas_is_error(connection, "WRONGTYPE") ? FOUND_OTHER_TYPE : FOUND_NOBODY;
    }
    return reply->type == RESP_TYPE_NIL ? FOUND_NOTHING : FOUND_DONE;
}
