#include "store/rocks/rocks_pace.h"

#include "base/min_max.h"
#include "base/os/clock.h"
#include "base/resources/disk_allowance.h"

#include <fcntl.h>
#include <unistd.h>

/* A job works for SLICE_US, about as long as a sync of the log, and then rests. While clients are
 * active, it gets a sixth of a core with PACE_SOON, and a twentieth with PACE_ANY_TIME. */
#define SLICE_US         300
#define SOON_REST_US     1500
#define ANY_TIME_REST_US 5700
/* The rest grows with the slice's duration. It is capped, because a slice may include a long wait
 * that has nothing to do with the disk. */
#define REST_MAX_US 400000
/* A resting job notices within this time that it has become urgent. */
#define NAP_US 6000
/* Clients count as present for this time after their last read or write. */
#define CLIENTS_US 100000
/* The clock is read once per this many bytes. */
#define LOOK_SIZE 4096
/* Half of SstFileWriter's buffer, so the disk writes one buffer while the next is filled. */
#define WRITEBACK_SIZE ((size_t)512 * 1024)

void rocks_pace_follow(struct rocks_pace *pace, struct rocks_foreground foreground)
{
    atomic_store_explicit(&pace->reads, foreground.reads, memory_order_relaxed);
    atomic_store_explicit(&pace->written, foreground.written, memory_order_relaxed);
    atomic_store_explicit(&pace->disk_withheld, 100 - foreground.disk_percent,
                          memory_order_relaxed);
}

void rocks_pace_set_reason(struct rocks_pace *pace, enum pace_reason reason, bool holds)
{
    const unsigned before = holds ? atomic_fetch_or(&pace->reasons, reason)
                                  : atomic_fetch_and(&pace->reasons, ~(unsigned)reason);
    if (pace->process_reasons == NULL || ((before & reason) != 0) == holds) {
        return;
    }
    if (holds) {
        atomic_fetch_add(pace->process_reasons, 1);
    } else {
        atomic_fetch_sub(pace->process_reasons, 1);
    }
}

bool rocks_pace_is_urgent(const struct rocks_pace *pace)
{
    return atomic_load(pace->process_reasons != NULL ? pace->process_reasons : &pace->reasons) != 0;
}

void rocks_pace_deinit(struct rocks_pace *pace)
{
    rocks_pace_set_reason(pace, PACE_FOR_WRITES, false);
    rocks_pace_set_reason(pace, PACE_FOR_SPACE, false);
    rocks_pace_set_reason(pace, PACE_FOR_INGESTION, false);
}

uint64_t rocks_pace_rest_us(enum pace_need need,
                            bool has_clients,
                            unsigned disk_percent,
                            uint64_t worked_us)
{
    if (need == PACE_NOW) {
        return 0;
    }
    const uint64_t cpu_rest_us = need == PACE_SOON ? SOON_REST_US : ANY_TIME_REST_US;
    const uint64_t rest_us = has_clients ? cpu_rest_us : 0;
    /* The disk keeps writing during a rest for the CPU, so work that is not urgent counts that rest
     * as use of the disk. */
    const uint64_t used_us = worked_us + (need == PACE_ANY_TIME ? rest_us : 0);
    return min_u64(rest_us + disk_allowance_rest(disk_percent, used_us), REST_MAX_US);
}

static void rest_after_slice(struct paced_job *job, uint64_t began_us)
{
    const struct rocks_pace *pace = job->pace;
    const uint64_t work = atomic_load(&pace->reads) + atomic_load(&pace->written);
    if (work != job->foreground_work) {
        job->foreground_work = work;
        job->has_clients_until_us = began_us + CLIENTS_US;
    }
    const uint64_t worked_us = job->slice_began_us != 0 ? began_us - job->slice_began_us : 0;
    for (uint64_t now_us = began_us;; now_us = clock_monotonic_us()) {
        const uint64_t rest_us =
            rocks_pace_rest_us(job->need(job->context), began_us < job->has_clients_until_us,
                               100 - atomic_load(&pace->disk_withheld), worked_us);
        if (now_us >= began_us + rest_us) {
            job->slice_began_us = now_us;
            return;
        }
        (void)usleep((useconds_t)min_u64(began_us + rest_us - now_us, NAP_US));
    }
}

void paced_job_step(struct paced_job *job, size_t size)
{
    job->size += size;
    if (job->size < LOOK_SIZE) {
        return;
    }
    job->size = 0;
    const uint64_t now_us = clock_monotonic_us();
    if (now_us >= job->slice_began_us + SLICE_US) {
        rest_after_slice(job, now_us);
    }
}

struct writeback writeback_open(const char *path)
{
    return (struct writeback){.fd = open(path, O_RDONLY | O_CLOEXEC)};
}

void writeback_step(struct writeback *writeback, size_t size)
{
    writeback->size += size;
    if (writeback->size >= WRITEBACK_SIZE && writeback->fd >= 0) {
        writeback->size = 0;
        (void)sync_file_range(writeback->fd, 0, 0,
                              SYNC_FILE_RANGE_WAIT_BEFORE | SYNC_FILE_RANGE_WRITE);
    }
}

void writeback_close(struct writeback *writeback)
{
    if (writeback->fd >= 0) {
        (void)close(writeback->fd);
    }
    writeback->fd = -1;
}
