#include "cli/import/redis/write_digest.h"

#include "base/hash.h"
#include "cli/import/redis/traits.h"
#include "db/command.h"

#define EXPORT_COMMANDS "flushall flushdb function restore"
/* These are not counted, because Redis counts the commands inside them separately. */
#define CONTAINER_COMMANDS "eval evalsha exec fcall"

/* `name` has the form "set" or "xgroup|create". An unknown command counts as a write. Blocking
 * commands do not: they only consume data, and Redis also counts them when they time out on a
 * closed server. */
static bool is_client_write(struct bytes name)
{
    const struct bytes parent = resp_info_take(&name, '|');
    if (redis_is_among(parent,
                       EXPORT_COMMANDS " " CONTAINER_COMMANDS
                                       " script replicaof slaveof " REDIS_REPLICATION_COMMANDS
                                       " " REDIS_ADMIN_COMMANDS)) {
        return false;
    }
    const struct command *command = commands_find(parent);
    if (command == NULL) {
        return true;
    }
    command = name.size > 0 ? commands_find_sub(command, name) : command;
    return command != NULL &&
           (command->flags & (COMMAND_WRITE | COMMAND_BLOCKING)) == COMMAND_WRITE;
}

bool write_digest_add(uint32_t *digest, struct bytes info)
{
    bool has_statistics = false;
    uint64_t writes = 0;
    for (struct bytes rest = info; rest.size > 0;) {
        struct bytes line = resp_info_take(&rest, '\n');
        if (!bytes_equal_word(resp_info_take(&line, '_'), "CMDSTAT")) {
            continue;
        }
        has_statistics = true;
        if (is_client_write(resp_info_take(&line, ':'))) {
            writes += (uint64_t)redis_statistic(line, "calls");
        }
    }
    if (writes > 0) {
        *digest ^= (uint32_t)hash_bytes_seeded(resp_info_field(info, "run_id"), writes);
    }
    return has_statistics;
}
