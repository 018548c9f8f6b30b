/* Adds, loads and reads the keys and pages of a workspace, the coordinator's cache of the rows that
 * a cross-shard transaction runs on. */
#include "base/err.h"
#include "base/hash.h"
#include "base/os/heap_array.h"
#include "core/cluster/slot.h"
#include "db/collection/page.h"
#include "db/collection/rows.h"
#include "db/cross_shard/workspace_group.h"
#include "db/cross_shard/workspace_private.h"

#define BLOCK_SIZE ((size_t)2048)
/* Limits a run's reads of keys that are not loaded, because a script may loop for as long as a key
 * seems absent. */
#define MISSED_READS_MAX 65536
/* Copies of a write set in memory: it is collected, encoded, logged and stored in the decision, and
 * logged again. */
#define WRITE_SET_COPIES 8
/* A write set above the usual limit must also leave room for the flush of its rows. */
#define LARGE_WRITE_SET_COPIES (WRITE_SET_COPIES + 1)

struct workspace_block {
    struct workspace_block *next;
    size_t used;
    size_t size;
    uint64_t data[];
};

/* ---- memory ---- */

static void *allocate_bytes(struct workspace_block **blocks, size_t wanted)
{
    const size_t size = (wanted + sizeof(uint64_t) - 1) / sizeof(uint64_t) * sizeof(uint64_t);
    struct workspace_block *block = *blocks;
    if (block == NULL || block->size - block->used < size) {
        const size_t room = size > BLOCK_SIZE ? size : BLOCK_SIZE;
        block = heap_alloc_raw(sizeof *block + room);
        *block = (struct workspace_block){.next = *blocks, .size = room};
        *blocks = block;
    }
    block->used += size;
    return (uint8_t *)block->data + block->used - size;
}

static struct bytes copy_bytes(struct workspace_block **blocks, struct bytes bytes)
{
    void *copy = allocate_bytes(blocks, bytes.size);
    if (bytes.size > 0) {
        memcpy(copy, bytes.data, bytes.size);
    }
    return bytes_of(copy, bytes.size);
}

static void free_blocks(struct workspace_block **blocks)
{
    while (*blocks != NULL) {
        struct workspace_block *next = (*blocks)->next;
        heap_free(*blocks);
        *blocks = next;
    }
}

size_t workspace_bytes(const struct workspace *workspace)
{
    size_t bytes = transfers_bytes(workspace->transfers);
    for (size_t i = 0; i < workspace->shard_count; i++) {
        bytes += workspace->shards[i]->bytes;
    }
    return bytes;
}

static uint64_t own_limit(const struct workspace *workspace)
{
    return workspace->memory != NULL ? workspace->memory->limit : 0;
}

size_t workspace_bytes_max(const struct workspace *workspace)
{
    return min_nonzero(own_limit(workspace) / 4 * 3, WORKSPACE_BYTES_MAX);
}

static size_t part_of_limit(const struct workspace *workspace, uint64_t copies)
{
    return min_nonzero(min_nonzero(own_limit(workspace), workspace->shards_memory_max) / copies,
                       CROSS_SHARD_MESSAGE_MAX);
}

size_t workspace_writes_max(const struct workspace *workspace)
{
    return workspace->writes_granted != 0 ? workspace->writes_granted
                                          : part_of_limit(workspace, WRITE_SET_COPIES);
}

int workspace_reserve_writes(struct workspace *workspace, size_t size)
{
    const size_t rows = workspace_bytes(workspace);
    const size_t most = part_of_limit(workspace, METER_ENTRY_COPIES);
    workspace->writes_granted = 0;
    const bool is_usual = size <= workspace_writes_max(workspace);
    const uint64_t bytes = rows + (is_usual ? METER_ENTRY_COPIES : LARGE_WRITE_SET_COPIES) * size;
    if (size > most) {
        return Q_ETOOBIG;
    }
    if (!meter_reserve(workspace->memory, workspace->claim, bytes, rows + size)) {
        return METER_WAITS;
    }
    if (!is_usual && !meter_affords(workspace->memory, bytes, rows + 2 * size)) {
        return Q_ETOOBIG;
    }
    workspace->writes_granted = is_usual ? 0 : most;
    return Q_OK;
}

bool workspace_is_too_big(const struct workspace *workspace)
{
    return workspace_bytes(workspace) > workspace_bytes_max(workspace) ||
           workspace->key_count > REQUEST_ARGS_MAX;
}

void workspace_release_memory(const struct workspace *workspace)
{
    if (workspace->claim != 0) {
        ledger_release(workspace->memory->ledger, workspace->claim);
    }
}

void workspace_deinit(struct workspace *workspace)
{
    workspace_release_memory(workspace);
    workspace_forget_listing(workspace);
    for (size_t i = 0; i < workspace->shard_count; i++) {
        struct workspace_shard *shard = workspace->shards[i];
        hash_table_deinit(&shard->pages);
        free_blocks(&shard->blocks);
        buf_deinit(&shard->writes);
        buf_deinit(&shard->changes);
        buf_deinit(&shard->ids);
        buf_deinit(&shard->events);
        heap_free(shard);
    }
    heap_free((void *)workspace->shards);
    heap_free((void *)workspace->keys);
    hash_table_deinit(&workspace->by_name);
    free_blocks(&workspace->blocks);
    buf_deinit(&workspace->reply);
    buf_deinit(&workspace->wants);
    buf_deinit(&workspace->want_keys);
    transfers_free(workspace->transfers);
    *workspace = (struct workspace){0};
}

/* ---- keys ---- */

struct workspace_shard *workspace_shard_of(struct workspace *workspace, group_id group)
{
    for (size_t i = 0; i < workspace->shard_count; i++) {
        if (workspace->shards[i]->group == group) {
            return workspace->shards[i];
        }
    }
    struct workspace_shard *shard = heap_alloc(sizeof *shard);
    shard->group = group;
    ARRAY_APPEND(workspace->shards, workspace->shard_count, shard);
    return shard;
}

void workspace_make_home(struct workspace *workspace, struct workspace_shard *home)
{
    for (size_t i = 1; i < workspace->shard_count; i++) {
        workspace->shards[i] =
            workspace->shards[i] == home ? workspace->shards[0] : workspace->shards[i];
    }
    workspace->shards[0] = home;
}

static struct workspace_key *add_key(struct workspace *workspace, struct bytes name, group_id group)
{
    if (workspace->key_count == workspace->key_capacity) {
        workspace->key_capacity = 4 * workspace->key_capacity + 8;
        ARRAY_RESIZE(workspace->keys, workspace->key_capacity);
    }
    struct workspace_shard *shard = workspace_shard_of(workspace, group);
    struct workspace_key *key = allocate_bytes(&workspace->blocks, sizeof *key);
    workspace->keys[workspace->key_count++] = key;
    *key = (struct workspace_key){.name = copy_bytes(&workspace->blocks, name),
                                  .shard = shard,
                                  .number = workspace->key_count};
    *(shard->keys != NULL ? &shard->last_key->next : &shard->keys) = key;
    shard->last_key = key;
    shard->first_missing = shard->first_missing != NULL ? shard->first_missing : key;
    return key;
}

struct workspace_key *workspace_key_of(struct workspace *workspace, struct bytes name)
{
    const uint64_t hash = hash_bytes_seeded(name, workspace->seed);
    for (struct hash_entry *link = hash_table_chain(&workspace->by_name, hash); link != NULL;
         link = link->next) {
        if (link->hash == hash && bytes_equal(((struct workspace_key *)link)->name, name)) {
            return (struct workspace_key *)link;
        }
    }
    if (workspace->destination.keyspace != KEYSPACE_NONE && workspace->key_count == 2) {
        return workspace->keys[0]; /* Any name but the source's is the alias. */
    }
    struct workspace_key *key =
        add_key(workspace, name, workspace->locate(workspace->context, name));
    hash_table_add(&workspace->by_name, &key->link, hash);
    return key;
}

void workspace_add_destination(struct workspace *workspace, struct bytes name, group_id group)
{
    (void)add_key(workspace, name, group);
}

/* Rows of request ids are read in the order of the keys, so the search continues from the last
 * match. */
struct workspace_key *workspace_key_in_slot(const struct workspace *workspace,
                                            uint16_t slot,
                                            size_t *from)
{
    for (size_t i = 0; i < workspace->key_count; i++) {
        const size_t at = (*from + i) % workspace->key_count;
        if (slot_of_key(workspace->keys[at]->name) == slot) {
            *from = at;
            return workspace->keys[at];
        }
    }
    return NULL;
}

void workspace_missing_keys(const struct workspace_shard *shard, struct buf *out)
{
    for (const struct workspace_key *key = shard->first_missing; key != NULL; key = key->next) {
        buf_append_sized(out, key->name);
    }
}

uint64_t workspace_list_reads(const struct workspace_shard *shard, struct buf *out)
{
    uint64_t earliest_ms = 0;
    for (const struct workspace_key *key = shard->keys; key != NULL; key = key->next) {
        buf_append_uint(out, shard->state.applied_index, 8);
        buf_append_sized(out, key->name);
        earliest_ms = min_nonzero(earliest_ms, key->header.expires_ms);
        earliest_ms = min_nonzero(earliest_ms, key->header.field_times.due_ms);
    }
    return earliest_ms;
}

/* ---- pages ---- */

static uint64_t hash_of_page(const struct workspace_key *key, uint64_t number)
{
    return (number + (key->number << 24)) * UINT64_C(0x9e3779b97f4a7c15) >> 20;
}

static struct workspace_page *find_page(const struct workspace_key *key, uint64_t number)
{
    struct hash_entry *link = hash_table_chain(&key->shard->pages, hash_of_page(key, number));
    while (link != NULL && (((struct workspace_page *)link)->key != key ||
                            ((struct workspace_page *)link)->number != number)) {
        link = link->next;
    }
    return (struct workspace_page *)link;
}

static void add_children(struct workspace_key *key,
                         const struct page *parent,
                         uint8_t tree,
                         uint64_t first_rank)
{
    if (parent == NULL || parent->level == 0) {
        return;
    }
    struct workspace_page *children =
        allocate_bytes(&key->shard->blocks, parent->count * sizeof *children);
    for (size_t i = 0; i < parent->count; i++) {
        children[i] = (struct workspace_page){.key = key,
                                              .number = page_child_number(parent, i),
                                              .place = (uint32_t)i,
                                              .sibling_count = (uint32_t)parent->count,
                                              .first_rank = first_rank,
                                              .entry_count = parent->children[i].count,
                                              .tree = tree,
                                              .level = (uint8_t)(parent->level - 1)};
        first_rank += children[i].entry_count;
        hash_table_add(&key->shard->pages, &children[i].link,
                       hash_of_page(key, children[i].number));
    }
}

struct bytes workspace_keep(struct workspace_shard *shard, struct bytes answer)
{
    shard->bytes += answer.size;
    return copy_bytes(&shard->blocks, answer);
}

bool workspace_add_pages(struct workspace_key *key, struct bytes pages)
{
    for (struct reader r = reader_of(pages); reader_left(&r) > 0;) {
        struct workspace_page *known = find_page(key, read_u64(&r));
        const struct bytes bytes = read_sized(&r);
        if (r.failed || known == NULL || bytes.size == 0) {
            return false;
        }
        if (known->bytes.size > 0) {
            continue;
        }
        known->bytes = bytes;
        key->page_bytes += bytes.size;
        struct page *page = known->level > 0 ? page_read(bytes) : NULL;
        add_children(key, page, known->tree, known->first_rank);
        page_free(page);
    }
    return true;
}

static bool add_collection(struct workspace_key *key, struct bytes contents)
{
    struct collection collection;
    struct engine none = {0};
    collection_open_stored(&collection, &none, NULL, 0, contents);
    for (size_t i = 0; i < COLLECTION_TREES_MAX; i++) {
        add_children(key, collection.trees[i].root, (uint8_t)i, 0);
    }
    struct buf row = {0};
    buf_append(&row, bytes_of(key->row.data, key->row.size - contents.size));
    collection_change_id(contents, key->number, &row);
    key->row = copy_bytes(&key->shard->blocks, buf_bytes(&row));
    buf_deinit(&row);
    return collection_close(&collection) == Q_OK;
}

static bool load_key(struct workspace_key *key, struct reader *r)
{
    key->row = read_sized(r);
    const struct bytes pages = read_sized(r);
    key->id_row = read_sized(r);
    key->is_loaded = true;
    struct reader row = reader_of(key->row);
    if (r->failed || key->row.size == 0) {
        return !r->failed;
    }
    value_header_read(&row, &key->header);
    const struct bytes contents = read_bytes(&row, reader_left(&row));
    if (row.failed || value_has_elements(key->header.type)) {
        return false;
    }
    key->stored_id = value_is_tree(key->header.type) ? collection_id(contents) : 0;
    return key->stored_id == 0 ||
           (add_collection(key, contents) && workspace_add_pages(key, pages));
}

bool workspace_load(struct workspace *workspace, struct workspace_shard *shard, struct bytes answer)
{
    struct reader r = reader_of(workspace_keep(shard, answer));
    const struct shard_state state = shard_state_read(&r);
    /* Keys that were read without locks are validated from the first read on. */
    const bool is_later_read = shard->is_loaded && state.stamp == 0;
    const struct shard_state first = shard->state;
    shard->state = state;
    shard->state.applied_index = is_later_read ? first.applied_index : state.applied_index;
    shard->state.reshard = is_later_read ? first.reshard : state.reshard;
    if (!shard->is_loaded) {
        workspace_note_time(workspace, shard, 0);
    }
    shard->is_loaded = true;
    shard->first_missing = workspace->detail != ROWS_NONE ? shard->first_missing : NULL;
    while (shard->first_missing != NULL && reader_left(&r) > 0) {
        if (!load_key(shard->first_missing, &r)) {
            return false;
        }
        workspace_note_time(workspace, shard, shard->first_missing->header.hlc);
        workspace->has_id_rows |= shard->first_missing->id_row.size > 0;
        shard->first_missing = shard->first_missing->next;
    }
    return reader_is_done(&r);
}

void workspace_unload(struct workspace *workspace, struct workspace_shard *shard)
{
    for (struct workspace_key *key = shard->keys; key != NULL; key = key->next) {
        *key = (struct workspace_key){.link = key->link,
                                      .name = key->name,
                                      .shard = shard,
                                      .next = key->next,
                                      .number = key->number};
    }
    hash_table_deinit(&shard->pages);
    free_blocks(&shard->blocks);
    if (workspace->listing != NULL) {
        workspace_forget_listing(workspace);
    }
    shard->first_missing = shard->keys;
    shard->is_loaded = false;
    shard->skips_lock = false;
    shard->bytes = 0;
    shard->wanting = NULL;
    workspace->time = 0;
    workspace->has_lost_transfers = workspace->transfers != NULL;
    workspace->has_checked_watches = false;
    workspace->has_watch_failed = false;
}

/* ---- the engine ---- */

struct row_name workspace_row_name(struct bytes storage_key)
{
    struct row_name name = {.space = (enum space)storage_key.data[4]};
    uint64_t place = 0;
    if (name.space == SPACE_KEY) {
        (void)storage_key_split(storage_key, &place, &name.text); /* Always well formed. */
    } else if (name.space == SPACE_PAGE) {
        (void)storage_key_page_split(storage_key, &name.id, &name.number); /* Likewise. */
    } else if (name.space == SPACE_ID) {
        name.number = (uint64_t)storage_key.data[5] << 8 | storage_key.data[6];
        name.text = bytes_of(storage_key.data + 7, storage_key.size - 7);
    }
    return name;
}

static int get_key(struct workspace *workspace, struct bytes name, struct bytes *out_row)
{
    const size_t known_count = workspace->key_count;
    const struct workspace_key *key = workspace_key_of(workspace, name);
    *out_row = key->row;
    if (key->is_loaded) {
        return Q_OK;
    }
    workspace->trial.miss_count++;
    workspace->trial.want_count += workspace->key_count - known_count;
    if (++workspace->missed_count <= MISSED_READS_MAX) {
        return Q_OK;
    }
    workspace->trial.looks_ahead = false;
    return Q_EAGAIN;
}

static int get_page(struct workspace *workspace, const struct row_name *name, struct bytes *out_row)
{
    const struct workspace_key *key = workspace_source_of(workspace, name->id);
    struct workspace_page *page = key != NULL ? find_page(key, name->number) : NULL;
    if (page == NULL) {
        return Q_ECORRUPT;
    }
    workspace_note_page(workspace, page);
    *out_row = page->bytes;
    return page->bytes.size > 0 ? Q_OK : Q_EAGAIN;
}

static int get(struct engine *engine, struct bytes storage_key, struct engine_value *out_value)
{
    struct workspace_engine *own = (struct workspace_engine *)engine;
    struct workspace *workspace = own->workspace;
    const struct row_name name = workspace_row_name(storage_key);
    struct bytes row = {0};
    int err = Q_OK;
    if (name.space == SPACE_KEY) {
        err = get_key(workspace, name.text, &row);
    } else if (name.space == SPACE_PAGE) {
        err = get_page(workspace, &name, &row);
    } else if (name.space == SPACE_ID && workspace->group != NULL) {
        row = member_ids_row(workspace->group, (uint16_t)name.number);
    } else if (name.space == SPACE_ID && workspace->has_id_rows) {
        const struct workspace_key *key =
            workspace_key_in_slot(workspace, (uint16_t)name.number, &own->id_search_from);
        row = key != NULL ? key->id_row : row;
    }
    if (err != Q_OK || row.size == 0) {
        return err != Q_OK ? err : Q_ENOTFOUND;
    }
    *out_value = (struct engine_value){.bytes = row};
    return Q_OK;
}

static void release(struct engine_value *value)
{
    *value = (struct engine_value){0};
}

void workspace_engine_init(struct workspace_engine *engine, struct workspace *workspace)
{
    *engine = (struct workspace_engine){.engine = {.ops = &engine->ops, .trial = &workspace->trial},
                                        .ops = {.get = get, .value_release = release},
                                        .workspace = workspace};
    workspace_add_iterators(&engine->ops);
}
