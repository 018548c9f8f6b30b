#include "sim/workload/connection.h"

#include "sim/world/world.h"

#define DELAY_MAX_US 500

void connection_deinit(struct sim_connection *connection)
{
    session_free(connection->session);
    buf_deinit(&connection->request);
}

void connection_hang_up(struct sim_connection *connection)
{
    session_free(connection->session);
    connection->session = NULL;
    connection->has_output = false;
    connection->host = NODE_NONE;
    connection->epoch++;
    buf_clear(&connection->request);
}

void connection_post(const struct sim_connection *connection,
                     enum event_kind kind,
                     uint32_t owner,
                     struct prng *prng)
{
    struct world *world = connection->world;
    events_push(&world->events,
                (struct event){.at_us = world->now_us + prng_below(prng, DELAY_MAX_US),
                               .kind = kind,
                               .node = connection->host,
                               .incarnation = world->hosts[connection->host].incarnation,
                               .a = owner,
                               .b = connection->epoch});
}

static void wake_session(void *context, struct session *session)
{
    (void)session;
    ((struct sim_connection *)context)->has_output = true;
}

bool connection_takes(const struct sim_connection *connection, const struct event *event)
{
    return connection->epoch == event->b && connection->host == event->node &&
           connection->world->hosts[event->node].stop.stage != STOP_DRAINING;
}

void connection_feed(struct sim_connection *connection, size_t size)
{
    struct host *host = &connection->world->hosts[connection->host];
    if (connection->session == NULL) {
        connection->session =
            session_new(&host->front, connection->kind, "10.1.0.5:1", wake_session, connection);
        if (connection->listener != NULL) {
            session_set_listener(connection->session, connection->listener);
        }
    }
    if (size == 0) {
        session_finish(connection->session);
    } else {
        memcpy(session_input_reserve(connection->session, size),
               buf_bytes(&connection->request).data, size);
        session_input_added(connection->session, size);
        buf_trim(&connection->request, size);
    }
    connection->has_output = true;
}

void connection_deliver(struct sim_connection *connection, const struct event *event)
{
    if (connection_takes(connection, event)) {
        connection_feed(connection, buf_size(&connection->request));
        host_touch(&connection->world->hosts[event->node]);
    }
}
