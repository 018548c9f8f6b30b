/* A trial run: a request runs on an engine that may lack some of its keys and pages, to find out
 * which must be fetched.
 *
 * A cross-shard transaction runs that way (db/cross_shard/workspace.h). A missing key reads as
 * absent, and a missing page fails with Q_EAGAIN. A run with such a *miss* is discarded, so from
 * its first miss on it serves only to find more misses, which are then fetched together.
 */
#ifndef Q_DB_MACHINE_TRIAL_H
#define Q_DB_MACHINE_TRIAL_H

#include "base/err.h"
#include "db/machine/machine.h"

struct trial {
    size_t miss_count;     /* Reads of missing keys and pages. */
    size_t want_count;     /* As miss_count, but without most repeats. */
    size_t want_count_max; /* A script is stopped once want_count exceeds this. */
    bool looks_ahead;      /* The run continues after a missing page. */
    bool is_rerun;
    bool guesses_keys;      /* A script gets a guessed reply for a missing key, too. */
    bool has_script_failed; /* Output: a script has ended with an error. */

    /* Says what was sought below the page that was just missed: a key, or if that is empty, a rank
     * among the page's entries. */
    void (*note_lookup)(struct engine *engine, struct bytes key, uint64_t rank);
    /* Copies a large collection without reading it, and returns the copy's id. Returns 0 if the
     * caller must copy the entries itself. */
    uint64_t (*clone)(struct machine *machine, uint64_t id);
};

/* Whether work that has failed with `err` should go on, to find more misses. */
static inline bool trial_looks_ahead(const struct engine *engine, int err)
{
    return err == Q_EAGAIN && engine->trial != NULL && engine->trial->looks_ahead;
}

static inline bool trial_has_missed(const struct engine *engine)
{
    return engine->trial != NULL && engine->trial->miss_count > 0;
}

#endif
