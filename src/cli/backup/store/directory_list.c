/* Lists a directory tree for the object store, in bounded memory and in the order that S3 uses:
 * sorted by full name. */
#include "base/err.h"
#include "base/os/heap.h"
#include "cli/backup/store/directory.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>

/* A folder on the path that is being walked, and a page of its entries. */
struct level {
    struct level *parent;
    char folder[OBJECT_NAME_SIZE]; /* Empty, or it ends with a slash. */
    char last[OBJECT_NAME_SIZE];   /* The entry that was taken last. */
    char **names;                  /* Owned; full names. */
    size_t count;
    size_t next;
    bool has_more; /* More pages follow this one. */
};

struct walk {
    struct object_store *store;
    const struct object_query *query;
    size_t page_size;
    struct level *level; /* The deepest folder being walked. */
};

static bool is_folder_name(const char *name)
{
    return object_base_name(name)[0] == '\0';
}

static void keep_first(struct level *level, size_t count)
{
    while (level->count > count) {
        heap_free(level->names[--level->count]);
    }
}

static void enter_directory(struct walk *walk, const char *prefix)
{
    struct level *level = heap_alloc(sizeof *level);
    memcpy(level->folder, prefix, (size_t)(object_base_name(prefix) - prefix));
    level->names = heap_alloc_raw(2 * walk->page_size * sizeof *level->names);
    level->has_more = true;
    level->parent = walk->level;
    walk->level = level;
}

static void leave(struct walk *walk)
{
    struct level *level = walk->level;
    walk->level = level->parent;
    keep_first(level, 0);
    heap_free(level->names);
    heap_free(level);
}

static int compare_names(const void *a, const void *b)
{
    return strcmp(*(char *const *)a, *(char *const *)b);
}

static void keep_lowest(struct level *level, size_t count)
{
    qsort(level->names, level->count, sizeof *level->names, compare_names);
    level->has_more |= level->count > count;
    keep_first(level, count);
}

static bool belongs_in_page(const struct walk *walk, const char *name)
{
    const struct object_query *query = walk->query;
    const struct level *level = walk->level;
    return object_has_prefix(name, query->prefix) && strcmp(name, level->last) > 0 &&
           (!level->has_more || strcmp(name, level->names[walk->page_size - 1]) < 0);
}

static void add_entry(struct walk *walk, int folder_fd, const struct dirent *entry)
{
    struct level *level = walk->level;
    struct stat status;
    const bool is_folder = entry->d_type == DT_DIR ||
                           (entry->d_type == DT_UNKNOWN &&
                            fstatat(folder_fd, entry->d_name, &status, AT_SYMLINK_NOFOLLOW) == 0 &&
                            S_ISDIR(status.st_mode));
    char name[OBJECT_NAME_SIZE];
    const size_t size = (size_t)snprintf(name, sizeof name, "%s%s%s", level->folder, entry->d_name,
                                         is_folder ? "/" : "");
    /* The store may be the root of a file system. */
    if (size >= sizeof name || entry->d_name[0] == '.' || strcmp(name, "lost+found/") == 0 ||
        !belongs_in_page(walk, name)) {
        return;
    }
    level->names[level->count++] = memcpy(heap_alloc_raw(size + 1), name, size + 1);
    if (level->count == 2 * walk->page_size) {
        keep_lowest(level, walk->page_size);
    }
}

static int read_page(struct walk *walk)
{
    struct level *level = walk->level;
    keep_first(level, 0);
    level->next = 0;
    level->has_more = false;
    char path[DIRECTORY_PATH_SIZE];
    directory_path(walk->store, level->folder, path);
    DIR *folder = opendir(path);
    if (folder == NULL) {
        const bool is_absent = errno == ENOENT || (errno == ENOTDIR && level->folder[0] != '\0');
        return is_absent ? Q_OK : directory_fail(walk->store, level->folder, "listed");
    }
    errno = 0;
    for (const struct dirent *entry = readdir(folder); entry != NULL; entry = readdir(folder)) {
        add_entry(walk, dirfd(folder), entry);
        errno = 0;
    }
    const int err = errno == 0 ? Q_OK : directory_fail(walk->store, level->folder, "listed");
    (void)closedir(folder);
    keep_lowest(level, walk->page_size);
    return err;
}

/* Sets entry->size. Returns Q_ENOTFOUND if the entry is not a regular file, or has been deleted
 * meanwhile. */
static int find_size(struct object_store *store, struct object_entry *entry)
{
    char path[DIRECTORY_PATH_SIZE];
    struct stat status;
    directory_path(store, entry->name, path);
    if (stat(path, &status) != 0) {
        return errno == ENOENT ? Q_ENOTFOUND : directory_fail(store, entry->name, "listed");
    }
    entry->size = (uint64_t)status.st_size;
    return S_ISREG(status.st_mode) ? Q_OK : Q_ENOTFOUND;
}

/* Advances the walk by one step. Returns Q_OK with an entry, or Q_ENOTFOUND if this step yields
 * none. */
static int next_entry(struct walk *walk, struct object_entry *out_entry)
{
    struct level *level = walk->level;
    if (level->next == level->count && level->has_more) {
        const int err = read_page(walk);
        if (err != Q_OK) {
            return err;
        }
    }
    if (level->next == level->count) {
        leave(walk);
        return Q_ENOTFOUND;
    }
    const char *name = level->names[level->next++];
    memcpy(level->last, name, strlen(name) + 1);
    if (is_folder_name(name) && walk->query->is_recursive) {
        enter_directory(walk, name);
        return Q_ENOTFOUND;
    }
    *out_entry = (struct object_entry){.name = name, .is_folder = is_folder_name(name)};
    return out_entry->is_folder ? Q_OK : find_size(walk->store, out_entry);
}

int directory_list(struct object_store *store,
                   const struct object_query *query,
                   size_t page_size,
                   object_visit_fn visit,
                   void *context)
{
    struct walk walk = {.store = store, .query = query, .page_size = page_size};
    enter_directory(&walk, query->prefix);
    int err = Q_OK;
    for (bool goes_on = true; goes_on && walk.level != NULL;) {
        struct object_entry entry;
        err = next_entry(&walk, &entry);
        goes_on = err == Q_ENOTFOUND || (err == Q_OK && visit(context, &entry));
    }
    while (walk.level != NULL) {
        leave(&walk);
    }
    return err == Q_ENOTFOUND ? Q_OK : err;
}
