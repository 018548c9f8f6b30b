/* Declares structures that are internal to Lua. Lua installs no headers for them, so these
 * declarations mirror those of 5.1.5, the last release of 5.1. Some have only their first fields.
 * interning_fits and constants_fit check them against the linked library. */
#ifndef Q_DB_SCRIPT_LUA_LAYOUTS_H
#define Q_DB_SCRIPT_LUA_LAYOUTS_H

#include <lua5.1/lua.h>
#include <stdint.h>

_Static_assert(LUA_VERSION_NUM == 501, "the layouts are those of Lua 5.1");

/* The two whites of the collector, which swap their meanings in each cycle. */
#define WHITE_BITS 3U

#define TYPE_PROTOTYPE (LUA_TTHREAD + 1)

struct lua_object {
    struct lua_object *next;
    uint8_t type;
};

struct lua_value {
    double contents;
    int type;
};

struct lua_string {
    struct lua_string *next;
    uint8_t type;
    uint8_t marked;
    uint8_t reserved;
    unsigned hash;
    size_t size;
    char text[];
};

struct lua_local {
    struct lua_string *name;
    int first_instruction;
    int end_instruction;
};

/* A compiled function. */
struct lua_prototype {
    struct lua_object *next;
    uint8_t type;
    uint8_t marked;
    struct lua_value *literals;
    uint32_t *code;
    struct lua_prototype **children;
    int *lines;
    struct lua_local *locals;
    struct lua_string **upvalue_names;
    struct lua_string *source;
    int upvalue_name_count;
    int literal_count;
    int code_count;
    int line_count;
    int child_count;
    int local_count;
    int first_line;
    int last_line;
    struct lua_object *next_gray;
    uint8_t upvalue_count;
    uint8_t parameter_count;
    uint8_t is_vararg;
    uint8_t stack_size;
};

/* The upvalues follow this struct: values for a C function, or pointers for a Lua function. */
struct lua_closure {
    struct lua_object *next;
    uint8_t type;
    uint8_t marked;
    uint8_t is_c;
    uint8_t upvalue_count;
    struct lua_object *next_gray;
    void *environment;
    struct lua_prototype *prototype; /* Or the C function. */
};

struct lua_node {
    struct lua_value value;
    struct lua_value key;
    struct lua_node *next;
};

struct lua_table {
    struct lua_object *next;
    uint8_t type;
    uint8_t marked;
    uint8_t absent_metamethods;
    uint8_t node_bits;
    struct lua_table *metatable;
    struct lua_value *array;
    struct lua_node *nodes;
    struct lua_node *last_free;
};

struct lua_globals {
    struct lua_string **chains;
    uint32_t string_count;
    int chain_count; /* A power of 2. */
    lua_Alloc allocate;
    void *allocator_context;
    uint8_t current_white;
    uint8_t collector_phase;
    int swept_chain_count;
    struct lua_object *objects; /* All objects but the strings. */
    struct lua_object **swept;
    struct lua_object *gray;
    struct lua_object *gray_again;
    void *weak; /* The weak tables that the current cycle has met. */
};

struct lua_thread {
    void *next;
    uint8_t type;
    uint8_t marked;
    uint8_t status;
    void *top;
    void *base;
    struct lua_globals *globals;
};

static inline struct lua_globals *globals_of(lua_State *lua)
{
    return ((struct lua_thread *)(void *)lua)->globals;
}

#endif
