/* Manages the subdirectories PREFIX-TIME in which a node sets aside damaged data, or its data after
 * a removal.
 *
 * The files go to PREFIX-moving first, so that a start can tell when a crash has interrupted the
 * move. They stay below the data directory, because that may be a mount point.
 */
#ifndef Q_SERVER_DIRECTORY_ASIDE_DIRECTORY_H
#define Q_SERVER_DIRECTORY_ASIDE_DIRECTORY_H

#include <stdbool.h>
#include <stdint.h>

#define ASIDE_DAMAGED   "damaged-"
#define ASIDE_REMOVED   "removed-"
#define ASIDE_MOVING    "moving"
#define ASIDE_NAME_SIZE 40

struct aside_list {
    uint32_t count;
    int64_t newest; /* The latest TIME, in seconds since 1970; 0 = there is none. */
};

/* The entries of `directory` whose name is `prefix` and a time, and that contain `file` unless
 * that is NULL. */
struct aside_list aside_directory_list(const char *directory, const char *prefix, const char *file);
/* Moves the node's files to PREFIX-moving, durably. It may be repeated. False: see errno. */
bool aside_directory_fill(const char *directory, const char *prefix);
/* Gives PREFIX-STAGE its final name, durably. False: see errno. */
bool aside_directory_commit(const char *directory,
                            const char *prefix,
                            const char *stage,
                            char out_name[ASIDE_NAME_SIZE]);

#endif
