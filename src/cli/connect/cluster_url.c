#include "cli/connect/cluster_url.h"

#include "base/os/buf.h"
#include "cli/text/terminal.h"

#include <stdio.h>

static bool has_login(const struct url *url)
{
    return url->user[0] != '\0' || url->has_password;
}

const char *cluster_url_merge(struct url *shared, const struct url *entry)
{
    if (entry->protocol != URL_UNSPECIFIED) {
        if (shared->protocol != URL_UNSPECIFIED && shared->is_tls != entry->is_tls) {
            return "either all entries use TLS or none";
        }
        shared->protocol = entry->protocol;
        shared->is_tls = entry->is_tls;
    }
    if (has_login(entry)) {
        if (has_login(shared) && (strcmp(shared->user, entry->user) != 0 ||
                                  strcmp(shared->password, entry->password) != 0)) {
            return "an earlier entry has another login";
        }
        memcpy(shared->user, entry->user, sizeof shared->user);
        memcpy(shared->password, entry->password, sizeof shared->password);
        shared->has_password = entry->has_password;
    }
    if (entry->database[0] != '\0') {
        if (shared->database[0] != '\0' && strcmp(shared->database, entry->database) != 0) {
            return "an earlier entry names another keyspace";
        }
        memcpy(shared->database, entry->database, sizeof shared->database);
    }
    return NULL;
}

/* Returns NULL, or why the entry is refused. */
static const char *add_entry(struct cluster_url *url,
                             struct bytes text,
                             enum url_protocol inherited)
{
    struct url entry;
    const char *problem = url_read(text, &entry);
    if (problem == NULL && url->count == CLUSTER_NODES_MAX) {
        problem = "the list is longer than a cluster can be";
    }
    problem = problem != NULL ? problem : cluster_url_merge(&url->shared, &entry);
    if (problem == NULL) {
        url->nodes[url->count++] = (struct cluster_url_node){
            .protocol = entry.protocol != URL_UNSPECIFIED ? entry.protocol : inherited,
            .address = entry.address};
    }
    return problem;
}

bool cluster_url_read(const char *text,
                      enum url_protocol protocol,
                      struct cluster_url *out_url,
                      char *error,
                      size_t error_size)
{
    memset(out_url, 0, sizeof *out_url);
    const char *problem = NULL;
    struct bytes entry = {0};
    for (const char *rest = text; problem == NULL && address_list_take(&rest, &entry);) {
        const size_t count = out_url->count;
        problem =
            add_entry(out_url, entry, count > 0 ? out_url->nodes[count - 1].protocol : protocol);
    }
    if (problem == NULL) {
        return true;
    }
    if (strchr(text, '@') != NULL) {
        (void)snprintf(error, error_size, "entry %zu is not an address: %s%s", out_url->count + 1,
                       problem,
                       strchr(text, ',') != NULL ? " (write a comma in a password as %2C)" : "");
        return false;
    }
    const uint8_t *query = entry.size > 0 ? memchr(entry.data, '?', entry.size) : NULL;
    const size_t size = query != NULL ? (size_t)(query - entry.data) + 1 : entry.size;
    struct buf shown = {0};
    terminal_append(&shown, bytes_of(entry.data, size < 100 ? size : 100), TERMINAL_MESSAGE);
    buf_append_uint(&shown, 0, 1);
    (void)snprintf(error, error_size, "'%s' is not an address: %s",
                   (const char *)buf_bytes(&shown).data, problem);
    buf_deinit(&shown);
    return false;
}
