#include "server/config/http_hosts.h"

#include <ctype.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

static bool is_name(struct bytes entry)
{
    const size_t first = bytes_starts_with(entry, "*.") ? 2 : 0;
    for (size_t i = first; i < entry.size; i++) {
        const int c = entry.data[i];
        const bool is_inner_dot = c == '.' && i > first && i + 1 < entry.size;
        if (!isalnum(c) && c != '-' && c != '_' && !is_inner_dot) {
            return false;
        }
    }
    return entry.size > first;
}

bool http_hosts_read(const struct options *options,
                     char out[HTTP_HOSTS_SIZE],
                     struct option_error error)
{
    const char *rest = options_text(options, "http-hosts");
    (void)snprintf(out, HTTP_HOSTS_SIZE, "%s", rest);
    struct bytes entry;
    while (address_list_take(&rest, &entry)) {
        if (entry.size > 0 && !is_name(entry)) {
            (void)snprintf(error.text, error.size,
                           "http-hosts: '%.*s' is neither a name nor *.DOMAIN; separate names by "
                           "commas, and leave out the scheme and the port",
                           (int)(entry.size < 200 ? entry.size : 200), (const char *)entry.data);
            return false;
        }
    }
    char name[ADDRESS_HOST_SIZE_MAX] = "";
    (void)gethostname(name, sizeof name - 1); /* On failure `name` stays empty. */
    http_hosts_add(out, name);
    return true;
}

void http_hosts_add(char list[HTTP_HOSTS_SIZE], const char *host)
{
    const size_t used = strlen(list);
    (void)snprintf(list + used, HTTP_HOSTS_SIZE - used, ",%s", host);
}
