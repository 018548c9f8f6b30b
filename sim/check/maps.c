#include "sim/check/maps.h"

#include "base/err.h"
#include "base/hash.h"
#include "base/os/heap.h"
#include "base/os/pages.h"
#include "core/cluster/change/change.h"
#include "db/map_buf.h"
#include "db/request.h"

#include <string.h>

#define MAP_VERSIONS_MAX                                                                           \
    ((uint64_t)1 << 16) /* A run beyond this limit is reported as a runaway.                       \
                         */

void map_book_init(struct map_book *book, struct violation *violation)
{
    *book = (struct map_book){.violation = violation,
                              .map = map_new(),
                              .scratch = map_new(),
                              .args = pages_new(REQUEST_ARGS_MAX * sizeof *book->args)};
}

void map_book_deinit(struct map_book *book)
{
    for (size_t i = 0; i < book->pending_count; i++) {
        buf_deinit(&book->pending[i].payload);
    }
    heap_free(book->pending);
    heap_free(book->map);
    heap_free(book->scratch);
    pages_free(book->args, REQUEST_ARGS_MAX * sizeof *book->args);
    heap_free(book->versions);
    *book = (struct map_book){0};
}

static struct map_version *version_of(struct map_book *book, uint64_t version)
{
    if (version > MAP_VERSIONS_MAX) {
        violation_report(book->violation, "runaway", "map version %llu",
                         (unsigned long long)version);
        return NULL;
    }
    if (version >= book->version_capacity) {
        const size_t capacity = (size_t)version * 2 + 64;
        book->versions = heap_realloc(book->versions, capacity * sizeof *book->versions);
        memset(book->versions + book->version_capacity, 0,
               (capacity - book->version_capacity) * sizeof *book->versions);
        book->version_capacity = capacity;
    }
    return &book->versions[version];
}

static uint64_t hash_of(const struct cluster_map *map)
{
    uint8_t *encoded = heap_alloc_raw(CLUSTER_MAP_ENCODED_MAX);
    struct writer w = writer_of(encoded, CLUSTER_MAP_ENCODED_MAX);
    cluster_map_delta(map, 0, &w);
    const uint64_t hash = hash_bytes(bytes_of(encoded, writer_size(&w)));
    heap_free(encoded);
    return hash != 0 ? hash : 1;
}

/* Records the book's map as committed. If a node has already used this version, its map must be
 * identical. */
static void note_committed(struct map_book *book)
{
    struct map_version *version = version_of(book, book->map->version);
    if (version == NULL) {
        return;
    }
    const uint64_t hash = hash_of(book->map);
    if (!cluster_map_is_valid(book->map)) {
        violation_report(book->violation, "map", "map version %llu, made by group 0, is not valid",
                         (unsigned long long)book->map->version);
    }
    if (version->hash != 0 && version->hash != hash) {
        violation_report(book->violation, "map",
                         "node %u has a map of version %llu that is not the one group 0 made",
                         version->node, (unsigned long long)book->map->version);
    }
    version->hash = hash;
    version->is_committed = true;
}

static void apply(struct map_book *book, const struct raft_entry *entry)
{
    struct request request;
    if (entry->kind != RAFT_ENTRY_COMMAND ||
        request_decode(entry->payload, &request, book->args) != Q_OK || request.arg_count != 1) {
        return;
    }
    const uint64_t before = book->map->version;
    struct cluster_command command;
    struct cluster_answer answer;
    if (request.op == OP_MAP_FOUND && before == 0) {
        (void)cluster_map_merge(book->map, request.args[0], book->scratch);
    } else if (request.op == OP_MAP_CHANGE && before > 0 &&
               cluster_command_read(request.args[0], &command) == Q_OK) {
        (void)cluster_map_apply(book->map, &command, &answer);
    }
    if (book->map->version != before) {
        note_committed(book);
    }
}

static const struct map_entry *find_pending(const struct map_book *book,
                                            raft_index index,
                                            raft_term term)
{
    for (size_t i = 0; i < book->pending_count; i++) {
        if (book->pending[i].index == index && book->pending[i].term == term) {
            return &book->pending[i];
        }
    }
    return NULL;
}

/* Returns the entry after `applied`, which the log has compacted, or NULL if it was never seen. By
 * log matching, following the previous terms back from the log's start identifies that entry. */
static const struct map_entry *next_compacted(const struct map_book *book,
                                              const struct raft_log *log)
{
    const struct map_entry *entry = find_pending(book, log->start_index, log->start_term);
    while (entry != NULL && entry->index > book->applied + 1) {
        entry = find_pending(book, entry->index - 1, entry->previous_term);
    }
    return entry;
}

static void apply_compacted(struct map_book *book, const struct raft_log *log)
{
    while (book->applied < log->start_index) {
        const struct map_entry *entry = next_compacted(book, log);
        if (entry == NULL) {
            return;
        }
        book->applied++;
        apply(book,
              &(struct raft_entry){.kind = entry->kind, .payload = buf_bytes(&entry->payload)});
    }
}

static void update_pending(struct map_book *book, const struct raft_log *log)
{
    size_t kept = 0;
    for (size_t i = 0; i < book->pending_count; i++) {
        if (book->pending[i].index > book->applied) {
            book->pending[kept++] = book->pending[i];
        } else {
            buf_deinit(&book->pending[i].payload);
        }
    }
    book->pending_count = kept;
    for (raft_index i = log->last_index; i > log->start_index && i > book->applied; i--) {
        const struct raft_entry *entry = raft_log_at(log, i);
        if (find_pending(book, i, entry->term) != NULL) {
            return; /* All earlier entries are pending too. */
        }
        book->pending =
            heap_realloc(book->pending, (book->pending_count + 1) * sizeof *book->pending);
        struct map_entry *added = &book->pending[book->pending_count++];
        *added = (struct map_entry){.index = i, .term = entry->term, .kind = entry->kind};
        (void)raft_log_term(log, i - 1, &added->previous_term); /* i - 1 is within the log. */
        buf_append(&added->payload, entry->payload);
    }
}

void map_book_follow(struct map_book *book,
                     const struct raft *raft,
                     const struct cluster_map *alone)
{
    if (alone != NULL && book->applied < raft->log.start_index) {
        cluster_map_copy(book->map, alone);
        book->applied = raft->applied_index;
        note_committed(book);
    }
    apply_compacted(book, &raft->log);
    while (book->applied < raft->commit_index && book->applied >= raft->log.start_index &&
           book->applied < raft->log.last_index) {
        apply(book, raft_log_at(&raft->log, ++book->applied));
    }
    update_pending(book, &raft->log);
}

void check_map(struct map_book *book,
               node_id node,
               const struct cluster_map *map,
               uint64_t owners_hash,
               uint64_t *least)
{
    if (map->version < *least) {
        violation_report(book->violation, "map",
                         "the map of node %u went back from version %llu to %llu", node,
                         (unsigned long long)*least, (unsigned long long)map->version);
    }
    *least = map->version;
    struct map_version *version = version_of(book, map->version);
    if (version == NULL) {
        return;
    }
    const uint64_t hash = hash_of(map);
    if (version->hash == 0) {
        version->hash = hash;
        version->node = node;
    }
    if (version->hash != hash) {
        violation_report(book->violation, "map", "node %u has another map of version %llu than %s",
                         node, (unsigned long long)map->version,
                         version->is_committed ? "group 0 made" : "another node");
    }
    if (version->has_owners && version->owners_hash != owners_hash) {
        violation_report(book->violation, "map",
                         "node %u has other owners of keys by map version %llu than another node",
                         node, (unsigned long long)map->version);
    }
    version->has_owners = true;
    version->owners_hash = owners_hash;
}

void check_maps_committed(const struct map_book *book)
{
    for (uint64_t i = 1; i < book->version_capacity; i++) {
        const struct map_version *version = &book->versions[i];
        /* Version 1 is exempt: every founding node derives the same first map before it is in any
         * log. */
        if (version->hash != 0 && !version->is_committed && i > 1) {
            violation_report(book->violation, "map",
                             "node %u had map version %llu, which group 0 has never made",
                             version->node, (unsigned long long)i);
        }
    }
}
