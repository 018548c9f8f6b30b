/* `quorate export rdb`: writes the exported keyspaces to an RDB file, or to standard output. */
#include "base/err.h"
#include "cli/export/export.h"
#include "cli/export/guard.h"
#include "wire/rdb/file.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <limits.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

struct output {
    const struct cluster_client *client;
    const char *path;
    FILE *file;
    int failure; /* The first errno; 0 = none. */
    struct rdb_writer writer;
};

static void write_output(void *context, struct bytes bytes)
{
    struct output *output = context;
    if (output->failure == 0 && bytes.size > 0 &&
        fwrite_unlocked(bytes.data, 1, bytes.size, output->file) != bytes.size) {
        output->failure = errno;
    }
}

/* Returns Q_OK, or prints the write error and returns Q_EIO. */
static int check_output(void *context)
{
    const struct output *output = context;
    if (output->failure != 0) {
        cluster_error(output->client, "writing %s failed: %s", output->path,
                      strerror(output->failure));
    }
    return output->failure == 0 ? Q_OK : Q_EIO;
}

static int select_database(void *context, const struct export_job *job)
{
    struct rdb_writer *writer = &((struct output *)context)->writer;
    rdb_write_uint(writer, RDB_OPCODE_DATABASE, 1);
    rdb_write_length(writer, job->database);
    rdb_write_uint(writer, RDB_OPCODE_SIZES, 1);
    rdb_write_length(writer, job->keys);
    rdb_write_length(writer, 0); /* Keys that expire. Both sizes are only hints. */
    return Q_OK;
}

static void begin_key(void *context, enum rdb_type type, struct bytes key, uint64_t expires_ms)
{
    struct rdb_writer *writer = &((struct output *)context)->writer;
    if (expires_ms != 0) {
        rdb_write_uint(writer, RDB_OPCODE_EXPIRY_MS, 1);
        rdb_write_uint(writer, expires_ms, 8);
    }
    rdb_write_uint(writer, type, 1);
    rdb_write_string(writer, key);
}

static void write_aux(struct rdb_writer *writer, const char *name, struct bytes value)
{
    rdb_write_uint(writer, RDB_OPCODE_AUX, 1);
    rdb_write_string(writer, bytes_of_text(name));
    rdb_write_string(writer, value);
}

static bool write_all(struct exporting *exporting,
                      const struct export_server *server,
                      struct output *output)
{
    struct rdb_writer *writer = &output->writer;
    *writer = (struct rdb_writer){.write = write_output,
                                  .context = output,
                                  .version = server->version,
                                  .has_short_backlen = server->has_short_backlen};
    uint8_t seconds[20];
    const int64_t cut_ms = cluster_number(exporting->manifest, "cut_ms");
    rdb_begin_file(writer);
    write_aux(writer, "quorate-ver", bytes_of_text(QUORATE_VERSION));
    write_aux(writer, "ctime", bytes_of(seconds, bytes_from_int64(cut_ms / 1000, seconds)));
    for (struct reader r = reader_of(buf_bytes(&exporting->functions)); reader_left(&r) > 0;) {
        rdb_write_uint(writer, RDB_OPCODE_FUNCTION, 1);
        rdb_write_string(writer, read_sized(&r));
    }
    const struct value_sink sink = {writer, begin_key, check_output, output, NULL};
    if (!export_walk(exporting, server, &sink, select_database)) {
        return false;
    }
    rdb_end_file(writer);
    if (output->failure == 0 && fflush(output->file) != 0) {
        output->failure = errno;
    }
    return check_output(output) == Q_OK;
}

/* ---- a file that appears when it is complete ---- */

/* Opens and locks the temporary file. One that an interrupted export has left is overwritten; a
 * running export holds the lock. */
static FILE *open_partial(const struct cluster_client *client, const char *partial)
{
    const int fd = open(partial, O_WRONLY | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600);
    const bool is_ours = fd >= 0 && flock(fd, LOCK_EX | LOCK_NB) == 0;
    FILE *file = is_ours && ftruncate(fd, 0) == 0 ? fdopen(fd, "wb") : NULL;
    if (file == NULL) {
        cluster_error(client, "%s cannot be written: %s", partial,
                      errno == EWOULDBLOCK ? "another export is writing it" : strerror(errno));
    }
    if (file == NULL && fd >= 0) {
        (void)close(fd);
    }
    return file;
}

static bool publish(struct output *output, const char *partial, const char *parent)
{
    const int parent_fd = open(parent, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (parent_fd < 0 || fsync(fileno(output->file)) != 0 || rename(partial, output->path) != 0 ||
        fsync(parent_fd) != 0) {
        output->failure = errno;
    }
    if (parent_fd >= 0) {
        (void)close(parent_fd);
    }
    return check_output(output) == Q_OK;
}

static bool may_replace(struct exporting *exporting, const struct output *output)
{
    struct stat status;
    if (stat(output->path, &status) != 0) {
        return true;
    }
    exporting->is_refused =
        !exporting->request->is_forced && export_has_unfinished_import(exporting);
    if (exporting->is_refused) {
        cluster_error(output->client,
                      "%s was not replaced: " EXPORT_UNFINISHED ". --force replaces it anyway",
                      output->path);
    } else {
        cluster_error(output->client, "replacing %s, which has %lld bytes", output->path,
                      (long long)status.st_size);
    }
    return !exporting->is_refused;
}

static bool write_file(struct exporting *exporting,
                       const struct export_server *server,
                       struct output *output,
                       const char *parent)
{
    char partial[PATH_MAX];
    (void)snprintf(partial, sizeof partial, "%.4080s.partial", output->path);
    output->file = open_partial(output->client, partial);
    if (output->file == NULL) {
        return false;
    }
    const bool is_done = write_all(exporting, server, output) && may_replace(exporting, output) &&
                         publish(output, partial, parent);
    if (!is_done) {
        (void)unlink(partial);
    }
    (void)fclose(output->file); /* The file is already synced, or abandoned. */
    return is_done;
}

enum cli_exit export_rdb(const struct export_request *request,
                         const char *path,
                         const struct export_server *server,
                         bool replaces)
{
    const struct cluster_client *client = &request->client;
    const bool is_stdout = strcmp(path, "-") == 0;
    struct stat status;
    if (is_stdout && isatty(fileno(client->out))) {
        cluster_error(client, "an RDB file is binary; redirect the output, or name a file");
        return CLI_USAGE;
    }
    if (!is_stdout && lstat(path, &status) == 0 && (!replaces || !S_ISREG(status.st_mode))) {
        cluster_error(client, "%s exists%s", path,
                      S_ISREG(status.st_mode) ? "; --replace overwrites it"
                                              : ", and is not a regular file");
        return CLI_CONDITION_FAILED;
    }
    char copy[PATH_MAX];
    (void)snprintf(copy, sizeof copy, "%s", path);
    const char *parent = is_stdout ? spool_directory() : dirname(copy);
    struct output output = {.client = client, .path = path, .file = client->out};
    struct exporting exporting;
    const bool is_done = export_open(&exporting, request, parent) &&
                         (is_stdout ? write_all(&exporting, server, &output)
                                    : write_file(&exporting, server, &output, parent));
    const enum cli_exit code =
        is_done ? export_report(&exporting, path, is_stdout ? client->errors : client->out)
                : CLI_ERROR;
    export_close(&exporting);
    return exporting.is_refused ? CLI_CONDITION_FAILED : code;
}
