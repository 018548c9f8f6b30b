#include "cli/follow/completeness.h"

#include "base/err.h"
#include "base/os/clock.h"
#include "cli/follow/link.h"
#include "cli/import/redis_traits.h"

#include <poll.h>

#define POLL_MS 5

static int check_count(struct lanes *lanes, struct space *space, int64_t wanted)
{
    int64_t count = 0;
    const int result = lanes_count_data(lanes, space, &count);
    return result != Q_OK || count >= wanted
               ? result
               : target_fail(lanes->target, Q_ESTALE,
                             "database %u has %lld keys without expiry, but its keyspace has only "
                             "%lld keys",
                             space->database, (long long)wanted, (long long)count);
}

int completeness_check_counts(struct observer *observer, struct lanes *lanes, json_t *left_out)
{
    const struct bytes words[] = {bytes_of_text("INFO"), bytes_of_text("keyspace")};
    struct masters *masters = &observer->masters;
    int64_t wanted[DATABASES_MAX] = {0};
    for (size_t i = 0; i < masters->count; i++) {
        if (masters_ask(masters, &masters->items[i], words, 2) != Q_OK) {
            return target_fail(&observer->target, Q_EUNAVAILABLE, "%s", masters->error);
        }
        const struct bytes info = redis_reply(masters->items[i].redis)->bytes;
        struct bytes statistics;
        int64_t database = 0;
        for (struct bytes rest = info; redis_next_database(&rest, &database, &statistics);) {
            const struct space *space = lanes_find(lanes, (unsigned)database);
            if (space != NULL) {
                wanted[space - lanes->spaces] += redis_counts_of(info, database).lasting;
            } else if (observer->checkpoint.database < 0) {
                return target_fail(&observer->target, Q_ESTALE, "the copy lacks database %lld",
                                   (long long)database);
            } else if (!cluster_list_has(left_out, database)) {
                (void)json_array_append_new(left_out, json_integer(database));
            }
        }
    }
    int result = Q_OK;
    for (size_t i = 0; i < lanes->space_count && result == Q_OK; i++) {
        result = check_count(lanes, &lanes->spaces[i], wanted[i]);
    }
    return result;
}

static bool is_write(struct bytes name, bool may_expire)
{
    static const char *const HARMLESS[] = {"PING",     "REPLCONF", "SELECT", "PUBLISH",
                                           "SPUBLISH", "MULTI",    "EXEC",   "SCRIPT"};
    for (size_t i = 0; i < sizeof HARMLESS / sizeof HARMLESS[0]; i++) {
        if (bytes_equal_word(name, HARMLESS[i])) {
            return false;
        }
    }
    return !may_expire || !(bytes_equal_word(name, "DEL") || bytes_equal_word(name, "UNLINK") ||
                            bytes_equal_word(name, "HDEL"));
}

/* NULL, or why the stream up to `end` is not known to be free of writes. */
static const char *find_write(struct link *link, uint64_t end, bool may_expire)
{
    const uint64_t until_ms = clock_monotonic_ms() + (uint64_t)link->redis->options.timeout_ms;
    while (link->parser.offset < end) {
        struct replication_event event;
        link_receive(link);
        const int result = link_next(link, &event);
        if (result == Q_EAGAIN && clock_monotonic_ms() < until_ms) {
            (void)poll(NULL, 0, POLL_MS);
        } else if (result != Q_OK || event.kind == REPLICATION_REFUSED ||
                   event.kind == REPLICATION_FULL) {
            return "does not tell by PSYNC whether it has taken writes";
        } else if (event.kind == REPLICATION_COMMAND && event.arg_count > 0 &&
                   is_write(link->args[0], may_expire)) {
            return "has taken writes";
        }
    }
    return NULL;
}

int completeness_check_stream(struct observer *observer, size_t index, bool may_expire)
{
    const struct position *position = &observer->checkpoint.positions[index];
    const struct master *master = &observer->masters.items[index];
    struct import_redis_options options = *observer->masters.options;
    struct link link = {0};
    const char *problem = "cannot tell whether it has taken writes";
    options.address = master->address;
    if (position->offset == master->offset) {
        return Q_OK;
    }
    if (position->offset >= master->backlog_offset &&
        link_open(&link, &options, position->id, position->offset) == Q_OK) {
        problem = find_write(&link, master->offset, may_expire);
    }
    link_close(&link);
    return problem == NULL
               ? Q_OK
               : target_fail(&observer->target, Q_ESTALE,
                             "%s %s since the cut-over was interrupted", master->address, problem);
}
