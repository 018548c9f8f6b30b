#include "cli/export/server.h"

#include "cli/connect/resp_info.h"

#include <stdio.h>

#define RELEASE(major, minor) (1000 * (major) + (minor))

static bool take_number(struct bytes *rest, int64_t *out_number)
{
    return bytes_to_int64(resp_info_take(rest, '.'), out_number) && *out_number >= 0 &&
           *out_number < 1000;
}

bool export_server_read(const char *name, struct export_server *out_server)
{
    struct bytes rest = bytes_of_text(name);
    const struct bytes product = resp_info_take(&rest, '-');
    const bool is_valkey = bytes_equal_word(product, "VALKEY");
    int64_t major = 0;
    int64_t minor = 0;
    if ((!is_valkey && !bytes_equal_word(product, "REDIS")) || !take_number(&rest, &major) ||
        (rest.size > 0 && !take_number(&rest, &minor)) || major < (is_valkey ? 7 : 5)) {
        return false;
    }
    const int64_t release = RELEASE(major, minor);
    struct export_server server = EXPORT_SERVER_ANY;
    if (is_valkey && release >= RELEASE(9, 0)) {
        server.version = RDB_VERSION_VALKEY_9;
    } else if (!is_valkey && release >= RELEASE(7, 4)) {
        server.version = RDB_VERSION_REDIS_7_4;
    } else if (release < RELEASE(7, 0)) {
        server.version = RDB_VERSION_REDIS_5;
    }
    server.has_short_backlen = release >= (is_valkey ? RELEASE(9, 1) : RELEASE(8, 8));
    (void)snprintf(server.name, sizeof server.name, "%s-%d.%d", is_valkey ? "valkey" : "redis",
                   (int)major, (int)minor);
    *out_server = server;
    return true;
}
