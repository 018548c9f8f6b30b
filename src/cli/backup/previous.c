#include "cli/backup/previous.h"

#include "base/err.h"
#include "base/os/heap.h"
#include "cli/backup/folder.h"
#include "cli/connect/cluster_client.h"
#include "core/cluster/slot.h"

#include <string.h>

#define TICK_SIZE ((size_t)256 * 1024)

bool previous_backup_open(struct previous_backup *old,
                          const char *location,
                          const struct object_store_options *options)
{
    uint64_t id = 0;
    old->slots = heap_alloc(SHARD_SLOTS_MAX * sizeof *old->slots);
    old->store = backup_folder_open(location, options, old->error, sizeof old->error);
    if (old->store != NULL) {
        old->manifest = manifest_load(old->store, &id, old->error, sizeof old->error);
    }
    return old->manifest != NULL;
}

static void close_stream(struct previous_backup *old)
{
    shard_stream_close(&old->stream);
    old->stream_data = NULL;
}

void previous_backup_close(struct previous_backup *old)
{
    close_stream(old);
    heap_free(old->slots);
    json_decref(old->manifest);
    object_store_close(old->store);
    *old = (struct previous_backup){0};
}

/* ---- whole shards ---- */

static bool have_same(const json_t *a, const json_t *b, const char *member)
{
    return json_equal(json_object_get(a, member), json_object_get(b, member));
}

/* Returns the shard entries of the old keyspace with the same name and placement. Returns NULL if
 * there is none, or if it was backed up as raw rows instead of records. */
static const json_t *find_entries(const struct previous_backup *old, const json_t *keyspace)
{
    const json_t *keyspaces = json_object_get(old->manifest, "keyspaces");
    for (size_t i = 0; i < json_array_size(keyspaces); i++) {
        const json_t *each = json_array_get(keyspaces, i);
        const json_t *entries = json_object_get(each, "data");
        if (have_same(each, keyspace, "name") && have_same(each, keyspace, "placement")) {
            return cluster_truth(json_array_get(entries, 0), "rows") ? NULL : entries;
        }
    }
    return NULL;
}

const json_t *previous_backup_find_shard(const struct previous_backup *old,
                                         const json_t *keyspace,
                                         int64_t index)
{
    const json_t *entries = find_entries(old, keyspace);
    const json_t *found = NULL;
    size_t count = 0; /* During a reshard, an index can occur twice. */
    for (size_t i = 0; i < json_array_size(entries); i++) {
        if (cluster_number(json_array_get(entries, i), "index") == index) {
            found = json_array_get(entries, i);
            count++;
        }
    }
    const bool has_same_count =
        (int64_t)json_array_size(entries) == cluster_number(keyspace, "shards");
    return count == 1 && has_same_count ? found : NULL;
}

struct reading {
    struct previous_backup *old;
    record_visit_fn visit;
    void *context;
    size_t size; /* Bytes read since the last call of old->tick. */
    int err;
};

static int visit_and_tick(void *context, const struct record *record)
{
    struct reading *reading = context;
    reading->err = reading->visit != NULL ? reading->visit(reading->context, record) : Q_OK;
    reading->size += shard_record_size(record);
    if (reading->err == Q_OK && reading->size >= TICK_SIZE) {
        reading->size = 0;
        reading->err = reading->old->tick(reading->old->context) ? Q_OK : Q_EUNAVAILABLE;
    }
    return reading->err;
}

int previous_backup_read(struct previous_backup *old,
                         const json_t *data,
                         record_visit_fn visit,
                         void *context)
{
    struct reading reading = {.old = old, .visit = visit, .context = context};
    close_stream(old); /* Frees the stream's memory. */
    const int err =
        shard_read(old->store, data, visit_and_tick, &reading, old->error, sizeof old->error);
    return err == reading.err ? err : Q_ECORRUPT;
}

/* Reads the slot table of a shard. Returns false on failure, or if the shard has deltas. The caller
 * owns the table even then. */
static bool read_table(const struct previous_backup *old,
                       const json_t *data,
                       struct shard_table *table)
{
    struct shard_chain chain;
    struct data_reader reader;
    manifest_get_chain(data, &chain);
    data_reader_init(&reader, old->store, &chain.files[0]);
    const bool is_read = chain.count == 1 && shard_file_read_table(&reader, table) == Q_OK;
    data_reader_deinit(&reader);
    return is_read;
}

unsigned previous_backup_format(const struct previous_backup *old, const json_t *data)
{
    struct shard_table table = {0};
    const unsigned format = read_table(old, data, &table) ? table.format : MANIFEST_FORMAT_CHAINS;
    shard_table_deinit(&table);
    return format;
}

/* ---- slots ---- */

struct indexing {
    struct old_slot *slots;
    const json_t *data;
    struct old_slot *current;
    uint64_t offset;
};

static int index_record(void *context, const struct record *record)
{
    struct indexing *indexing = context;
    if (record->kind != RECORD_ELEMENT) {
        indexing->current = &indexing->slots[slot_of_key(record->key)];
    }
    struct old_slot *slot = indexing->current;
    if (slot->data != indexing->data) {
        *slot = (struct old_slot){.data = indexing->data, .offset = indexing->offset};
    }
    slot->sums.keys += record->is_last;
    slot->sums.digest += record->is_last ? record->digest : 0;
    slot->sums.size += shard_record_size(record);
    indexing->offset += shard_record_size(record);
    return Q_OK;
}

/* Records the locations of a shard's slots in old->slots. A shard with deltas has no valid table,
 * so all its records are read. */
static void index_shard(struct previous_backup *old, const json_t *data)
{
    struct indexing indexing = {.slots = old->slots, .data = data};
    struct shard_table table = {0};
    if (read_table(old, data, &table)) {
        for (size_t i = 0; i < table.count; i++) {
            const struct shard_slot *slot = &table.slots[i];
            old->slots[slot->slot] =
                (struct old_slot){.sums = *slot, .data = data, .offset = indexing.offset};
            indexing.offset += slot->size;
        }
    } else {
        (void)previous_backup_read(old, data, index_record,
                                   &indexing); /* On failure, missing slots are fetched. */
    }
    shard_table_deinit(&table);
}

void previous_backup_select_shard(struct previous_backup *old,
                                  const json_t *keyspace,
                                  int64_t index)
{
    const char *name = cluster_string(keyspace, "name");
    const char *placement = cluster_string(keyspace, "placement");
    const int64_t wanted = strcmp(placement, "slots") == 0 ? -1 : index;
    if (old->manifest == NULL || (strcmp(old->keyspace, name) == 0 && old->index == wanted)) {
        return;
    }
    (void)snprintf(old->keyspace, sizeof old->keyspace, "%s", name);
    old->index = wanted;
    memset(old->slots, 0, SHARD_SLOTS_MAX * sizeof *old->slots);
    const json_t *entries = find_entries(old, keyspace);
    for (size_t i = 0; i < json_array_size(entries) && old->tick(old->context); i++) {
        const json_t *data = json_array_get(entries, i);
        if (wanted < 0 || cluster_number(data, "index") == wanted) {
            index_shard(old, data);
        }
    }
}

const struct old_slot *previous_backup_find(const struct previous_backup *old,
                                            const struct shard_slot *slot)
{
    const struct old_slot *found = old->manifest != NULL ? &old->slots[slot->slot] : NULL;
    const bool is_same = found != NULL && found->sums.keys == slot->keys &&
                         found->sums.size == slot->size && found->sums.digest == slot->digest;
    return is_same ? found : NULL;
}

const json_t *previous_backup_find_same(const struct previous_backup *old,
                                        const struct shard_table *table)
{
    const struct old_slot *first =
        table->count > 0 ? previous_backup_find(old, &table->slots[0]) : NULL;
    if (first == NULL) {
        return NULL;
    }
    struct shard_chain chain;
    manifest_get_chain(first->data, &chain);
    return chain.keys == table->keys && chain.digest == table->digest ? first->data : NULL;
}

/* ---- copying ---- */

static int open_stream(struct previous_backup *old, const json_t *data)
{
    struct shard_chain chain;
    manifest_get_chain(data, &chain);
    close_stream(old);
    old->stream_data = data;
    return shard_stream_open(&old->stream, old->store, &chain);
}

static int fail_stream(struct previous_backup *old, int err)
{
    shard_stream_explain(&old->stream, err, old->error, sizeof old->error);
    close_stream(old);
    return Q_ECORRUPT;
}

static int copy_until(struct previous_backup *old, uint64_t end, struct shard_writer *writer)
{
    int err = Q_OK;
    while (err == Q_OK && old->stream.offset < end) {
        struct bytes bytes;
        err = shard_stream_read(&old->stream, end - old->stream.offset, &bytes);
        if (err != Q_OK || bytes.size == 0) {
            return fail_stream(old, err);
        }
        err = old->tick(old->context) ? shard_writer_add(writer, bytes) : Q_EUNAVAILABLE;
    }
    return err == Q_ECORRUPT ? fail_stream(old, err) : err;
}

int previous_backup_copy(struct previous_backup *old,
                         const struct old_slot *slot,
                         struct shard_writer *writer)
{
    const bool lies_ahead = old->stream_data == slot->data && old->stream.offset <= slot->offset;
    int err = lies_ahead ? Q_OK : open_stream(old, slot->data);
    err = err == Q_OK ? shard_stream_skip(&old->stream, slot->offset - old->stream.offset) : err;
    return err == Q_OK ? copy_until(old, slot->offset + slot->sums.size, writer)
                       : fail_stream(old, err);
}

int previous_backup_merge(struct previous_backup *old,
                          const json_t *data,
                          const struct object_store *store,
                          const struct data_file *delta,
                          struct shard_writer *writer)
{
    int err = open_stream(old, data);
    err = err == Q_OK ? shard_stream_add(&old->stream, store, delta) : err;
    err = err == Q_OK ? copy_until(old, writer->scan.table->size, writer) : fail_stream(old, err);
    close_stream(old);
    return err;
}
