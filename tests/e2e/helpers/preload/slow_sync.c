/* LD_PRELOAD: while the file $SLOW_SYNC_FILE exists, each fdatasync takes 200 ms longer. While
 * $HUNG_SYNC_FILE exists, none returns. */
#ifndef _GNU_SOURCE
#define _GNU_SOURCE
#endif
#include <stdlib.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

int fdatasync(int fildes)
{
    const char *path = getenv("SLOW_SYNC_FILE");
    if (path != NULL && access(path, F_OK) == 0) {
        (void)nanosleep(&(struct timespec){.tv_nsec = 200000000}, NULL);
    }
    const char *hung = getenv("HUNG_SYNC_FILE");
    while (hung != NULL && access(hung, F_OK) == 0) {
        (void)nanosleep(&(struct timespec){.tv_nsec = 20000000}, NULL);
    }
    return (int)syscall(SYS_fdatasync, fildes);
}
