#include "node/control/map/handover_file.h"

#include "base/err.h"
#include "base/hash.h"
#include "base/min_max.h"
#include "base/os/log.h"
#include "db/machine/versions.h"
#include "node/context/context.h"
#include "node/leaderless/repair/state_page.h"
#include "node/leaderless/shards.h"

#include <inttypes.h>
#include <stdio.h>

#define PATH_NEW        "writes.new"
#define FRAME_HEAD_SIZE 12
/* A CRDT value can exceed a message, so it is saved in parts of about this size. */
#define PART_SIZE ((size_t)4 << 20)

/* A file that is being written. After an error, nothing more is. */
struct output {
    struct files *files;
    struct file *file;
    uint64_t offset;
    struct state_page frame; /* Its `records` begin with the head of a batch. */
    int err;
};

static void write_frame(struct output *out)
{
    const struct bytes body = buf_bytes(&out->frame.records);
    uint8_t head[FRAME_HEAD_SIZE];
    struct writer w = writer_of(head, sizeof head);
    write_u32(&w, (uint32_t)body.size);
    write_u64(&w, hash_bytes_seeded(body, out->offset));
    const struct bytes parts[] = {bytes_of(head, sizeof head), body};
    for (size_t i = 0; i < 2 && out->err == Q_OK; i++) {
        out->err = out->files->write(out->files->context, out->file, out->offset, parts[i]);
        out->offset += parts[i].size;
    }
}

static void end_batch(struct output *out)
{
    if (buf_size(&out->frame.records) > HANDOVER_BATCH_HEAD_SIZE) {
        write_frame(out);
        buf_chop_to(&out->frame.records, HANDOVER_BATCH_HEAD_SIZE);
    }
}

static void add_record(struct output *out, const struct leaderless_record *record)
{
    if (!state_page_add(&out->frame, record)) {
        end_batch(out);
    }
}

/* A stored_visit_fn. */
static bool add_version(void *context, const struct leaderless_record *record)
{
    struct output *out = context;
    struct crdt crdt;
    if (!record->is_merged || record->value.size <= PART_SIZE || !crdt_read(record->value, &crdt)) {
        add_record(out, record);
        return out->err == Q_OK;
    }
    struct buf value = {0};
    struct leaderless_record part = *record;
    struct crdt_entry entry;
    for (struct reader r = reader_of(crdt.bytes); reader_left(&r) > 0;) {
        const uint8_t *start = r.at;
        while ((size_t)(r.at - start) < PART_SIZE && crdt_next(&r, &entry)) {
        }
        buf_clear(&value);
        buf_append(&value, leaderless_record_head(record));
        buf_append(&value, bytes_of(start, (size_t)(r.at - start)));
        part.value = buf_bytes(&value);
        add_record(out, &part);
    }
    buf_deinit(&value);
    return out->err == Q_OK;
}

static void add_replica(struct output *out,
                        const struct cluster_map *map,
                        const struct leaderless_replica *replica)
{
    const struct cluster_keyspace *keyspace =
        cluster_map_keyspace(map, cluster_map_shard(map, replica->group)->keyspace);
    if (keyspace->succeeds != KEYSPACE_NONE) {
        keyspace = cluster_map_keyspace(map, keyspace->succeeds);
    }
    buf_clear(&out->frame.records);
    buf_append_uint(&out->frame.records, keyspace->id, 4);
    buf_append_uint(&out->frame.records, keyspace->created, 8);
    uint64_t place = 0;
    const int err =
        stored_walk(replica->ctx->engine, replica->group, &place, SIZE_MAX, add_version, out);
    out->err = out->err == Q_OK ? err : out->err;
    for (raft_index i = replica->first; i <= replica->last; i++) {
        const struct leaderless_entry *entry = &replica->entries[i & (replica->capacity - 1)];
        const bool is_applied =
            i <= replica->machine.meta.applied_index && entry->kind != LEADERLESS_ENTRY_DELAYED;
        struct leaderless_record record;
        if (!is_applied && entry->kind != LEADERLESS_ENTRY_JUMP &&
            leaderless_record_decode(payload_bytes(entry->payload), &record) == Q_OK &&
            !leaderless_record_is_covered(&record, leaderless_replica_vector(replica))) {
            (void)add_version(out, &record); /* The error stays in `out`. */
        }
    }
    end_batch(out);
}

static void note_name(void *context, const char *name)
{
    struct handover_files *found = context;
    if (!bytes_starts_with(bytes_of_text(name), HANDOVER_PREFIX)) {
        return;
    }
    const char *digits = name + strlen(HANDOVER_PREFIX);
    const char *suffix = digits + strcspn(digits, ".");
    int64_t time = 0;
    if (!bytes_to_int64(bytes_of(digits, (size_t)(suffix - digits)), &time) || time <= 0 ||
        time == INT64_MAX) {
        return;
    }
    const bool is_forced = strcmp(suffix, HANDOVER_FORCED) == 0;
    found->newest = time > found->newest ? time : found->newest;
    found->aside_count += suffix[0] == '\0';
    if ((is_forced || strcmp(suffix, HANDOVER_PENDING) == 0) &&
        (found->sendable_count++ == 0 || time < found->first)) {
        found->first = time;
        found->is_forced = is_forced;
    }
}

int handover_file_list(struct files *files, struct handover_files *out_found)
{
    *out_found = (struct handover_files){0};
    return files->list(files->context, "", note_name, out_found);
}

void handover_file_name(int64_t time, const char *suffix, char out[HANDOVER_NAME_SIZE])
{
    (void)snprintf(out, HANDOVER_NAME_SIZE, HANDOVER_PREFIX "%" PRId64 "%s", time, suffix);
}

int handover_file_store(struct node_context *ctx,
                        const struct handover_head *head,
                        bool is_awaited,
                        const struct cluster_map *map,
                        struct leaderless_replica *const *replicas,
                        size_t count)
{
    struct files *files = ctx->files;
    struct output out = {.files = files};
    struct handover_files found;
    (void)files->remove(files->context, PATH_NEW); /* It exists only after a crash. */
    int err = handover_file_list(files, &found);
    err = err == Q_OK ? files->open(files->context, PATH_NEW, true, &out.file) : err;
    if (err != Q_OK) {
        return err;
    }
    handover_head_write(&out.frame.records, head);
    write_frame(&out);
    for (size_t i = 0; i < count; i++) {
        add_replica(&out, map, replicas[i]);
    }
    buf_deinit(&out.frame.records);
    err = out.err == Q_OK ? files->sync(files->context, out.file) : out.err;
    files->close(files->context, out.file);
    char name[HANDOVER_NAME_SIZE];
    const uint64_t now_s = ctx->env->wall_ms(ctx->env->context) / 1000;
    handover_file_name((int64_t)max_u64(now_s, (uint64_t)found.newest + 1),
                       is_awaited ? HANDOVER_PENDING : "", name);
    err = err == Q_OK ? files->rename(files->context, PATH_NEW, name) : err;
    if (err != Q_OK) {
        (void)files->remove(files->context, PATH_NEW); /* Otherwise the next attempt does it. */
        return err;
    }
    log_event(LOG_WARN, "writes_saved", "file=%s bytes=%" PRIu64, name, out.offset);
    return files->sync_directory(files->context, "");
}

static int read_frame(struct files *files, struct file *file, uint64_t *offset, struct buf *frame)
{
    uint8_t head[FRAME_HEAD_SIZE];
    size_t got = 0;
    int err = files->read(files->context, file, *offset, head, sizeof head, &got);
    if (err != Q_OK || got == 0) {
        return err;
    }
    struct reader r = reader_of(bytes_of(head, got));
    const size_t size = read_u32(&r);
    const uint64_t hash = read_u64(&r);
    if (r.failed || size == 0 || size > FRAME_SIZE_MAX) {
        return Q_ECORRUPT;
    }
    uint8_t *body = buf_reserve(frame, size);
    err = files->read(files->context, file, *offset + sizeof head, body, size, &got);
    if (err != Q_OK || got != size || hash != hash_bytes_seeded(bytes_of(body, size), *offset)) {
        return err != Q_OK ? err : Q_ECORRUPT;
    }
    buf_added(frame, size);
    *offset += sizeof head + size;
    return Q_OK;
}

int handover_file_read(struct files *files, const char *name, uint64_t *offset, struct buf *frame)
{
    struct file *file = NULL;
    buf_clear(frame);
    int err = files->open(files->context, name, false, &file);
    if (err == Q_OK) {
        err = read_frame(files, file, offset, frame);
        files->close(files->context, file);
    }
    return err;
}
