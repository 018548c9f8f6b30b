/* For LD_PRELOAD: shifts CLOCK_REALTIME by the milliseconds (int64_t) in the file that
 * WALL_CLOCK_FILE names. The file is mapped, so a test can step the clock of a running process. */
#include <fcntl.h>
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

#define BILLION INT64_C(1000000000)

static const volatile int64_t *shift_ms;

__attribute__((constructor)) static void map_file(void)
{
    const char *path = getenv("WALL_CLOCK_FILE");
    const int fd = path != NULL ? open(path, O_RDONLY | O_CLOEXEC) : -1;
    void *mapped = mmap(NULL, sizeof *shift_ms, PROT_READ, MAP_SHARED, fd, 0);
    if (mapped == MAP_FAILED) {
        abort();
    }
    (void)close(fd); /* The mapping stays. */
    shift_ms = mapped;
}

int clock_gettime(clockid_t clock_id, struct timespec *tp)
{
    const int result = (int)syscall(SYS_clock_gettime, clock_id, tp);
    if (result == 0 && clock_id == CLOCK_REALTIME && shift_ms != NULL) {
        const int64_t ns = tp->tv_sec * BILLION + tp->tv_nsec + *shift_ms * 1000000;
        tp->tv_sec = ns / BILLION;
        tp->tv_nsec = ns % BILLION;
    }
    return result;
}
