#include "cli/load/targets.h"

#include "base/err.h"
#include "cli/connect/resp_connection.h"

/* Returns the address's index, or TARGETS_MAX if there is no room. */
static size_t find_or_add(struct targets *targets, const char *address)
{
    size_t i = 0;
    while (i < targets->count && strcmp(targets->addresses[i], address) != 0) {
        i++;
    }
    if (i == targets->count && i < TARGETS_MAX) {
        (void)snprintf(targets->addresses[targets->count++], TARGET_ADDRESS_SIZE, "%s", address);
    }
    return i;
}

static bool add_named(struct targets *targets, const char *list)
{
    while (*list != '\0') {
        char address[TARGET_ADDRESS_SIZE];
        const size_t size = strcspn(list, ",");
        (void)snprintf(address, sizeof address, "%.*s", (int)size, list);
        if (find_or_add(targets, address) == TARGETS_MAX) {
            return false;
        }
        list += size + (list[size] == ',' ? 1 : 0);
    }
    return targets->count > 0;
}

/* In the flat reply to CLUSTER SLOTS, a run of slots is: first slot, last slot, [host, port
 * ...]. */
static bool is_run(const struct resp_reply_item items[5])
{
    return items[0].type == RESP_TYPE_INTEGER && items[1].type == RESP_TYPE_INTEGER &&
           items[2].type == RESP_TYPE_ARRAY && items[3].type == RESP_TYPE_BULK &&
           items[4].type == RESP_TYPE_INTEGER && items[0].number >= 0 &&
           items[0].number <= items[1].number && items[1].number < TARGET_SLOTS;
}

static bool add_leaders(struct targets *targets, const struct resp_connection *connection)
{
    for (size_t i = 0; i + 5 <= connection->item_count; i++) {
        const struct resp_reply_item *run = &connection->items[i];
        if (!is_run(run)) {
            continue;
        }
        char address[TARGET_ADDRESS_SIZE];
        (void)snprintf(address, sizeof address, "%.*s:%d", (int)run[3].bytes.size,
                       (const char *)run[3].bytes.data, (int)run[4].number);
        const size_t leader = find_or_add(targets, address);
        if (leader == TARGETS_MAX) {
            return false;
        }
        memset(&targets->of_slot[run[0].number], (int)leader,
               (size_t)(run[1].number - run[0].number + 1));
    }
    return targets->count > 0;
}

bool targets_find(struct targets *targets,
                  const struct load_plan *plan,
                  char error[LOAD_ERROR_SIZE])
{
    if (!add_named(targets, plan->nodes)) {
        (void)snprintf(error, LOAD_ERROR_SIZE, "--nodes must name 1 to %d nodes", TARGETS_MAX);
        return false;
    }
    if (plan->slot_of == NULL) {
        return true;
    }
    struct resp_connection *connection = NULL;
    if (resp_connection_open(targets->addresses[0], plan->keyspace, plan->timeout_ms, &connection,
                             error, LOAD_ERROR_SIZE) != Q_OK) {
        return false;
    }
    const struct bytes words[] = {bytes_of_text("CLUSTER"), bytes_of_text("SLOTS")};
    targets->count = 0;
    const bool found = resp_connection_ask(connection, words, 2, plan->timeout_ms) == Q_OK &&
                       add_leaders(targets, connection);
    resp_connection_free(connection);
    if (!found) {
        (void)snprintf(error, LOAD_ERROR_SIZE,
                       "CLUSTER SLOTS names no leaders; try without --cluster-aware");
    }
    return found;
}
