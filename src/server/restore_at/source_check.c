#include "server/restore_at/source_check.h"

#include "base/err.h"
#include "base/os/heap_array.h"
#include "cli/backup/archive/bases.h"
#include "cli/backup/archive/format/objects.h"
#include "cli/connect/cluster_client.h"
#include "core/hlc/hlc.h"
#include "db/machine/keys.h"
#include "node/offline/replay/checksum.h"
#include "server/restore_at/shard_rows.h"

#include <inttypes.h>

/* The result of a checksum is archived a little later than its log entry. */
#define RESULT_DELAY_MS 10000

/* What a shard is compared with at one entry. */
struct reference {
    raft_index index;
    uint64_t hash;  /* For a checksum: its value. */
    uint64_t round; /* For a checksum: the number of its round, from 1. */
    uint64_t base;  /* For a base: its number. */
    json_t *data;   /* For a base: the shard's manifest entry, owned. Else NULL. */
};

struct compared_shard {
    group_id group;
    struct reference *references; /* Owned. */
    size_t reference_count;
    /* While the log is read: the last checksum entry, and its round. */
    raft_index step_index;
    uint64_t step_round;
    bool has_step_in_limit;
    /* Used during the replay. */
    struct matched_ranges matched; /* Owned. */
    uint64_t command_count;        /* At the last match. */
    bool differs;
};

struct source_check {
    struct archive *archive;
    struct compared_shard *shards; /* Owned; ascending. */
    size_t shard_count;
    struct source_result result;
    char mismatch[400];
};

/* Finds the shard, or adds it. Adding invalidates pointers to other shards. */
static struct compared_shard *shard_of(struct source_check *check, group_id group)
{
    const size_t at = LOWER_BOUND(i, check->shard_count, check->shards[i].group < group);
    if (at == check->shard_count || check->shards[at].group != group) {
        ARRAY_RESIZE(check->shards, check->shard_count + 1);
        ARRAY_INSERT(check->shards, check->shard_count, at,
                     (struct compared_shard){.group = group, .step_round = 1});
    }
    return &check->shards[at];
}

static void add_reference(struct compared_shard *shard, struct reference reference)
{
    ARRAY_APPEND(shard->references, shard->reference_count, reference);
}

/* ---- choosing what to compare ---- */

/* Notes a checksum entry, whose result comes later in the archive. An entry after `until_ms` does
 * not displace one before it. Such entries are seen if the archiver lagged, because reading stops
 * only at a watermark (a mark that the log is complete up to a time). */
static void note_entry(struct source_check *check,
                       const struct archive_entry *archived,
                       uint64_t until_ms)
{
    const struct raft_entry entry = {.kind = (enum raft_entry_kind)archived->kind,
                                     .payload = archived->payload};
    bool begins_round = false;
    if (!replay_checksum_is_step(&entry, &begins_round)) {
        return;
    }
    struct compared_shard *shard = shard_of(check, archived->shard);
    const bool is_in_limit = hlc_to_ms(archived->hlc) <= until_ms;
    if (is_in_limit || !shard->has_step_in_limit) {
        shard->has_step_in_limit = is_in_limit;
        shard->step_index = archived->index;
        shard->step_round += begins_round;
    }
}

/* Records a checksum's result. A round of checksums covers the whole shard, and only the last two
 * rounds are kept: two, because the last may be incomplete. They show any earlier difference that
 * still matters, and the replay then hashes at most twice the data, however long the log is. */
static void note_result(struct source_check *check, const struct archive_item *item)
{
    struct compared_shard *shard = shard_of(check, item->entry.shard);
    if (item->entry.index != shard->step_index) {
        return;
    }
    const size_t count = shard->reference_count;
    if (count > 0 && shard->references[count - 1].round != shard->step_round) {
        size_t first = 0;
        while (shard->references[first].round != shard->references[count - 1].round) {
            first++;
        }
        ARRAY_REMOVE(shard->references, shard->reference_count, 0, first);
    }
    add_reference(shard, (struct reference){.index = shard->step_index,
                                            .hash = item->hash,
                                            .round = shard->step_round});
    shard->step_index = 0;
}

static int choose_checksums(struct source_check *check,
                            const struct archive_plan *plan,
                            uint64_t until_ms,
                            uint64_t *out_watermark_ms)
{
    struct archive_cursor *cursor = archive_cursor_new(check->archive, plan);
    struct archive_item item;
    uint64_t watermark_ms = 0;
    int err = Q_OK;
    while (watermark_ms <= until_ms || watermark_ms - until_ms < RESULT_DELAY_MS) {
        err = archive_cursor_next(cursor, &item);
        if (err != Q_OK || item.kind == ARCHIVE_END) {
            break;
        }
        if (item.kind == ARCHIVE_WATERMARK) {
            watermark_ms = item.time_ms;
        } else if (item.kind == ARCHIVE_CHECKSUM) {
            note_result(check, &item);
        } else if (watermark_ms <= until_ms) {
            note_entry(check, &item.entry, until_ms);
        }
    }
    archive_cursor_free(cursor);
    *out_watermark_ms = watermark_ms;
    return watermark_ms <= until_ms ? err : Q_OK;
}

static void choose_base(struct source_check *check, uint64_t number)
{
    char folder[ARCHIVE_FOLDER_SIZE];
    json_t *manifest = NULL;
    if (archive_load_manifest(check->archive, archive_base_folder(number, folder), &manifest) !=
        Q_OK) {
        return;
    }
    json_t *entries = manifest_entries(manifest);
    for (size_t i = 0; i < json_array_size(entries); i++) {
        json_t *data = json_array_get(entries, i);
        if (cluster_truth(data, "rows")) {
            add_reference(shard_of(check, (group_id)cluster_number(data, "shard")),
                          (struct reference){.index = (raft_index)cluster_number(data, "log_index"),
                                             .base = number,
                                             .data = json_incref(data)});
        }
    }
    json_decref(entries);
    json_decref(manifest);
}

/* ---- comparing ---- */

static void note_mismatch(struct source_check *check,
                          struct compared_shard *shard,
                          const struct replay_stop *stop,
                          const char *other)
{
    char time[ARCHIVE_TIME_SIZE];
    shard->differs = true;
    if (check->result.mismatch_count++ == 0) {
        (void)snprintf(check->mismatch, sizeof check->mismatch,
                       "the replay of shard %u differs from %s at log entry %" PRIu64
                       ", of %s: the archive has entries of another history, or data was damaged "
                       "on a node or in this replay",
                       shard->group, other, stop->machine->meta.applied_index,
                       archive_time_text(machine_ms(stop->machine), time));
    }
}

static void note_match(struct compared_shard *shard,
                       const struct replay_stop *stop,
                       struct bytes from,
                       struct bytes to,
                       uint64_t size)
{
    const struct rows_match match = {.stamp = stop->entry->hlc,
                                     .last_id = stop->machine->meta.layout.last_id,
                                     .command_count = stop->command_count,
                                     .size = size};
    shard->command_count = stop->command_count;
    if (size > 0) {
        matched_ranges_add(&shard->matched, from, to, match);
    }
}

static int compare_checksum(struct source_check *check,
                            struct compared_shard *shard,
                            const struct replay_stop *stop)
{
    struct replay_checksum checksum;
    struct buf end = {0};
    const int err = replay_checksum_step(stop, &checksum, &end);
    if (err == Q_OK && checksum.hash != shard->references[stop->tag].hash) {
        note_mismatch(check, shard, stop, "the cluster's checksum");
    } else if (err == Q_OK) {
        check->result.checksum_count++;
        buf_append_uint(&end, 0, 1); /* The next possible key. */
        note_match(shard, stop, checksum.start, buf_bytes(&end), checksum.size);
    }
    buf_deinit(&end);
    return err;
}

static int compare_base(struct source_check *check,
                        struct compared_shard *shard,
                        const struct replay_stop *stop)
{
    const struct reference *reference = &shard->references[stop->tag];
    char folder[ARCHIVE_FOLDER_SIZE];
    struct object_store *base =
        object_store_at(check->archive->store, archive_base_folder(reference->base, folder));
    enum rows_verdict verdict = ROWS_UNREADABLE;
    uint64_t size = 0;
    const int err = shard_rows_compare(stop->machine, base, reference->data, &verdict, &size);
    object_store_close(base);
    if (err == Q_OK && verdict == ROWS_DIFFER) {
        note_mismatch(check, shard, stop, folder);
    } else if (err == Q_OK && verdict == ROWS_EQUAL) {
        check->result.base_shard_count++;
        const uint8_t spaces[] = {SPACE_META, SPACE_END};
        note_match(shard, stop, bytes_of(&spaces[0], 1), bytes_of(&spaces[1], 1), size);
    }
    return err;
}

/* Returns the bytes that count as verified. A shard without commands since the first base still has
 * the source's own rows. */
static uint64_t compared_size(const struct compared_shard *shard,
                              const struct replay_position *position,
                              struct rows_size rows)
{
    if (shard->differs) {
        return 0;
    }
    return position->command_count == 0 ? rows.size : rows.matched_size;
}

/* ---- the interface ---- */

struct source_check *source_check_new(struct archive *archive)
{
    struct source_check *check = heap_alloc(sizeof *check);
    check->archive = archive;
    return check;
}

int source_check_choose(struct source_check *check,
                        const struct archive_plan *plan,
                        uint64_t until_ms,
                        uint64_t *out_watermark_ms)
{
    const struct archive *archive = check->archive;
    const int err = archive->catalog.format >= 2
                        ? choose_checksums(check, plan, until_ms, out_watermark_ms)
                        : Q_OK;
    for (size_t i = 0; err == Q_OK && i < archive->catalog.base_count; i++) {
        const struct catalog_base *base = &archive->catalog.bases[i];
        if (base->is_full && base->span == plan->span && base->number > plan->base_number &&
            base->time_ms <= until_ms) {
            choose_base(check, base->number);
        }
    }
    return err;
}

void source_check_free(struct source_check *check)
{
    if (check == NULL) {
        return;
    }
    for (size_t i = 0; i < check->shard_count; i++) {
        for (size_t j = 0; j < check->shards[i].reference_count; j++) {
            json_decref(check->shards[i].references[j].data);
        }
        heap_free(check->shards[i].references);
        matched_ranges_deinit(&check->shards[i].matched);
    }
    heap_free(check->shards);
    heap_free(check);
}

int source_check_add_stops(const struct source_check *check, struct replay *replay)
{
    int err = Q_OK;
    for (size_t i = 0; i < check->shard_count; i++) {
        const struct compared_shard *shard = &check->shards[i];
        for (size_t j = 0; err == Q_OK && j < shard->reference_count; j++) {
            err = replay_add_stop(replay, shard->group, shard->references[j].index, j);
        }
    }
    return err;
}

int source_check_stop(void *context, const struct replay_stop *stop)
{
    struct source_check *check = context;
    struct compared_shard *shard = shard_of(check, stop->machine->group);
    return shard->references[stop->tag].data != NULL ? compare_base(check, shard, stop)
                                                     : compare_checksum(check, shard, stop);
}

int source_check_finish(struct source_check *check,
                        struct replay *replay,
                        struct source_result *out_result)
{
    const struct machine *root = replay_root(replay);
    struct source_result result = check->result;
    uint64_t total = 0;
    uint64_t compared = 0;
    for (size_t i = 0; i < root->map->keyspace_count; i++) {
        struct replay_position position;
        for (size_t at = 0;
             replay_next_shard(replay, root->map->keyspaces[i].id, &at, &position);) {
            struct compared_shard *shard = shard_of(check, position.group);
            struct rows_size rows;
            const int err = shard_rows_size(root->engine, position.group, position.command_count,
                                            &shard->matched, &rows);
            if (err != Q_OK) {
                return err;
            }
            total += rows.size;
            compared += compared_size(shard, &position, rows);
            result.later_count += position.command_count - shard->command_count;
        }
    }
    result.share = total > 0 ? (double)compared / (double)total : (double)(result.later_count == 0);
    *out_result = result;
    return Q_OK;
}

const char *source_check_mismatch(const struct source_check *check)
{
    return check->result.mismatch_count > 0 ? check->mismatch : NULL;
}
