#include "base/check.h"
#include "base/inline.h"
#include "base/os/heap.h"
#include "db/script/lua/sandbox_private.h"

#define REGISTRY_SCRIPT      "script"
#define REGISTRY_ENTRY_POINT 1

/* Steps between two looks at the clock. */
#define CHECK_STEPS 256
/* One instruction may read a whole string or table, so the instruction hook runs more often once a
 * script has a large one: about once per HOOK_BYTES that could have been read. */
#define HOOK_BYTES            ((size_t)2 * 1024 * 1024)
#define HOOK_INSTRUCTIONS_MIN 8
#define ALLOCATION_STEPS      8
#define PIECE_SIZE            ((size_t)256)
/* Time limit for the top level of a library in FUNCTION LOAD, as in Redis. */
#define REGISTER_MS  500
#define SCRATCH_KEEP ((size_t)64 * 1024)
/* Cached images of compiled scripts may take 1/CACHE_PART of a script's memory limit, if that is
 * more than the cache's default. */
#define CACHE_PART 4
/* A state is cached only if it takes at most 1/STATE_PART of the cache. Its image takes twice as
 * much. */
#define STATE_PART 8

/* ---- limits ---- */

struct sandbox *sandbox_of(lua_State *lua)
{
    void *sandbox = NULL;
    (void)lua_getallocf(lua, &sandbox);
    return sandbox;
}

_Noreturn void sandbox_stop(struct sandbox *sandbox, enum stop why)
{
    sandbox->stop = why;
    longjmp(sandbox->exit, 1);
}

_Noreturn void sandbox_stop_with(struct sandbox *sandbox, struct bytes reply)
{
    buf_chop_to(sandbox->reply, sandbox->reply_start);
    buf_append(sandbox->reply, reply);
    sandbox_stop(sandbox, STOP_REPLIED);
}

Q_NOINLINE static void pass_limit(struct sandbox *sandbox, enum stop why)
{
    if (!sandbox->defers_stop) {
        sandbox_stop(sandbox, why);
    }
    if (sandbox->stop == STOP_NONE && sandbox->deferred_input.size > 0) {
        /* Erasing cjson's input makes its parser stop. Nothing reads this Lua state again. */
        constants_unseal(sandbox->lua);
        memset((void *)(uintptr_t)sandbox->deferred_input.data, 0, sandbox->deferred_input.size);
    }
    sandbox->stop = why;
}

static uint64_t read_clock(const struct sandbox *sandbox)
{
    const struct script_limits *limits = &sandbox->limits;
    return limits->clock_ms != NULL ? limits->clock_ms(limits->clock_context) : 0;
}

/* Reading the CPU time is a system call, so it is read only when the cheap clock has moved. */
static void count_time(struct sandbox *sandbox)
{
    const struct script_limits *limits = &sandbox->limits;
    struct script_usage *usage = sandbox->run->usage;
    const uint64_t now_ms = read_clock(sandbox);
    if (now_ms > sandbox->checked_ms && limits->cpu_ms != NULL) {
        const uint64_t cpu_ms = limits->cpu_ms(limits->clock_context);
        usage->cpu_start_ms = usage->ms == 0 ? cpu_ms : usage->cpu_start_ms;
        usage->cpu_ms = cpu_ms - usage->cpu_start_ms;
    }
    usage->ms += now_ms - sandbox->checked_ms;
    sandbox->checked_ms = now_ms;
}

static uint64_t read_cpu(const struct sandbox *sandbox)
{
    return sandbox != NULL && sandbox->limits.cpu_ms != NULL
               ? sandbox->limits.cpu_ms(sandbox->limits.clock_context)
               : 0;
}

static void begin_slice(struct sandbox *sandbox)
{
    const struct script_slice *slice = sandbox->run->usage->slice;
    const size_t memory = sandbox->limits.memory;
    sandbox->check_at_memory = slice != NULL && slice->memory < memory ? slice->memory : memory;
    sandbox->checked_ms = read_clock(sandbox);
}

/* The time of a suspension is not charged to the request. `sandbox` may be NULL or idle. */
static bool extend_slice(struct sandbox *sandbox, struct script_usage *usage, size_t memory)
{
    const uint64_t cpu_ms = read_cpu(sandbox);
    const bool goes_on =
        usage->slice->extend != NULL && usage->slice->extend(usage->slice->context, memory);
    usage->cpu_start_ms += read_cpu(sandbox) - cpu_ms;
    if (sandbox != NULL && sandbox->run != NULL) {
        begin_slice(sandbox);
    }
    usage->is_interrupted |= !goes_on;
    return goes_on;
}

bool sandbox_await_memory(struct sandbox *sandbox, struct script_usage *usage, size_t memory)
{
    return usage->slice == NULL || memory <= usage->slice->memory ||
           extend_slice(sandbox, usage, memory);
}

bool sandbox_await_slice(struct sandbox *sandbox, struct script_usage *usage)
{
    if (sandbox != NULL && sandbox->run != NULL) {
        count_time(sandbox);
    }
    return extend_slice(sandbox, usage, 0);
}

/* Asks the node to extend the script's slice of time and memory. Does nothing while a deferred stop
 * is under way. */
Q_NOINLINE static void end_slice(struct sandbox *sandbox, size_t memory)
{
    if (sandbox->stop == STOP_NONE && !extend_slice(sandbox, sandbox->run->usage, memory)) {
        pass_limit(sandbox, STOP_INTERRUPTED);
    }
}

Q_NOINLINE static void check_time(struct sandbox *sandbox)
{
    const struct script_usage *usage = sandbox->run->usage;
    count_time(sandbox);
    sandbox->check_at_steps = usage->steps + CHECK_STEPS;
    if (usage->cpu_ms > sandbox->time_ms || usage->steps > sandbox->time_ms * SCRIPT_STEPS_PER_MS ||
        (usage->steps_max != 0 && usage->steps > usage->steps_max)) {
        pass_limit(sandbox, STOP_TIME);
    } else if (usage->slice != NULL &&
               (usage->ms >= usage->slice->until_ms || usage->steps >= usage->slice->until_steps)) {
        end_slice(sandbox, 0);
    }
}

void sandbox_charge(struct sandbox *sandbox, uint64_t steps)
{
    sandbox->run->usage->steps += steps;
    if (sandbox->run->usage->steps >= sandbox->check_at_steps) {
        check_time(sandbox);
    }
}

Q_NOINLINE static void check_memory(struct sandbox *sandbox, size_t size)
{
    const size_t memory = sandbox->limits.memory;
    if (size > memory || arena_size(&sandbox->arena) > memory - size) {
        pass_limit(sandbox, STOP_MEMORY);
    } else {
        end_slice(sandbox, arena_size(&sandbox->arena) + size);
    }
}

void sandbox_need(struct sandbox *sandbox, size_t size)
{
    const size_t memory = sandbox->check_at_memory;
    if (size > memory || arena_size(&sandbox->arena) > memory - size) {
        check_memory(sandbox, size);
    }
}

void sandbox_append(struct sandbox *sandbox, struct bytes bytes)
{
    sandbox_need(sandbox, buf_size(&sandbox->scratch) + bytes.size);
    sandbox_charge(sandbox, 4 + bytes.size / 32);
    buf_append(&sandbox->scratch, bytes);
}

static void on_instructions(lua_State *lua, lua_Debug *event);

static void set_hook(const struct sandbox *sandbox, lua_State *lua)
{
    size_t count = HOOK_BYTES / (sandbox->largest + 1);
    count = count < HOOK_INSTRUCTIONS_MIN ? HOOK_INSTRUCTIONS_MIN : count;
    count = count > CHECK_STEPS ? CHECK_STEPS : count;
    (void)lua_sethook(lua, on_instructions, LUA_MASKCOUNT, (int)count); /* Cannot fail. */
}

static void on_instructions(lua_State *lua, lua_Debug *event)
{
    (void)event;
    struct sandbox *sandbox = sandbox_of(lua);
    sandbox->run->usage->steps += (uint64_t)lua_gethookcount(lua);
    check_time(sandbox);
    set_hook(sandbox, lua);
}

Q_FLATTEN static void *allocate(void *context, void *memory, size_t old_size, size_t size)
{
    struct sandbox *sandbox = context;
    if (sandbox->run != NULL && size > old_size) {
        sandbox_need(sandbox, size - old_size);
        sandbox_charge(sandbox, ALLOCATION_STEPS + size / 32);
        if (size > sandbox->largest) {
            sandbox->largest = size;
            set_hook(sandbox, sandbox->lua);
        }
    }
    return arena_resize(&sandbox->arena, memory, old_size, size);
}

/* ---- running ---- */

/* Some texts take quadratic time to compile, so the parser gets small pieces, each after a look at
 * the clock. */
static const char *read_piece(lua_State *lua, void *context, size_t *out_size)
{
    struct reader *code = context;
    check_time(sandbox_of(lua));
    *out_size = reader_left(code) < PIECE_SIZE ? reader_left(code) : PIECE_SIZE;
    return (const char *)read_bytes(code, *out_size).data;
}

int sandbox_load(lua_State *lua, struct bytes code, const char *name)
{
    if (code.size > 0 && code.data[0] == (uint8_t)LUA_SIGNATURE[0]) {
        lua_pushliteral(lua, "binary chunks are not allowed");
        return LUA_ERRSYNTAX;
    }
    sandbox_charge(sandbox_of(lua), code.size);
    /* Lua 5.1's parser does not protect the name from the collector (CVE-2025-49844). Strings are
     * interned, so this copy on the stack protects it. */
    lua_pushstring(lua, name);
    struct reader pieces = reader_of(code);
    const int status = lua_load(lua, read_piece, &pieces, name);
    lua_remove(lua, -2);
    return status;
}

/* Ends the script with the error text on top of the stack. */
static _Noreturn void stop_with_error(lua_State *lua, const char *context)
{
    struct sandbox *sandbox = sandbox_of(lua);
    const char *text = lua_tostring(lua, -1);
    buf_chop_to(sandbox->reply, sandbox->reply_start);
    reply_error(sandbox->reply, "ERR", "%s: %s", context, text != NULL ? text : "unknown error");
    sandbox_stop(sandbox, STOP_REPLIED);
}

static int compile_script(lua_State *lua)
{
    const struct script_run *run = sandbox_of(lua)->run;
    const bool is_library = run->kind != SCRIPT_RUNS_CODE;
    if (sandbox_load(lua, run->code, is_library ? "@user_function" : "@user_script") != 0) {
        stop_with_error(lua, is_library ? "Error compiling function"
                                        : "Error compiling script (new function)");
    }
    lua_setfield(lua, LUA_REGISTRYINDEX, REGISTRY_SCRIPT);
    return 0;
}

static int write_bytecode(lua_State *lua, const void *piece, size_t size, void *context)
{
    (void)lua;
    buf_append(context, bytes_of(piece, size));
    return 0;
}

static int dump_script(lua_State *lua)
{
    struct buf *bytecode = &sandbox_of(lua)->scratch;
    buf_clear(bytecode);
    lua_getfield(lua, LUA_REGISTRYINDEX, REGISTRY_SCRIPT);
    (void)lua_dump(lua, write_bytecode, bytecode); /* The writer cannot fail. */
    return 0;
}

/* Loads the dumped bytecode. Lua's loader has stricter limits than its compiler, so the source text
 * is the fallback. */
static int load_dump(lua_State *lua)
{
    const struct bytes bytecode = buf_bytes(&sandbox_of(lua)->scratch);
    if (luaL_loadbuffer(lua, (const char *)bytecode.data, bytecode.size, "=") != 0) {
        return compile_script(lua);
    }
    lua_setfield(lua, LUA_REGISTRYINDEX, REGISTRY_SCRIPT);
    return 0;
}

static int register_functions(lua_State *lua)
{
    lua_getfield(lua, LUA_REGISTRYINDEX, REGISTRY_SCRIPT);
    lua_pushnil(lua);
    lua_setfield(lua, LUA_REGISTRYINDEX, REGISTRY_SCRIPT);
    if (function_api_register(lua) != 0) {
        stop_with_error(lua, "Error registering functions");
    }
    return 0;
}

/* Turns what a script has raised into an error table whose text says where. */
static int describe_error(lua_State *lua)
{
    if (!lua_istable(lua, 1)) {
        const char *text = lua_tostring(lua, 1);
        text = lua_isboolean(lua, 1) ? (lua_toboolean(lua, 1) ? "true" : "false") : text;
        lua_pushfstring(lua, "ERR %s", text != NULL ? text : luaL_typename(lua, 1));
    } else if (push_raw_field(lua, 1, "err") != LUA_TSTRING) {
        lua_pushliteral(lua, "ERR unknown error");
    }
    const struct script_run *run = sandbox_of(lua)->run;
    lua_Debug place;
    for (int level = 1; lua_getstack(lua, level, &place) && level <= 2; level++) {
        if (lua_getinfo(lua, "Sl", &place) && place.currentline >= 0) {
            lua_pushliteral(lua, " script: ");
            push_bytes(lua,
                       run->kind == SCRIPT_RUNS_CODE ? script_sha_bytes(&run->sha) : run->function);
            lua_pushfstring(lua, ", on %s:%d.", place.source, place.currentline);
            lua_concat(lua, 4);
            break;
        }
    }
    lua_createtable(lua, 0, 1);
    lua_insert(lua, -2);
    lua_setfield(lua, -2, "err");
    return 1;
}

static void push_array(lua_State *lua, const struct bytes *items, size_t count)
{
    lua_createtable(lua, (int)count, 0);
    for (size_t i = 0; i < count; i++) {
        push_bytes(lua, items[i]);
        lua_rawseti(lua, -2, (int)i + 1);
    }
}

/* The upvalues of execute_script. They are part of the saved image, so a run looks nothing up by
 * name. */
enum {
    UP_GLOBALS = 1,
    UP_HANDLER,
    UP_SCRIPT,
    UP_KEYS_NAME,
    UP_ARGV_NAME,
    UP_OK_FIELD,
    UP_OK_TEXT,
    UP_ERR_FIELD
};

static void set_global(lua_State *lua, int name, const struct bytes *items, size_t count)
{
    lua_pushvalue(lua, lua_upvalueindex(name));
    push_array(lua, items, count);
    lua_rawset(lua, lua_upvalueindex(UP_GLOBALS));
}

static int execute_script(lua_State *lua)
{
    const struct script_run *run = sandbox_of(lua)->run;
    const bool is_function = run->kind == SCRIPT_CALLS_FUNCTION;
    const size_t other_count = run->arg_count - run->key_count;
    lua_pushvalue(lua, lua_upvalueindex(UP_HANDLER));
    if (is_function) {
        function_api_push_callback(lua, run->function);
        push_array(lua, run->args, run->key_count);
        push_array(lua, run->args + run->key_count, other_count);
    } else {
        set_global(lua, UP_KEYS_NAME, run->args, run->key_count);
        set_global(lua, UP_ARGV_NAME, run->args + run->key_count, other_count);
        lua_pushvalue(lua, lua_upvalueindex(UP_SCRIPT));
    }
    const int status = lua_pcall(lua, is_function ? 2 : 0, 1, 1);
    if (status != 0 && status != LUA_ERRRUN) {
        return lua_error(lua);
    }
    convert_to_reply(lua);
    return 0;
}

static int make_entry_point(lua_State *lua)
{
    lua_getfield(lua, LUA_REGISTRYINDEX, REGISTRY_GLOBALS);
    if (sandbox_of(lua)->run->kind == SCRIPT_RUNS_CODE) {
        lua_pushboolean(lua, false); /* Reserves slots for ARGV and KEYS. */
        lua_setfield(lua, -2, "ARGV");
        lua_pushboolean(lua, false);
        lua_setfield(lua, -2, "KEYS");
    }
    lua_pushcfunction(lua, describe_error);
    lua_getfield(lua, LUA_REGISTRYINDEX, REGISTRY_SCRIPT);
    lua_pushliteral(lua, "KEYS");
    lua_pushliteral(lua, "ARGV");
    /* Keeps the strings of a status reply interned, which most runs would otherwise allocate. */
    lua_pushliteral(lua, "ok");
    lua_pushliteral(lua, "OK");
    lua_pushliteral(lua, "err");
    lua_pushcclosure(lua, execute_script, UP_ERR_FIELD);
    lua_rawseti(lua, LUA_REGISTRYINDEX, REGISTRY_ENTRY_POINT);
    return 0;
}

static void call_protected(lua_State *lua, lua_CFunction function)
{
    if (lua_cpcall(lua, function, NULL) != 0) {
        stop_with_error(lua, "Error running script");
    }
}

static bool state_fits_cache(const struct sandbox *sandbox)
{
    return arena_size(&sandbox->arena) <= sandbox->compiled.bytes_max / STATE_PART;
}

/* save_pristine and save_loaded must be called right after a full collection. */
static struct arena_image *save_pristine(struct sandbox *sandbox)
{
    struct buf constants = {0};
    library_push_standard_globals(sandbox->lua);
    constants_add_table(sandbox->lua, &constants);
    constants_seal(sandbox->lua, false, &constants);
    return arena_save(&sandbox->arena, &constants);
}

static struct arena_image *save_loaded(struct sandbox *sandbox, bool is_library)
{
    struct buf constants = {0};
    if (is_library) {
        function_api_push_callbacks(sandbox->lua);
        constants_add_table(sandbox->lua, &constants);
    }
    constants_seal(sandbox->lua, true, &constants);
    return arena_save(&sandbox->arena, &constants);
}

/* Caches an image of the compiled script. Every run compares the whole image to restore it, so the
 * script is first moved to a new state without the compiler's garbage. */
static void save_image(struct sandbox *sandbox)
{
    call_protected(sandbox->lua, dump_script);
    arena_begin_image(&sandbox->arena, sandbox->pristine);
    call_protected(sandbox->lua, load_dump);
    const bool is_library = sandbox->run->kind == SCRIPT_CALLS_FUNCTION;
    if (is_library) {
        set_hook(sandbox, sandbox->lua);
        call_protected(sandbox->lua, register_functions);
    }
    call_protected(sandbox->lua, make_entry_point);
    /* Otherwise each run would continue a collection cycle that loading has begun. */
    (void)lua_gc(sandbox->lua, LUA_GCCOLLECT, 0);
    if (constants_color(sandbox->lua) != sandbox->pristine_color) {
        /* A second cycle toggles the color back, so that all images agree on the constant objects
         * of the pristine state. */
        (void)lua_gc(sandbox->lua, LUA_GCCOLLECT, 0);
    }
    interning_make_room(sandbox->lua);
    if (state_fits_cache(sandbox)) {
        script_cache_put_image(&sandbox->compiled, &sandbox->run->sha,
                               save_loaded(sandbox, is_library));
    }
}

static void load_and_execute(struct sandbox *sandbox)
{
    const struct script_run *run = sandbox->run;
    struct arena_image *image = script_cache_get_image(&sandbox->compiled, &run->sha);
    const bool is_compiled = image != NULL;
    arena_restore(&sandbox->arena, is_compiled ? image : sandbox->pristine);
    if (!is_compiled) {
        call_protected(sandbox->lua, compile_script);
    }
    if (!is_compiled && run->host != NULL &&
        (run->kind == SCRIPT_CALLS_FUNCTION || state_fits_cache(sandbox))) {
        save_image(sandbox);
    } else if (!is_compiled) {
        call_protected(sandbox->lua, make_entry_point);
    }
    sandbox->largest = run->code.size;
    set_hook(sandbox, sandbox->lua);
    if (run->host != NULL) {
        check_time(sandbox);
        lua_rawgeti(sandbox->lua, LUA_REGISTRYINDEX, REGISTRY_ENTRY_POINT);
        if (lua_pcall(sandbox->lua, 0, 0, 0) != 0) {
            stop_with_error(sandbox->lua, "Error running script");
        }
    }
}

static void list_functions(struct sandbox *sandbox)
{
    const struct script_usage *usage = sandbox->run->usage;
    arena_restore(&sandbox->arena, sandbox->pristine);
    call_protected(sandbox->lua, compile_script);
    check_time(sandbox);
    const uint64_t steps_ms = usage->steps / SCRIPT_STEPS_PER_MS;
    const uint64_t until_ms = (usage->cpu_ms > steps_ms ? usage->cpu_ms : steps_ms) + REGISTER_MS;
    sandbox->time_ms = until_ms < sandbox->time_ms ? until_ms : sandbox->time_ms;
    sandbox->largest = sandbox->run->code.size;
    set_hook(sandbox, sandbox->lua);
    call_protected(sandbox->lua, register_functions);
}

static void run_until_stopped(struct sandbox *sandbox)
{
    if (setjmp(sandbox->exit) == 0) {
        (sandbox->run->kind == SCRIPT_LISTS_FUNCTIONS ? list_functions : load_and_execute)(sandbox);
    }
}

const char *sandbox_lua_mismatch(void)
{
    lua_State *lua = luaL_newstate();
    Q_CHECK(lua != NULL);
    const char *mismatch = NULL;
    if (!interning_fits(lua)) {
        mismatch = "strings";
    } else if (!constants_fit(lua)) {
        mismatch = "functions and tables";
    } else {
        lua_close(lua); /* Only here: a failed check may have damaged the state. */
    }
    return mismatch;
}

struct sandbox *sandbox_new(const struct script_limits *limits)
{
    struct sandbox *sandbox = heap_alloc(sizeof *sandbox);
    sandbox->limits = *limits;
    sandbox->check_at_memory = limits->memory;
    arena_init(&sandbox->arena);
    script_cache_init(&sandbox->compiled);
    if (limits->memory / CACHE_PART > sandbox->compiled.bytes_max) {
        sandbox->compiled.bytes_max = limits->memory / CACHE_PART;
    }
    sandbox->lua = lua_newstate(allocate, sandbox);
    Q_CHECK(sandbox->lua != NULL);
    Q_CHECK(interning_fits(sandbox->lua) && constants_fit(sandbox->lua));
    const int status = lua_cpcall(sandbox->lua, library_open, NULL);
    Q_CHECK(status == 0);
    (void)lua_gc(sandbox->lua, LUA_GCCOLLECT, 0); /* The result is meaningless. */
    interning_make_room(sandbox->lua);
    sandbox->pristine_color = constants_color(sandbox->lua);
    sandbox->pristine = save_pristine(sandbox);
    return sandbox;
}

void sandbox_free(struct sandbox *sandbox)
{
    if (sandbox == NULL) {
        return;
    }
    arena_deinit(&sandbox->arena);
    script_cache_clear(&sandbox->compiled);
    arena_image_free(sandbox->pristine);
    buf_deinit(&sandbox->scratch);
    heap_free(sandbox);
}

size_t sandbox_memory_used(const struct sandbox *sandbox)
{
    return sandbox->arena.block_bytes;
}

size_t sandbox_compiled_size(const struct sandbox *sandbox)
{
    return sandbox != NULL ? sandbox->compiled.bytes : 0;
}

bool sandbox_run(struct sandbox *sandbox, const struct script_run *run, struct buf *reply)
{
    Q_CHECK(sandbox->run == NULL && run->key_count <= run->arg_count);
    sandbox->run = run;
    sandbox->reply = reply;
    sandbox->reply_start = buf_size(reply);
    sandbox->time_ms = sandbox->limits.time_ms;
    sandbox->check_at_steps = 0;
    begin_slice(sandbox);
    sandbox->stop = STOP_NONE;
    sandbox->protocol = 2;
    sandbox->is_registering = false;
    sandbox->defers_stop = false;
    sandbox->fills_all_holes = false;
    prng_init(&sandbox->random, run->seed);
    run_until_stopped(sandbox);
    count_time(sandbox);
    sandbox->run = NULL;
    if (constants_are_sealed(sandbox->lua)) {
        arena_note_constants_kept(&sandbox->arena);
    }
    arena_discard(&sandbox->arena);
    buf_recycle(&sandbox->scratch, SCRATCH_KEEP);
    if (run->usage->is_interrupted) {
        buf_chop_to(reply, sandbox->reply_start);
        reply_error(reply, "ERR", SCRIPT_KILLED_TEXT);
    } else if (sandbox->stop == STOP_TIME && run->kind == SCRIPT_LISTS_FUNCTIONS) {
        buf_chop_to(reply, sandbox->reply_start);
        reply_error(reply, "ERR", "Error registering functions: ERR FUNCTION LOAD timeout");
    } else if (sandbox->stop == STOP_TIME) {
        buf_chop_to(reply, sandbox->reply_start);
        reply_error(reply, "ERR", "the script exceeded script-time-ms (%u); it wrote nothing",
                    sandbox->limits.time_ms);
    } else if (sandbox->stop == STOP_MEMORY) {
        buf_chop_to(reply, sandbox->reply_start);
        reply_error(reply, "ERR", "the script exceeded script-memory-max (%zu); it wrote nothing",
                    sandbox->limits.memory);
    }
    return sandbox->stop == STOP_NONE;
}
