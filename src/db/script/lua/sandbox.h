/* Runs Lua scripts within limits of time and memory. The sandbox knows no data: commands go to its
 * host.
 *
 * Every run starts from a saved image of a new Lua state (arena.h), so scripts share nothing. A
 * script that exceeds a limit is abandoned by a long jump that no pcall can catch.
 *
 * Work is counted in steps: VM instructions, and charges for allocation, library functions and
 * commands. Steps are deterministic. CPU time is a second limit, for work that steps undercount.
 */
#ifndef Q_DB_SCRIPT_LUA_SANDBOX_H
#define Q_DB_SCRIPT_LUA_SANDBOX_H

#include "db/reply.h"
#include "db/script/source.h"

#define SCRIPT_TIME_DEFAULT_MS 20000
#define SCRIPT_MEMORY_DEFAULT  ((size_t)256 * 1024 * 1024)
/* About what a current CPU does; a step is one simple VM instruction. */
#define SCRIPT_STEPS_PER_MS 200000

struct sandbox;

enum { SCRIPT_LOG_DEBUG, SCRIPT_LOG_VERBOSE, SCRIPT_LOG_NOTICE, SCRIPT_LOG_WARNING };

struct script_limits {
    uint32_t time_ms;
    size_t memory;                       /* Below 2 GiB: Lua and cjson count bytes in an int. */
    uint64_t (*clock_ms)(void *context); /* Monotonic. May be NULL. */
    uint64_t (*cpu_ms)(void *context);   /* This thread's CPU time. NULL = only steps count. */
    void *clock_context;
};

#define SCRIPT_KILLED_TEXT                                                                         \
    "Script killed by user with SCRIPT KILL or FUNCTION KILL; it wrote nothing"

/* A slice says how much time and memory a request's scripts may use before the node must be asked
 * for more. */
struct script_slice {
    uint64_t until_ms; /* Compared with the fields of struct script_usage. */
    uint64_t until_steps;
    size_t memory;
    /* Suspends the script, and returns true when the slice has been extended. `memory` is what the
     * script is about to hold, or 0 if its time is up. False or NULL interrupts the script. */
    bool (*extend)(void *context, size_t memory);
    void *context;
    /* Borrowed: the slices of the scripts' commands, without their `extend`. May be NULL. */
    const struct slice_plan *commands;
};

/* What one request has used. All scripts of a transaction share it. Zeroed at first. */
struct script_usage {
    uint64_t steps;
    uint64_t steps_max;    /* A lower limit that the host may set at any time; 0 = none. */
    uint64_t ms;           /* By the monotonic clock, without suspensions. */
    uint64_t cpu_start_ms; /* The thread's CPU time when `ms` first became positive. */
    uint64_t cpu_ms;       /* CPU time used since then. */
    const struct script_slice *slice; /* Input, borrowed; NULL = only the limits apply. */
    bool is_interrupted;              /* The slice was not extended. */
};

/* The result of a command. */
struct script_reply {
    struct bytes reply; /* Borrowed until the next command. */
    reply_adapter_fn adapt;
    uint64_t steps;
    bool ends_script; /* The script ends with this reply, and nothing is written. */
};

/* The functions may reorder `args`, which begin with the command's name. */
struct script_host {
    struct script_reply (*call)(void *context, struct bytes *args, size_t arg_count);
    /* Replies 1 if the caller's ACL allows the command, or 0, or an error. */
    struct script_reply (*check)(void *context, struct bytes *args, size_t arg_count);
    void (*log)(void *context, int level, struct bytes text); /* SCRIPT_LOG_*. */
    void *context;
};

enum script_kind {
    SCRIPT_RUNS_CODE,
    SCRIPT_CALLS_FUNCTION, /* The code is a library, which registers `function`. */
    /* Appends the library's functions (catalog.h) instead of a reply. Uses only the host's
     * `log`. */
    SCRIPT_LISTS_FUNCTIONS
};

struct script_run {
    enum script_kind kind;
    struct bytes function;
    struct script_sha sha;
    struct bytes code;
    const struct bytes *args; /* The keys, then the other arguments. */
    size_t arg_count;
    size_t key_count;
    uint64_t seed;
    bool has_legacy_numbers;        /* Numeric arguments and scores have 17 significant digits. */
    uint64_t memory_max;            /* The request's limit (db/machine/memory/meter.h); 0 = none. */
    const struct script_host *host; /* NULL = only compile, and reply nothing on success. */
    struct script_usage *usage;
};

/* Names the structures of the linked Lua that differ from layouts.h; NULL if all match. A mismatch
 * would abort the first script, so a server checks before it starts. */
const char *sandbox_lua_mismatch(void);
/* The caller owns the result. */
struct sandbox *sandbox_new(const struct script_limits *limits);
/* Accepts NULL. */
void sandbox_free(struct sandbox *sandbox);
/* Bytes that the running script has in Lua. */
size_t sandbox_memory_used(const struct sandbox *sandbox);
/* Suspends a request until its slice allows `memory` bytes. `sandbox` is the request's, and may be
 * NULL or idle. Returns false if the request is interrupted; the caller must then end it. */
bool sandbox_await_memory(struct sandbox *sandbox, struct script_usage *usage, size_t memory);
/* Suspends a request within one of its commands. The arguments and the result are as above. */
bool sandbox_await_slice(struct sandbox *sandbox, struct script_usage *usage);
/* Returns the memory of the cached compiled scripts. Accepts NULL. */
size_t sandbox_compiled_size(const struct sandbox *sandbox);
/* Runs a script and appends its reply, which may be an error that it raised. Returns false if it
 * did not compile or was stopped: the reply says why, and its writes are to be undone. */
bool sandbox_run(struct sandbox *sandbox, const struct script_run *run, struct buf *reply);

#endif
