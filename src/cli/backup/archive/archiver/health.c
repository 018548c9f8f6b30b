#include "cli/backup/archive/archiver/health.h"

#include "base/bytes.h"
#include "base/os/clock.h"
#include "cli/backup/archive/archiver/boot_clock.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define HEADING   "quorate-archive-health "
#define TEXT_SIZE 100

/* Reads the start of the file into `out`. Returns false on failure, with errno set. */
static bool read_text(const char *path, char out[TEXT_SIZE])
{
    const int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    if (fd < 0) {
        return false;
    }
    const ssize_t size = read(fd, out, TEXT_SIZE - 1);
    (void)close(fd); /* Read-only, so no data can be lost. */
    out[size > 0 ? size : 0] = '\0';
    return size >= 0;
}

static bool has_heading(const char *text)
{
    return strncmp(text, HEADING, strlen(HEADING)) == 0;
}

/* Consumes a number and the separator after it. Returns the number, or 0 if there is none. */
static uint64_t take_time(const char **text)
{
    const size_t size = strcspn(*text, " \n");
    int64_t at_ms = 0;
    const bool is_read = bytes_to_int64(bytes_of(*text, size), &at_ms);
    *text += size + ((*text)[size] != '\0');
    return is_read ? (uint64_t)at_ms : 0;
}

/* Parses the file's text. Returns zeroed times if it was written before this machine's last
 * boot. */
static struct archive_health health_of(const char *text)
{
    char start[TEXT_SIZE];
    const size_t size =
        (size_t)snprintf(start, sizeof start, HEADING "%016" PRIx64 " ", boot_clock_id());
    if (strncmp(text, start, size) != 0) {
        return (struct archive_health){0};
    }
    const char *rest = text + size;
    const uint64_t progress_at_ms = take_time(&rest);
    return (struct archive_health){.progress_at_ms = progress_at_ms,
                                   .attempt_at_ms = take_time(&rest)};
}

/* Returns NULL, or the cause of the failure. */
static const char *replace_file(const char *path, struct archive_health health)
{
    char text[TEXT_SIZE];
    if (read_text(path, text) && text[0] != '\0' && !has_heading(text)) {
        return "it exists and is not a health file";
    }
    char temporary[PATH_MAX + 8];
    (void)snprintf(temporary, sizeof temporary, "%s.XXXXXX", path);
    const int fd = mkostemp(temporary, O_CLOEXEC);
    if (fd < 0) {
        return strerror(errno);
    }
    const bool is_written =
        dprintf(fd, HEADING "%016" PRIx64 " %" PRIu64 " %" PRIu64 "\n", boot_clock_id(),
                health.progress_at_ms, health.attempt_at_ms) > 0;
    if (close(fd) == 0 && is_written && rename(temporary, path) == 0) {
        return NULL;
    }
    const int cause = errno;
    (void)unlink(temporary); /* The first failure is reported. */
    return strerror(cause);
}

bool archive_health_write(const struct cluster_client *client,
                          const char *path,
                          struct archive_health health,
                          bool is_quiet)
{
    const char *cause = replace_file(path, health);
    if (cause != NULL && !is_quiet) {
        cluster_error(client, "cannot write --health-file %s: %s", path, cause);
    }
    return cause == NULL;
}

enum cli_exit archive_health_check(const struct cluster_client *client,
                                   const char *path,
                                   bool is_liveness,
                                   uint64_t limit_ms)
{
    char text[TEXT_SIZE];
    const bool is_read = read_text(path, text);
    if (!is_read || !has_heading(text)) {
        cluster_error(client, "unhealthy: cannot read --health-file %s: %s", path,
                      is_read ? "no archiver has written it" : strerror(errno));
        return CLI_ERROR;
    }
    const struct archive_health health = health_of(text);
    const uint64_t at_ms = is_liveness ? health.attempt_at_ms : health.progress_at_ms;
    const uint64_t now_ms = clock_monotonic_ms();
    if (at_ms == 0 || at_ms > now_ms) {
        cluster_error(client, "unhealthy: the archiver has stopped%s",
                      is_liveness ? "" : ", or has made no progress yet");
        return CLI_ERROR;
    }
    const uint64_t age_ms = now_ms - at_ms;
    if (age_ms > limit_ms) {
        cluster_error(client, "unhealthy: the archiver has %s for %" PRIu64 " s: %s",
                      is_liveness ? "hung" : "made no progress", age_ms / 1000,
                      is_liveness ? "restart it" : "see its log");
        return CLI_ERROR;
    }
    cluster_error(client, "healthy: the archiver %s %" PRIu64 " s ago",
                  is_liveness ? "was running" : "made progress", age_ms / 1000);
    return CLI_OK;
}
