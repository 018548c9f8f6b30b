#include "cli/backup/backup_old.h"

#include "base/err.h"
#include "base/os/heap.h"

#include <fcntl.h>
#include <string.h>
#include <unistd.h>

#define STEP_SIZE ((size_t)1024 * 1024)

bool backup_old_open(struct backup_old *old, const char *directory, char *error, size_t error_size)
{
    uint64_t id = 0;
    *old = (struct backup_old){.fd = -1};
    old->manifest = manifest_load(directory, &old->directory_fd, &id, error, error_size);
    if (old->manifest != NULL) {
        old->slots = heap_alloc(SHARD_SLOTS_MAX * sizeof *old->slots);
    }
    return old->manifest != NULL;
}

static void close_file(struct backup_old *old)
{
    if (old->fd >= 0) {
        (void)close(old->fd);
        old->fd = -1;
    }
}

void backup_old_close(struct backup_old *old)
{
    if (old->manifest != NULL) {
        close_file(old);
        (void)close(old->directory_fd);
        heap_free(old->slots);
        json_decref(old->manifest);
    }
    *old = (struct backup_old){0};
}

/* Takes note of where the slots of a file are; one that cannot be read has none. */
static void take_file(struct backup_old *old, uint32_t number)
{
    int fd = -1;
    struct shard_table table = {0};
    uint64_t offset = 0;
    if (!shard_file_open(old->directory_fd, number, &fd, &table, &offset)) {
        return;
    }
    for (size_t i = 0; i < table.count; i++) {
        const struct shard_slot *slot = &table.slots[i];
        old->slots[slot->slot] = (struct old_slot){
            .sums = *slot, .file = number, .format = table.format, .offset = offset};
        offset += slot->size;
    }
    shard_table_deinit(&table);
    (void)close(fd);
}

void backup_old_turn_to(struct backup_old *old, const json_t *keyspace, int64_t index)
{
    const char *name = json_string_value(json_object_get(keyspace, "name"));
    const char *placement = json_string_value(json_object_get(keyspace, "placement"));
    const bool is_of_slots = strcmp(placement, "slots") == 0;
    const int64_t wanted = is_of_slots ? -1 : index;
    if (old->manifest == NULL || (strcmp(old->keyspace, name) == 0 && old->index == wanted)) {
        return;
    }
    (void)snprintf(old->keyspace, sizeof old->keyspace, "%s", name);
    old->index = wanted;
    memset(old->slots, 0, SHARD_SLOTS_MAX * sizeof *old->slots);
    const json_t *keyspaces = json_object_get(old->manifest, "keyspaces");
    for (size_t i = 0; i < json_array_size(keyspaces); i++) {
        const json_t *each = json_array_get(keyspaces, i);
        const json_t *data = json_object_get(each, "data");
        const bool is_same =
            strcmp(json_string_value(json_object_get(each, "name")), name) == 0 &&
            strcmp(json_string_value(json_object_get(each, "placement")), placement) == 0;
        for (size_t j = 0; j < json_array_size(data) && is_same; j++) {
            struct shard_file file;
            const json_t *shard = json_array_get(data, j);
            manifest_file(shard, &file);
            if (wanted < 0 || json_integer_value(json_object_get(shard, "index")) == wanted) {
                take_file(old, file.number);
            }
        }
    }
}

const struct old_slot *backup_old_find(const struct backup_old *old, const struct shard_slot *slot)
{
    const struct old_slot *found = old->manifest != NULL ? &old->slots[slot->slot] : NULL;
    const bool is_same = found != NULL && found->sums.keys == slot->keys &&
                         found->sums.size == slot->size && found->sums.digest == slot->digest;
    return is_same ? found : NULL;
}

int backup_old_copy(struct backup_old *old,
                    const struct old_slot *slot,
                    struct shard_writer *writer)
{
    if (old->fd < 0 || old->file != slot->file) {
        char name[SHARD_FILE_NAME_SIZE];
        close_file(old);
        shard_file_name(slot->file, name);
        old->fd = openat(old->directory_fd, name, O_RDONLY | O_CLOEXEC);
        old->file = slot->file;
    }
    struct buf bytes = {0};
    int result = old->fd >= 0 ? Q_OK : Q_EIO;
    uint64_t done = 0;
    while (result == Q_OK && done < slot->sums.size) {
        const uint64_t left = slot->sums.size - done;
        const size_t step = left < STEP_SIZE ? (size_t)left : STEP_SIZE;
        buf_clear(&bytes);
        const ssize_t count =
            pread(old->fd, buf_reserve(&bytes, step), step, (off_t)(slot->offset + done));
        if (count <= 0) {
            result = count == 0 ? Q_ECORRUPT : Q_EIO;
            break;
        }
        buf_added(&bytes, (size_t)count);
        done += (uint64_t)count;
        result = shard_writer_add(writer, buf_bytes(&bytes));
    }
    buf_deinit(&bytes);
    return result;
}

bool backup_old_find_file(const struct backup_old *old,
                          const struct shard_table *table,
                          struct shard_file *out_file,
                          unsigned *out_format)
{
    const struct old_slot *first = table->count > 0 ? backup_old_find(old, &table->slots[0]) : NULL;
    for (size_t i = 0; i < table->count && first != NULL; i++) {
        const struct old_slot *found = backup_old_find(old, &table->slots[i]);
        if (found == NULL || found->file != first->file) {
            return false;
        }
    }
    const json_t *keyspaces = json_object_get(old->manifest, "keyspaces");
    for (size_t i = 0; i < json_array_size(keyspaces) && first != NULL; i++) {
        const json_t *data = json_object_get(json_array_get(keyspaces, i), "data");
        for (size_t j = 0; j < json_array_size(data); j++) {
            char error[400];
            manifest_file(json_array_get(data, j), out_file);
            if (out_file->number == first->file) {
                *out_format = first->format;
                /* It may have slots that are empty by now. */
                return out_file->keys == table->keys && out_file->digest == table->digest &&
                       shard_file_read(old->directory_fd, out_file, NULL, NULL, error,
                                       sizeof error) == Q_OK;
            }
        }
    }
    return false;
}
