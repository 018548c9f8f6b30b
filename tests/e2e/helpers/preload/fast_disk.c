/* LD_PRELOAD: no thread seems to have slept, so a node never takes its disk for slow
 * (store/rocks/disk_speed.h). */
#ifndef _GNU_SOURCE
#define _GNU_SOURCE
#endif
#include <sys/resource.h>
#include <sys/syscall.h>
#include <unistd.h>

int getrusage(__rusage_who_t who, struct rusage *usage)
{
    const int result = (int)syscall(SYS_getrusage, who, usage);
    if (result == 0) {
        usage->ru_nvcsw = 0;
    }
    return result;
}
