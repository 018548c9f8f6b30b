#include "server/config/address_check.h"

#include "base/os/clock.h"
#include "net/lookup.h"
#include "node/context/identity.h"

#include <unistd.h>

#define LOOKUP_MS      1000
#define PORTS_MAX      (RESP_LISTENERS_MAX + HTTP_LISTENERS_MAX + 1)
#define SUSPICION_SIZE 700

/* ---- two listeners on one port ---- */

struct port {
    const char *name;
    const struct address *address;
};

static bool covers(const struct sockaddr_storage *a, const struct sockaddr_storage *b)
{
    return address_is_wildcard(a) && (a->ss_family == AF_INET6 || b->ss_family == AF_INET);
}

static bool addresses_collide(const struct address *a, const struct address *b)
{
    struct sockaddr_storage left;
    struct sockaddr_storage right;
    if (a->port != b->port || a->port == 0 || !address_resolve(a, &left) ||
        !address_resolve(b, &right)) {
        return false;
    }
    char left_text[ADDRESS_TEXT_SIZE_MAX];
    char right_text[ADDRESS_TEXT_SIZE_MAX];
    address_print(&left, left_text);
    address_print(&right, right_text);
    return strcmp(left_text, right_text) == 0 || covers(&left, &right) || covers(&right, &left);
}

static bool check_ports(const struct config *config, char *error, size_t error_size)
{
    struct port ports[PORTS_MAX];
    size_t count = 0;
    for (size_t i = 0; i < config->listener_count; i++) {
        const struct listener_config *listener = &config->listeners[i];
        ports[count++] = (struct port){i == 0 ? "listen" : listener->name, &listener->listen};
    }
    for (size_t i = 0; i < config->http_count; i++) {
        ports[count++] = (struct port){config->http[i].name, &config->http[i].listen};
    }
    ports[count++] = (struct port){"peer", &config->peer};
    for (size_t i = 0; i < count; i++) {
        for (size_t k = i + 1; k < count; k++) {
            if (addresses_collide(ports[i].address, ports[k].address)) {
                (void)snprintf(error, error_size,
                               "%s and %s both want port %u of %s: give one of them another port",
                               ports[i].name, ports[k].name, ports[i].address->port,
                               ports[i].address->host);
                return false;
            }
        }
    }
    return true;
}

/* A published address takes the place of a listener in the list that a node advertises. */
static bool check_address_count(const struct config *config, char *error, size_t error_size)
{
    if (config->http[0].published.host[0] != '\0' &&
        config->listener_count + config->http_count == LISTENERS_MAX) {
        (void)snprintf(error, error_size,
                       "listener: with a profile and published=, there can be %d listeners, "
                       "'client' included",
                       RESP_LISTENERS_MAX - 1);
        return false;
    }
    return true;
}

/* ---- which members are on other hosts ---- */

/* A member of --cluster or --join. */
struct other {
    const char *text;
    struct address address;
    struct lookup *lookup; /* NULL unless a lookup is in progress. */
    bool is_known;
    bool is_elsewhere;
};

struct others {
    struct other all[CLUSTER_NODES_MAX + NODES_MAX];
    size_t count;
};

static bool is_of_this_machine(union lookup_address address)
{
    address.v4.sin_port = 0; /* The port is at the same place in both families. */
    const int fd = socket(address.any.sa_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    const bool is_bound = fd >= 0 && bind(fd, &address.any, sizeof address) == 0;
    if (fd >= 0) {
        (void)close(fd);
    }
    return is_bound;
}

static void on_answer(void *context, const struct lookup_answer *answer, const char *error)
{
    (void)error;
    struct other *other = context;
    other->lookup = NULL;
    other->is_known = answer != NULL;
    other->is_elsewhere = other->is_known;
    for (size_t i = 0; answer != NULL && i < answer->count; i++) {
        other->is_elsewhere = other->is_elsewhere && !is_of_this_machine(answer->addresses[i]);
    }
}

static void list_others(const struct node_options *node, struct others *others)
{
    for (size_t i = 0; i < node->address_count + node->contact_count; i++) {
        struct other *other = &others->all[others->count];
        other->text =
            i < node->address_count ? node->addresses[i] : node->contacts[i - node->address_count];
        if (strcmp(other->text, node->self) != 0 && address_parse(other->text, &other->address) &&
            !address_names_loopback(other->address.host)) {
            others->count++;
        }
    }
}

static void resolve_addresses(struct others *others, bool asks_name_server)
{
    struct loop *loop = loop_new(NULL);
    for (struct other *other = others->all; other < others->all + others->count; other++) {
        if (asks_name_server || address_is_numeric(other->address.host)) {
            other->lookup = lookup_start(loop, &other->address, on_answer, other);
        }
    }
    const uint64_t until_ms = clock_monotonic_ms() + LOOKUP_MS;
    for (struct other *other = others->all; other < others->all + others->count; other++) {
        while (other->lookup != NULL && clock_monotonic_ms() < until_ms) {
            loop_run_once(loop, 10);
        }
        if (other->lookup != NULL) {
            lookup_cancel(other->lookup);
        }
    }
    loop_free(loop);
}

/* ---- a peer port that others cannot reach ---- */

/* True if the host is a name other than localhost that resolves to loopback. `out_bound` gets the
 * resolved address. */
static bool is_disguised_loopback(const struct address *address,
                                  char out_bound[ADDRESS_TEXT_SIZE_MAX])
{
    struct sockaddr_storage where;
    if (address_names_loopback(address->host) || !address_resolve(address, &where)) {
        return false;
    }
    address_print(&where, out_bound);
    return address_is_loopback(&where);
}

/* Returns true if no other host could connect to this node, and writes the reason and the remedy to
 * `out`. */
static bool suspect(const struct config *config, const struct address *self, char *out)
{
    char bound[ADDRESS_TEXT_SIZE_MAX];
    const unsigned port = config->peer.port;
    if (is_disguised_loopback(&config->peer, bound)) {
        (void)snprintf(out, SUSPICION_SIZE,
                       "%.200s resolves to %s on this machine (see /etc/hosts), so the peer port "
                       "is on loopback; say --peer 0.0.0.0:%u --advertise %.200s",
                       config->peer.host, bound, port, config->node.self);
    } else if (address_names_loopback(self->host) || address_names_wildcard(self->host)) {
        (void)snprintf(out, SUSPICION_SIZE,
                       "other nodes are told to connect to %.200s, which is their own machine; say "
                       "--peer 0.0.0.0:%u --advertise HOST with a name or address of this host",
                       config->node.self, port);
    } else if (address_names_loopback(config->peer.host)) {
        (void)snprintf(out, SUSPICION_SIZE,
                       "other nodes are told to connect to %.200s, but the peer port is on "
                       "%.60s:%u; say --peer 0.0.0.0:%u",
                       config->node.self, config->peer.host, port, self->port);
    } else {
        return false;
    }
    return true;
}

static bool has_data(const struct config *config)
{
    char path[sizeof config->data_directory + sizeof IDENTITY_PATH];
    (void)snprintf(path, sizeof path, "%s/" IDENTITY_PATH, config->data_directory);
    return access(path, F_OK) == 0;
}

static bool check_peer(struct options *options,
                       const struct config *config,
                       char *error,
                       size_t error_size)
{
    struct address self = {0};
    char suspicion[SUSPICION_SIZE];
    (void)address_parse(config->node.self, &self); /* Validated earlier. */
    if (!suspect(config, &self, suspicion)) {
        return true;
    }
    const bool is_meant =
        options_is_given(options, "peer") && address_names_loopback(config->peer.host);
    const bool has_name = !address_names_loopback(self.host);
    struct others others = {0};
    list_others(&config->node, &others);
    if (others.count == 0) {
        if (config->node.await_invite && has_name && !is_meant) {
            options_warn(options, "peer: members on other hosts cannot connect: %s", suspicion);
        }
        return true;
    }
    resolve_addresses(&others, has_name && !is_meant);
    const struct other *elsewhere = NULL;
    const struct other *unknown = NULL;
    for (size_t i = others.count; i > 0; i--) {
        elsewhere = others.all[i - 1].is_elsewhere ? &others.all[i - 1] : elsewhere;
        unknown = others.all[i - 1].is_known ? unknown : &others.all[i - 1];
    }
    if (elsewhere != NULL && !is_meant && !has_data(config)) {
        (void)snprintf(error, error_size, "peer: %.100s could not connect to this node: %s",
                       elsewhere->text, suspicion);
        return false;
    }
    if (elsewhere != NULL || unknown != NULL) {
        options_warn(options, "peer: %.100s cannot connect to this node from another host: %s",
                     (elsewhere != NULL ? elsewhere : unknown)->text, suspicion);
    }
    return true;
}

/* ---- client ports ---- */

static void check_listener(struct options *options, const char *name, const struct address *listen)
{
    char bound[ADDRESS_TEXT_SIZE_MAX];
    if (is_disguised_loopback(listen, bound)) {
        options_warn(options,
                     "%s: %.200s resolves to %s on this machine (see /etc/hosts), so other hosts "
                     "cannot connect; listen on 0.0.0.0 if they should",
                     name, listen->host, bound);
    }
}

static void check_clients(struct options *options, const struct config *config)
{
    for (size_t i = 0; i < config->listener_count; i++) {
        check_listener(options, i == 0 ? "listen" : "listener", &config->listeners[i].listen);
    }
    if (config->http_count == 0) {
        return;
    }
    const struct node_options *node = &config->node;
    struct address self = {0};
    (void)address_parse(node->self, &self); /* Validated earlier. */
    check_listener(options, "http", &config->http[0].listen);
    if ((node->address_count > 1 || node->contact_count > 0 || node->await_invite) &&
        !address_names_loopback(config->peer.host) && !address_names_loopback(self.host) &&
        address_names_loopback(config->http[0].advertise.host)) {
        options_warn(
            options,
            "http: it is served on loopback only, so quorate backup, doctor and top cannot "
            "reach this node from another host; say --http 0.0.0.0:%u",
            config->http[0].listen.port);
    }
}

static bool check_members(const struct node_options *node, char *error, size_t error_size)
{
    for (size_t i = 0; i < node->address_count + node->contact_count; i++) {
        const bool is_contact = i >= node->address_count;
        const char *text =
            is_contact ? node->contacts[i - node->address_count] : node->addresses[i];
        struct address address;
        if (address_parse(text, &address) && address.port == 0) {
            (void)snprintf(error, error_size,
                           "%s: %.200s: a peer address needs a fixed port, not 0",
                           is_contact                      ? "join"
                           : strcmp(text, node->self) == 0 ? "peer"
                                                           : "cluster",
                           text);
            return false;
        }
    }
    return true;
}

bool address_check(struct options *options,
                   const struct config *config,
                   char *error,
                   size_t error_size)
{
    if (!check_ports(config, error, error_size) ||
        !check_address_count(config, error, error_size)) {
        return false;
    }
    if (config->profile != NULL) {
        return true; /* A profile's addresses come from the older system's arguments. */
    }
    check_clients(options, config);
    return check_members(&config->node, error, error_size) &&
           check_peer(options, config, error, error_size);
}
