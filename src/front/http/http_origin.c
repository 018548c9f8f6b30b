#include "front/http/http_origin.h"

#include "front/http/http_answer.h"
#include "node/health/routing.h"

/* "scheme://host:port" without scheme and port; `null`, of a page without a home, stays as it is.
 */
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
    const uint8_t *last = host < end ? memchr(host, closer, (size_t)(end - host)) : NULL;
    return bytes_of(host, (size_t)((last != NULL ? last : end) - host));
}

/* [v6], or what browsers take for v4: no name has a last part of digits. */
static bool is_number(struct bytes host)
{
    size_t digits = 0;
    while (digits < host.size &&
           ((host.data[digits] >= '0' && host.data[digits] <= '9') || host.data[digits] == '.')) {
        digits++;
    }
    return host.size > 0 && (host.data[0] == '[' || digits == host.size);
}

static uint8_t lower(uint8_t c)
{
    return c >= 'A' && c <= 'Z' ? (uint8_t)(c - 'A' + 'a') : c;
}

static bool is_same_host(struct bytes a, struct bytes b)
{
    size_t same = 0;
    while (same < a.size && same < b.size && lower(a.data[same]) == lower(b.data[same])) {
        same++;
    }
    return same == a.size && same == b.size;
}

static bool is_own(const struct node *node, struct bytes host)
{
    struct client_address addresses[LISTENERS_MAX];
    const size_t count = node_client_addresses(node, node_self(node), addresses);
    for (size_t i = 0; i < count; i++) {
        if (is_same_host(bytes_of_text(addresses[i].host), host)) {
            return true;
        }
    }
    return false;
}

bool http_origin_may_change(struct http_session *http)
{
    struct bytes origin = {0};
    if (!http_header_find(&http->request, "ORIGIN", &origin)) {
        return true;
    }
    const struct bytes host = host_of(origin);
    if (is_number(host) || bytes_equal_word(host, "LOCALHOST") ||
        is_own(http->session->front->node, host)) {
        return true;
    }
    http_answer_error(http, 403, "foreign_origin",
                      "a web page of another host may change nothing here; nothing was done",
                      origin);
    return false;
}
