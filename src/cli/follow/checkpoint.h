/* The state of a following import, stored as keys in its target (docs/formats/import.md).
 *
 * The head is one key in the first keyspace. It says from where the source's stream is to be read
 * again, and is how the commands for comparison and cut-over learn of the importer's progress.
 */
#ifndef Q_CLI_FOLLOW_CHECKPOINT_H
#define Q_CLI_FOLLOW_CHECKPOINT_H

#include "cli/follow/masters.h"
#include "cli/follow/target.h"

#define CHECKPOINT_PREFIX "__quorate_import__"
#define CHECKPOINT_HEAD   CHECKPOINT_PREFIX
#define DATABASES_MAX     64
/* An importer saves the head ten times a second, but not during an election. */
#define CHECKPOINT_DEAD_MS 4000

enum phase {
    PHASE_NONE,      /* There is no head. */
    PHASE_LOADING,   /* The keyspaces hold no usable copy. */
    PHASE_FOLLOWING, /* They hold all changes up to the positions, and perhaps later ones. */
    PHASE_CLOSED     /* The source is closed, and a cut-over is removing these keys. */
};

/* A place between two transactions of a master's stream. */
struct position {
    char id[MASTER_ID_SIZE];
    uint64_t offset;
    unsigned database; /* That the stream has selected there. */
};

struct checkpoint {
    enum phase phase;
    uint64_t owner;   /* Names one run of the importer; 0 = it has left. */
    uint64_t beat;    /* Grows with each save. */
    int64_t database; /* That is imported; -1 = all. */
    uint64_t slots_digest;
    struct position positions[MASTERS_MAX];
    size_t position_count;
    unsigned databases[DATABASES_MAX]; /* Whose keyspaces belong to the import. */
    size_t database_count;
    struct buf stored; /* The head's value as it was read or written last. */
};

/* A random number other than 0 that identifies this process. */
uint64_t checkpoint_new_owner(void);
/* Whether the key holds an import's state instead of data. */
bool checkpoint_owns_key(struct bytes key);
/* Results as of target_ask. Q_EINVAL also for a value that is no head. */
int checkpoint_load(struct checkpoint *checkpoint, struct target *target);
/* Writes the head unless somebody else has changed it. Q_ELOCKED: somebody has, and `checkpoint`
 * is what is stored now. */
int checkpoint_save(struct checkpoint *checkpoint, struct target *target);
/* The name or number of the keyspace that a database fills. Borrowed from `target` or `scratch`. */
const char *checkpoint_keyspace(const struct checkpoint *checkpoint,
                                const struct target *target,
                                unsigned database,
                                char scratch[16]);

#endif
