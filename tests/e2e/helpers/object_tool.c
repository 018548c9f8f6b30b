/* Runs operations of cli/backup/store for s3_store_test.py, until one fails.
 *
 * usage: object_tool LOCATION [--key FILE | --addressing STYLE | --part-size BYTES | --timeout
 * MS]... OPERATION...
 */
#include "base/check.h"
#include "base/err.h"
#include "cli/backup/store/object_store.h"

#include <inttypes.h>
#include <poll.h>
#include <stdio.h>
#include <unistd.h>

static uint8_t block[100000];

static uint64_t number(const char *text)
{
    int64_t value = 0;
    Q_CHECK(bytes_to_int64(bytes_of_text(text), &value));
    return (uint64_t)value;
}

/* NAME FILE */
static int put(struct object_store *store, char **words)
{
    FILE *file = fopen(words[2], "re");
    Q_CHECK(file != NULL);
    struct object_writer *writer = NULL;
    int err = object_writer_open(
        store, words[1], strcmp(words[0], "create") == 0 ? OBJECT_CREATE : OBJECT_REPLACE, &writer);
    for (size_t size = sizeof block; err == Q_OK && size == sizeof block;) {
        size = fread(block, 1, sizeof block, file);
        err = object_writer_append(writer, bytes_of(block, size));
    }
    err = err == Q_OK ? object_writer_commit(writer) : err;
    object_writer_close(writer);
    (void)fclose(file);
    return err;
}

/* NAME OFFSET SIZE FILE */
static int get(struct object_store *store, char **words)
{
    FILE *file = fopen(words[4], "we");
    Q_CHECK(file != NULL);
    struct object_reader *reader = NULL;
    int err = object_reader_open(store, words[1], number(words[2]), number(words[3]), &reader);
    for (size_t size = sizeof block; err == Q_OK && size == sizeof block;) {
        err = object_reader_read(reader, block, sizeof block, &size);
        Q_CHECK(err != Q_OK || fwrite(block, 1, size, file) == size);
    }
    object_reader_close(reader);
    (void)fclose(file);
    return err;
}

static bool print_entry(void *context, const struct object_entry *entry)
{
    return fprintf(context, "%s\t%" PRIu64 "\n", entry->name, entry->size) > 0;
}

/* PREFIX */
static int list(struct object_store *store, char **words)
{
    const struct object_query query = {words[1], strcmp(words[0], "tree") == 0};
    return object_store_list(store, &query, print_entry, stdout);
}

/* NAME SOURCE_FOLDER SOURCE_NAME */
static int copy(struct object_store *store, char **words)
{
    struct object_store *source = object_store_at(store, words[2]);
    const int err = object_store_copy(store, words[1], source, words[3]);
    object_store_close(source);
    return err;
}

/* NAME */
static int delete_object(struct object_store *store, char **words)
{
    return object_store_delete(store, words[1]);
}

static int lock_or_sweep(struct object_store *store, char **words)
{
    return strcmp(words[0], "lock") == 0 ? object_store_lock(store) : object_store_sweep(store);
}

static int renew_on_demand(struct object_store *store, char **words)
{
    (void)words;
    object_store_renew_on_demand(store);
    return Q_OK;
}

/* FILE */
static int await_file(struct object_store *store, char **words)
{
    (void)store;
    (void)puts("waiting");
    (void)fflush(stdout);
    while (access(words[1], F_OK) != 0) {
        (void)poll(NULL, 0, 20);
    }
    return Q_OK;
}

static const struct operation {
    const char *name;
    int operand_count;
    int (*run)(struct object_store *store, char **words);
} operations[] = {{"create", 2, put},
                  {"replace", 2, put},
                  {"get", 4, get},
                  {"list", 1, list},
                  {"tree", 1, list},
                  {"copy", 3, copy},
                  {"delete", 1, delete_object},
                  {"lock", 0, lock_or_sweep},
                  {"sweep", 0, lock_or_sweep},
                  {"on-demand", 0, renew_on_demand},
                  {"await", 1, await_file}};

static const struct operation *find_operation(const char *name)
{
    size_t i = 0;
    while (strcmp(operations[i].name, name) != 0) {
        i++;
        Q_CHECK(i < sizeof operations / sizeof operations[0]);
    }
    return &operations[i];
}

int main(int argc, char **argv)
{
    Q_CHECK(argc > 2);
    struct object_store_options options = {0};
    int at = 2;
    for (; at + 1 < argc && argv[at][0] == '-'; at += 2) {
        if (strcmp(argv[at], "--key") == 0) {
            options.key_file = argv[at + 1];
        } else if (strcmp(argv[at], "--addressing") == 0) {
            options.s3_addressing = argv[at + 1];
        } else if (strcmp(argv[at], "--part-size") == 0) {
            options.s3_part_size = number(argv[at + 1]);
        } else {
            options.s3_timeout_ms = number(argv[at + 1]);
        }
    }
    char error[OBJECT_ERROR_SIZE];
    struct object_store *store = object_store_open(argv[1], &options, error, sizeof error);
    int err = store != NULL ? Q_OK : Q_EINVAL;
    while (err == Q_OK && at < argc) {
        const struct operation *operation = find_operation(argv[at]);
        Q_CHECK(at + operation->operand_count < argc);
        err = operation->run(store, argv + at);
        at += 1 + operation->operand_count;
    }
    if (err != Q_OK) {
        (void)fprintf(stderr, "%s\n", store != NULL ? object_store_error(store) : error);
    }
    object_store_close(store);
    return err == Q_OK ? 0 : 3;
}
