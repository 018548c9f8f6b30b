#include "cli/connect/resp_info.h"

struct bytes resp_info_take(struct bytes *rest, char separator)
{
    const struct bytes all = *rest;
    const uint8_t *end = all.size > 0 ? memchr(all.data, separator, all.size) : NULL;
    if (end == NULL) {
        *rest = bytes_of_text("");
        return all;
    }
    const size_t size = (size_t)(end - all.data);
    *rest = bytes_of(end + 1, all.size - size - 1);
    return bytes_of(all.data, size);
}

bool resp_info_equals(struct bytes part, const char *text)
{
    return bytes_equal(part, bytes_of_text(text));
}

struct bytes resp_info_field(struct bytes info, const char *name)
{
    while (info.size > 0) {
        struct bytes line = resp_info_take(&info, '\n');
        if (bytes_equal(resp_info_take(&line, ':'), bytes_of_text(name))) {
            return resp_info_take(&line, '\r');
        }
    }
    return bytes_of_text("");
}

bool resp_info_cluster_id(struct bytes info, char out_id[CLUSTER_ID_TEXT_SIZE])
{
    const struct bytes id = resp_info_field(info, "cluster_id");
    char text[CLUSTER_ID_TEXT_SIZE] = "";
    if (id.size != sizeof text - 1) {
        return false;
    }
    memcpy(text, id.data, id.size);
    if (strspn(text, "0123456789abcdef") != id.size) {
        return false;
    }
    memcpy(out_id, text, sizeof text);
    return true;
}
