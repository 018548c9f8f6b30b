/* struct: binary records for scripts, with the formats of the module of that name in Redis, which
 * Debian does not package. */
#include "db/script/lua/sandbox_private.h"

#include <limits.h>

#define INTEGER_SIZE_MAX 32
#define ALIGN_DEFAULT    8
#define FIELD_STEPS      8

struct format {
    const char *at;
    size_t align;
    bool is_big_endian;
};

enum field_kind {
    FIELD_SIGNED,
    FIELD_UNSIGNED,
    FIELD_FLOAT,
    FIELD_ZERO,
    FIELD_CHARS, /* With size 0: as long as its string, or as the previous value says. */
    FIELD_STRING
};

struct field {
    enum field_kind kind;
    size_t size;
    size_t padding; /* Bytes of padding before the field. */
};

/* ---- formats ---- */

static size_t read_count(lua_State *lua, struct format *format, size_t otherwise)
{
    if (*format->at < '0' || *format->at > '9') {
        return otherwise;
    }
    size_t count = 0;
    for (; *format->at >= '0' && *format->at <= '9'; format->at++) {
        count = count * 10 + (size_t)(*format->at - '0');
        if (count > INT_MAX) {
            luaL_error(lua, "integral size overflow");
        }
    }
    return count;
}

/* Reads the options that describe no field. */
static void read_settings(lua_State *lua, struct format *format)
{
    while (*format->at != '\0' && strchr(" <>=!", *format->at) != NULL) {
        const char option = *format->at++;
        if (option == '!') {
            format->align = read_count(lua, format, ALIGN_DEFAULT);
        } else if (option != ' ') {
            format->is_big_endian = option == '>';
        }
        if (format->align == 0 || (format->align & (format->align - 1)) != 0) {
            luaL_error(lua, "alignment %d is not a power of 2", (int)format->align);
        }
    }
}

static struct field field_of(lua_State *lua, struct format *format, char option)
{
    const enum field_kind integer = option >= 'a' ? FIELD_SIGNED : FIELD_UNSIGNED;
    switch (option) {
    case 'b':
    case 'B': return (struct field){.kind = integer, .size = 1};
    case 'h':
    case 'H': return (struct field){.kind = integer, .size = 2};
    case 'l':
    case 'L':
    case 'T': return (struct field){.kind = integer, .size = 8};
    case 'i':
    case 'I': return (struct field){.kind = integer, .size = read_count(lua, format, 4)};
    case 'f': return (struct field){.kind = FIELD_FLOAT, .size = 4};
    case 'd': return (struct field){.kind = FIELD_FLOAT, .size = 8};
    case 'x': return (struct field){.kind = FIELD_ZERO, .size = 1};
    case 'c': return (struct field){.kind = FIELD_CHARS, .size = read_count(lua, format, 1)};
    case 's': return (struct field){.kind = FIELD_STRING};
    default: luaL_argerror(lua, 1, lua_pushfstring(lua, "invalid format option '%c'", option));
    }
    return (struct field){0};
}

/* The field that follows at `offset`; false at the end of the format. */
static bool next_field(lua_State *lua, struct format *format, size_t offset, struct field *out)
{
    const char *start = format->at;
    read_settings(lua, format);
    if (*format->at == '\0') {
        return false;
    }
    const char option = *format->at++;
    struct field field = field_of(lua, format, option);
    sandbox_charge(sandbox_of(lua), FIELD_STEPS + (size_t)(format->at - start));
    if (field.kind != FIELD_CHARS && field.size > INTEGER_SIZE_MAX) {
        luaL_error(lua, "integral size %d is larger than limit of %d", (int)field.size,
                   INTEGER_SIZE_MAX);
    }
    if (field.kind != FIELD_CHARS && field.size > 0) {
        const size_t unit = field.size < format->align ? field.size : format->align;
        field.padding = (unit - (offset & (unit - 1))) & (unit - 1);
    }
    *out = field;
    return true;
}

static struct format format_of(lua_State *lua)
{
    return (struct format){.at = luaL_checkstring(lua, 1), .align = 1};
}

/* ---- packing ---- */

static void put_bits(struct sandbox *sandbox, uint64_t bits, size_t size, bool is_big_endian)
{
    uint8_t encoded[INTEGER_SIZE_MAX] = {0};
    for (size_t i = 0; i < size && i < sizeof bits; i++) {
        encoded[is_big_endian ? size - 1 - i : i] = (uint8_t)(bits >> 8 * i);
    }
    sandbox_append(sandbox, bytes_of(encoded, size));
}

static uint64_t bits_of(double number, const struct field *field)
{
    uint64_t bits = 0;
    if (field->kind == FIELD_FLOAT && field->size == sizeof(float)) {
        const float narrow = (float)number;
        uint32_t narrow_bits = 0;
        memcpy(&narrow_bits, &narrow, sizeof narrow_bits);
        bits = narrow_bits;
    } else if (field->kind == FIELD_FLOAT) {
        memcpy(&bits, &number, sizeof bits);
    } else if (number >= 0 && number < 0x1p64) {
        bits = (uint64_t)number;
    } else if (number < 0 && number >= -0x1p63) {
        bits = (uint64_t)(int64_t)number;
    }
    return bits;
}

static void put_text(lua_State *lua, int index, const struct field *field)
{
    const struct bytes text = check_bytes(lua, index);
    luaL_argcheck(lua, text.size >= field->size, index + 1, "string too short");
    /* A Lua string is followed by a zero byte. */
    const size_t whole = text.size + (field->kind == FIELD_STRING ? 1 : 0);
    sandbox_append(sandbox_of(lua), bytes_of(text.data, field->size > 0 ? field->size : whole));
}

static int pack_struct(lua_State *lua)
{
    struct sandbox *sandbox = sandbox_of(lua);
    struct format format = format_of(lua);
    struct field field;
    int index = 2;
    buf_clear(&sandbox->scratch);
    while (next_field(lua, &format, buf_size(&sandbox->scratch), &field)) {
        put_bits(sandbox, 0, field.padding + (field.kind == FIELD_ZERO ? 1 : 0), false);
        if (field.kind == FIELD_CHARS || field.kind == FIELD_STRING) {
            put_text(lua, index++, &field);
        } else if (field.kind != FIELD_ZERO) {
            const uint64_t bits = bits_of(luaL_checknumber(lua, index++), &field);
            put_bits(sandbox, bits, field.size, format.is_big_endian);
        }
    }
    push_bytes(lua, buf_bytes(&sandbox->scratch));
    return 1;
}

/* ---- unpacking ---- */

static double number_of(struct bytes encoded, enum field_kind kind, bool is_big_endian)
{
    uint64_t bits = 0;
    for (size_t i = 0; i < encoded.size; i++) {
        bits = bits << 8 | encoded.data[is_big_endian ? i : encoded.size - 1 - i];
    }
    if (kind == FIELD_FLOAT && encoded.size == sizeof(float)) {
        const uint32_t narrow_bits = (uint32_t)bits;
        float narrow = 0;
        memcpy(&narrow, &narrow_bits, sizeof narrow);
        return (double)narrow;
    }
    if (kind == FIELD_FLOAT) {
        double number = 0;
        memcpy(&number, &bits, sizeof number);
        return number;
    }
    if (kind == FIELD_UNSIGNED || encoded.size == 0) {
        return (double)bits;
    }
    const uint64_t sign = UINT64_C(1) << (encoded.size < 8 ? 8 * encoded.size - 1 : 63);
    return (double)(int64_t)((bits ^ sign) - sign);
}

static struct bytes take_bytes(lua_State *lua, struct reader *r, size_t size)
{
    luaL_argcheck(lua, size <= reader_left(r), 2, "data string too short");
    return read_bytes(r, size);
}

/* Pops the previous value, which gives the size of a `c0` field. */
static size_t take_previous_size(lua_State *lua, const struct reader *r)
{
    if (lua_gettop(lua) == 2 || !lua_isnumber(lua, -1)) {
        luaL_error(lua, "format 'c0' needs a previous size");
    }
    const double size = lua_tonumber(lua, -1);
    luaL_argcheck(lua, size >= 0 && size <= (double)reader_left(r), 2, "data string too short");
    lua_pop(lua, 1);
    return (size_t)size;
}

static void unpack_field(lua_State *lua, struct reader *r, struct field field, bool is_big_endian)
{
    (void)take_bytes(lua, r, field.padding);
    if (field.kind == FIELD_STRING) {
        const uint8_t *end = memchr(r->at, 0, reader_left(r));
        if (end == NULL) {
            luaL_error(lua, "unfinished string in data");
        }
        push_bytes(lua, take_bytes(lua, r, (size_t)(end - r->at)));
        (void)take_bytes(lua, r, 1);
    } else if (field.kind == FIELD_CHARS) {
        push_bytes(lua,
                   take_bytes(lua, r, field.size > 0 ? field.size : take_previous_size(lua, r)));
    } else if (field.kind == FIELD_ZERO) {
        (void)take_bytes(lua, r, 1);
    } else {
        lua_pushnumber(lua, number_of(take_bytes(lua, r, field.size), field.kind, is_big_endian));
    }
}

static int unpack_struct(lua_State *lua)
{
    struct format format = format_of(lua);
    const struct bytes data = check_bytes(lua, 2);
    const lua_Integer start = luaL_optinteger(lua, 3, 1);
    luaL_argcheck(lua, start > 0, 3, "offset must be 1 or greater");
    struct reader r = reader_of(data);
    struct field field;
    lua_settop(lua, 2);
    (void)take_bytes(lua, &r, (size_t)start - 1);
    while (next_field(lua, &format, data.size - reader_left(&r), &field)) {
        luaL_checkstack(lua, 2, "too many results");
        unpack_field(lua, &r, field, format.is_big_endian);
    }
    lua_pushinteger(lua, (lua_Integer)(data.size - reader_left(&r)) + 1);
    return lua_gettop(lua) - 2;
}

static int measure_struct(lua_State *lua)
{
    struct format format = format_of(lua);
    struct field field;
    size_t size = 0;
    while (next_field(lua, &format, size, &field)) {
        luaL_argcheck(lua, field.kind != FIELD_STRING, 1, "option 's' has no fixed size");
        luaL_argcheck(lua, field.kind != FIELD_CHARS || field.size > 0, 1,
                      "option 'c0' has no fixed size");
        size += field.padding + field.size;
    }
    lua_pushnumber(lua, (double)size);
    return 1;
}

void struct_pack_open(lua_State *lua)
{
    static const luaL_Reg FUNCTIONS[] = {
        {"pack", pack_struct}, {"unpack", unpack_struct}, {"size", measure_struct}, {0}};
    luaL_register(lua, NULL, FUNCTIONS);
}
