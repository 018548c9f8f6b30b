#include "cli/text/progress.h"

#include "base/os/clock.h"

#include <unistd.h>

#define EVERY_MS 250
#define MEBIBYTE (1024.0 * 1024.0)

void progress_begin(struct progress *progress, FILE *out, const char *what)
{
    const int fd = fileno(out); /* -1: a stream in memory. */
    *progress = (struct progress){
        .out = fd >= 0 && isatty(fd) ? out : NULL, .what = what, .began_ms = clock_monotonic_ms()};
}

uint64_t progress_ms(const struct progress *progress)
{
    const uint64_t now_ms = clock_monotonic_ms();
    return now_ms > progress->began_ms ? now_ms - progress->began_ms : 1;
}

void progress_update(struct progress *progress, double part, uint64_t bytes)
{
    const uint64_t now_ms = clock_monotonic_ms();
    if (progress->out == NULL || now_ms < progress->told_ms + EVERY_MS) {
        return;
    }
    progress->told_ms = now_ms;
    const double seconds = (double)progress_ms(progress) / 1000;
    (void)fprintf(progress->out, "\r\033[K%s: %3.0f %%, %.1f MiB, %.1f MiB/s", progress->what,
                  part * 100, (double)bytes / MEBIBYTE, (double)bytes / MEBIBYTE / seconds);
    if (part > 0.01) {
        const uint64_t left = (uint64_t)(seconds / part * (1 - part));
        (void)fprintf(progress->out, ", %llu:%02llu left", (unsigned long long)(left / 60),
                      (unsigned long long)(left % 60));
    }
    (void)fflush(progress->out);
}

void progress_end(struct progress *progress)
{
    if (progress->out != NULL && progress->told_ms > 0) {
        (void)fputs("\r\033[K", progress->out);
        (void)fflush(progress->out);
    }
}
