#include "db/script/function_store.h"

#include "base/err.h"
#include "db/machine/machine_private.h"
#include "db/script/catalog.h"
#include "db/script/registry.h"

#define QUOTED_MAX 128

struct stored {
    uint64_t generation;
    struct buf catalog;
};

static struct bytes catalog_key(const struct machine *machine, struct storage_key *key)
{
    storage_key_named(key, machine->group, "functions");
    return storage_key_bytes(key);
}

/* The caller frees stored->catalog, even after an error. */
static int read_stored(struct machine *machine, struct stored *stored)
{
    struct storage_key key;
    struct value row;
    *stored = (struct stored){0};
    const int err = row_read(machine, catalog_key(machine, &key), &row);
    if (err == Q_OK && row.exists) {
        struct reader r = reader_of(row.contents);
        stored->generation = read_u64(&r);
        buf_append(&stored->catalog, read_bytes(&r, reader_left(&r)));
    }
    value_release(machine, &row);
    return err;
}

static void write_stored(struct machine *machine, struct bytes catalog)
{
    struct storage_key key;
    struct buf row = {0};
    buf_append_uint(&row, machine->entry_hlc, 8);
    buf_append(&row, catalog);
    overlay_put(&machine->overlay, catalog_key(machine, &key), buf_bytes(&row));
    buf_deinit(&row);
}

static int quoted_size(struct bytes name)
{
    return (int)(name.size < QUOTED_MAX ? name.size : QUOTED_MAX);
}

/* ---- changes ---- */

/* Replaces the stored catalog by `next`, and retires the texts that it no longer names. */
static int commit_catalog(struct machine *machine,
                          const struct stored *stored,
                          struct bytes next,
                          struct buf *reply)
{
    const bool is_changed = !bytes_equal(buf_bytes(&stored->catalog), next);
    struct reader r = reader_of(buf_bytes(&stored->catalog));
    struct catalog_library old;
    int err = Q_OK;
    while (is_changed && err == Q_OK && catalog_read_library(&r, &old)) {
        struct catalog_library kept;
        if (!catalog_find_library(next, old.name, &kept) || !bytes_equal(kept.sha, old.sha)) {
            err = script_registry_retire_library(machine, old.sha);
        }
    }
    if (is_changed) {
        write_stored(machine, next);
    }
    reply_array(reply, 1);
    reply_integer(reply, (int64_t)(is_changed ? machine->entry_hlc : stored->generation));
    return err;
}

/* Whether the catalog in the first argument describes the texts in the other arguments. */
static bool is_well_formed(const struct request *request)
{
    struct reader r = reader_of(request->args[0]);
    struct catalog_library library;
    size_t count = 1;
    while (catalog_read_library(&r, &library)) {
        if (count == request->arg_count || request->args[count++].size != library.text_size) {
            return false;
        }
    }
    return !r.failed && count == request->arg_count && request->a >= FUNCTION_POLICY_LOAD &&
           request->a <= FUNCTION_POLICY_FLUSH;
}

static bool refuse_library(const struct request *request, struct bytes name, struct buf *error)
{
    const char *quote = request->a == FUNCTION_POLICY_LOAD ? "'" : "";
    reply_error(error, "ERR", "Library %s%.*s%s already exists", quote, quoted_size(name),
                (const char *)name.data, quote);
    return false;
}

/* Builds the catalog of the libraries that stay and the new ones. False after appending an error.
 */
static bool merge_catalogs(const struct request *request,
                           struct bytes old_catalog,
                           struct buf *next,
                           struct buf *error)
{
    const struct bytes added = request->args[0];
    struct reader r = reader_of(old_catalog);
    struct catalog_library library;
    struct catalog_library other;
    while (request->a != FUNCTION_POLICY_FLUSH && catalog_read_library(&r, &library)) {
        if (!catalog_find_library(added, library.name, &other)) {
            catalog_write_library(next, &library);
        } else if (request->a != FUNCTION_POLICY_REPLACE &&
                   (request->b != FUNCTION_MAY_REPEAT || !bytes_equal(other.sha, library.sha))) {
            return refuse_library(request, library.name, error);
        }
    }
    r = reader_of(added);
    while (catalog_read_library(&r, &library)) {
        if (catalog_find_library(
                bytes_of(added.data + added.size - reader_left(&r), reader_left(&r)), library.name,
                &other)) {
            return refuse_library(request, library.name, error);
        }
    }
    buf_append(next, added);
    return true;
}

/* Checks the catalog's limits, and that function names are unique. Returns false after appending an
 * error. */
static bool is_acceptable(struct bytes catalog, struct buf *error)
{
    struct reader r = reader_of(catalog);
    struct catalog_library library;
    uint64_t text_size = 0;
    size_t count = 0;
    for (; catalog_read_library(&r, &library); count++) {
        text_size += library.text_size;
    }
    if (count > CATALOG_LIBRARIES_MAX || text_size > CATALOG_TEXTS_MAX ||
        catalog.size > CATALOG_SIZE_MAX) {
        return catalog_refuse_size(error);
    }
    struct function_index index;
    function_index_init(&index, catalog);
    const struct function_entry *duplicate = function_index_duplicate(&index);
    const bool is_unique = duplicate == NULL;
    if (!is_unique) {
        reply_error(error, "ERR", "Function %.*s already exists", quoted_size(duplicate->name),
                    (const char *)duplicate->name.data);
    }
    function_index_deinit(&index);
    return is_unique;
}

int function_store(struct machine *machine, const struct request *request, struct buf *reply)
{
    if (!is_well_formed(request)) {
        reply_error(reply, "ERR", "this request is malformed; nothing was done");
        return Q_OK;
    }
    if (request->arg_count - 1 > CATALOG_LIBRARIES_MAX) {
        (void)catalog_refuse_size(reply);
        return Q_OK;
    }
    struct stored stored;
    struct buf next = {0};
    int err = read_stored(machine, &stored);
    if (err == Q_OK && merge_catalogs(request, buf_bytes(&stored.catalog), &next, reply) &&
        is_acceptable(buf_bytes(&next), reply)) {
        err = commit_catalog(machine, &stored, buf_bytes(&next), reply);
        struct reader r = reader_of(request->args[0]);
        struct catalog_library library;
        for (size_t i = 1; catalog_read_library(&r, &library); i++) {
            script_registry_put_library(machine, library.sha, request->args[i]);
        }
    }
    buf_deinit(&next);
    buf_deinit(&stored.catalog);
    return err;
}

int function_delete(struct machine *machine, const struct request *request, struct buf *reply)
{
    struct stored stored;
    struct buf next = {0};
    int err = read_stored(machine, &stored);
    struct reader r = reader_of(buf_bytes(&stored.catalog));
    struct catalog_library library;
    while (request->arg_count > 0 && catalog_read_library(&r, &library)) {
        if (!bytes_equal(library.name, request->args[0])) {
            catalog_write_library(&next, &library);
        }
    }
    if (request->arg_count > 0 && request->b != FUNCTION_MAY_REPEAT &&
        buf_size(&next) == buf_size(&stored.catalog)) {
        reply_error(reply, "ERR", "Library not found");
    } else if (err == Q_OK) {
        err = commit_catalog(machine, &stored, buf_bytes(&next), reply);
    }
    buf_deinit(&next);
    buf_deinit(&stored.catalog);
    return err;
}

/* ---- reading ---- */

int function_fetch(struct machine *machine, const struct request *request, struct buf *reply)
{
    struct stored stored;
    int err = read_stored(machine, &stored);
    struct buf texts = {0};
    size_t count = 0;
    struct reader r = reader_of(buf_bytes(&stored.catalog));
    struct catalog_library library;
    while (err == Q_OK && request->b == FUNCTION_WITH_TEXTS && catalog_read_library(&r, &library)) {
        err = script_registry_reply_library(machine, library.sha, &texts);
        count++;
    }
    reply_array(reply, 2 + count);
    reply_integer(reply, (int64_t)stored.generation);
    if (stored.generation == (uint64_t)request->a) {
        reply_nil(reply);
    } else {
        reply_bulk(reply, buf_bytes(&stored.catalog));
    }
    buf_append(reply, buf_bytes(&texts));
    buf_deinit(&texts);
    buf_deinit(&stored.catalog);
    return err;
}
