/* The reverse direction of an import's comparison: scans the target keyspace for keys that its
 * sources lack, and counts, lists or deletes them. */
#include "base/cursor.h"
#include "base/err.h"
#include "base/os/heap.h"
#include "cli/connect/resp_batch.h"
#include "cli/follow/checkpoint.h"
#include "cli/import/import.h"
#include "cli/text/plural.h"

struct scan_page {
    char cursor[24];
    struct import_found names;
    struct bytes *keys;              /* Owned; they borrow from `names`. */
    enum import_presence *presences; /* Owned. */
    uint64_t absent;                 /* Keys that the sources lack, over all pages so far. */
};

/* A session_reply_fn for SCAN. */
static bool take_page(void *context, size_t place, const struct resp_connection *connection)
{
    (void)place;
    struct scan_page *page = context;
    const struct resp_reply_item *items = connection->items;
    if (connection->item_count < 3) {
        return false;
    }
    bytes_to_text(items[1].bytes, page->cursor, sizeof page->cursor);
    import_found_deinit(&page->names);
    for (size_t i = 3; i < connection->item_count; i++) {
        if (!checkpoint_owns_key(items[i].bytes)) {
            import_found_add(&page->names, items[i].bytes);
        }
    }
    return true;
}

static int scan(struct import *import, struct scan_page *page)
{
    char command[64];
    (void)snprintf(command, sizeof command, "SCAN %s COUNT 1000\r\n", page->cursor);
    const int result =
        cluster_session_ask(&import->reader, bytes_of_text(command), 1, take_page, page);
    const size_t count = page->names.count;
    struct reader names = reader_of(buf_bytes(&page->names.names));
    page->keys = heap_realloc(page->keys, (count + 1) * sizeof *page->keys);
    page->presences = heap_realloc(page->presences, (count + 1) * sizeof *page->presences);
    for (size_t i = 0; i < count; i++) {
        page->keys[i] = read_sized(&names);
        page->presences[i] = IMPORT_FOREIGN;
    }
    return result;
}

/* A session_reply_fn. */
static bool is_number(void *context, size_t place, const struct resp_connection *connection)
{
    (void)context;
    (void)place;
    return connection->items[0].type == RESP_TYPE_INTEGER;
}

/* Counts, lists or deletes the keys of the page that this source is responsible for, but lacks. */
static int handle_extra_keys(struct import *import,
                             struct scan_page *page,
                             enum extra_action action)
{
    struct import_source *source = import->source;
    struct buf commands = {0};
    size_t count = 0;
    int result = source->find_keys(source, page->keys, page->names.count, page->presences);
    for (size_t i = 0; i < page->names.count && result == Q_OK; i++) {
        if (page->presences[i] != IMPORT_ABSENT) {
            continue;
        }
        page->presences[i] = IMPORT_PRESENT; /* So that the next source does not count it again. */
        const struct bytes words[] = {bytes_of_text("DEL"), page->keys[i]};
        page->absent++;
        if (action == EXTRA_DELETE) {
            resp_command(&commands, words, 2);
            count++;
        } else if (action == EXTRA_LIST) {
            import_found_add(&import->extra, page->keys[i]);
        }
    }
    if (result == Q_OK && count > 0) {
        result = cluster_session_ask(&import->reader, buf_bytes(&commands), count, is_number, NULL);
        import->pruned += count;
    }
    buf_deinit(&commands);
    return result;
}

bool import_find_extra(struct import *imports, size_t count, enum extra_action action)
{
    struct scan_page page = {.cursor = "0"};
    struct import *failed = imports;
    uint64_t foreign = 0;
    int result = Q_OK;
    imports->scanned = 0;
    do {
        failed = imports;
        result = scan(imports, &page);
        imports->scanned += page.names.count;
        for (size_t i = 0; i < count && result == Q_OK; i++) {
            if (imports[i].keyspace == imports->keyspace) {
                failed = &imports[i];
                result = handle_extra_keys(&imports[i], &page, action);
            }
        }
        for (size_t i = 0; i < page.names.count; i++) {
            foreign += page.presences[i] == IMPORT_FOREIGN;
        }
    } while (result == Q_OK && strcmp(page.cursor, "0") != 0);
    imports->absent = page.absent;
    for (size_t i = 0; i < count; i++) {
        if (imports[i].keyspace == imports->keyspace) {
            imports[i].others = foreign;
        }
    }
    if (result != Q_OK) {
        import_print_error(failed, failed->reader.error);
    }
    import_found_deinit(&page.names);
    heap_free(page.keys);
    heap_free(page.presences);
    return result == Q_OK;
}

bool import_announce_pruning(const struct import *import, bool is_forced)
{
    if (import->absent == 0) {
        return true;
    }
    if (is_forced || import->absent <= import->scanned / 2) {
        cluster_error(&import->request->client,
                      "--prune will delete %llu of the %llu %s of keyspace %s at %s",
                      (unsigned long long)import->absent, (unsigned long long)import->scanned,
                      plural(import->scanned, "key", "keys"), import->reader.label,
                      import->reader.locator->address);
        return true;
    }
    cluster_error(&import->request->client,
                  "--prune would delete %llu of the %llu %s of keyspace %s, which %s lacks, "
                  "and nothing was done. If that is the right source, and not just one master "
                  "of a Redis Cluster, add --force",
                  (unsigned long long)import->absent, (unsigned long long)import->scanned,
                  plural(import->scanned, "key", "keys"), import->reader.label,
                  import->source->name);
    return false;
}
