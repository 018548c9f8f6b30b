#include "front/http/origin.h"

#include "base/text/address.h"
#include "base/text/glob.h"
#include "front/acl/http_access.h"
#include "front/http/answer.h"
#include "front/http/inputs.h"
#include "node/control/health/routing_hints.h"

#include <stdio.h>

/* Returns the host of "scheme://host:port", without brackets. The opaque origin `null` is returned
 * unchanged. */
static struct bytes host_of(struct bytes origin)
{
    const uint8_t *end = origin.data + origin.size;
    const uint8_t *host = origin.data;
    for (size_t i = 0; i + 3 <= origin.size; i++) {
        if (memcmp(origin.data + i, "://", 3) == 0) {
            host = origin.data + i + 3;
            break;
        }
    }
    const char closer = host < end && *host == '[' ? ']' : ':';
    host += closer == ']' ? 1 : 0;
    const uint8_t *last = host < end ? memchr(host, closer, (size_t)(end - host)) : NULL;
    return bytes_of(host, (size_t)((last != NULL ? last : end) - host));
}

/* Returns whether the host is an IPv6 address, or only digits and dots, which browsers take as
 * IPv4. */
static bool is_number(struct bytes host)
{
    size_t digits = 0;
    while (digits < host.size &&
           ((host.data[digits] >= '0' && host.data[digits] <= '9') || host.data[digits] == '.')) {
        digits++;
    }
    return host.size > 0 && (memchr(host.data, ':', host.size) != NULL || digits == host.size);
}

static bool is_loopback(struct bytes host)
{
    char text[ADDRESS_HOST_SIZE_MAX];
    const int size = snprintf(text, sizeof text, "%.*s", (int)host.size, (const char *)host.data);
    return (size_t)size == host.size && host.size < sizeof text && address_names_loopback(text);
}

static bool is_own(const struct node *node, struct bytes host)
{
    struct client_address addresses[LISTENERS_MAX];
    const size_t count =
        node != NULL ? node_client_addresses(node->control, node_self(node->ctx), addresses) : 0;
    for (size_t i = 0; i < count; i++) {
        if (http_names_equal(bytes_of_text(addresses[i].host), host)) {
            return true;
        }
    }
    return false;
}

static bool is_listed(const struct front *front, struct bytes host)
{
    const char *rest = front->http_hosts;
    struct bytes pattern;
    while (rest != NULL && address_list_take(&rest, &pattern)) {
        if (pattern.size > 0 && glob_matches(pattern, host, GLOB_IGNORE_CASE)) {
            return true;
        }
    }
    return false;
}

static bool is_origin(struct bytes origin, const char *host, uint16_t port)
{
    static const struct {
        const char *name;
        uint16_t port; /* The default port, which browsers omit. */
    } schemes[] = {{"http", 80}, {"https", 443}};
    const bool is_v6 = strchr(host, ':') != NULL;
    for (size_t i = 0; i < sizeof schemes / sizeof schemes[0]; i++) {
        char text[CLIENT_HOST_SIZE + 24];
        char suffix[8] = "";
        if (port != schemes[i].port) {
            (void)snprintf(suffix, sizeof suffix, ":%u", (unsigned)port);
        }
        (void)snprintf(text, sizeof text, "%s://%s%.255s%s%s", schemes[i].name, is_v6 ? "[" : "",
                       host, is_v6 ? "]" : "", suffix);
        if (http_names_equal(bytes_of_text(text), origin)) {
            return true;
        }
    }
    return false;
}

bool http_origin_is_at(struct bytes origin, const char *host, uint16_t port)
{
    static const char *const loopback[] = {"localhost", "127.0.0.1", "::1"};
    bool host_is_loopback = false;
    bool origin_is_loopback = false;
    for (size_t i = 0; i < sizeof loopback / sizeof loopback[0]; i++) {
        host_is_loopback = host_is_loopback || strcmp(host, loopback[i]) == 0;
        origin_is_loopback = origin_is_loopback || is_origin(origin, loopback[i], port);
    }
    return host_is_loopback ? origin_is_loopback : is_origin(origin, host, port);
}

size_t http_origins_of_member(const struct control *control, node_id id, struct client_address *out)
{
    const size_t count = node_client_addresses(control, id, out);
    size_t kept = 0;
    for (size_t i = 0; i < count; i++) {
        if (out[i].protocol == CLIENT_HTTP &&
            (strcmp(out[i].name, "http") == 0 || strcmp(out[i].name, HTTP_PUBLISHED_NAME) == 0)) {
            out[kept++] = out[i];
        }
    }
    return kept;
}

static bool is_member(const struct node *node, struct bytes origin)
{
    const struct cluster_map *map = node != NULL ? node_map(node->ctx) : NULL;
    for (size_t i = 0; map != NULL && i < map->node_count; i++) {
        struct client_address addresses[LISTENERS_MAX];
        const size_t count = http_origins_of_member(node->control, map->nodes[i].id, addresses);
        for (size_t k = 0; k < count; k++) {
            if (http_origin_is_at(origin, addresses[k].host, addresses[k].port)) {
                return true;
            }
        }
    }
    return false;
}

/* Nobody else can rebind an address or a name of this node, so the page comes from this host. */
static bool is_same_known_host(const struct http_session *http, struct bytes host)
{
    return http->request.host.size > 0 && http_names_equal(host, host_of(http->request.host)) &&
           (is_number(host) || is_listed(http->session->front, host));
}

/* With https, a rebound name would fail the certificate check. */
static bool is_same_secure_origin(const struct http_request *request, struct bytes origin)
{
    const struct bytes scheme = bytes_of_text("https://");
    return origin.size > scheme.size && memcmp(origin.data, scheme.data, scheme.size) == 0 &&
           http_names_equal(bytes_of(origin.data + scheme.size, origin.size - scheme.size),
                            request->host);
}

bool http_origin_allow(struct http_session *http, struct bytes origin)
{
    struct buf *headers = &http->headers;
    struct bytes method = {0};
    buf_append_text(headers, "Access-Control-Allow-Origin: ");
    buf_append(headers, origin);
    buf_append_text(headers, "\r\nAccess-Control-Expose-Headers: *\r\n");
    if (http->request.method != HTTP_METHOD_OTHER ||
        !http_header_find(&http->request, "ACCESS-CONTROL-REQUEST-METHOD", &method)) {
        return true;
    }
    buf_append_text(headers, "Access-Control-Allow-Methods: *\r\n"
                             "Access-Control-Allow-Headers: Authorization, *\r\n"
                             "Access-Control-Max-Age: 600\r\n");
    http_answer_as(http, 204, NULL, bytes_of(NULL, 0));
    return false;
}

bool http_origin_share(struct http_session *http)
{
    struct bytes origin = {0};
    /* A request that was held got its CORS headers when it was first served. */
    if (http->held.data != NULL || !http_header_find(&http->request, "ORIGIN", &origin) ||
        !is_member(http->session->front->node, origin)) {
        return true;
    }
    return http_origin_allow(http, origin);
}

bool http_is_health_check(struct bytes path)
{
    static const char *const paths[] = {"/livez", "/readyz", "/health", "/healthz"};
    for (size_t i = 0; i < sizeof paths / sizeof paths[0]; i++) {
        if (bytes_equal(path, bytes_of_text(paths[i]))) {
            return true;
        }
    }
    return bytes_starts_with(path, "/readyz/");
}

/* Nobody can register a name without a dot. */
static bool has_known_host(const struct http_session *http)
{
    const struct front *front = http->session->front;
    if (http->request.host.size == 0) {
        return true;
    }
    struct bytes host = host_of(http->request.host);
    if (is_number(host) || memchr(host.data, '.', host.size) == NULL) {
        return true;
    }
    host.size -= host.data[host.size - 1] == '.' ? 1 : 0; /* An absolute name. */
    return is_listed(front, host) || is_own(front->node, host);
}

static bool admits_host(struct http_session *http)
{
    const struct session *session = http->session;
    const struct front *front = session->front;
    if (has_known_host(http) || http_is_health_check(http->request.path) ||
        (front->is_encrypted != NULL && front->is_encrypted(session->context)) ||
        (http->dialect->has_login != NULL && http->dialect->has_login(http))) {
        return true;
    }
    return http_access_has_password(http, "foreign_host",
                                    "the Host is no name of this node: log in with a password, "
                                    "use TLS, or add the name to the node's setting http-hosts",
                                    http->request.host);
}

/* No port changes anything on GET, HEAD or an unknown method, such as a preflight's OPTIONS. */
static bool admits_origin(struct http_session *http)
{
    const struct node *node = http->session->front->node;
    const enum http_method method = http->request.method;
    struct bytes origin = {0};
    if (method == HTTP_METHOD_GET || method == HTTP_METHOD_HEAD || method == HTTP_METHOD_OTHER ||
        !http_header_find(&http->request, "ORIGIN", &origin)) {
        return true;
    }
    const struct bytes host = host_of(origin);
    if (is_loopback(host) || is_same_known_host(http, host) || is_own(node, host) ||
        is_member(node, origin) || is_same_secure_origin(&http->request, origin)) {
        return true;
    }
    http_turn_away(http, 403, "foreign_origin",
                   "a web page of another host may change nothing here; nothing was done", origin);
    return false;
}

bool http_origin_admits(struct http_session *http)
{
    return admits_origin(http) && admits_host(http);
}
