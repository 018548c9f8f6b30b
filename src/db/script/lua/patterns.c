/* string.find, match, gmatch and gsub, with the results of Lua 5.1.
 *
 * Lua's own matcher cannot be interrupted, takes exponential time on some patterns, and recurses
 * without a limit. This one counts its steps. A pattern has no alternatives, so it is a sequence of
 * items, and each item holds its own state for backtracking.
 */
#include "db/script/lua/sandbox_private.h"

#include <ctype.h>

#define CAPTURES_MAX 32
/* Longer patterns keep their items in Lua's memory. */
#define LOCAL_ITEMS 48
#define NO_MATCH    SIZE_MAX

enum item_kind {
    ITEM_CLASS, /* One character of a class, or a repetition of it. */
    ITEM_OPEN,
    ITEM_CLOSE,
    ITEM_BALANCED,
    ITEM_FRONTIER,
    ITEM_BACK_REFERENCE,
    ITEM_END,
    ITEM_MALFORMED /* As in Lua, an error only when matching gets this far. */
};

struct item {
    const uint8_t *text; /* The class, the two characters of %b, or the error message. */
    size_t size;
    size_t start; /* Where the item matches now. */
    size_t count; /* How many characters it matches. */
    enum item_kind kind;
    uint8_t repeat; /* One of ?*+- or 0. */
    uint8_t capture;
};

struct capture {
    size_t start;
    size_t end;
    bool is_position;
    bool is_closed;
};

struct matcher {
    lua_State *lua;
    struct sandbox *sandbox;
    struct bytes subject;
    struct item *items;
    size_t item_count;
    size_t capture_count;
    bool is_anchored;
    struct capture captures[CAPTURES_MAX];
    struct item local_items[LOCAL_ITEMS];
};

/* ---- compiling: each function returns where the next item begins, or NULL after an error ---- */

static const uint8_t *mark_malformed(struct item *item, const char *error)
{
    *item = (struct item){.kind = ITEM_MALFORMED, .text = (const uint8_t *)error};
    return NULL;
}

static const uint8_t *read_class(const uint8_t *at, struct item *item)
{
    size_t size = 1;
    if (at[0] == '%') {
        if (at[1] == '\0') {
            return mark_malformed(item, "malformed pattern (ends with '%')");
        }
        size = 2;
    } else if (at[0] == '[') {
        const size_t first = at[1] == '^' ? 2 : 1; /* The first member may be a ']'. */
        for (size = first; size == first || at[size] != ']';) {
            if (at[size] == '\0') {
                return mark_malformed(item, "malformed pattern (missing ']')");
            }
            size += at[size] == '%' && at[size + 1] != '\0' ? 2 : 1;
        }
        size++;
    }
    item->text = at;
    item->size = size;
    return at + size;
}

static const uint8_t *read_parenthesis(struct matcher *m, const uint8_t *at, struct item *item)
{
    if (at[0] == '(') {
        if (m->capture_count == CAPTURES_MAX) {
            return mark_malformed(item, "too many captures");
        }
        const bool is_position = at[1] == ')';
        *item = (struct item){.kind = ITEM_OPEN, .capture = (uint8_t)m->capture_count};
        m->captures[m->capture_count++] =
            (struct capture){.is_position = is_position, .is_closed = is_position};
        return at + (is_position ? 2 : 1);
    }
    for (size_t i = m->capture_count; i-- > 0;) {
        if (!m->captures[i].is_closed) {
            m->captures[i].is_closed = true;
            *item = (struct item){.kind = ITEM_CLOSE, .capture = (uint8_t)i};
            return at + 1;
        }
    }
    return mark_malformed(item, "invalid pattern capture");
}

static const uint8_t *read_item(struct matcher *m, const uint8_t *at, struct item *item)
{
    *item = (struct item){.kind = ITEM_CLASS};
    if (at[0] == '(' || at[0] == ')') {
        return read_parenthesis(m, at, item);
    }
    if (at[0] == '$' && at[1] == '\0') {
        item->kind = ITEM_END;
        return at + 1;
    }
    if (at[0] == '%' && at[1] == 'b') {
        *item = (struct item){.kind = ITEM_BALANCED, .text = at + 2};
        return at[2] != '\0' && at[3] != '\0' ? at + 4 : mark_malformed(item, "unbalanced pattern");
    }
    if (at[0] == '%' && at[1] == 'f') {
        item->kind = ITEM_FRONTIER;
        return at[2] == '[' ? read_class(at + 2, item)
                            : mark_malformed(item, "missing '[' after '%f' in pattern");
    }
    if (at[0] == '%' && isdigit(at[1])) {
        *item = (struct item){.kind = ITEM_BACK_REFERENCE, .capture = (uint8_t)(at[1] - '1')};
        return item->capture < m->capture_count && m->captures[item->capture].is_closed
                   ? at + 2
                   : mark_malformed(item, "invalid capture index");
    }
    const uint8_t *next = read_class(at, item);
    if (next != NULL && *next != '\0' && strchr("?*+-", *next) != NULL) {
        item->repeat = *next++;
    }
    return next;
}

/* A pattern ends at its first zero byte. May push a userdata, which must stay while it is used. */
static void matcher_init(struct matcher *m, lua_State *lua, struct bytes subject, const char *text)
{
    const size_t size = strlen(text);
    m->lua = lua;
    m->sandbox = sandbox_of(lua);
    m->subject = subject;
    m->items = size <= LOCAL_ITEMS ? m->local_items : lua_newuserdata(lua, size * sizeof *m->items);
    m->item_count = 0;
    m->capture_count = 0;
    sandbox_charge(m->sandbox, 8 + 2 * size);
    for (const uint8_t *at = (const uint8_t *)text; at != NULL && *at != '\0';) {
        at = read_item(m, at, &m->items[m->item_count++]);
    }
}

/* The subject and the pattern are the first two arguments. */
static void matcher_of_arguments(struct matcher *m, lua_State *lua)
{
    const struct bytes subject = check_bytes(lua, 1);
    const char *text = luaL_checkstring(lua, 2);
    m->is_anchored = text[0] == '^';
    matcher_init(m, lua, subject, text + (m->is_anchored ? 1 : 0));
}

/* ---- matching ---- */

/* Whether %name matches c. */
static bool escape_has(uint8_t name, uint8_t c)
{
    int has = 0;
    switch (tolower(name)) {
    case 'a': has = isalpha(c); break;
    case 'c': has = iscntrl(c); break;
    case 'd': has = isdigit(c); break;
    case 'l': has = islower(c); break;
    case 'p': has = ispunct(c); break;
    case 's': has = isspace(c); break;
    case 'u': has = isupper(c); break;
    case 'w': has = isalnum(c); break;
    case 'x': has = isxdigit(c); break;
    case 'z': has = c == 0; break;
    default: return name == c;
    }
    return (has != 0) == (name >= 'a');
}

static bool set_has(const struct item *item, uint8_t c)
{
    const uint8_t *text = item->text;
    const bool is_negated = text[1] == '^';
    const size_t end = item->size - 1;
    bool has = false;
    for (size_t i = is_negated ? 2 : 1; i < end && !has;) {
        if (text[i] == '%') {
            has = escape_has(text[i + 1], c);
            i += 2;
        } else if (text[i + 1] == '-' && i + 2 < end) {
            has = text[i] <= c && c <= text[i + 2];
            i += 3;
        } else {
            has = text[i++] == c;
        }
    }
    return has != is_negated;
}

static bool class_matches(const struct matcher *m, const struct item *item, size_t at)
{
    if (at == m->subject.size) {
        return false;
    }
    const uint8_t c = m->subject.data[at];
    sandbox_charge(m->sandbox, item->size);
    switch (item->text[0]) {
    case '.': return true;
    case '%': return escape_has(item->text[1], c);
    case '[': return set_has(item, c);
    default: return item->text[0] == c;
    }
}

/* Returns the length that a class tries first: the longest run, or none for '-'. */
static size_t first_run(const struct matcher *m, const struct item *item, size_t at)
{
    const size_t least = item->repeat == 0 || item->repeat == '+' ? 1 : 0;
    const bool is_greedy = item->repeat == '*' || item->repeat == '+';
    const size_t most = is_greedy ? SIZE_MAX : item->repeat == '-' ? 0 : 1;
    size_t count = 0;
    while (count < most && class_matches(m, item, at + count)) {
        count++;
    }
    return count >= least ? count : NO_MATCH;
}

static size_t balanced_run(const struct matcher *m, const struct item *item, size_t at)
{
    if (at == m->subject.size || m->subject.data[at] != item->text[0]) {
        return NO_MATCH;
    }
    size_t open = 1;
    size_t end = at + 1;
    for (; end < m->subject.size && open > 0; end++) {
        const uint8_t c = m->subject.data[end];
        open = c == item->text[1] ? open - 1 : c == item->text[0] ? open + 1 : open;
    }
    sandbox_charge(m->sandbox, (end - at) / 2);
    return open == 0 ? end - at : NO_MATCH;
}

static size_t repeated_run(const struct matcher *m, const struct capture *capture, size_t at)
{
    const size_t size = capture->end - capture->start;
    if (capture->is_position || size > m->subject.size - at) {
        return NO_MATCH;
    }
    sandbox_charge(m->sandbox, size / 32);
    return memcmp(m->subject.data + capture->start, m->subject.data + at, size) == 0 ? size
                                                                                     : NO_MATCH;
}

static bool is_frontier(const struct matcher *m, const struct item *item, size_t at)
{
    sandbox_charge(m->sandbox, 2 * item->size);
    return !set_has(item, at > 0 ? m->subject.data[at - 1] : 0) &&
           set_has(item, at < m->subject.size ? m->subject.data[at] : 0);
}

/* How many characters the item takes at its first attempt, or NO_MATCH. */
static size_t enter_item(struct matcher *m, const struct item *item, size_t at)
{
    struct capture *capture = &m->captures[item->capture];
    switch (item->kind) {
    case ITEM_CLASS: return first_run(m, item, at);
    case ITEM_OPEN: capture->start = at; break;
    case ITEM_CLOSE: capture->end = at; break;
    case ITEM_BALANCED: return balanced_run(m, item, at);
    case ITEM_FRONTIER: return is_frontier(m, item, at) ? 0 : NO_MATCH;
    case ITEM_BACK_REFERENCE: return repeated_run(m, capture, at);
    case ITEM_END: return at == m->subject.size ? 0 : NO_MATCH;
    case ITEM_MALFORMED: luaL_error(m->lua, "%s", (const char *)item->text); break;
    }
    return 0;
}

/* Moves an item on to its next choice; false when it has none. */
static bool retry_item(const struct matcher *m, struct item *item)
{
    if (item->repeat == '-') {
        return class_matches(m, item, item->start + item->count++);
    }
    return item->repeat != 0 && item->count-- > (item->repeat == '+' ? 1U : 0U);
}

/* The end of the match that begins at `at`, or NO_MATCH. */
static size_t match_at(struct matcher *m, size_t at)
{
    size_t done = 0;
    while (done < m->item_count) {
        sandbox_charge(m->sandbox, 2);
        struct item *item = &m->items[done];
        item->start = at;
        item->count = enter_item(m, item, at);
        for (bool holds = item->count != NO_MATCH; !holds; holds = retry_item(m, item)) {
            if (done == 0) {
                return NO_MATCH;
            }
            item = &m->items[--done];
        }
        at = item->start + item->count;
        done++;
    }
    return at;
}

/* The first match from *start on, which is moved to its beginning. */
static size_t search_subject(struct matcher *m, size_t *start)
{
    for (; *start <= m->subject.size; (*start)++) {
        const size_t end = match_at(m, *start);
        if (end != NO_MATCH || m->is_anchored) {
            return end;
        }
    }
    return NO_MATCH;
}

/* ---- results ---- */

static struct bytes subject_span(const struct matcher *m, size_t start, size_t end)
{
    return bytes_of(m->subject.data + start, end - start);
}

/* Without captures, the whole match counts as the first one. */
static void push_capture(const struct matcher *m, size_t index, struct bytes whole)
{
    const struct capture *capture = &m->captures[index];
    if (index == 0 && m->capture_count == 0) {
        push_bytes(m->lua, whole);
    } else if (index >= m->capture_count) {
        luaL_error(m->lua, "invalid capture index");
    } else if (!capture->is_closed) {
        luaL_error(m->lua, "unfinished capture");
    } else if (capture->is_position) {
        lua_pushinteger(m->lua, (lua_Integer)capture->start + 1);
    } else {
        sandbox_charge(m->sandbox, (capture->end - capture->start) / 32);
        push_bytes(m->lua, subject_span(m, capture->start, capture->end));
    }
}

static int push_captures(const struct matcher *m, struct bytes whole)
{
    const size_t count = m->capture_count > 0 ? m->capture_count : 1;
    luaL_checkstack(m->lua, (int)count, "too many captures");
    for (size_t i = 0; i < count; i++) {
        push_capture(m, i, whole);
    }
    return (int)count;
}

/* The third argument of find and match, as an offset. */
static size_t start_argument(lua_State *lua)
{
    const lua_Integer size = (lua_Integer)check_bytes(lua, 1).size;
    const lua_Integer given = luaL_optinteger(lua, 3, 1);
    const lua_Integer position = given < 0 ? given + size + 1 : given;
    return position < 1 ? 0 : (size_t)(position > size ? size : position - 1);
}

static int push_span(lua_State *lua, size_t start, size_t end)
{
    if (end == NO_MATCH) {
        lua_pushnil(lua);
        return 1;
    }
    lua_pushinteger(lua, (lua_Integer)start + 1);
    lua_pushinteger(lua, (lua_Integer)end);
    return 2;
}

static int string_find(lua_State *lua)
{
    size_t start = start_argument(lua);
    const struct bytes subject = check_bytes(lua, 1);
    const struct bytes pattern = check_bytes(lua, 2);
    if (lua_toboolean(lua, 4) || strpbrk((const char *)pattern.data, "^$*+?.([%-") == NULL) {
        const uint8_t *found =
            memmem(subject.data + start, subject.size - start, pattern.data, pattern.size);
        const size_t at = found != NULL ? (size_t)(found - subject.data) : subject.size;
        sandbox_charge(sandbox_of(lua), (at - start + pattern.size) / 8);
        return push_span(lua, at, found != NULL ? at + pattern.size : NO_MATCH);
    }
    struct matcher m;
    matcher_of_arguments(&m, lua);
    const size_t end = search_subject(&m, &start);
    const int count = push_span(lua, start, end);
    return end != NO_MATCH && m.capture_count > 0 ? count + push_captures(&m, subject) : count;
}

static int string_match(lua_State *lua)
{
    size_t start = start_argument(lua);
    struct matcher m;
    matcher_of_arguments(&m, lua);
    const size_t end = search_subject(&m, &start);
    return end != NO_MATCH ? push_captures(&m, subject_span(&m, start, end))
                           : push_span(lua, start, end);
}

/* The iterator of gmatch. Its upvalues are the subject, the pattern and the offset. */
static int next_match(lua_State *lua)
{
    size_t start = (size_t)lua_tointeger(lua, lua_upvalueindex(3));
    struct matcher m;
    m.is_anchored = false;
    matcher_init(&m, lua, check_bytes(lua, lua_upvalueindex(1)),
                 lua_tostring(lua, lua_upvalueindex(2)));
    const size_t end = search_subject(&m, &start);
    if (end == NO_MATCH) {
        return 0;
    }
    lua_pushinteger(lua, (lua_Integer)(end > start ? end : end + 1));
    lua_replace(lua, lua_upvalueindex(3));
    return push_captures(&m, subject_span(&m, start, end));
}

static int match_all(lua_State *lua)
{
    (void)check_bytes(lua, 1);
    (void)check_bytes(lua, 2);
    lua_settop(lua, 2);
    lua_pushinteger(lua, 0);
    lua_pushcclosure(lua, next_match, 3);
    return 1;
}

static void add_bytes(luaL_Buffer *out, struct bytes bytes)
{
    luaL_addlstring(out, (const char *)bytes.data, bytes.size);
}

static void add_template(const struct matcher *m, luaL_Buffer *out, struct bytes whole)
{
    const struct bytes text = check_bytes(m->lua, 3);
    for (size_t i = 0; i < text.size; i++) {
        sandbox_charge(m->sandbox, 2);
        const bool is_escaped = text.data[i] == '%';
        i += is_escaped ? 1 : 0; /* At the end this reads the string's terminator, as Lua does. */
        if (!is_escaped || !isdigit(text.data[i])) {
            add_bytes(out, bytes_of(text.data + i, 1));
        } else if (text.data[i] == '0') {
            add_bytes(out, whole);
        } else {
            push_capture(m, (size_t)(text.data[i] - '1'), whole);
            luaL_addvalue(out);
        }
    }
}

static void add_replacement(const struct matcher *m, luaL_Buffer *out, struct bytes whole)
{
    lua_State *lua = m->lua;
    sandbox_charge(m->sandbox, 16);
    if (lua_isstring(lua, 3)) {
        add_template(m, out, whole);
        return;
    }
    if (lua_istable(lua, 3)) {
        push_capture(m, 0, whole);
        lua_gettable(lua, 3);
    } else {
        lua_pushvalue(lua, 3);
        lua_call(lua, push_captures(m, whole), 1);
    }
    if (!lua_toboolean(lua, -1)) {
        lua_pop(lua, 1);
        add_bytes(out, whole);
    } else if (lua_isstring(lua, -1)) {
        luaL_addvalue(out);
    } else {
        luaL_error(lua, "invalid replacement value (a %s)", luaL_typename(lua, -1));
    }
}

static int string_gsub(lua_State *lua)
{
    const lua_Integer most = luaL_optinteger(lua, 4, PTRDIFF_MAX);
    lua_settop(lua, 3);
    struct matcher m;
    matcher_of_arguments(&m, lua);
    luaL_argcheck(lua, lua_isstring(lua, 3) || lua_istable(lua, 3) || lua_isfunction(lua, 3), 3,
                  "string/function/table expected");
    luaL_Buffer out;
    luaL_buffinit(lua, &out);
    size_t copied = 0;
    lua_Integer count = 0;
    for (size_t start = 0; count < most && (count == 0 || !m.is_anchored); count++) {
        const size_t end = search_subject(&m, &start);
        if (end == NO_MATCH) {
            break;
        }
        add_bytes(&out, subject_span(&m, copied, start));
        add_replacement(&m, &out, subject_span(&m, start, end));
        copied = end;
        start = end > start ? end : end + 1;
    }
    add_bytes(&out, subject_span(&m, copied, m.subject.size));
    luaL_pushresult(&out);
    lua_pushinteger(lua, count);
    return 2;
}

void patterns_open(lua_State *lua)
{
    static const luaL_Reg FUNCTIONS[] = {{"find", string_find}, {"match", string_match},
                                         {"gmatch", match_all}, {"gfind", match_all},
                                         {"gsub", string_gsub}, {0}};
    luaL_register(lua, NULL, FUNCTIONS);
}
