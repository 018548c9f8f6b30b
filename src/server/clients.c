/* The client listeners of a node. Connects each client connection (net) to a session (front), by
 * implementing net's callbacks with front's functions. */
#include "base/err.h"
#include "base/min_max.h"
#include "base/os/log.h"
#include "front/acl/certificate_login.h"
#include "front/acl/usage.h"
#include "front/http/origin.h"
#include "front/http/overflow.h"
#include "server/server_private.h"

#include <stdio.h>
#include <unistd.h>

/* An HTTP connection that is reused within this time is never evicted to make room for another. */
#define HTTP_EVICT_AFTER_MS 1000
/* Long enough for a client that sends requests back to back to send its next one. */
#define HTTP_LINGER_MS 500

#define RESP_OVERRUN                                                                               \
    "-TOOBIG the pipeline does not fit into client-memory-max; this command and those behind it "  \
    "were not executed: read replies while sending, or send fewer commands at a time\r\n"

#define RESP_NEEDS_TLS "-ERR this port requires TLS\r\n"
#define HTTP_NEEDS_TLS                                                                             \
    "HTTP/1.1 426 Upgrade Required\r\nUpgrade: TLS/1.2, HTTP/1.1\r\nConnection: upgrade, "         \
    "close\r\n"                                                                                    \
    "Content-Type: text/plain\r\nContent-Length: 37\r\n\r\n"                                       \
    "this port requires TLS: use https://\n"

void clients_wake(void *context, struct session *session)
{
    (void)session;
    connection_wake(context);
}

static size_t unread_size(const void *context)
{
    return connection_unread_size(context);
}

bool clients_is_encrypted(const void *context)
{
    return connection_is_encrypted(context);
}

static size_t resp_clients(const struct server *server)
{
    size_t count = 0;
    for (size_t i = 0; i < server->config.listener_count; i++) {
        const struct listener *listener = server->resp[i].listener;
        count += listener != NULL ? listener_stats(listener).serving : 0;
    }
    return count;
}

/* The limit covers all RESP listeners together, but each listener counts only its own
 * connections. */
size_t server_clients_available(const struct server *server)
{
    const size_t count = resp_clients(server) - server->front.reserved_count;
    return server->config.connections_max - min_u64(count, server->config.connections_max);
}

static void *opened(void *context, struct connection *connection, const char *peer)
{
    struct client_listener *listener = context;
    if (listener->kind == SESSION_HTTP) {
        struct session *session =
            session_new(&listener->server->front, listener->kind, peer, clients_wake, connection);
        session_set_dialect(session, listener->dialect);
        return session;
    }
    if (listener->kind == SESSION_RING) {
        return session_new(&listener->server->front, listener->kind, peer, clients_wake,
                           connection);
    }
    struct front *front = &listener->server->front;
    const bool is_full = server_clients_available(listener->server) == 0;
    if (is_full && (!front->checks_access || !usage_make_reserve(front))) {
        return NULL;
    }
    struct session *session = session_new(front, listener->kind, peer, clients_wake, connection);
    if (is_full) {
        session_set_reserved(session);
    }
    session_set_listener(session, listener->front);
    char local[ADDRESS_TEXT_SIZE_MAX];
    connection_print_local(connection, local);
    session_set_socket(session, local, connection_descriptor(connection));
    return session;
}

static void certified(void *session, const char *names, const char *fault)
{
    certificate_login_begin(session, names, fault);
}

static uint8_t *reserve(void *session, size_t size)
{
    return session_input_reserve(session, size);
}

static void added(void *session, size_t size)
{
    session_input_added(session, size);
}

static struct buf *output(void *session)
{
    return session_output(session);
}

static void sent(void *session, size_t size)
{
    session_output_sent(session, size);
}

static bool is_output_early(void *session)
{
    return session_is_output_early(session);
}

static size_t memory(void *session)
{
    return session_memory(session);
}

static bool is_full(void *session)
{
    return session_is_full(session);
}

static void resume(void *session)
{
    session_resume(session);
}

static bool wants_close(void *session)
{
    return session_wants_close(session);
}

static bool is_mid_command(void *session)
{
    return session_is_mid_command(session);
}

static bool is_busy(void *session)
{
    return session_is_busy(session);
}

static void probe(void *session)
{
    session_probe(session);
}

static void refuse_input(void *session, struct bytes error)
{
    session_refuse_input(session, error);
}

static void gone(void *session)
{
    session_note_gone(session);
}

static void finish(void *session)
{
    session_finish(session);
}

static bool is_polling(void *session)
{
    return session_is_polling(session);
}

/* Evicting a reserved connection would make no room. The front end limits their time itself. */
static bool is_anonymous(void *session)
{
    return session_is_anonymous(session) && !session_is_reserved(session);
}

static void overflowed(void *session)
{
    session_set_overflow(session);
}

static void closed(void *session)
{
    session_free(session);
}

/* Returns the reply to a connection that exceeds the connection limit. */
static const char *refusal_of(enum session_kind kind)
{
    switch (kind) {
    case SESSION_RESP: return "-ERR " CLIENTS_MAX_TEXT "\r\n";
    case SESSION_HTTP:
        return "HTTP/1.1 503 Service Unavailable\r\nContent-Length: 0\r\nConnection: close\r\n\r\n";
    case SESSION_RING: return ""; /* Thrift can send an error only in reply to a call. */
    }
    return "";
}

struct connection_owner clients_owner(
    void *context, void *(*open)(void *context, struct connection *connection, const char *peer))
{
    return (struct connection_owner){
        .context = context,
        .opened = open,
        .certified = certified,
        .reserve = reserve,
        .added = added,
        .output = output,
        .sent = sent,
        .is_output_early = is_output_early,
        .memory = memory,
        .is_full = is_full,
        .resume = resume,
        .wants_close = wants_close,
        .is_mid_command = is_mid_command,
        .is_busy = is_busy,
        .probe = probe,
        .refuse_input = refuse_input,
        .gone = gone,
        .finish = finish,
        .is_polling = is_polling,
        .overflowed = overflowed,
        .is_anonymous = is_anonymous,
        .closed = closed,
    };
}

struct connection_limits clients_limits(enum session_kind kind)
{
    struct connection_limits limits = connection_limits_default();
    limits.finishes_at_eof = kind == SESSION_RESP; /* Or dead subscribers would never be closed. */
    /* As many again may have given way, and be closing. */
    limits.reserved_max = kind == SESSION_RESP ? 2 * RESERVED_CLIENTS_MAX : 0;
    if (kind == SESSION_HTTP) {
        limits.overflow_max = HTTP_OVERFLOW_MAX;
        limits.evict_after_ms = HTTP_EVICT_AFTER_MS;
        limits.linger_ms = HTTP_LINGER_MS;
    }
    return limits;
}

void clients_set_tls(struct listener_options *options,
                     enum session_kind kind,
                     const struct certificates *certificates)
{
    options->tls = certificates_for_clients(certificates);
    options->tls_role = certificates->config->checks_clients ? TLS_ACCEPT_CERTIFIED : TLS_ACCEPT;
    options->plain_refusal = bytes_of_text(kind == SESSION_HTTP ? HTTP_NEEDS_TLS : RESP_NEEDS_TLS);
}

static int open_listener(struct server *server,
                         struct client_listener *listener,
                         const struct address *address,
                         char *error,
                         size_t error_size)
{
    listener->server = server;
    struct listener_options options = {
        .address = *address,
        .awaits_address = server->config.profile != NULL,
        .limits = clients_limits(listener->kind),
        .refusal = bytes_of_text(refusal_of(listener->kind)),
        .overrun = bytes_of_text(listener->kind == SESSION_RESP ? RESP_OVERRUN : ""),
        .owner = clients_owner(listener, opened),
        .budget = &server->client_memory,
        .send_thread = listener->kind == SESSION_RESP ? server->send_thread : NULL,
    };
    clients_set_tls(&options, listener->kind, &server->certificates);
    options.limits.connections_max = listener->connections_max;
    options.limits.idle_ms = server->config.idle_timeout_ms;
    return listener_new(server->loop, &options, &listener->listener, error, error_size);
}

void server_follow_idle_timeout(struct server *server)
{
    for (size_t i = 0; i < RESP_LISTENERS_MAX && server->resp[i].listener != NULL; i++) {
        listener_set_idle_ms(server->resp[i].listener, server->front.idle_timeout_ms);
    }
}

void server_adopt_client(void *context, size_t listener, int fd)
{
    struct server *server = context;
    if (listener >= server->config.listener_count) {
        (void)close(fd); /* This cell has skipped an optional listener that the first cell has. */
        return;
    }
    listener_adopt(server->resp[listener].listener, fd);
}

/* Passes new clients to the cells round-robin, skipping cells that take none at the moment. The
 * first cell always takes them. */
static void distribute_client(void *context, int fd)
{
    struct client_listener *listener = context;
    struct server *server = listener->server;
    size_t cell =
        server->endpoint != NULL ? listener->dealt_count++ % server->config.cell_count : 0;
    while (cell != 0) {
        if (endpoint_pass_client(server->endpoint, cell, (size_t)(listener - server->resp), fd)) {
            return;
        }
        cell = listener->dealt_count++ % server->config.cell_count;
    }
    listener_adopt(listener->listener, fd);
}

static int open_shared(struct server *server, size_t place, char *error, size_t error_size)
{
    if (server->endpoint == NULL || server->place.cell > 0) {
        return Q_OK;
    }
    struct client_listener *listener = &server->resp[place];
    const struct listener_options options = {.address =
                                                 server->place.process->listeners[place].listen,
                                             .limits = connection_limits_default(),
                                             .owner = {.context = listener},
                                             .hand_over = distribute_client};
    return listener_new(server->loop, &options, &listener->shared, error, error_size);
}

static int open_unix_socket(struct client_listener *listener, char *error, size_t error_size)
{
    if (listener->front->unix_path == NULL || listener->server->place.cell > 0) {
        return Q_OK;
    }
    const struct listener_options options = {.unix_path = listener->front->unix_path,
                                             .unix_mode = listener->front->unix_mode,
                                             .limits = connection_limits_default(),
                                             .owner = {.context = listener},
                                             .hand_over = distribute_client};
    return listener_new(listener->server->loop, &options, &listener->unix_socket, error,
                        error_size);
}

static void close_shared(struct server *server)
{
    for (size_t i = 0; i < server->config.listener_count; i++) {
        listener_close(server->resp[i].shared);
        server->resp[i].shared = NULL;
        listener_close(server->resp[i].unix_socket);
        server->resp[i].unix_socket = NULL;
    }
}

static void fill_address(struct client_address *out,
                         enum client_protocol protocol,
                         const char *name,
                         const struct address *told,
                         uint16_t bound_port)
{
    *out = (struct client_address){.protocol = protocol,
                                   .port = told->port != 0 ? told->port : bound_port};
    (void)snprintf(out->name, sizeof out->name, "%s", name);
    (void)snprintf(out->host, sizeof out->host, "%s", told->host);
}

void server_publish_addresses(struct server *server)
{
    struct client_address addresses[LISTENERS_MAX];
    size_t count = 0;
    for (size_t i = 0; i < server->config.listener_count; i++) {
        const struct listener_config *config = &server->config.listeners[i];
        const uint16_t port = listener_port(server->resp[i].listener);
        server->front.listeners[i].port = port;
        fill_address(&addresses[count++], CLIENT_RESP, config->name, &config->advertise, port);
        log_event(LOG_INFO, "listening", "listener=%s address=%s:%u advertised=%s:%u", config->name,
                  config->listen.host, (unsigned)port, addresses[count - 1].host,
                  (unsigned)addresses[count - 1].port);
    }
    for (size_t i = 0; i < server->config.http_count; i++) {
        const struct http_listener_config *config = &server->config.http[i];
        if (config->kind == SESSION_HTTP && !address_names_wildcard(config->advertise.host)) {
            fill_address(&addresses[count++], CLIENT_HTTP, config->name, &config->advertise,
                         listener_port(server->http[i].listener));
            log_event(LOG_INFO, "listening", "listener=%s address=%s:%u advertised=%s:%u",
                      config->name, config->listen.host,
                      (unsigned)listener_port(server->http[i].listener), addresses[count - 1].host,
                      (unsigned)addresses[count - 1].port);
        }
        if (config->published.host[0] != '\0') {
            fill_address(&addresses[count++], CLIENT_HTTP, HTTP_PUBLISHED_NAME, &config->published,
                         listener_port(server->http[i].listener));
        }
    }
    node_advertise(server->node->control, addresses, count);
}

static int open_http_listeners(struct server *server, char *error, size_t error_size)
{
    int result = Q_OK;
    for (size_t i = 0; i < server->config.http_count && result == Q_OK; i++) {
        struct client_listener *listener = &server->http[i];
        listener->kind = server->config.http[i].kind;
        listener->dialect = server->config.http[i].dialect;
        /* The native HTTP port serves only probes and people; a profile's port serves all
         * clients. */
        listener->connections_max =
            listener->dialect == &http_native ? HTTP_CLIENTS_MAX : server->config.connections_max;
        result = open_listener(server, listener, &server->config.http[i].listen, error, error_size);
    }
    return result;
}

/* Forgets the last RESP listener, so that the node neither advertises nor reports it. */
static void skip_last_listener(struct server *server, const char *reason)
{
    const size_t last = --server->config.listener_count;
    server->front.listener_count = last;
    listener_close(server->resp[last].shared);
    server->resp[last].shared = NULL;
    log_event(LOG_WARN, "listener_skipped",
              "listener=%s reason=\"%s; the node goes on without its port for Redis applications, "
              "and --listener opens one elsewhere\"",
              server->config.listeners[last].name, reason);
}

int server_open_listeners(struct server *server, char *error, size_t error_size)
{
    struct front *front = &server->front;
    front->listener_count = server->config.listener_count;
    front->http_hosts = server->config.http_hosts;
    front->is_encrypted = clients_is_encrypted;
    front->unread_size = unread_size;
    for (size_t i = 0; i < server->config.listener_count; i++) {
        const struct listener_config *config = &server->config.listeners[i];
        struct client_listener *listener = &server->resp[i];
        listener->kind = SESSION_RESP;
        listener->connections_max = server->config.connections_max;
        listener->front = &front->listeners[i];
        listener->front->moved = config->moved;
        listener->front->mode = config->mode;
        listener->front->master =
            config->mode == LISTENER_SENTINEL ? &front->listeners[config->master] : NULL;
        listener->front->shows_two_masters =
            server->config.has_default_shards && config->mode != LISTENER_REDIS_CLUSTER;
        listener->front->ignores_trailing = config->ignores_trailing;
        listener->front->names_redis = config->names_redis;
        listener->front->unix_path = config->unix_path[0] != '\0' ? config->unix_path : NULL;
        listener->front->unix_mode = config->unix_mode;
        listener->front->host = config->listen.host;
        (void)snprintf(listener->front->name, sizeof listener->front->name, "%s", config->name);
        if (server->endpoint != NULL) {
            listener->front->shared_port = server->place.process->listeners[i].listen.port;
        }
        int result = open_shared(server, i, error, error_size);
        if (result == Q_OK) {
            result = open_listener(server, listener, &config->listen, error, error_size);
        }
        if (result == Q_OK) {
            result = open_unix_socket(listener, error, error_size);
        }
        if (result == Q_EEXIST && config->is_optional) {
            skip_last_listener(server, error);
        } else if (result != Q_OK) {
            return result;
        }
    }
    const int result = open_http_listeners(server, error, error_size);
    if (result == Q_OK) {
        server_publish_addresses(server);
    }
    return result;
}

struct client_listener *server_listener_at(struct server *server,
                                           size_t place,
                                           const char **out_name)
{
    const struct config *config = &server->config;
    if (place < config->listener_count) {
        *out_name = config->listeners[place].name;
        return &server->resp[place];
    }
    place -= config->listener_count;
    if (place < config->http_count) {
        *out_name = config->http[place].name;
        return &server->http[place];
    }
    return NULL;
}

void server_drain_listeners(struct server *server)
{
    close_shared(server);
    const char *name = NULL;
    for (size_t i = 0; server_listener_at(server, i, &name) != NULL; i++) {
        listener_drain(server_listener_at(server, i, &name)->listener);
    }
}

void server_close_listeners(struct server *server)
{
    close_shared(server);
    const char *name = NULL;
    for (size_t i = 0; server_listener_at(server, i, &name) != NULL; i++) {
        listener_close(server_listener_at(server, i, &name)->listener);
    }
}

size_t server_clients(const struct server *server)
{
    size_t count = resp_clients(server);
    for (size_t i = 0; i < server->config.http_count; i++) {
        count += listener_stats(server->http[i].listener).serving;
    }
    return count;
}

struct client_traffic server_client_traffic(void *context)
{
    const struct server *server = context;
    struct client_traffic traffic = {.refused = server->front.reserved_refused,
                                     .slow_readers = server->front.drops.counts[DROP_SLOW_READER],
                                     .turns = histogram_count(&server->metrics.turns),
                                     .turns_us = server->metrics.turns.sum_us,
                                     .applies_us = server->metrics.applies.sum_us};
    for (size_t i = 0; i < server->config.listener_count; i++) {
        if (server->resp[i].listener != NULL) {
            const struct listener_stats stats = listener_stats(server->resp[i].listener);
            traffic.input_bytes += stats.input_bytes;
            traffic.output_bytes += stats.output_bytes;
            traffic.reads += stats.reads;
            traffic.writes += stats.writes;
            traffic.refused += stats.refused;
            traffic.evicted += stats.memory_closed - stats.overruns;
            traffic.slow_readers += stats.slow_closed;
            traffic.overruns += stats.overruns;
        }
    }
    return traffic;
}
