#include "cli/follow/completeness.h"

#include "base/err.h"
#include "base/os/clock.h"
#include "cli/follow/psync_connection.h"
#include "cli/import/redis/traits.h"
#include "cli/text/plural.h"

#include <poll.h>

#define POLL_MS 5
/* How long to wait for the replicas that answer INFO to apply the last writes. */
#define SETTLE_MS 300

/* Returns the fields of a keyspace's line in INFO, such as
 * "db0:name=default,...,keys=51,expires=12", or empty bytes if it has no line. */
static struct bytes fields_of(struct bytes info, const char *keyspace)
{
    const struct bytes label = bytes_of_text(keyspace);
    int64_t wanted = -1;
    int64_t number = 0;
    struct bytes fields;
    const bool is_number = bytes_to_int64(label, &wanted);
    while (redis_next_database(&info, &number, &fields)) {
        (void)resp_info_take(&fields, '=');
        if (is_number ? number == wanted : bytes_equal(resp_info_take(&fields, ','), label)) {
            return fields;
        }
    }
    return bytes_of_text("");
}

/* Counts the copy's keys, and those without expiry ("lasting"). Only INFO counts expiring keys. It
 * omits keyspaces without a number and may be stale; then all keys count as lasting. *is_settled is
 * cleared if INFO is stale. */
static int count_copy(struct import_lanes *lanes,
                      struct import_lock *lock,
                      struct redis_counts counts[DATABASES_MAX],
                      bool *is_settled)
{
    struct target *target = lanes->target;
    int64_t own[DATABASES_MAX] = {0};
    int result = Q_OK;
    for (size_t i = 0; i < lanes->space_count && result == Q_OK; i++) {
        result = import_lock_keep(lock);
        result = result == Q_OK
                     ? lanes_count_data(lanes, &lanes->spaces[i], &counts[i].keys, &own[i])
                     : result;
    }
    result = result == Q_OK
                 ? target_ask(target, &target->first, bytes_of_text("INFO keyspaces\r\n"), 1)
                 : result;
    for (size_t i = 0; i < lanes->space_count && result == Q_OK; i++) {
        const struct bytes fields =
            fields_of(target->first.connection->items[0].bytes, lanes->spaces[i].reader.label);
        const int64_t listed = redis_statistic(fields, "keys");
        const bool is_current = listed == counts[i].keys + own[i];
        counts[i].lasting = counts[i].keys - (is_current ? redis_statistic(fields, "expires") : 0);
        *is_settled &= is_current || listed < 0;
    }
    return result;
}

/* Adds up the masters' counts for each open keyspace. */
static int count_source(struct observer *observer,
                        struct import_lanes *lanes,
                        json_t *left_out,
                        struct redis_counts sums[DATABASES_MAX])
{
    struct masters *masters = &observer->masters;
    for (size_t i = 0; i < masters->count; i++) {
        if (masters_ask(masters, &masters->items[i], "INFO keyspace") != Q_OK) {
            return target_fail(&observer->target, Q_EUNAVAILABLE, "%s", masters->error);
        }
        const struct bytes info = redis_reply(masters->items[i].redis)->bytes;
        struct bytes statistics;
        int64_t database = 0;
        for (struct bytes rest = info; redis_next_database(&rest, &database, &statistics);) {
            const struct space *space = lanes_find(lanes, (unsigned)database);
            if (space != NULL) {
                const struct redis_counts counts = redis_counts_of(info, database);
                sums[space - lanes->spaces].keys += counts.keys;
                sums[space - lanes->spaces].lasting += counts.lasting;
            } else if (observer->checkpoint.database < 0) {
                return target_fail(&observer->target, Q_ESTALE, "the copy lacks database %lld",
                                   (long long)database);
            } else if (!cluster_list_has(left_out, database)) {
                (void)json_array_append_new(left_out, json_integer(database));
            }
        }
    }
    return Q_OK;
}

int completeness_check_counts(struct observer *observer,
                              struct import_lanes *lanes,
                              json_t *left_out)
{
    struct redis_counts copied[DATABASES_MAX] = {0};
    struct redis_counts wanted[DATABASES_MAX] = {0};
    const uint64_t until_ms = clock_monotonic_ms() + SETTLE_MS;
    bool is_settled = false;
    int result = Q_OK;
    do {
        is_settled = true;
        memset(wanted, 0, sizeof wanted);
        /* The copy is counted first, because a closed source can only shrink. */
        result = count_copy(lanes, &observer->lock, copied, &is_settled);
        result = result == Q_OK ? count_source(observer, lanes, left_out, wanted) : result;
        for (size_t i = 0; i < lanes->space_count; i++) {
            is_settled &= copied[i].lasting >= wanted[i].lasting;
        }
        (void)poll(NULL, 0, is_settled ? 0 : POLL_MS);
    } while (result == Q_OK && !is_settled && clock_monotonic_ms() < until_ms);
    for (size_t i = 0; i < lanes->space_count && result == Q_OK; i++) {
        const unsigned database = lanes->spaces[i].database;
        if (copied[i].lasting < wanted[i].lasting) {
            return target_fail(lanes->target, Q_ESTALE,
                               "database %u has %lld %s without expiry, but its keyspace has "
                               "only %lld %s without expiry",
                               database, (long long)wanted[i].lasting,
                               plural((uint64_t)wanted[i].lasting, "key", "keys"),
                               (long long)copied[i].lasting,
                               plural((uint64_t)copied[i].lasting, "key", "keys"));
        }
        /* Redis counts an expired key until it deletes it, so a lower total is no proof of loss. */
        if (copied[i].keys < wanted[i].keys) {
            const uint64_t more = (uint64_t)(wanted[i].keys - copied[i].keys);
            cluster_error(lanes->target->client,
                          "warning: database %u counts %lld more %s than its keyspace. %s "
                          "may have expired; --verify-only names any that are missing",
                          database, (long long)more, plural(more, "key", "keys"),
                          plural(more, "It", "They"));
        }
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

/* Returns NULL if the stream up to `end` has no write, and otherwise a phrase for the error
 * message. */
static const char *find_write(struct psync_connection *link, uint64_t end, bool may_expire)
{
    const uint64_t until_ms = clock_monotonic_ms() + (uint64_t)link->redis->options.timeout_ms;
    while (link->parser.offset < end) {
        struct replication_event event;
        psync_receive(link);
        const int result = psync_next(link, &event);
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
    struct psync_connection link = {0};
    const char *problem = "cannot tell whether it has taken writes";
    options.address = master->address;
    if (position->offset == master->offset) {
        return Q_OK;
    }
    if (position->offset >= master->backlog_offset &&
        psync_open(&link, &options, position->id, position->offset) == Q_OK) {
        problem = find_write(&link, master->offset, may_expire);
    }
    psync_close(&link);
    return problem == NULL
               ? Q_OK
               : target_fail(&observer->target, Q_ESTALE,
                             "%s %s since the cut-over was interrupted", master->address, problem);
}
