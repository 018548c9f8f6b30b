/* cmsgpack: MessagePack for scripts, with the interface and the choice of encodings of Redis's
 * module of that name, which Debian does not package. */
#include "db/script/lua/sandbox_private.h"

#include <limits.h>

/* A table at this depth is packed as nil, which ends cycles. */
#define PACK_DEPTH_MAX 16
#define ITEM_STEPS     8

enum tag {
    TAG_FIXMAP = 0x80,
    TAG_FIXARRAY = 0x90,
    TAG_FIXSTR = 0xa0,
    TAG_NIL = 0xc0,
    TAG_FALSE = 0xc2,
    TAG_TRUE = 0xc3,
    TAG_BIN8 = 0xc4,
    TAG_BIN32 = 0xc6,
    TAG_FLOAT32 = 0xca,
    TAG_FLOAT64 = 0xcb,
    TAG_UINT8 = 0xcc,
    TAG_UINT64 = 0xcf,
    TAG_INT8 = 0xd0,
    TAG_INT64 = 0xd3,
    TAG_STR8 = 0xd9,
    TAG_STR32 = 0xdb,
    TAG_ARRAY16 = 0xdc,
    TAG_ARRAY32 = 0xdd,
    TAG_MAP16 = 0xde,
    TAG_MAP32 = 0xdf,
    TAG_NEGATIVE = 0xe0
};

/* A table that is being packed or filled. A map has two items for each entry. */
struct level {
    uint64_t count;
    uint64_t done;
    bool is_map;
};

/* ---- packing ---- */

/* A tag, and `width` bytes of the value, big endian. */
static void put_tagged(struct sandbox *sandbox, uint64_t tag, uint64_t value, size_t width)
{
    uint8_t encoded[9] = {(uint8_t)tag};
    for (size_t i = 0; i < width; i++) {
        encoded[width - i] = (uint8_t)(value >> 8 * i);
    }
    sandbox_append(sandbox, bytes_of(encoded, 1 + width));
}

/* The tags for widths of 1, 2, 4 and 8 bytes are consecutive. Returns the index of the width that
 * `value` needs. */
static unsigned width_class(uint64_t value)
{
    return value <= UINT8_MAX ? 0 : value <= UINT16_MAX ? 1 : value <= UINT32_MAX ? 2 : 3;
}

static void pack_integer(struct sandbox *sandbox, int64_t value)
{
    const uint64_t bits = (uint64_t)value;
    if (value >= -32 && value <= INT8_MAX) {
        put_tagged(sandbox, bits, 0, 0);
        return;
    }
    const unsigned place = width_class(value >= 0 ? bits : ~bits << 1);
    put_tagged(sandbox, (value >= 0 ? TAG_UINT8 : TAG_INT8) + place, bits, (size_t)1 << place);
}

static void pack_number(struct sandbox *sandbox, double number)
{
    if (number >= -0x1p63 && number < 0x1p63 && (double)(int64_t)number == number) {
        pack_integer(sandbox, (int64_t)number);
        return;
    }
    const float narrow = (float)number;
    if ((double)narrow == number) {
        uint32_t bits = 0;
        memcpy(&bits, &narrow, sizeof bits);
        put_tagged(sandbox, TAG_FLOAT32, bits, sizeof bits);
    } else {
        uint64_t bits = 0;
        memcpy(&bits, &number, sizeof bits);
        put_tagged(sandbox, TAG_FLOAT64, bits, sizeof bits);
    }
}

static void pack_scalar(lua_State *lua)
{
    struct sandbox *sandbox = sandbox_of(lua);
    const int type = lua_type(lua, -1);
    if (type == LUA_TNUMBER) {
        pack_number(sandbox, lua_tonumber(lua, -1));
    } else if (type == LUA_TBOOLEAN) {
        put_tagged(sandbox, lua_toboolean(lua, -1) ? TAG_TRUE : TAG_FALSE, 0, 0);
    } else if (type == LUA_TSTRING) {
        const struct bytes text = check_bytes(lua, -1);
        const unsigned place = width_class(text.size);
        if (text.size < 32) {
            put_tagged(sandbox, TAG_FIXSTR | text.size, 0, 0);
        } else {
            put_tagged(sandbox, TAG_STR8 + place, text.size, (size_t)1 << place);
        }
        sandbox_append(sandbox, text);
    } else {
        put_tagged(sandbox, TAG_NIL, 0, 0);
    }
}

/* A table is an array if its keys are exactly 1 to n. */
static struct level pack_table_head(lua_State *lua)
{
    struct sandbox *sandbox = sandbox_of(lua);
    uint64_t count = 0;
    double index_max = 0;
    bool is_map = false;
    for (lua_pushnil(lua); lua_next(lua, -2); lua_pop(lua, 1)) {
        const double index = lua_type(lua, -2) == LUA_TNUMBER ? lua_tonumber(lua, -2) : 0;
        is_map = is_map || index < 1 || index > INT_MAX || (double)(int)index != index;
        index_max = index > index_max ? index : index_max;
        count++;
    }
    sandbox_charge(sandbox, ITEM_STEPS * (count + 1));
    is_map = is_map || index_max != (double)count;
    if (count < 16) {
        put_tagged(sandbox, (is_map ? TAG_FIXMAP : TAG_FIXARRAY) | count, 0, 0);
    } else {
        const unsigned place = count <= UINT16_MAX ? 0 : 1;
        put_tagged(sandbox, (is_map ? TAG_MAP16 : TAG_ARRAY16) + place, count, (size_t)2 << place);
    }
    return (struct level){.count = is_map ? 2 * count : count, .is_map = is_map};
}

/* The stack has a table and a key; this pushes the table's next item. */
static void push_next_item(lua_State *lua, struct level *level)
{
    if (!level->is_map) {
        lua_rawgeti(lua, -2, (int)level->done + 1);
    } else if (level->done % 2 == 1) {
        lua_pushvalue(lua, -1);
        lua_rawget(lua, -3);
    } else if (lua_next(lua, -2)) {
        lua_pop(lua, 1);
        lua_pushvalue(lua, -1);
    } else {
        luaL_error(lua, "a table changed while it was packed");
    }
    level->done++;
}

/* Packs the value on top, and pops it. */
static void pack_value(lua_State *lua)
{
    struct level levels[PACK_DEPTH_MAX];
    size_t depth = 0;
    do {
        if (lua_istable(lua, -1) && depth < PACK_DEPTH_MAX) {
            levels[depth++] = pack_table_head(lua);
            lua_pushnil(lua);
        } else {
            pack_scalar(lua);
            lua_pop(lua, 1);
        }
        while (depth > 0 && levels[depth - 1].done == levels[depth - 1].count) {
            lua_pop(lua, 2);
            depth--;
        }
        if (depth > 0) {
            push_next_item(lua, &levels[depth - 1]);
        }
    } while (depth > 0);
}

static int pack_values(lua_State *lua)
{
    struct sandbox *sandbox = sandbox_of(lua);
    const int count = lua_gettop(lua);
    luaL_argcheck(lua, count > 0, 0, "MessagePack pack needs input.");
    luaL_checkstack(lua, 2 * PACK_DEPTH_MAX + 4, "too many arguments");
    buf_clear(&sandbox->scratch);
    for (int i = 1; i <= count; i++) {
        lua_pushvalue(lua, i);
        pack_value(lua);
    }
    push_bytes(lua, buf_bytes(&sandbox->scratch));
    return 1;
}

/* ---- unpacking ---- */

static struct bytes take_bytes(lua_State *lua, struct reader *r, uint64_t size)
{
    if (size > reader_left(r)) {
        luaL_error(lua, "Missing bytes in input.");
    }
    return read_bytes(r, (size_t)size);
}

static uint64_t take_uint(lua_State *lua, struct reader *r, size_t width)
{
    const struct bytes encoded = take_bytes(lua, r, width);
    uint64_t value = 0;
    for (size_t i = 0; i < encoded.size; i++) {
        value = value << 8 | encoded.data[i];
    }
    return value;
}

static double take_number(lua_State *lua, struct reader *r, unsigned tag)
{
    if (tag == TAG_FLOAT32) {
        const uint32_t bits = (uint32_t)take_uint(lua, r, 4);
        float number = 0;
        memcpy(&number, &bits, sizeof number);
        return (double)number;
    }
    if (tag == TAG_FLOAT64) {
        const uint64_t bits = take_uint(lua, r, 8);
        double number = 0;
        memcpy(&number, &bits, sizeof number);
        return number;
    }
    if (tag <= TAG_UINT64) {
        return (double)take_uint(lua, r, (size_t)1 << (tag - TAG_UINT8));
    }
    const size_t width = (size_t)1 << (tag - TAG_INT8);
    const uint64_t sign = UINT64_C(1) << (8 * width - 1);
    return (double)(int64_t)((take_uint(lua, r, width) ^ sign) - sign);
}

/* Pushes a scalar, or an empty table, whose items are still to be read. */
static struct level unpack_head(lua_State *lua, struct reader *r)
{
    const unsigned tag = (unsigned)take_uint(lua, r, 1);
    struct level level = {0};
    if (tag < TAG_FIXMAP || tag >= TAG_NEGATIVE) {
        lua_pushinteger(lua, tag < TAG_FIXMAP ? (int)tag : (int)tag - 256);
    } else if (tag < TAG_FIXSTR || tag >= TAG_ARRAY16) {
        level.is_map = tag < TAG_FIXARRAY || tag >= TAG_MAP16;
        level.count = tag < TAG_FIXSTR ? tag & 15 : take_uint(lua, r, (size_t)2 << (tag & 1));
        level.count *= level.is_map ? 2 : 1;
        lua_newtable(lua);
    } else if (tag < TAG_NIL) {
        push_bytes(lua, take_bytes(lua, r, tag & 31));
    } else if (tag == TAG_NIL) {
        lua_pushnil(lua);
    } else if (tag == TAG_FALSE || tag == TAG_TRUE) {
        lua_pushboolean(lua, tag == TAG_TRUE);
    } else if (tag >= TAG_STR8 || (tag >= TAG_BIN8 && tag <= TAG_BIN32)) {
        const unsigned place = tag - (tag >= TAG_STR8 ? TAG_STR8 : TAG_BIN8);
        push_bytes(lua, take_bytes(lua, r, take_uint(lua, r, (size_t)1 << place)));
    } else if (tag >= TAG_FLOAT32 && tag <= TAG_INT64) {
        lua_pushnumber(lua, take_number(lua, r, tag));
    } else {
        luaL_error(lua, "Bad data format in input.");
    }
    return level;
}

/* Puts the value on top into its table. Returns true when the table is complete. */
static bool attach_to_table(lua_State *lua, struct level *level)
{
    level->done++;
    if (!level->is_map) {
        lua_rawseti(lua, -2, (int)level->done);
    } else if (level->done % 2 == 0) {
        lua_rawset(lua, -3);
    }
    return level->done == level->count;
}

static void unpack_value(lua_State *lua, struct reader *r)
{
    struct level levels[NESTING_MAX];
    size_t depth = 0;
    do {
        luaL_checkstack(lua, 2, "too many return values at once; use unpack_one or unpack_limit");
        sandbox_charge(sandbox_of(lua), ITEM_STEPS);
        const struct level level = unpack_head(lua, r);
        if (level.count > 0 && depth == NESTING_MAX) {
            luaL_error(lua, "Input is nested too deeply.");
        } else if (level.count > 0) {
            levels[depth++] = level;
            continue;
        }
        while (depth > 0 && attach_to_table(lua, &levels[depth - 1])) {
            depth--;
        }
    } while (depth > 0);
}

/* Returns to Lua the offset of the remaining input (-1 at the end), followed by the values. */
static int unpack_part(lua_State *lua, lua_Integer limit, lua_Integer offset)
{
    const struct bytes input = check_bytes(lua, 1);
    if (offset < 0 || limit < 0) {
        return luaL_error(lua, "Invalid request to unpack with offset of %d and limit of %d.",
                          (int)offset, (int)limit);
    }
    if ((size_t)offset > input.size) {
        return luaL_error(lua, "Start offset %d greater than input length %d.", (int)offset,
                          (int)input.size);
    }
    struct reader r = reader_of(bytes_of(input.data + offset, input.size - (size_t)offset));
    lua_settop(lua, 2);
    for (lua_Integer i = 0; i < limit && reader_left(&r) > 0; i++) {
        unpack_value(lua, &r);
    }
    lua_pushinteger(lua, reader_left(&r) > 0 ? (lua_Integer)(input.size - reader_left(&r)) : -1);
    lua_replace(lua, 2);
    return lua_gettop(lua) - 1;
}

static int unpack_all(lua_State *lua)
{
    return unpack_part(lua, INT_MAX, 0) - 1;
}

static int unpack_one(lua_State *lua)
{
    return unpack_part(lua, 1, luaL_optinteger(lua, 2, 0));
}

static int unpack_limit(lua_State *lua)
{
    const lua_Integer limit = luaL_checkinteger(lua, 2);
    const lua_Integer offset = luaL_optinteger(lua, 3, 0);
    return limit == 0 && offset == 0 ? unpack_all(lua) : unpack_part(lua, limit, offset);
}

void msgpack_open(lua_State *lua)
{
    static const luaL_Reg FUNCTIONS[] = {{"pack", pack_values},
                                         {"unpack", unpack_all},
                                         {"unpack_one", unpack_one},
                                         {"unpack_limit", unpack_limit},
                                         {0}};
    luaL_register(lua, NULL, FUNCTIONS);
}
