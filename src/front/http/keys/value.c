#include "front/http/keys/value.h"

#include "base/os/binary_text.h"
#include "base/os/percent.h"
#include "front/http/json_text.h"

#include <string.h>

/* Clients remove the segments "." and ".." from a path before they send it (RFC 3986, 5.2.4). */
static bool has_dot_segment(struct bytes key)
{
    size_t start = 0;
    for (size_t i = 0; i <= key.size; i++) {
        if (i < key.size && key.data[i] != '/') {
            continue;
        }
        if ((i == start + 1 || i == start + 2) && key.data[start] == '.' &&
            key.data[i - 1] == '.') {
            return true;
        }
        start = i + 1;
    }
    return false;
}

/* Appends the key percent-encoded for a path. A key with a segment "." or ".." has its dots and
 * slashes encoded too, or a client would resolve it to another key. */
static void http_key_encode(struct buf *out, struct bytes key)
{
    percent_encode(out, key, has_dot_segment(key) ? "-_~:@" : "-._~:/@");
}

void http_key_print(struct buf *out, struct bytes key)
{
    buf_append_text(out, "\"");
    http_key_encode(out, key);
    buf_append_text(out, "\"");
}

json_t *http_key_json(struct bytes key)
{
    struct buf encoded = {0};
    http_key_encode(&encoded, key);
    json_t *json = json_text_of(buf_bytes(&encoded));
    buf_deinit(&encoded);
    return json;
}

void http_value_print(struct buf *out, struct bytes value)
{
    if (json_text_is_sound(value)) {
        buf_append_text(out, "\"value\":");
        json_text_print(out, value);
        return;
    }
    buf_append_text(out, "\"value_base64\":\"");
    base64_append(out, value);
    buf_append_text(out, "\"");
}
