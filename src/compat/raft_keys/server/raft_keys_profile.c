/* The profile `raft-keys`: one Raft group of all nodes, whose keys hold lists of strings.
 *
 *   quorate serve --profile raft-keys 8080 127.0.0.1:6000 127.0.0.1:6001 127.0.0.1:6002
 *
 * The operands are the node's HTTP port, its Raft address, and the Raft addresses of its partners.
 */
#include "compat/common/server/profile.h"
#include "compat/raft_keys/front/raft_keys.h"

#include <stdio.h>
#include <string.h>

/* The dialect's status page counts log entries, and clients compare the counts. So only client
 * writes and elections may add entries. */
static const struct profile_setting settings[] = {
    {"bootstrap", "majority"},  {"shards", "1"},
    {"replication", "7"}, /* The most nodes there can be, so each has a replica. */
    {"checksum-every-ms", "0"}, {"prefer-leader-ms", "0"},
};

/* Interval of liveness probes. The status page shows every partner's state, and two followers
 * otherwise exchange no messages. */
#define WATCH_MS 250

static void tune(struct node_options *node)
{
    node->watch_ms = WATCH_MS;
}

static bool report_error(const char *what, const char *operand, char *error, size_t error_size)
{
    (void)snprintf(error, error_size, "profile raft-keys: '%.100s' is no %s", operand, what);
    return false;
}

/* The address also becomes part of the data directory's name. */
static bool is_peer_address(const char *text)
{
    struct address address;
    return address_parse(text, &address) && address.port != 0 && strpbrk(text, "/, ") == NULL &&
           strlen(text) < NODE_ADDRESS_SIZE_MAX;
}

static bool read_start(const struct options *options,
                       struct profile_start *out_start,
                       char *error,
                       size_t error_size)
{
    if (options->operand_count < 2) {
        (void)snprintf(error, error_size,
                       "profile raft-keys needs its HTTP port, its own HOST:PORT for Raft, and "
                       "those of its partners: 8080 127.0.0.1:6000 127.0.0.1:6001 127.0.0.1:6002");
        return false;
    }
    int64_t port = 0;
    if (!bytes_to_int64(bytes_of_text(options->operands[0]), &port) || port < 1 || port > 65535) {
        return report_error("port", options->operands[0], error, error_size);
    }
    if (options->operand_count - 1 > NODES_MAX) {
        (void)snprintf(error, error_size, "profile raft-keys: more than %d nodes", NODES_MAX);
        return false;
    }
    *out_start = (struct profile_start){0};
    for (size_t i = 1; i < options->operand_count; i++) {
        const char *address = options->operands[i];
        if (!is_peer_address(address)) {
            return report_error("address HOST:PORT", address, error, error_size);
        }
        if (!profile_list_peer(out_start, address, "raft-keys", error, error_size)) {
            return false;
        }
    }
    (void)snprintf(out_start->self, sizeof out_start->self, "%s", options->operands[1]);
    (void)address_parse(out_start->self, &out_start->own);
    out_start->own.port = (uint16_t)port;
    return true;
}

const struct profile raft_keys_profile = {
    .name = "raft-keys",
    .kind = SESSION_HTTP,
    .dialect = &raft_keys_dialect,
    .settings = settings,
    .setting_count = sizeof settings / sizeof settings[0],
    .read = read_start,
    .tune = tune,
};
