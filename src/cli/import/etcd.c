#include "cli/import/etcd.h"

#include "base/err.h"
#include "base/os/heap.h"
#include "cli/import/etcd_dump.h"
#include "cli/text/plural.h"
#include "cli/text/text_file.h"

#include <errno.h>
#include <stdio.h>
#include <unistd.h>

#define PAGE_COUNT 1000
#define PAGE_SIZE  ((size_t)1024 * 1024)
/* A snapshot of etcd is a bbolt database, which has this magic number after a page header. */
#define SNAPSHOT_MAGIC    "\xed\xda\x0c\xed"
#define SNAPSHOT_MAGIC_AT 16

struct page_key {
    size_t at; /* The offset in `bytes` of the key, which the value follows. */
    size_t key_size;
    size_t value_size;
};

struct etcd {
    struct import_source source; /* Must be first, so that the two can be cast to each other. */
    FILE *in;                    /* Owned; can be rewound. */
    off_t size;
    enum etcd_leased leased;
    const struct import_sink *sink;
    /* The page that is being read. */
    struct buf bytes;
    struct page_key keys[PAGE_COUNT];
    struct import_key choices[PAGE_COUNT];
    size_t count;
};

/* Passes the buffered keys to the sink. */
static int flush_page(struct etcd *etcd)
{
    const struct import_sink *sink = etcd->sink;
    const uint8_t *bytes = buf_bytes(&etcd->bytes).data;
    for (size_t i = 0; i < etcd->count; i++) {
        const struct page_key *key = &etcd->keys[i];
        etcd->choices[i] =
            (struct import_key){.key = bytes_of(bytes + key->at, key->key_size), .is_wanted = true};
    }
    int result =
        sink->choose != NULL ? sink->choose(sink->context, etcd->choices, etcd->count) : Q_OK;
    for (size_t i = 0; i < etcd->count && result == Q_OK; i++) {
        const struct page_key *key = &etcd->keys[i];
        const struct record record = {
            .kind = RECORD_STRING,
            .key = etcd->choices[i].key,
            .value = bytes_of(bytes + key->at + key->key_size, key->value_size),
            .is_last = true};
        if (etcd->choices[i].is_wanted) {
            result = sink->take(sink->context, &record);
            etcd->source.keys++;
            etcd->source.bytes += key->key_size + key->value_size;
        }
    }
    buf_clear(&etcd->bytes);
    etcd->count = 0;
    etcd->source.part = (double)ftello(etcd->in) / (double)etcd->size;
    return result == Q_OK ? import_source_end_page(&etcd->source, sink) : result;
}

static int visit(void *context, struct bytes key, struct bytes value)
{
    struct etcd *etcd = context;
    etcd->keys[etcd->count++] = (struct page_key){
        .at = buf_size(&etcd->bytes), .key_size = key.size, .value_size = value.size};
    buf_append(&etcd->bytes, key);
    buf_append(&etcd->bytes, value);
    const bool is_full = etcd->count == PAGE_COUNT || buf_size(&etcd->bytes) >= PAGE_SIZE;
    return is_full ? flush_page(etcd) : Q_OK;
}

static int read_all(struct import_source *source, const struct import_sink *sink)
{
    struct etcd *etcd = (struct etcd *)source;
    struct etcd_dump dump = {
        .visit = visit, .context = etcd, .skips_leased = etcd->leased == ETCD_LEASED_SKIP};
    import_source_begin(source);
    etcd->sink = sink;
    etcd->count = 0;
    buf_clear(&etcd->bytes);
    rewind(etcd->in);
    const int result = etcd_dump_read(&dump, etcd->in, source->error, IMPORT_ERROR_SIZE);
    return result == Q_OK ? flush_page(etcd) : result;
}

static void close_source(struct import_source *source)
{
    struct etcd *etcd = (struct etcd *)source;
    if (etcd->in != NULL) {
        (void)fclose(etcd->in);
    }
    buf_deinit(&etcd->bytes);
    heap_free(etcd);
}

/* ---- opening ---- */

/* Copies the input to a temporary file in UTF-8, which can be read again. Returns NULL on failure,
 * with `error` set. */
static FILE *keep(FILE *in, char error[IMPORT_ERROR_SIZE])
{
    struct text_reader reader = {.file = in};
    FILE *copy = tmpfile();
    int byte = copy != NULL ? text_reader_byte(&reader) : EOF;
    while (byte != EOF && putc_unlocked(byte, copy) != EOF) {
        byte = text_reader_byte(&reader);
    }
    if (reader.problem != NULL) {
        (void)snprintf(error, IMPORT_ERROR_SIZE, "the input cannot be read: %s", reader.problem);
    } else if (copy == NULL || byte != EOF || fseeko(copy, 0, SEEK_SET) != 0) {
        (void)snprintf(error, IMPORT_ERROR_SIZE,
                       "the input cannot be copied to a temporary file (%s): name a regular file "
                       "in UTF-8",
                       strerror(errno));
    } else {
        return copy;
    }
    if (copy != NULL) {
        (void)fclose(copy);
    }
    return NULL;
}

static int count_only(void *context, struct bytes key, struct bytes value)
{
    (void)context;
    (void)key;
    (void)value;
    return Q_OK;
}

/* Checks that the dump is complete and can be imported, and sets the source's note about leases. */
static bool validate_dump(struct etcd *etcd,
                          bool allows_empty_values,
                          char error[IMPORT_ERROR_SIZE])
{
    struct etcd_dump dump = {.visit = count_only};
    char reason[IMPORT_ERROR_SIZE - 200];
    if (etcd_dump_read(&dump, etcd->in, reason, sizeof reason) != Q_OK) {
        (void)snprintf(error, IMPORT_ERROR_SIZE, "%.100s: %s", etcd->source.name, reason);
        return false;
    }
    etcd->size = ftello(etcd->in);
    if (dump.has_more) {
        (void)snprintf(error, IMPORT_ERROR_SIZE,
                       "%.100s is incomplete: etcd had more keys than these %llu, and nothing was "
                       "done. Make it without --limit and --count-only, or with all its pages",
                       etcd->source.name, (unsigned long long)dump.keys);
        return false;
    }
    if (dump.keys > 1 && dump.values == 0 && !allows_empty_values) {
        (void)snprintf(error, IMPORT_ERROR_SIZE,
                       "%.100s has keys and no values: make it without --keys-only, or pass "
                       "--allow-empty-values if all values are really empty",
                       etcd->source.name);
        return false;
    }
    if (dump.leased > 0 && etcd->leased == ETCD_LEASED_REFUSE) {
        (void)snprintf(error, IMPORT_ERROR_SIZE,
                       "%.100s has %llu %s with a lease, which would never expire here, so a lock "
                       "would stay held. Nothing was done: `--leased skip` leaves such keys out, "
                       "and `--leased persist` makes them permanent",
                       etcd->source.name, (unsigned long long)dump.leased,
                       plural(dump.leased, "key", "keys"));
        return false;
    }
    if (dump.leased > 0) {
        (void)snprintf(etcd->source.note, sizeof etcd->source.note,
                       "%llu %s a lease in etcd, and %s", (unsigned long long)dump.leased,
                       plural(dump.leased, "key had", "keys had"),
                       etcd->leased == ETCD_LEASED_SKIP
                           ? plural(dump.leased, "is left out", "are left out")
                           : plural(dump.leased, "does not expire here", "do not expire here"));
    }
    return true;
}

/* The dump is read several times, so a pipe is copied, and so is UTF-16. Returns NULL on failure,
 * with `error` set. */
static FILE *open_dump(const char *path, char error[IMPORT_ERROR_SIZE])
{
    if (strcmp(path, "-") == 0) {
        return keep(stdin, error);
    }
    FILE *in = fopen(path, "re");
    if (in == NULL) {
        (void)snprintf(error, IMPORT_ERROR_SIZE, "%.300s cannot be read: %s", path,
                       strerror(errno));
        return NULL;
    }
    uint8_t start[SNAPSHOT_MAGIC_AT + sizeof SNAPSHOT_MAGIC - 1] = {0};
    const ssize_t size = pread(fileno(in), start, sizeof start, 0); /* Fails on a pipe. */
    if (memcmp(start + SNAPSHOT_MAGIC_AT, SNAPSHOT_MAGIC, sizeof SNAPSHOT_MAGIC - 1) == 0) {
        (void)snprintf(error, IMPORT_ERROR_SIZE,
                       "%.100s is a snapshot: restore it into an etcd, and import what `etcdctl "
                       "get \"\" --prefix -w json` prints",
                       path);
        (void)fclose(in);
        return NULL;
    }
    if (size >= 0 && text_encoding_of(bytes_of(start, (size_t)size)) == TEXT_BYTES) {
        return in;
    }
    FILE *copy = keep(in, error);
    (void)fclose(in);
    return copy;
}

struct import_source *import_etcd_open(const char *path,
                                       bool allows_empty_values,
                                       enum etcd_leased leased,
                                       char error[IMPORT_ERROR_SIZE])
{
    struct etcd *etcd = heap_alloc(sizeof *etcd);
    const bool is_stdin = strcmp(path, "-") == 0;
    etcd->leased = leased;
    etcd->source.read = read_all;
    etcd->source.close = close_source;
    (void)snprintf(etcd->source.name, IMPORT_NAME_SIZE, "%.300s", is_stdin ? "etcd" : path);
    etcd->in = open_dump(path, error);
    if (etcd->in == NULL || !validate_dump(etcd, allows_empty_values, error)) {
        close_source(&etcd->source);
        return NULL;
    }
    return &etcd->source;
}
