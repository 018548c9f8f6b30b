#include "cli/connect/locator.h"

#include "base/err.h"
#include "cli/connect/http_client.h"

#include <stdio.h>

/* The minimum timeout of a probe. Probes are short, so that a node that hangs delays a command only
 * briefly. */
#define PROBE_MS 2000

enum verdict { VERDICT_NONE, VERDICT_ANSWERS, VERDICT_READY };

struct probe {
    enum verdict verdict;
    char address[ENDPOINT_SIZE]; /* In the protocol of the command. */
    char error[ENDPOINT_ERROR_SIZE];
};

static uint16_t default_port(enum url_protocol protocol)
{
    return protocol == URL_HTTP ? PORT_HTTP : PORT_RESP;
}

static enum url_protocol other_than(enum url_protocol protocol)
{
    return protocol == URL_HTTP ? URL_RESP : URL_HTTP;
}

static int probe_ms(const struct locator *locator)
{
    const int share_ms = locator->timeout_ms / 10 > PROBE_MS ? locator->timeout_ms / 10 : PROBE_MS;
    return locator_node_count(locator) > 1 && share_ms < locator->timeout_ms ? share_ms
                                                                             : locator->timeout_ms;
}

static void format_entry(const struct cluster_url_node *node,
                         enum url_protocol protocol,
                         char out[ENDPOINT_SIZE])
{
    struct address address = node->address;
    address.port = address.port != 0 ? address.port : default_port(protocol);
    address_format(&address, out);
}

/* Returns the entry's protocol, or URL_UNSPECIFIED if only a probe can tell. */
static enum url_protocol protocol_of(const struct locator *locator, size_t place)
{
    const struct cluster_url_node *node = &locator->url.nodes[place];
    const uint16_t port = node->address.port;
    const bool is_default = port == 0 || port == default_port(locator->protocol);
    return node->protocol == URL_UNSPECIFIED && is_default ? locator->protocol : node->protocol;
}

static void probe_http(const struct locator *locator, const char *address, struct probe *probe)
{
    struct http_answer answer;
    if (http_get(address, "/readyz", probe_ms(locator), &answer, probe->error,
                 sizeof probe->error) != Q_OK) {
        return;
    }
    buf_deinit(&answer.body);
    if (answer.status != 200 && answer.status != 503) {
        (void)snprintf(probe->error, sizeof probe->error,
                       "%s is no node of Quorate: it answered %d", address, answer.status);
        return;
    }
    struct endpoints endpoints;
    const struct endpoint_flags flags = {0};
    if (locator->protocol == URL_RESP &&
        !endpoints_from_http(address, &flags, probe_ms(locator), &endpoints, probe->error)) {
        return;
    }
    memcpy(probe->address, locator->protocol == URL_RESP ? endpoints.resp : address, ENDPOINT_SIZE);
    probe->verdict = answer.status == 200 ? VERDICT_READY : VERDICT_ANSWERS;
}

static void probe_resp(const struct locator *locator, const char *address, struct probe *probe)
{
    struct endpoints endpoints = {0};
    if (locator->protocol == URL_HTTP) {
        if (endpoints_from_resp(address, probe_ms(locator), &endpoints, probe->error)) {
            probe_http(locator, endpoints.http, probe);
        }
        return;
    }
    const int result = endpoints_identify(address, probe_ms(locator), &endpoints, probe->error);
    if (result != Q_EUNAVAILABLE) {
        memcpy(probe->address, address, ENDPOINT_SIZE);
        /* A refused login counts as ready, because every node would refuse it too. */
        probe->verdict = result != Q_OK || endpoints.has_leader ? VERDICT_READY : VERDICT_ANSWERS;
    }
}

static struct probe probe_as(const struct locator *locator,
                             size_t place,
                             enum url_protocol protocol)
{
    struct probe probe = {.verdict = VERDICT_NONE};
    char address[ENDPOINT_SIZE] = "";
    format_entry(&locator->url.nodes[place], protocol, address);
    (protocol == URL_HTTP ? probe_http : probe_resp)(locator, address, &probe);
    return probe;
}

static struct probe probe_entry(const struct locator *locator, size_t place, bool is_trusted)
{
    const enum url_protocol protocol = protocol_of(locator, place);
    if (is_trusted && protocol == locator->protocol) {
        struct probe probe = {.verdict = VERDICT_READY};
        format_entry(&locator->url.nodes[place], protocol, probe.address);
        return probe;
    }
    if (protocol != URL_UNSPECIFIED) {
        return probe_as(locator, place, protocol);
    }
    const enum url_protocol other = other_than(locator->protocol);
    const enum url_protocol likely =
        locator->url.nodes[place].address.port == default_port(other) ? other : locator->protocol;
    const struct probe first = probe_as(locator, place, likely);
    if (first.verdict != VERDICT_NONE || strstr(first.error, "cannot reach") == first.error) {
        return first;
    }
    struct probe second = probe_as(locator, place, other_than(likely));
    if (second.verdict == VERDICT_NONE) {
        const size_t used = strlen(second.error);
        (void)snprintf(second.error + used, sizeof second.error - used, "; %.300s", first.error);
    }
    return second;
}

static void note_error(const struct locator *locator,
                       const struct probe *probe,
                       char error[LOCATOR_ERROR_SIZE])
{
    const size_t used = strlen(error);
    (void)snprintf(error + used, LOCATOR_ERROR_SIZE - used, "%s%s%s",
                   used == 0 && locator->url.count > 1 ? "none of the listed nodes can be used:"
                                                       : "",
                   locator->url.count > 1 ? "\n  " : "", probe->error);
}

/* Chooses the best of `count` entries from `first` on, wrapping around. */
static bool choose(struct locator *locator, size_t first, size_t count, char *error)
{
    enum verdict best = VERDICT_NONE;
    error[0] = '\0';
    for (size_t i = 0; i < count && best != VERDICT_READY; i++) {
        const size_t place = (first + i) % locator_node_count(locator);
        const struct probe probe = probe_entry(locator, place, locator_node_count(locator) == 1);
        if (probe.verdict > best) {
            best = probe.verdict;
            locator->chosen = place;
            memcpy(locator->address, probe.address, ENDPOINT_SIZE);
        } else if (probe.verdict == VERDICT_NONE) {
            note_error(locator, &probe, error);
        }
    }
    return best != VERDICT_NONE;
}

bool locator_find(struct locator *locator, char error[LOCATOR_ERROR_SIZE])
{
    return choose(locator, locator->chosen, locator_node_count(locator), error);
}

size_t locator_add(struct locator *locator, const struct address *address)
{
    const size_t count = locator_node_count(locator);
    for (size_t i = 0; i < count; i++) {
        const struct address *known = &locator->url.nodes[i].address;
        if (known->port == address->port && strcmp(known->host, address->host) == 0) {
            return i;
        }
    }
    if (count == CLUSTER_NODES_MAX) {
        return locator->chosen;
    }
    locator->url.nodes[count] = (struct cluster_url_node){locator->protocol, *address};
    locator->learned_count++;
    return count;
}

void locator_start_at(struct locator *locator, const char *address, const char *cluster_id)
{
    const struct address parsed = endpoints_split(address);
    locator->chosen = locator_add(locator, &parsed);
    (void)snprintf(locator->address, sizeof locator->address, "%s", address);
    (void)snprintf(locator->cluster_id, sizeof locator->cluster_id, "%s", cluster_id);
}

int locator_check_cluster(struct locator *locator, const char *id, char *error, size_t error_size)
{
    const bool is_told = id[0] != '\0' && strcmp(id, NO_CLUSTER) != 0;
    if (locator->cluster_id[0] == '\0' || strcmp(id, locator->cluster_id) == 0) {
        (void)snprintf(locator->cluster_id, sizeof locator->cluster_id, "%s", is_told ? id : "");
        return Q_OK;
    }
    (void)snprintf(error, error_size, "%s is no longer a node of cluster %s: %s", locator->address,
                   locator->cluster_id,
                   is_told ? "it leads to another cluster, which was left alone"
                           : "it reports no cluster id");
    return is_told ? Q_EINVAL : Q_EUNAVAILABLE;
}

void locator_learn(struct locator *locator, const char *own, const char *other)
{
    const struct address used = endpoints_split(locator->address);
    const struct address member = endpoints_split(other);
    if (member.port != 0 && endpoints_split(own).port == used.port &&
        (address_names_loopback(used.host) || !address_names_loopback(member.host))) {
        (void)locator_add(locator, &member);
    }
}

size_t locator_node_count(const struct locator *locator)
{
    return locator->url.count + locator->learned_count;
}

bool locator_fail_over(struct locator *locator)
{
    char error[LOCATOR_ERROR_SIZE];
    if (locator == NULL ||
        !choose(locator, locator->chosen + 1, locator_node_count(locator) - 1, error)) {
        return false;
    }
    locator->move_count++;
    return true;
}

bool locator_find_all(struct locator *locator,
                      bool is_trusted,
                      struct buf *out,
                      char error[LOCATOR_ERROR_SIZE])
{
    size_t count = 0;
    error[0] = '\0';
    for (size_t i = 0; i < locator->url.count; i++) {
        const struct probe probe = probe_entry(locator, i, is_trusted || locator->url.count == 1);
        if (probe.verdict == VERDICT_NONE) {
            note_error(locator, &probe, error);
        } else {
            buf_append_format(out, "%s%s", count++ > 0 ? "," : "", probe.address);
        }
    }
    buf_append_uint(out, 0, 1);
    return count > 0;
}

static void probe_entries(struct locator *locator)
{
    locator->has_surveyed = true;
    for (size_t i = 0; i < locator->url.count && locator->url.count > 1; i++) {
        struct probe probe = probe_entry(locator, i, true);
        json_t *status = probe.verdict != VERDICT_NONE
                             ? endpoints_status(probe.address, probe_ms(locator), probe.error)
                             : NULL;
        const json_t *self = cluster_node(status, cluster_number(status, "self"));
        const char *id = cluster_string(self, "id");
        (void)snprintf(locator->surveyed[i].id, sizeof locator->surveyed[i].id, "%s",
                       id != NULL ? id : "");
        memcpy(locator->surveyed[i].http, probe.address, ENDPOINT_SIZE);
        json_decref(status);
    }
}

const char *locator_http_of(struct locator *locator, const char *id)
{
    if (!locator->has_surveyed) {
        probe_entries(locator);
    }
    for (size_t i = 0; i < locator->url.count && id[0] != '\0'; i++) {
        if (strcmp(locator->surveyed[i].id, id) == 0) {
            return locator->surveyed[i].http;
        }
    }
    return NULL;
}
