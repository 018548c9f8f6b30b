/* Checks and executes the commands that a Lua script calls, and records its writes. */
#ifndef Q_DB_SCRIPT_CALLS_H
#define Q_DB_SCRIPT_CALLS_H

#include "base/prng.h"
#include "db/command.h"
#include "db/parse.h"
#include "db/script/evaluate.h"

/* The request's uncommitted writes, as an engine layer that commands on all keys (KEYS, SCAN ...)
 * can iterate. Zeroed before the first such command. */
struct walk_layer {
    struct engine *engine;  /* Owned: a layer over `below`. */
    struct engine *below;   /* Borrowed. */
    size_t operation_count; /* How many operations of the overlay the layer reflects. */
    uint64_t rewind_count;  /* The overlay's rewind_count when the layer was made. */
    uint64_t complete_from; /* The layer may lack the keys before this scan position. */
    bool has_expiry;        /* The layer also has the changes of the expiry index. */
};

/* The state of one request, which may have several scripts. Zeroed except for the first three
 * fields. */
struct calls {
    struct evaluation *evaluation;
    struct bytes home_key; /* If all keys must be in one hash slot, it is this key's slot. */
    bool has_home;         /* False = no key was declared; the one-slot rule then allows no key. */

    enum level level;
    size_t request_size;          /* Encoded size; counted only under a memory limit. */
    const struct request *script; /* The script that is running. */
    bool is_read_only;
    bool is_out_of_memory; /* The script may not add data, unless it has written already. */
    bool has_written;      /* It has called a write command, even one that changed nothing. */
    struct prng random;
    struct walk_layer walk;
    struct reply_samples *samples; /* Owned; NULL outside a trial run. */
    struct buf reply;              /* The reply of the last command. */
    struct buf publications;       /* Messages that the running script has published. */
    size_t publication_count;
    struct buf trace;    /* The running script's calls, for MONITOR (db/pubsub/publication.h). */
    size_t traced_bytes; /* Total for all scripts of the request. */
    bool has_slot;       /* `slot` holds the hash slot of the last key. */
    uint16_t slot;
    uint64_t steps; /* Steps of the last command, besides what the machine counts. */
    int err;        /* The engine's error. */
};

void calls_deinit(struct calls *calls);
/* The functions of struct script_host; the context is a struct calls. */
struct script_reply calls_run(void *context, struct bytes *args, size_t arg_count);
struct script_reply calls_check(void *context, struct bytes *args, size_t arg_count);
/* Executes a command, and records it if it is a write. Returns false if the request must end with
 * nothing written: calls->err is set, or the reply is the error. */
bool calls_operate(struct calls *calls, const struct request *request, struct buf *reply);

/* trial_calls.c: calls_operate into calls->reply, in a trial run (db/machine/trial.h). */
bool calls_operate_on_trial(struct calls *calls, const struct parse *parse);
/* Limits the steps of the request's scripts, because the trial run has missed a key or page. */
void calls_limit_trial(struct calls *calls);
void reply_samples_free(struct reply_samples *samples);

/* call_memory.c: the memory of a whole request (db/machine/memory/meter.h). Returns the request's
 * limit; 0 = none. */
uint64_t calls_memory_max(const struct calls *calls);
/* Whether the request's writes, its publications and `reply_size` more bytes can be logged and
 * applied. If not, the refusal replaces what `reply` has from `start` on. */
bool calls_fit_memory(struct calls *calls, size_t reply_size, struct buf *reply, size_t start);
/* Suspends a script that holds more memory than its slice (struct script_slice) allows. Returns
 * false if the script is interrupted. */
bool calls_await_memory(struct calls *calls);
/* Runs machine_operate_placed within calls_memory_max. A command that needs more than the script's
 * slice allows is undone, and repeated once the slice has been extended. */
int calls_operate_metered(struct calls *calls,
                          const struct request *request,
                          struct placed_key key,
                          struct buf *reply);

/* rights.c: returns NULL if the ACL that came with the script allows the command, else the
 * reason. */
const char *script_rights_refusal(const struct request *script,
                                  const struct command *command,
                                  const struct bytes *args,
                                  size_t arg_count);

/* Whether that ACL lets the command read keys that it does not name. */
bool script_may_read_any_key(const struct request *script,
                             const struct command *command,
                             const struct bytes *args,
                             size_t arg_count);

/* whole_shard.c: whether the machine shows all keys of its keyspace as they are now. If not, the
 * request is turned away, with a redirect in calls->reply. */
bool calls_see_all_keys(struct calls *calls);
/* whole_shard.c: KEYS, RANDOMKEY and DBSIZE, and the SCAN that is `asked` for. They see the
 * script's own writes. The reply goes to calls->reply. */
void calls_list_keys(struct calls *calls, struct bytes pattern);
void calls_random_key(struct calls *calls);
void calls_count_keys(struct calls *calls);
void calls_scan(struct calls *calls, const struct request *asked);
void walk_layer_deinit(struct walk_layer *layer);
/* As calls_operate, for one of these four commands in a transaction. */
bool calls_walk_keys(struct calls *calls, const struct request *command, struct buf *reply);

#endif
