#include "cli/connect/member_addresses.h"

#include "base/text/address.h"
#include "cli/connect/locator.h"

#define PROBLEM_FIELD "http_problem"

/* Returns the node's address called `name`. The host is empty if there is none. */
static struct address address_named(const json_t *node, const char *name)
{
    return endpoints_split(cluster_string(json_object_get(node, "addresses"), name));
}

/* Returns whether `node` serves HTTP only on the loopback of another machine. Nodes with different
 * peer hosts may still share a machine; they then all use loopback, with different HTTP ports. */
static bool is_on_foreign_loopback(const json_t *node,
                                   const struct address *own_http,
                                   const struct address *own_peer)
{
    const struct address http = address_named(node, "http");
    const struct address peer = address_named(node, "peer");
    const bool is_own = http.port == own_http->port && strcmp(http.host, own_http->host) == 0;
    return address_names_loopback(http.host) && !address_names_loopback(peer.host) &&
           strcmp(peer.host, own_peer->host) != 0 &&
           (is_own || !address_names_loopback(own_http->host));
}

void member_addresses_correct(const struct cluster_client *client, json_t *status)
{
    const json_t *self = cluster_node(status, cluster_number(status, "self"));
    const struct address own_http = address_named(self, "http");
    const struct address own_peer = address_named(self, "peer");
    const json_t *nodes = json_object_get(status, "nodes");
    for (size_t i = 0; i < json_array_size(nodes); i++) {
        json_t *node = json_array_get(nodes, i);
        json_t *addresses = json_object_get(node, "addresses");
        const char *given = node == self ? client->http : NULL;
        if (given == NULL && client->locator != NULL) {
            given = locator_http_of(client->locator, cluster_text(node, "id"));
        }
        if (given != NULL) {
            (void)json_object_set_new(addresses, "http", json_string(given));
        } else if (is_on_foreign_loopback(node, &own_http, &own_peer)) {
            (void)json_object_set_new(
                node, PROBLEM_FIELD,
                json_sprintf("it serves HTTP only on its own host (%s): start it with --http "
                             "0.0.0.0, or list a tunnel to it in --url",
                             member_address(node)));
            (void)json_object_del(addresses, "http");
        } else if (client->locator != NULL && member_address(node) != NULL) {
            const struct address http = address_named(node, "http");
            (void)locator_add(client->locator, &http);
        }
    }
}

const char *member_address(const json_t *node)
{
    return cluster_string(json_object_get(node, "addresses"), "http");
}

const char *member_address_problem(const json_t *node)
{
    return cluster_string(node, PROBLEM_FIELD);
}
