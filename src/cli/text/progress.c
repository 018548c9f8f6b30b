#include "cli/text/progress.h"

#include "base/os/clock.h"

#include <unistd.h>

#define EVERY_MS 250
#define MEBIBYTE (1024.0 * 1024.0)

void progress_begin_logged(struct progress *progress, FILE *out, const char *what)
{
    const int fd = fileno(out); /* -1 for a stream in memory. */
    *progress = (struct progress){.out = out,
                                  .what = what,
                                  .is_terminal = fd >= 0 && isatty(fd),
                                  .began_ms = clock_monotonic_ms()};
    progress->told_ms = progress->is_terminal ? 0 : progress->began_ms;
}

void progress_begin(struct progress *progress, FILE *out, const char *what)
{
    progress_begin_logged(progress, out, what);
    progress->out = progress->is_terminal ? out : NULL;
}

uint64_t progress_ms(const struct progress *progress)
{
    const uint64_t now_ms = clock_monotonic_ms();
    return now_ms > progress->began_ms ? now_ms - progress->began_ms : 1;
}

void progress_update(struct progress *progress, double part, uint64_t bytes)
{
    const uint64_t now_ms = clock_monotonic_ms();
    const uint64_t every_ms = progress->is_terminal ? EVERY_MS : PROGRESS_LOG_MS;
    if (progress->out == NULL || now_ms < progress->told_ms + every_ms) {
        return;
    }
    progress->told_ms = now_ms;
    part = part < 1 ? part : 1;
    const double seconds = (double)progress_ms(progress) / 1000;
    (void)fprintf(progress->out, "%s%s: %3.0f %%, %.1f MiB, %.1f MiB/s",
                  progress->is_terminal ? "\r\033[K" : "", progress->what, part * 100,
                  (double)bytes / MEBIBYTE, (double)bytes / MEBIBYTE / seconds);
    if (part > 0.01) {
        const uint64_t left = (uint64_t)(seconds / part * (1 - part));
        (void)fprintf(progress->out, ", %llu:%02llu left", (unsigned long long)(left / 60),
                      (unsigned long long)(left % 60));
    }
    (void)fputs(progress->is_terminal ? "" : "\n", progress->out);
    (void)fflush(progress->out);
}

void progress_end(struct progress *progress)
{
    if (progress->is_terminal && progress->told_ms > 0) {
        (void)fputs("\r\033[K", progress->out);
        (void)fflush(progress->out);
    }
}
