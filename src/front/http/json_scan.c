#include "front/http/json_scan.h"

#include "base/check.h"
#include "base/text/hex.h"
#include "base/text/text.h"
#include "base/text/utf8.h"

#include <stdio.h>

#define END            (-1) /* What peek gives at the end of the text. */
#define UNICODE_ESCAPE 6    /* The size of \uXXXX. */

struct scanner {
    struct bytes text;
    size_t at;
    const char *error; /* What is wrong at `at`; NULL when the depth limit was reached. */
    size_t depth;
    uint8_t is_object[JSON_DEPTH_MAX / 8]; /* A bit for each open array or object. */
    struct bytes name;                     /* Of the current top-level member, without quotes. */
    size_t value_at;                       /* Where the current top-level item begins. */
    size_t item_count;                     /* Top-level members or elements. */
    struct json_member *members;
    size_t member_count;
};

/* --- Characters ------------------------------------------------------------------------------- */

static bool is_space(int c)
{
    return c == ' ' || c == '\n' || c == '\r' || c == '\t';
}

static bool is_surrogate(uint32_t code)
{
    return code >= 0xd800 && code <= 0xdfff;
}

static bool read_unicode_escape(struct bytes text, size_t at, uint32_t *out_code)
{
    if (text.size - at < UNICODE_ESCAPE || text.data[at] != '\\' || text.data[at + 1] != 'u') {
        return false;
    }
    const int high = hex_byte_at(text, at + 2);
    const int low = hex_byte_at(text, at + 4);
    if (high < 0 || low < 0) {
        return false;
    }
    *out_code = (uint32_t)(256 * high + low);
    return true;
}

/* The escape at `at`; a surrogate pair counts as one. Returns its size, 0 when it is malformed. */
static size_t read_escape(struct bytes text, size_t at, uint32_t *out_code)
{
    static const char written[] = "\"\\/bfnrt";
    static const char meant[] = "\"\\/\b\f\n\r\t";
    const char *found =
        at + 1 < text.size ? memchr(written, text.data[at + 1], sizeof written - 1) : NULL;
    if (found != NULL) {
        *out_code = (uint8_t)meant[found - written];
        return 2;
    }
    uint32_t high = 0;
    uint32_t low = 0;
    if (!read_unicode_escape(text, at, &high)) {
        return 0;
    }
    const bool is_pair = is_surrogate(high) && high < 0xdc00 &&
                         read_unicode_escape(text, at + UNICODE_ESCAPE, &low) &&
                         is_surrogate(low) && low >= 0xdc00;
    *out_code = is_pair ? 0x10000 + ((high - 0xd800) << 10) + (low - 0xdc00) : high;
    return is_pair ? 2 * UNICODE_ESCAPE : UNICODE_ESCAPE;
}

static void append_utf8(struct buf *out, uint32_t code)
{
    uint8_t bytes[4];
    buf_append(out, bytes_of(bytes, utf8_encode(code, bytes)));
}

/* Returns whether `written`, the inside of a valid JSON string, decodes to `name`. */
static bool is_name(struct bytes written, const char *name)
{
    size_t at = 0;
    for (; *name != '\0' && at < written.size; name++) {
        uint32_t code = written.data[at];
        at += code == '\\' ? read_escape(written, at, &code) : 1;
        if (code != (uint8_t)*name) {
            return false;
        }
    }
    return *name == '\0' && at == written.size;
}

/* --- Tokens ----------------------------------------------------------------------------------- */

static int peek(const struct scanner *s)
{
    return s->at < s->text.size ? s->text.data[s->at] : END;
}

static bool take(struct scanner *s, int c)
{
    const bool is_there = peek(s) == c;
    s->at += is_there;
    return is_there;
}

static void skip_space(struct scanner *s)
{
    while (is_space(peek(s))) {
        s->at++;
    }
}

static bool fail(struct scanner *s, const char *error)
{
    s->error = error;
    return false;
}

/* Scans a string, starting after its opening quote. */
static bool scan_string(struct scanner *s)
{
    const uint8_t *data = s->text.data;
    const size_t size = s->text.size;
    for (;;) {
        size_t at = s->at;
        while (at < size && data[at] >= ' ' && data[at] < 0x80 && data[at] != '"' &&
               data[at] != '\\') {
            at++;
        }
        s->at = at;
        if (take(s, '"')) {
            return true;
        }
        if (at == size || data[at] < ' ') {
            return fail(s, at == size ? "unterminated string" : "control character in a string");
        }
        uint32_t code = 0;
        const bool is_escape = data[at] == '\\';
        const size_t step = is_escape ? read_escape(s->text, at, &code)
                                      : utf8_character_size(bytes_of(data + at, size - at));
        if (step == 0) {
            return fail(s, is_escape ? "invalid escape" : "invalid UTF-8");
        }
        s->at += step;
    }
}

static bool scan_digits(struct scanner *s)
{
    const size_t begin = s->at;
    while (peek(s) >= '0' && peek(s) <= '9') {
        s->at++;
    }
    return s->at > begin || fail(s, "expected a digit");
}

static bool scan_number(struct scanner *s)
{
    (void)take(s, '-'); /* Optional. */
    if ((!take(s, '0') && !scan_digits(s)) || (take(s, '.') && !scan_digits(s))) {
        return false;
    }
    if (!take(s, 'e') && !take(s, 'E')) {
        return true;
    }
    s->at += peek(s) == '+' || peek(s) == '-';
    return scan_digits(s);
}

static bool take_word(struct scanner *s, const char *word)
{
    const size_t size = strlen(word);
    const bool is_there =
        s->text.size - s->at >= size && memcmp(s->text.data + s->at, word, size) == 0;
    s->at += is_there ? size : 0;
    return is_there;
}

static bool scan_scalar(struct scanner *s)
{
    const int c = peek(s);
    if (take(s, '"')) {
        return scan_string(s);
    }
    if (c == '-' || (c >= '0' && c <= '9')) {
        return scan_number(s);
    }
    return take_word(s, "true") || take_word(s, "false") || take_word(s, "null") ||
           fail(s, "expected a value");
}

/* --- Structure -------------------------------------------------------------------------------- */

static bool is_in_object(const struct scanner *s)
{
    const size_t level = s->depth - 1;
    return ((s->is_object[level / 8] >> (level % 8)) & 1) != 0;
}

/* Moves to the next value of the innermost array or object, skipping its member name. */
static bool begin_item(struct scanner *s)
{
    skip_space(s);
    if (is_in_object(s)) {
        const size_t begin = s->at + 1;
        if (!take(s, '"')) {
            return fail(s, "expected a member name");
        }
        if (!scan_string(s)) {
            return false;
        }
        s->name = s->depth == 1 ? bytes_of(s->text.data + begin, s->at - 1 - begin) : s->name;
        skip_space(s);
        if (!take(s, ':')) {
            return fail(s, "expected ':'");
        }
        skip_space(s);
    }
    s->value_at = s->depth == 1 ? s->at : s->value_at;
    return true;
}

static void end_top_level_item(struct scanner *s)
{
    s->item_count++;
    for (size_t i = 0; is_in_object(s) && i < s->member_count; i++) {
        if (is_name(s->name, s->members[i].name)) {
            s->members[i].value = bytes_of(s->text.data + s->value_at, s->at - s->value_at);
        }
    }
}

/* Enters nested arrays and objects until it has consumed a scalar, or an empty array or object. */
static bool descend(struct scanner *s)
{
    while (peek(s) == '[' || peek(s) == '{') {
        const bool is_object = peek(s) == '{';
        if (s->depth == JSON_DEPTH_MAX) {
            return fail(s, NULL);
        }
        s->at++;
        skip_space(s);
        if (take(s, is_object ? '}' : ']')) {
            return true;
        }
        const uint8_t bit = (uint8_t)(1U << (s->depth % 8));
        uint8_t *bits = &s->is_object[s->depth++ / 8];
        *bits = (uint8_t)(is_object ? *bits | bit : *bits & ~bit);
        if (!begin_item(s)) {
            return false;
        }
    }
    return scan_scalar(s);
}

/* After a value: closes arrays and objects, up to the next value or the end of the outermost. */
static bool ascend(struct scanner *s)
{
    for (; s->depth > 0; s->depth--) {
        if (s->depth == 1) {
            end_top_level_item(s);
        }
        skip_space(s);
        if (take(s, ',')) {
            return begin_item(s);
        }
        if (!take(s, is_in_object(s) ? '}' : ']')) {
            return fail(s, is_in_object(s) ? "expected ',' or '}'" : "expected ',' or ']'");
        }
    }
    return true;
}

static bool scan(struct scanner *s)
{
    skip_space(s);
    do {
        if (!descend(s) || !ascend(s)) {
            return false;
        }
    } while (s->depth > 0);
    skip_space(s);
    return peek(s) == END || fail(s, "text after the value");
}

bool json_scan(struct bytes text,
               struct json_member *members,
               size_t member_count,
               struct json_fault *out_fault)
{
    struct scanner s = {.text = text, .members = members, .member_count = member_count};
    for (size_t i = 0; i < member_count; i++) {
        members[i].value = bytes_of(NULL, 0);
    }
    if (scan(&s)) {
        return true;
    }
    out_fault->is_limit = s.error == NULL;
    out_fault->at = s.at;
    if (text_encoding_of(text) != TEXT_BYTES) {
        (void)snprintf(out_fault->text, sizeof out_fault->text, "this is UTF-16, and not UTF-8");
    } else if (text_skip_mark(text).size < text.size) {
        (void)snprintf(out_fault->text, sizeof out_fault->text, "it begins with a byte order mark");
    } else if (out_fault->is_limit) {
        (void)snprintf(out_fault->text, sizeof out_fault->text, "more than %d levels of nesting",
                       JSON_DEPTH_MAX);
    } else {
        (void)snprintf(out_fault->text, sizeof out_fault->text, "%s at byte %zu", s.error, s.at);
    }
    return false;
}

/* --- Values that were found ------------------------------------------------------------------- */

size_t json_scan_array_size(struct bytes value)
{
    struct scanner s = {.text = value};
    return peek(&s) == '[' && scan(&s) ? s.item_count : 0;
}

bool json_scan_string(struct bytes value, struct buf *out)
{
    if (value.size < 2 || value.data[0] != '"') {
        return false;
    }
    const struct bytes inside = bytes_of(value.data + 1, value.size - 2);
    const size_t before = buf_size(out);
    for (size_t at = 0; at < inside.size;) {
        const uint8_t *escape = memchr(inside.data + at, '\\', inside.size - at);
        const size_t end = escape != NULL ? (size_t)(escape - inside.data) : inside.size;
        buf_append(out, bytes_of(inside.data + at, end - at));
        if (escape == NULL) {
            break;
        }
        uint32_t code = 0;
        at = end + read_escape(inside, end, &code);
        Q_CHECK(at > end);
        if (is_surrogate(code)) {
            buf_chop_to(out, before);
            return false;
        }
        append_utf8(out, code);
    }
    return true;
}

/* Appends the escape at `at` in its shortest form, and returns the size that it had. */
static size_t shorten_escape(struct bytes value, size_t at, struct buf *out)
{
    static const char meant[] = "\"\\\b\f\n\r\t";
    static const char written[] = "\"\\bfnrt";
    uint32_t code = 0;
    const size_t size = read_escape(value, at, &code);
    Q_CHECK(size > 0);
    const char *found = code < 0x80 ? memchr(meant, (int)code, sizeof meant - 1) : NULL;
    if (found != NULL) {
        buf_append(out, bytes_of((const char[]){'\\', written[found - meant]}, 2));
    } else if (code < ' ' || is_surrogate(code)) {
        buf_append(out, bytes_of(value.data + at, size));
    } else {
        append_utf8(out, code);
    }
    return size;
}

bool json_scan_fit(struct bytes value, size_t size_max, struct buf *out)
{
    if (value.size <= size_max) {
        buf_append(out, value);
        return true;
    }
    const size_t before = buf_size(out);
    bool is_in_string = false;
    for (size_t at = 0; at < value.size && buf_size(out) - before <= size_max;) {
        const size_t room = size_max - (buf_size(out) - before);
        size_t end = at;
        while (end < value.size && end - at <= room && value.data[end] != '\\' &&
               (is_in_string || !is_space(value.data[end]))) {
            is_in_string = is_in_string != (value.data[end++] == '"');
        }
        if (end > at) {
            buf_append(out, bytes_of(value.data + at, end - at));
            at = end;
        } else {
            at += value.data[at] == '\\' ? shorten_escape(value, at, out) : 1;
        }
    }
    if (buf_size(out) - before > size_max) {
        buf_chop_to(out, before);
        return false;
    }
    return true;
}
