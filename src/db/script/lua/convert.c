/* Converts replies to Lua values and Lua values to replies, by the rules of Redis 7.0. */
#include "base/limits.h"
#include "db/machine/memory/meter.h"
#include "db/script/lua/sandbox_private.h"
#include "db/text/double.h"

#define ITEM_STEPS 8

enum shape {
    SHAPE_ARRAY,
    SHAPE_SET,
    SHAPE_MAP,  /* Two items for each entry. */
    SHAPE_PAIRS /* Two items for each entry, which become an array of two. */
};

/* An aggregate that is being converted. */
struct level {
    size_t count; /* From a reply: the number of items. To a reply: the count's offset. */
    size_t done;
    enum shape shape;
};

int push_raw_field(lua_State *lua, int table, const char *name)
{
    lua_pushstring(lua, name);
    lua_rawget(lua, table < 0 ? table - 1 : table);
    return lua_type(lua, -1);
}

/* ---- from a reply ---- */

/* Replaces the value on top by {name = value}. */
static void wrap_in_table(lua_State *lua, const char *name)
{
    lua_createtable(lua, 0, 1);
    lua_insert(lua, -2);
    lua_setfield(lua, -2, name);
}

static void push_text(lua_State *lua, struct bytes text, const char *wrapper)
{
    push_bytes(lua, text);
    if (wrapper != NULL) {
        wrap_in_table(lua, wrapper);
    }
}

static void push_verbatim(lua_State *lua, struct bytes text, bool is_resp3)
{
    const size_t prefix = text.size >= 4 ? 4 : 0;
    push_text(lua, bytes_of(text.data + prefix, text.size - prefix), is_resp3 ? "string" : NULL);
    if (is_resp3) {
        push_bytes(lua, bytes_of(text.data, prefix > 0 ? 3 : 0));
        lua_setfield(lua, -2, "format");
        wrap_in_table(lua, "verbatim_string");
    }
}

static void push_scalar(lua_State *lua, const struct reply_item *item, bool is_resp3)
{
    const enum reply_kind kind = item->kind;
    double number = 0;
    if (kind == REPLY_BULK) {
        push_bytes(lua, item->bytes);
    } else if (kind == REPLY_INTEGER || (kind == REPLY_BOOLEAN && !is_resp3)) {
        lua_pushnumber(lua, (double)item->integer);
    } else if (kind == REPLY_STATUS || kind == REPLY_ERROR) {
        push_text(lua, item->bytes, kind == REPLY_STATUS ? "ok" : "err");
    } else if (kind == REPLY_DOUBLE && is_resp3 && double_read(item->bytes, &number)) {
        lua_pushnumber(lua, number);
        wrap_in_table(lua, "double");
    } else if (kind == REPLY_DOUBLE || kind == REPLY_BIG_NUMBER) {
        push_text(lua, item->bytes, is_resp3 && kind == REPLY_BIG_NUMBER ? "big_number" : NULL);
    } else if (kind == REPLY_VERBATIM) {
        push_verbatim(lua, item->bytes, is_resp3);
    } else if (kind == REPLY_BOOLEAN || !is_resp3) {
        lua_pushboolean(lua, item->integer != 0 && kind == REPLY_BOOLEAN);
    } else {
        lua_pushnil(lua);
    }
}

/* Describes an aggregate item in *out_level. Returns false for a scalar. */
static bool level_of(const struct reply_item *item, bool is_resp3, struct level *out_level)
{
    const enum reply_kind kind = item->kind;
    struct level level = {.count = (size_t)reply_child_count(item), .shape = SHAPE_ARRAY};
    if (kind == REPLY_ENTRIES && is_resp3) {
        level = (struct level){.count = 2 * level.count, .shape = SHAPE_MAP};
    } else if (is_resp3 && (kind == REPLY_SET || kind == REPLY_MAP || kind == REPLY_PAIRS)) {
        level.shape = kind == REPLY_SET ? SHAPE_SET : kind == REPLY_MAP ? SHAPE_MAP : SHAPE_PAIRS;
    }
    *out_level = level;
    return kind == REPLY_ARRAY || kind == REPLY_SET || kind == REPLY_MAP || kind == REPLY_PAIRS ||
           kind == REPLY_ENTRIES || kind == REPLY_ENTRY;
}

/* Puts the value on top into its table. */
static void attach_to_table(lua_State *lua, struct level *level)
{
    const int done = (int)++level->done;
    if (level->shape == SHAPE_ARRAY) {
        lua_rawseti(lua, -2, done);
    } else if (level->shape == SHAPE_SET) {
        lua_pushboolean(lua, true);
        lua_rawset(lua, -3);
    } else if (done % 2 == 0 && level->shape == SHAPE_MAP) {
        lua_rawset(lua, -3);
    } else if (done % 2 == 0) {
        lua_createtable(lua, 2, 0);
        lua_insert(lua, -3);
        lua_rawseti(lua, -3, 2);
        lua_rawseti(lua, -2, 1);
        lua_rawseti(lua, -2, done / 2);
    }
}

/* Closes the tables that are complete, and returns how many stay open. */
static size_t close_tables(lua_State *lua, struct level *levels, size_t depth)
{
    while (depth > 0 && levels[depth - 1].done == levels[depth - 1].count) {
        const enum shape shape = levels[--depth].shape;
        if (shape == SHAPE_SET || shape == SHAPE_MAP) {
            wrap_in_table(lua, shape == SHAPE_SET ? "set" : "map");
        }
        if (depth > 0) {
            attach_to_table(lua, &levels[depth - 1]);
        }
    }
    return depth;
}

static struct bytes legacy_text_of(struct bytes score, uint8_t room[DOUBLE_TEXT_MAX])
{
    double number = 0;
    return double_read_bound(score, &number) ? double_print(number, room) : score;
}

void convert_from_reply(lua_State *lua,
                        struct bytes reply,
                        reply_adapter_fn adapt,
                        enum legacy_scores scores)
{
    struct sandbox *sandbox = sandbox_of(lua);
    const bool is_resp3 = sandbox->protocol == 3;
    struct level levels[16]; /* XINFO STREAM FULL nests deepest. */
    struct reader r = reader_of(reply);
    size_t depth = 0;
    do {
        struct reply_item item;
        if (!reply_read(&r, &item) || depth == sizeof levels / sizeof levels[0]) {
            luaL_error(lua, "malformed reply");
            return;
        }
        if (adapt != NULL && depth == 0) {
            adapt(&item, &r);
        }
        if (item.kind == REPLY_ENTRY && is_resp3) {
            continue;
        }
        luaL_checkstack(lua, 4, "nested reply");
        sandbox_charge(sandbox, ITEM_STEPS + item.bytes.size / 32);
        if (level_of(&item, is_resp3, &levels[depth])) {
            const struct level *level = &levels[depth++];
            lua_createtable(lua, level->shape == SHAPE_ARRAY ? (int)level->count : 0, 0);
        } else {
            uint8_t room[DOUBLE_TEXT_MAX];
            if ((scores == LEGACY_SCORES_IN_DOUBLES && item.kind == REPLY_DOUBLE) ||
                (scores == LEGACY_SCORES_IN_SCAN && depth == 2 && levels[1].done % 2 == 1)) {
                item.bytes = legacy_text_of(item.bytes, room);
            }
            push_scalar(lua, &item, is_resp3);
            if (depth > 0) {
                attach_to_table(lua, &levels[depth - 1]);
            }
        }
        depth = close_tables(lua, levels, depth);
    } while (depth > 0);
}

/* ---- to a reply ---- */

/* Writes the string on top as an item that must fit on one line: line breaks become spaces. */
static void write_line(lua_State *lua, enum reply_kind kind, struct buf *out)
{
    const struct bytes text = check_bytes(lua, -1);
    reply_write(out, (struct reply_item){.kind = kind, .bytes = text});
    for (uint8_t *c = out->data + out->end - text.size; c < out->data + out->end; c++) {
        *c = *c == '\r' || *c == '\n' ? ' ' : *c;
    }
}

/* The table on top is the value of `verbatim_string`. False when it lacks a part. */
static bool write_verbatim(lua_State *lua, struct buf *out)
{
    if (push_raw_field(lua, -1, "format") != LUA_TSTRING ||
        push_raw_field(lua, -2, "string") != LUA_TSTRING) {
        return false;
    }
    const struct bytes format = check_bytes(lua, -2);
    char prefix[] = "   :";
    memcpy(prefix, format.data, format.size < 3 ? format.size : 3);
    lua_pushlstring(lua, prefix, 4);
    lua_insert(lua, -2);
    lua_concat(lua, 2);
    reply_verbatim(out, check_bytes(lua, -1));
    return true;
}

/* Writes the table at that index if it stands for a scalar. Leaves values on the stack. */
static bool write_special(lua_State *lua, int table, struct buf *out)
{
    if (push_raw_field(lua, table, "err") == LUA_TSTRING) {
        write_line(lua, REPLY_SCRIPT_ERROR, out);
    } else if (push_raw_field(lua, table, "ok") == LUA_TSTRING) {
        write_line(lua, REPLY_STATUS, out);
    } else if (push_raw_field(lua, table, "double") == LUA_TNUMBER) {
        reply_double(out, lua_tonumber(lua, -1), true);
    } else if (push_raw_field(lua, table, "big_number") == LUA_TSTRING) {
        write_line(lua, REPLY_BIG_NUMBER, out);
    } else {
        return push_raw_field(lua, table, "verbatim_string") == LUA_TTABLE &&
               write_verbatim(lua, out);
    }
    return true;
}

static void write_scalar(lua_State *lua, struct buf *out)
{
    const int type = lua_type(lua, -1);
    if (type == LUA_TSTRING) {
        reply_bulk(out, check_bytes(lua, -1));
    } else if (type == LUA_TNUMBER) {
        const double number = lua_tonumber(lua, -1);
        reply_integer(out, number >= -0x1p63 && number < 0x1p63 ? (int64_t)number : INT64_MIN);
    } else if (type == LUA_TBOOLEAN && sandbox_of(lua)->protocol == 3) {
        reply_boolean(out, lua_toboolean(lua, -1));
    } else if (type == LUA_TBOOLEAN && lua_toboolean(lua, -1)) {
        reply_integer(out, 1);
    } else {
        reply_nil(out);
    }
}

/* Pops and writes the value on top. True for an aggregate, whose items are still to be written: its
 * table and a nil key are on the stack then. */
static bool write_head(lua_State *lua, struct buf *out, struct level *out_level)
{
    const int top = lua_gettop(lua);
    const bool is_table = lua_istable(lua, top);
    if (!is_table) {
        write_scalar(lua, out);
    }
    if (!is_table || write_special(lua, top, out)) {
        lua_settop(lua, top - 1);
        return false;
    }
    const enum shape shape = push_raw_field(lua, top, "map") == LUA_TTABLE   ? SHAPE_MAP
                             : push_raw_field(lua, top, "set") == LUA_TTABLE ? SHAPE_SET
                                                                             : SHAPE_ARRAY;
    if (shape != SHAPE_ARRAY) {
        lua_replace(lua, top);
    }
    lua_settop(lua, top);
    lua_pushnil(lua);
    (shape == SHAPE_MAP ? reply_map : shape == SHAPE_SET ? reply_set : reply_array)(out, 0);
    *out_level = (struct level){.count = buf_size(out) - sizeof(uint32_t), .shape = shape};
    return true;
}

/* Pushes the aggregate's next item; or pops the aggregate, writes its count and returns false. */
static bool next_item(lua_State *lua, struct level *level, struct buf *out)
{
    bool has_item = true;
    if (level->shape == SHAPE_ARRAY) {
        lua_rawgeti(lua, -2, (int)level->done + 1);
        has_item = !lua_isnil(lua, -1);
        lua_pop(lua, has_item ? 0 : 2);
    } else if (level->shape == SHAPE_MAP && level->done % 2 == 1) {
        lua_pushvalue(lua, -1);
        lua_rawget(lua, -3);
    } else if (lua_next(lua, -2)) {
        lua_pop(lua, 1);
        lua_pushvalue(lua, -1);
    } else {
        has_item = false;
    }
    level->done += has_item ? 1 : 0;
    if (!has_item) {
        struct writer w = writer_of(out->data + out->start + level->count, sizeof(uint32_t));
        write_u32(&w, (uint32_t)(level->shape == SHAPE_MAP ? level->done / 2 : level->done));
        lua_pop(lua, 1);
    }
    return has_item;
}

static void check_size(struct sandbox *sandbox)
{
    const size_t size = buf_size(sandbox->reply) - sandbox->reply_start;
    const uint64_t limit = sandbox->run->memory_max;
    if (limit != 0 &&
        (METER_REPLY_COPIES * size > limit || sandbox_memory_used(sandbox) + size > limit)) {
        buf_chop_to(sandbox->reply, sandbox->reply_start);
        meter_refuse(sandbox->reply, limit);
        sandbox_stop(sandbox, STOP_REPLIED);
    }
    if (limit != 0 &&
        !sandbox_await_memory(sandbox, sandbox->run->usage, METER_REPLY_COPIES * size)) {
        sandbox_stop(sandbox, STOP_INTERRUPTED);
    }
    if (size > REQUEST_SIZE_MAX) {
        buf_chop_to(sandbox->reply, sandbox->reply_start);
        reply_error(sandbox->reply, "TOOBIG",
                    "a script's reply may have at most 32 MiB; it wrote nothing");
        sandbox_stop(sandbox, STOP_REPLIED);
    }
}

void convert_to_reply(lua_State *lua)
{
    struct sandbox *sandbox = sandbox_of(lua);
    struct buf *out = sandbox->reply;
    struct level levels[NESTING_MAX];
    size_t depth = 0;
    do {
        const size_t before = buf_size(out);
        if (depth == NESTING_MAX || !lua_checkstack(lua, 12)) {
            reply_error(out, "ERR", "reached lua stack limit");
            lua_pop(lua, 1);
        } else if (write_head(lua, out, &levels[depth])) {
            sandbox_charge(sandbox, (uint64_t)4 * ITEM_STEPS);
            depth++;
        }
        sandbox_charge(sandbox, ITEM_STEPS + (buf_size(out) - before) / 32);
        check_size(sandbox);
        while (depth > 0 && !next_item(lua, &levels[depth - 1], out)) {
            depth--;
        }
    } while (depth > 0);
}
