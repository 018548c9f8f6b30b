#include "front/http/form.h"

#include "base/text/hex.h"
#include "base/text/utf8.h"

#define REPLACEMENT "\xef\xbf\xbd" /* U+FFFD. */
#define NOT_FOUND   SIZE_MAX

static struct bytes slice(struct bytes text, size_t begin, size_t end)
{
    return begin < end ? bytes_of(text.data + begin, end - begin) : bytes_of_text("");
}

/* Returns the index of the first `c` from `at` on, or the size of the text. */
static size_t place_of(struct bytes text, size_t at, uint8_t c)
{
    const uint8_t *found = at < text.size ? memchr(text.data + at, c, text.size - at) : NULL;
    return found != NULL ? (size_t)(found - text.data) : text.size;
}

static bool is_space(uint8_t c)
{
    return c == ' ' || c == '\t' || c == '\r' || c == '\n';
}

static struct bytes trim(struct bytes text)
{
    size_t begin = 0;
    size_t end = text.size;
    while (begin < end && is_space(text.data[begin])) {
        begin++;
    }
    while (end > begin && is_space(text.data[end - 1])) {
        end--;
    }
    return slice(text, begin, end);
}

/* --- Text ------------------------------------------------------------------------------------- */

/* Returns how many invalid bytes one U+FFFD replaces: the longest valid prefix of a character, or
 * one byte. */
static size_t damaged_size(struct bytes text)
{
    for (size_t size = text.size < 3 ? text.size : 3; size > 1; size--) {
        uint8_t completed[4] = {0x80, 0x80, 0x80, 0x80};
        memcpy(completed, text.data, size);
        if (utf8_character_size(bytes_of(completed, sizeof completed)) > size) {
            return size;
        }
    }
    return 1;
}

static enum form_result append_text(struct bytes text,
                                    bool is_latin_1,
                                    size_t size_max,
                                    struct buf *out)
{
    if (text.size > size_max) {
        return FORM_TOO_LARGE;
    }
    const size_t before = buf_size(out);
    size_t begin = 0;
    for (size_t at = 0; at < text.size;) {
        const uint8_t c = text.data[at];
        const size_t size = c < 0x80     ? 1
                            : is_latin_1 ? 0
                                         : utf8_character_size(slice(text, at, text.size));
        if (size > 0) {
            at += size;
            continue;
        }
        const uint8_t converted[] = {(uint8_t)(0xc0 | c >> 6), (uint8_t)(0x80 | (c & 0x3f))};
        buf_append(out, slice(text, begin, at));
        buf_append(out, is_latin_1 ? bytes_of(converted, 2) : bytes_of_text(REPLACEMENT));
        at += is_latin_1 ? 1 : damaged_size(slice(text, at, text.size));
        begin = at;
    }
    buf_append(out, slice(text, begin, text.size));
    if (buf_size(out) - before > size_max) {
        buf_chop_to(out, before);
        return FORM_TOO_LARGE;
    }
    return FORM_FOUND;
}

/* --- Urlencoded ------------------------------------------------------------------------------- */

/* Decodes the byte at `*at`, and moves past it. */
static uint8_t take_decoded(struct bytes text, size_t *at)
{
    const uint8_t c = text.data[(*at)++];
    const int escaped = c == '%' ? hex_byte_at(text, *at) : -1;
    if (escaped >= 0) {
        *at += 2;
        return (uint8_t)escaped;
    }
    return c == '+' ? ' ' : c;
}

static bool decodes_to(struct bytes text, const char *name)
{
    size_t at = 0;
    for (; *name != '\0' && at < text.size; name++) {
        if (take_decoded(text, &at) != (uint8_t)*name) {
            return false;
        }
    }
    return *name == '\0' && at == text.size;
}

static enum form_result append_decoded(struct bytes text, size_t size_max, struct buf *out)
{
    const size_t room = text.size <= size_max ? text.size : size_max + 1;
    struct buf decoded = {0};
    uint8_t *bytes = buf_reserve(&decoded, room + 1);
    size_t size = 0;
    for (size_t at = 0; at < text.size && size < room;) {
        bytes[size++] = take_decoded(text, &at);
    }
    const enum form_result result = append_text(bytes_of(bytes, size), false, size_max, out);
    buf_deinit(&decoded);
    return result;
}

static bool find_pair(struct bytes text, const char *name, struct bytes *out_value)
{
    for (size_t at = 0; at < text.size;) {
        const struct bytes pair = slice(text, at, place_of(text, at, '&'));
        const size_t equals = place_of(pair, 0, '=');
        if (decodes_to(slice(pair, 0, equals), name)) {
            *out_value = slice(pair, equals + (equals < pair.size), pair.size);
            return true;
        }
        at += pair.size + 1;
    }
    return false;
}

/* --- Headers ---------------------------------------------------------------------------------- */

/* A parameter of a header's value, as in `form-data; name="key"`, without its quotes. */
static bool find_parameter(struct bytes value, const char *upper_name, struct bytes *out_text)
{
    for (size_t at = place_of(value, 0, ';'); at < value.size;) {
        const size_t next = place_of(value, at + 1, ';');
        const size_t equals = place_of(slice(value, 0, next), at + 1, '=');
        const struct bytes name = trim(slice(value, at + 1, equals));
        struct bytes text = trim(slice(value, equals + (equals < next), next));
        at = next;
        if (text.size > 0 && text.data[0] == '"') {
            const size_t begin = (size_t)(text.data - value.data) + 1;
            size_t end = begin;
            while (end < value.size && value.data[end] != '"') {
                end += value.data[end] == '\\' && end + 1 < value.size ? 2 : 1;
            }
            text = slice(value, begin, end);
            at = place_of(value, end, ';');
        }
        if (bytes_equal_word(name, upper_name)) {
            *out_text = text;
            return true;
        }
    }
    return false;
}

/* 2 for CR LF, 1 for CR or LF alone, 0 when no line ends at `at`. */
static size_t line_break_size(struct bytes text, size_t at)
{
    if (at >= text.size || (text.data[at] != '\r' && text.data[at] != '\n')) {
        return 0;
    }
    return text.data[at] == '\r' && at + 1 < text.size && text.data[at + 1] == '\n' ? 2 : 1;
}

static size_t line_end(struct bytes text, size_t at)
{
    while (at < text.size && text.data[at] != '\r' && text.data[at] != '\n') {
        at++;
    }
    return at;
}

/* --- Multipart -------------------------------------------------------------------------------- */

struct part {
    struct bytes disposition; /* Values of Content-Disposition and Content-Type; empty if absent. */
    struct bytes type;
    struct bytes content;
};

/* The position while reading the parts of a form. */
struct part_reader {
    const struct form *form;
    size_t at;    /* After a boundary line. */
    bool is_last; /* That line was the closing boundary. */
};

/* Moves past the boundary line that begins at `at`, if one does. */
static bool take_boundary(struct part_reader *r, size_t at)
{
    const struct bytes text = r->form->text;
    const struct bytes boundary = r->form->boundary;
    if (text.size - at < 2 + boundary.size || memcmp(text.data + at, "--", 2) != 0 ||
        memcmp(text.data + at + 2, boundary.data, boundary.size) != 0) {
        return false;
    }
    at += 2 + boundary.size;
    r->is_last = text.size - at >= 2 && memcmp(text.data + at, "--", 2) == 0;
    while (at < text.size && (text.data[at] == ' ' || text.data[at] == '\t')) {
        at++;
    }
    if (!r->is_last && line_break_size(text, at) == 0) {
        return false;
    }
    r->at = at + line_break_size(text, at);
    return true;
}

/* Moves past the next boundary line. Returns where the line before it ends, or NOT_FOUND. */
static size_t seek_boundary(struct part_reader *r)
{
    const struct bytes text = r->form->text;
    for (size_t at = line_end(text, r->at); at < text.size;) {
        const size_t next = at + line_break_size(text, at);
        if (take_boundary(r, next)) {
            return at;
        }
        at = line_end(text, next);
    }
    return NOT_FOUND;
}

static struct part split_part(struct bytes text)
{
    struct part part = {0};
    size_t at = 0;
    while (at < text.size && line_break_size(text, at) == 0) {
        const size_t begin = at;
        do { /* A line that begins with a blank continues the header. */
            at = line_end(text, at);
            at += line_break_size(text, at);
        } while (at < text.size && (text.data[at] == ' ' || text.data[at] == '\t'));
        const struct bytes header = slice(text, begin, at);
        const size_t colon = place_of(header, 0, ':');
        const struct bytes name = trim(slice(header, 0, colon));
        const struct bytes value = slice(header, colon + (colon < header.size), header.size);
        if (bytes_equal_word(name, "CONTENT-DISPOSITION")) {
            part.disposition = value;
        } else if (bytes_equal_word(name, "CONTENT-TYPE")) {
            part.type = value;
        }
    }
    part.content = slice(text, at + line_break_size(text, at), text.size);
    return part;
}

static bool open_parts(const struct form *form, struct part_reader *out_reader)
{
    *out_reader = (struct part_reader){.form = form};
    return form->boundary.size > 0 &&
           (take_boundary(out_reader, 0) || seek_boundary(out_reader) != NOT_FOUND);
}

/* False after the last part, and when no boundary follows. */
static bool next_part(struct part_reader *r, struct part *out_part)
{
    const size_t begin = r->at;
    const size_t end = r->is_last ? NOT_FOUND : seek_boundary(r);
    if (end == NOT_FOUND) {
        return false;
    }
    *out_part = split_part(slice(r->form->text, begin, end));
    return true;
}

static bool find_part(const struct form *form, const char *name, struct part *out_part)
{
    struct part_reader r;
    const bool is_open = open_parts(form, &r);
    while (is_open && next_part(&r, out_part)) {
        struct bytes text;
        if (find_parameter(out_part->disposition, "NAME", &text) &&
            bytes_equal(text, bytes_of_text(name)) &&
            !find_parameter(out_part->disposition, "FILENAME", &text) &&
            !find_parameter(out_part->disposition, "FILENAME*", &text)) {
            return true;
        }
    }
    return false;
}

/* --- Forms ------------------------------------------------------------------------------------ */

struct form form_of(struct bytes content_type, struct bytes text)
{
    struct form form = {.kind = FORM_URLENCODED, .text = text};
    const struct bytes type = trim(slice(content_type, 0, place_of(content_type, 0, ';')));
    const struct bytes content = trim(text);
    if (content.size == 0) {
        return form;
    }
    if (bytes_equal_word(type, "MULTIPART/FORM-DATA")) {
        form.kind = FORM_MULTIPART;
        /* form_problem checks it. */
        (void)find_parameter(content_type, "BOUNDARY", &form.boundary);
    } else if (content.data[0] == '{' || content.data[0] == '[' || content.data[0] == '"') {
        const bool is_labelled = bytes_equal_word(type, "APPLICATION/X-WWW-FORM-URLENCODED");
        form.kind = is_labelled ? FORM_URLENCODED : FORM_JSON;
    }
    return form;
}

const char *form_problem(const struct form *form)
{
    if (form->kind != FORM_MULTIPART) {
        return NULL;
    }
    struct part_reader r;
    if (!open_parts(form, &r)) {
        return form->boundary.size == 0 ? "the multipart Content-Type has no boundary"
                                        : "the multipart body does not contain its boundary";
    }
    struct part part;
    while (next_part(&r, &part)) {
        if (part.disposition.size == 0) {
            return "a part of the multipart body has no Content-Disposition";
        }
    }
    return r.is_last ? NULL : "the multipart body has no closing boundary";
}

enum form_result form_get(const struct form *form,
                          const char *name,
                          size_t size_max,
                          struct buf *out)
{
    struct bytes text = {0};
    if (form->kind == FORM_URLENCODED && find_pair(form->text, name, &text)) {
        return append_decoded(text, size_max, out);
    }
    struct part part;
    if (form->kind == FORM_MULTIPART && find_part(form, name, &part)) {
        const bool is_latin_1 =
            find_parameter(part.type, "CHARSET", &text) && bytes_equal_word(text, "ISO-8859-1");
        return append_text(part.content, is_latin_1, size_max, out);
    }
    return FORM_ABSENT;
}
