/* Loads the snapshot at the start of a Redis master's replication stream, by feeding it to the
 * loader of RDB files. */
#include "base/err.h"
#include "base/os/clock.h"
#include "cli/follow/follower.h"
#include "cli/rdb/loader.h"
#include "cli/text/plural.h"

#define MEBIBYTE (1024.0 * 1024.0)

struct snapshot {
    struct follower *follower;
    struct replication_feed *stream;
    struct rdb_loader loader;
    struct bytes piece; /* The unread part of the last event. */
    bool has_ended;
    int result; /* An error of this file's callbacks, which the loader only passes on. */
};

static void report_progress(const struct snapshot *snapshot)
{
    const struct psync_connection *link = &snapshot->stream->link;
    const uint64_t done = link->parser.snapshot_done;
    /* Without an announced size, what has arrived is the best estimate. */
    const uint64_t size =
        link->parser.snapshot_size > 0 ? link->parser.snapshot_size : done + psync_backlog(link);
    char text[160];
    (void)snprintf(text, sizeof text, "loading: %llu keys, %.1f of %.1f MiB",
                   (unsigned long long)snapshot->loader.keys, (double)done / MEBIBYTE,
                   (double)size / MEBIBYTE);
    follower_report(snapshot->follower, text);
}

static int next_piece(struct snapshot *snapshot)
{
    struct follower *follower = snapshot->follower;
    struct replication_event event;
    follower_receive(follower, 0);
    int result = follower_beat(follower);
    result = result == Q_OK ? follower_await(follower, snapshot->stream, &event) : result;
    if (result != Q_OK) {
        return result;
    }
    if (event.kind == REPLICATION_REFUSED) {
        return target_fail(&follower->target, Q_EINVAL, "%s could not make a snapshot: %.*s",
                           snapshot->stream->link.redis->address, (int)event.bytes.size,
                           (const char *)event.bytes.data);
    }
    snapshot->piece = event.bytes;
    snapshot->has_ended = event.kind == REPLICATION_SNAPSHOT_END;
    if (follower_should_report(follower)) {
        report_progress(snapshot);
    }
    return Q_OK;
}

static int read_bytes_of_file(void *context, uint8_t *out, size_t size)
{
    struct snapshot *snapshot = context;
    while (size > 0 && snapshot->result == Q_OK) {
        const struct bytes piece = snapshot->piece;
        const size_t taken = piece.size < size ? piece.size : size;
        if (taken == 0 && snapshot->has_ended) {
            return Q_EAGAIN;
        }
        if (taken == 0) {
            snapshot->result = next_piece(snapshot);
            continue;
        }
        memcpy(out, piece.data, taken);
        snapshot->piece = bytes_of(piece.data + taken, piece.size - taken);
        out += taken;
        size -= taken;
    }
    return snapshot->result == Q_OK ? Q_OK : Q_EIO;
}

static const char *keyspace_of(void *context, uint64_t database)
{
    struct snapshot *snapshot = context;
    struct space *space = NULL;
    if (snapshot->result == Q_OK) {
        snapshot->result = attach_database(snapshot->follower, (unsigned)database, &space);
    }
    return snapshot->result == Q_OK && space != NULL ? space->reader.label : NULL;
}

/* Returns whether two function libraries differ in their first line, which has the name, and
 * nowhere else. */
static bool is_renamed(struct bytes code, struct bytes other)
{
    const struct bytes line = resp_info_take(&code, '\n');
    return !bytes_equal(line, resp_info_take(&other, '\n')) && bytes_equal(code, other);
}

/* An earlier attempt may have loaded the library under a former name, and its functions would
 * collide. If this fails, the loader reports the collision. */
static void delete_renamed_library(void *context, struct bytes code)
{
    struct follower *follower = ((struct snapshot *)context)->follower;
    struct target *target = &follower->target;
    if (target_ask(target, &target->first, bytes_of_text("FUNCTION LIST WITHCODE\r\n"), 1) !=
        Q_OK) {
        return;
    }
    const struct resp_connection *reply = target->first.connection;
    struct bytes words[] = {bytes_of_text("FUNCTION"), bytes_of_text("DELETE"), bytes_of_text("")};
    for (size_t i = 2; i < reply->item_count; i++) {
        const struct bytes field = reply->items[i - 1].bytes;
        if (reply->items[i - 2].type == RESP_TYPE_ARRAY &&
            bytes_equal_word(field, "LIBRARY_NAME")) {
            words[2] = reply->items[i].bytes;
        } else if (bytes_equal_word(field, "LIBRARY_CODE") &&
                   is_renamed(code, reply->items[i].bytes)) {
            follower_print(follower,
                           "deleting the library %.*s, which the source has under another name",
                           (int)words[2].size, (const char *)words[2].data);
            (void)target_ask_words(target, &target->first, words, 3);
            return;
        }
    }
}

int snapshot_load(struct follower *follower, struct replication_feed *stream)
{
    const struct cluster_client *client = follower->request->client;
    const char *address = stream->link.redis->address;
    struct snapshot snapshot = {.follower = follower, .stream = stream};
    snapshot.loader = (struct rdb_loader){.read = read_bytes_of_file,
                                          .keyspace_of = keyspace_of,
                                          .take_library = delete_renamed_library,
                                          .context = &snapshot,
                                          .locator = client->locator,
                                          .keeps_expired = true};
    follower_print(follower, "loading a snapshot of %s", address);
    follower->reported_at_ms = clock_monotonic_ms();
    const int result = rdb_loader_run(&snapshot.loader);
    if (result != Q_OK && snapshot.result == Q_OK) {
        const bool may_pass = result == Q_EUNAVAILABLE || snapshot.loader.was_importing_slots;
        return target_fail(&follower->target, may_pass ? Q_EUNAVAILABLE : Q_EINVAL,
                           "the snapshot of %s: %s", address, snapshot.loader.error);
    }
    while (snapshot.result == Q_OK && !snapshot.has_ended) {
        snapshot.result = next_piece(&snapshot);
    }
    if (snapshot.result == Q_OK) {
        follower_print(follower, "loaded %llu %s of %s", (unsigned long long)snapshot.loader.keys,
                       plural(snapshot.loader.keys, "key", "keys"), address);
    }
    return snapshot.result;
}
