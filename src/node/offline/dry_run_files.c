#include "node/offline/dry_run_files.h"

#include "base/err.h"

static struct files *below(void *context)
{
    return ((struct dry_run_files *)context)->below;
}

/* Creating a file yields a NULL handle, which behaves as an empty file. */
static int frozen_open(void *context, const char *path, bool create, struct file **out_file)
{
    if (create) {
        *out_file = NULL;
        return Q_OK;
    }
    return below(context)->open(below(context)->context, path, false, out_file);
}

static void frozen_close(void *context, struct file *file)
{
    if (file != NULL) {
        below(context)->close(below(context)->context, file);
    }
}

static int frozen_size(void *context, struct file *file, uint64_t *out_size)
{
    if (file == NULL) {
        *out_size = 0;
        return Q_OK;
    }
    return below(context)->size(below(context)->context, file, out_size);
}

static int frozen_read(
    void *context, struct file *file, uint64_t offset, void *out, size_t size, size_t *out_read)
{
    if (file == NULL) {
        *out_read = 0;
        return Q_OK;
    }
    return below(context)->read(below(context)->context, file, offset, out, size, out_read);
}

static int frozen_write(void *context, struct file *file, uint64_t offset, struct bytes bytes)
{
    (void)context;
    (void)file;
    (void)offset;
    (void)bytes;
    return Q_OK;
}

static int frozen_sync(void *context, struct file *file)
{
    (void)context;
    (void)file;
    return Q_OK;
}

static int frozen_truncate(void *context, struct file *file, uint64_t size)
{
    (void)context;
    (void)file;
    (void)size;
    return Q_OK;
}

static int frozen_rename(void *context, const char *from, const char *to)
{
    (void)context;
    (void)from;
    (void)to;
    return Q_OK;
}

static int frozen_path(void *context, const char *path)
{
    (void)context;
    (void)path;
    return Q_OK;
}

static int frozen_list(void *context,
                       const char *directory,
                       void (*visit)(void *, const char *name),
                       void *visit_context)
{
    return below(context)->list(below(context)->context, directory, visit, visit_context);
}

void dry_run_files_init(struct dry_run_files *frozen, struct files *below_it)
{
    *frozen = (struct dry_run_files){.files = {.context = frozen,
                                               .open = frozen_open,
                                               .close = frozen_close,
                                               .size = frozen_size,
                                               .read = frozen_read,
                                               .write = frozen_write,
                                               .sync = frozen_sync,
                                               .truncate = frozen_truncate,
                                               .rename = frozen_rename,
                                               .remove = frozen_path,
                                               .make_directory = frozen_path,
                                               .sync_directory = frozen_path,
                                               .list = frozen_list},
                                     .below = below_it};
}
