/* A private directory that is removed when its process ends, also by SIGINT, SIGTERM or SIGHUP.
 * What a killed process has left is removed by the next one that uses the same parent.
 * A process has at most one at a time. */
#ifndef Q_SERVER_RESTORE_AT_SCRATCH_DIRECTORY_H
#define Q_SERVER_RESTORE_AT_SCRATCH_DIRECTORY_H

struct scratch_directory;

/* Returns NULL and sets errno on failure. */
struct scratch_directory *scratch_directory_new(const char *parent);
/* Absolute. Borrowed. */
const char *scratch_directory_path(const struct scratch_directory *directory);
/* Removes it with all contents. NULL is fine. */
void scratch_directory_free(struct scratch_directory *directory);

#endif
