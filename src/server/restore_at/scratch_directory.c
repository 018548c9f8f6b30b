#include "server/restore_at/scratch_directory.h"

#include "base/os/heap.h"
#include "server/program.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <limits.h>
#include <pthread.h>
#include <signal.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#define PREFIX "quorate-restore-"
/* This file is created once the directory is locked. Only a directory that has it is ever removed
 * as abandoned. */
#define MARKER    "quorate-scratch"
#define PATH_SIZE (PATH_MAX + NAME_MAX + 8)
/* Ends the thread that waits for signals. Its default action is to ignore it, so a stray one is
 * harmless. */
#define STOP_SIGNAL SIGURG

struct scratch_directory {
    char path[PATH_SIZE];
    int lock_fd;
    sigset_t watched;
    sigset_t mask_before;
    pthread_t watcher;
    bool has_watcher;
};

static int remove_entry(const char *path, const struct stat *status, int kind, struct FTW *place)
{
    (void)status;
    (void)kind;
    (void)place;
    (void)remove(path); /* On failure, go on with the other entries. */
    return 0;
}

static void remove_tree(const char *path)
{
    (void)nftw(path, remove_entry, 16, FTW_DEPTH | FTW_PHYS | FTW_MOUNT); /* May be gone. */
}

static void remove_if_abandoned(const char *path)
{
    const int fd = open(path, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    if (fd < 0) {
        return;
    }
    struct stat status;
    if (fstat(fd, &status) == 0 && status.st_uid == geteuid() &&
        faccessat(fd, MARKER, F_OK, 0) == 0 && flock(fd, LOCK_EX | LOCK_NB) == 0) {
        remove_tree(path);
    }
    (void)close(fd);
}

static void remove_abandoned(const char *parent)
{
    DIR *listing = opendir(parent);
    if (listing == NULL) {
        return;
    }
    for (const struct dirent *entry = readdir(listing); entry != NULL; entry = readdir(listing)) {
        if (strncmp(entry->d_name, PREFIX, strlen(PREFIX)) == 0) {
            char path[PATH_SIZE];
            (void)snprintf(path, sizeof path, "%s/%s", parent, entry->d_name);
            remove_if_abandoned(path);
        }
    }
    (void)closedir(listing);
}

static void *await_signal(void *argument)
{
    const struct scratch_directory *directory = argument;
    int number = 0;
    if (sigwait(&directory->watched, &number) != 0 || number == STOP_SIGNAL) {
        return NULL;
    }
    /* Rename first: other threads keep running, and could add files under the old name. */
    char moved[PATH_SIZE + 8];
    (void)snprintf(moved, sizeof moved, "%s.gone", directory->path);
    remove_tree(rename(directory->path, moved) == 0 ? moved : directory->path);
    (void)pthread_sigmask(SIG_UNBLOCK, &directory->watched, NULL);
    (void)raise(number);
    return NULL;
}

/* Threads that start later inherit the mask. */
static void block_signals(struct scratch_directory *directory)
{
    static const int SIGNALS[] = {SIGINT, SIGTERM, SIGHUP};
    (void)sigemptyset(&directory->watched);
    (void)sigaddset(&directory->watched, STOP_SIGNAL);
    for (size_t i = 0; i < sizeof SIGNALS / sizeof SIGNALS[0]; i++) {
        if (program_ends_on_signal(SIGNALS[i])) {
            (void)sigaddset(&directory->watched, SIGNALS[i]);
        }
    }
    (void)pthread_sigmask(SIG_BLOCK, &directory->watched, &directory->mask_before);
}

static bool create(struct scratch_directory *directory)
{
    if (mkdtemp(directory->path) == NULL) {
        directory->path[0] = '\0';
        return false;
    }
    directory->lock_fd = open(directory->path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (directory->lock_fd >= 0 && flock(directory->lock_fd, LOCK_EX) == 0) {
        /* The marker only serves cleanup after a kill, so a failure is ignored. */
        (void)mknodat(directory->lock_fd, MARKER, S_IFREG | 0600, 0);
    }
    errno = pthread_create(&directory->watcher, NULL, await_signal, directory);
    directory->has_watcher = errno == 0;
    return directory->has_watcher;
}

struct scratch_directory *scratch_directory_new(const char *parent)
{
    char absolute[PATH_MAX];
    if (realpath(parent, absolute) == NULL) {
        return NULL;
    }
    remove_abandoned(absolute);
    struct scratch_directory *directory = heap_alloc(sizeof *directory);
    directory->lock_fd = -1;
    (void)snprintf(directory->path, sizeof directory->path, "%s/" PREFIX "XXXXXX", absolute);
    block_signals(directory);
    if (!create(directory)) {
        const int cause = errno;
        scratch_directory_free(directory);
        errno = cause;
        return NULL;
    }
    return directory;
}

const char *scratch_directory_path(const struct scratch_directory *directory)
{
    return directory->path;
}

void scratch_directory_free(struct scratch_directory *directory)
{
    if (directory == NULL) {
        return;
    }
    if (directory->has_watcher) {
        (void)pthread_kill(directory->watcher, STOP_SIGNAL);
        (void)pthread_join(directory->watcher, NULL);
    }
    if (directory->path[0] != '\0') {
        remove_tree(directory->path);
    }
    if (directory->lock_fd >= 0) {
        (void)close(directory->lock_fd);
    }
    (void)pthread_sigmask(SIG_SETMASK, &directory->mask_before, NULL);
    heap_free(directory);
}
