/* Scripts run in a sandbox without data. Every command replies with its last word. */
#ifndef Q_TESTS_UNIT_DB_SCRIPT_LUA_BENCH_H
#define Q_TESTS_UNIT_DB_SCRIPT_LUA_BENCH_H

#include "db/script/lua/sandbox.h"
#include "front/resp/print.h"
#include "harness/test.h"

#define BENCH_MEMORY ((size_t)8 * 1024 * 1024)

struct lua_bench {
    struct sandbox *sandbox;
    struct buf echo;
    struct buf printed; /* The last reply in RESP3, with a terminator. */
    struct script_usage usage;
    bool is_kept;
};

static inline struct script_reply echo_last_word(void *context, struct bytes *args, size_t count)
{
    struct lua_bench *bench = context;
    buf_clear(&bench->echo);
    reply_bulk(&bench->echo, args[count - 1]);
    return (struct script_reply){.reply = buf_bytes(&bench->echo)};
}

/* Without a clock, so that only steps count. */
static inline struct lua_bench lua_bench_open(uint32_t time_ms)
{
    const struct script_limits limits = {.time_ms = time_ms, .memory = BENCH_MEMORY};
    return (struct lua_bench){.sandbox = sandbox_new(&limits)};
}

static inline void lua_bench_close(struct lua_bench *bench)
{
    sandbox_free(bench->sandbox);
    buf_deinit(&bench->echo);
    buf_deinit(&bench->printed);
}

static inline const char *lua_run_with(struct lua_bench *bench,
                                       const char *code,
                                       const struct bytes *args,
                                       size_t arg_count)
{
    const struct script_host host = {.call = echo_last_word, .context = bench};
    const struct script_run run = {.sha = script_sha_of(bytes_of_text(code)),
                                   .code = bytes_of_text(code),
                                   .args = args != NULL ? args : &(struct bytes){0},
                                   .arg_count = arg_count,
                                   .host = &host,
                                   .usage = &bench->usage};
    struct buf reply = {0};
    bench->usage = (struct script_usage){0};
    bench->is_kept = sandbox_run(bench->sandbox, &run, &reply);
    buf_clear(&bench->printed);
    resp_print_reply(&bench->printed, RESP3, NULL, buf_bytes(&reply));
    buf_append_uint(&bench->printed, 0, 1);
    buf_deinit(&reply);
    return (const char *)buf_bytes(&bench->printed).data;
}

/* Whether the printed reply contains `part`. */
static inline bool lua_says(struct lua_bench *bench, const char *code, const char *part)
{
    const char *printed = lua_run_with(bench, code, NULL, 0);
    if (strstr(printed, part) == NULL) {
        print_message("%s\nreplied: %.300s\n", code, printed);
    }
    return strstr(printed, part) != NULL;
}

#endif
