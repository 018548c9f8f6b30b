/* The checkpoint of `quorate import redis --follow`: its state, stored as keys in the target
 * cluster (docs/formats/import.md).
 *
 * The head is one key in the import's first keyspace. It records from where the source's
 * replication stream must be read again. The commands for comparison and cut-over learn the
 * importer's progress from it.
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
    PHASE_NONE,    /* There is no head. */
    PHASE_LOADING, /* The keyspaces hold no usable copy. */
    /* The keyspaces hold all changes up to the positions, and perhaps later ones. */
    PHASE_FOLLOWING,
    PHASE_CLOSED /* The source is closed to writes, and a cut-over is removing the checkpoint. */
};

/* A position between two transactions of a master's replication stream. */
struct position {
    char id[MASTER_ID_SIZE];
    uint64_t offset;
    unsigned database; /* The database that the stream has selected at this position. */
};

struct checkpoint {
    enum phase phase;
    uint64_t owner;   /* Identifies one run of the importer; 0 = it has exited. */
    uint64_t beat;    /* Grows with each save. */
    int64_t database; /* The database that is imported; -1 = all. */
    uint64_t slots_digest;
    struct position positions[MASTERS_MAX];
    size_t position_count;
    unsigned databases[DATABASES_MAX]; /* The databases whose keyspaces belong to the import. */
    size_t database_count;
    struct buf stored; /* The head's value as last read or written. */
};

/* Returns a random nonzero number that identifies this process. */
uint64_t checkpoint_new_owner(void);
/* Whether the key holds an import's state instead of data. */
bool checkpoint_owns_key(struct bytes key);
/* Reads the head. Returns the results of target_ask, and Q_EINVAL for a value that is not a valid
 * head. */
int checkpoint_load(struct checkpoint *checkpoint, struct target *target);
/* Writes the head with compare-and-set. Returns Q_ELOCKED if another process has changed it;
 * `checkpoint` then holds the stored state. */
int checkpoint_save(struct checkpoint *checkpoint, struct target *target);
/* Returns the name or number of the keyspace that a database fills, borrowed from `target` or
 * `scratch`. */
const char *checkpoint_keyspace(const struct checkpoint *checkpoint,
                                const struct target *target,
                                unsigned database,
                                char scratch[16]);

#endif
