#include "front/http/json_text.h"

#include "base/os/binary_text.h"
#include "base/text/utf8.h"

#include <stdio.h>

#define REPLACEMENT "\xef\xbf\xbd" /* U+FFFD. */

/* Returns an upper bound on the number of values: each but the first follows a ',', '[' or '{'
 * outside a string. */
static size_t count_values(struct bytes text)
{
    size_t count = 1;
    bool is_in_string = false;
    for (size_t i = 0; i < text.size && count <= JSON_TEXT_VALUES_MAX; i++) {
        const uint8_t c = text.data[i];
        if (is_in_string && c == '\\') {
            i++;
        } else if (c == '"') {
            is_in_string = !is_in_string;
        } else if (!is_in_string) {
            count += c == ',' || c == '[' || c == '{';
        }
    }
    return count;
}

/* Why jansson refuses a text that is JSON. */
static const char *reason_of(enum json_error_code code)
{
    return code == json_error_duplicate_key      ? "duplicate member name"
           : code == json_error_numeric_overflow ? "number out of range"
           : code == json_error_stack_overflow   ? "too many levels of nesting"
           : code == json_error_null_character || code == json_error_null_byte_in_key
               ? "unsupported \\u0000"
               : "unpaired surrogate, or neither object nor array,";
}

json_t *json_text_parse(struct bytes text, size_t flags, struct json_fault *out_fault)
{
    if (count_values(text) > JSON_TEXT_VALUES_MAX) {
        *out_fault = (struct json_fault){.is_limit = true};
        (void)snprintf(out_fault->text, sizeof out_fault->text, "more than %d JSON values",
                       JSON_TEXT_VALUES_MAX);
        return NULL;
    }
    if (!json_scan(text, NULL, 0, out_fault)) {
        return NULL;
    }
    json_error_t error;
    json_t *json = json_loadb((const char *)text.data, text.size, flags, &error);
    if (json == NULL) {
        out_fault->is_limit = json_error_code(&error) == json_error_stack_overflow;
        out_fault->at = error.position > 0 ? (size_t)error.position - 1 : 0;
        (void)snprintf(out_fault->text, sizeof out_fault->text, "%s before byte %d",
                       reason_of(json_error_code(&error)), error.position);
    }
    return json;
}

const char *json_text_place(struct bytes text, size_t at, char out[JSON_TEXT_PLACE_SIZE])
{
    size_t line = 1;
    size_t column = 1;
    for (size_t i = 0; i < at && i < text.size; i++) {
        const bool is_continuation = (text.data[i] & 0xc0) == 0x80;
        line += text.data[i] == '\n';
        column = text.data[i] == '\n' ? 1 : column + !is_continuation;
    }
    (void)snprintf(out, JSON_TEXT_PLACE_SIZE, "line %zu, column %zu", line, column);
    return out;
}

json_t *json_text_load(struct bytes text, size_t flags)
{
    struct json_fault fault;
    return json_text_parse(text, flags, &fault);
}

bool json_text_is_sound(struct bytes text)
{
    size_t at = 0;
    while (at < text.size) {
        const bool is_ascii = text.data[at] < 0x80;
        const size_t size =
            is_ascii ? 1 : utf8_character_size(bytes_of(text.data + at, text.size - at));
        if (size == 0) {
            return false;
        }
        at += size;
    }
    return true;
}

static bool is_plain(uint8_t c)
{
    return c >= ' ' && c < 0x7f && c != '"' && c != '\\';
}

/* Prints one character that needs an escape or has several bytes. Returns its size in `text`. */
static size_t print_other(struct buf *out, struct bytes text)
{
    const uint8_t c = text.data[0];
    if (c >= 0x80) {
        const size_t size = utf8_character_size(text);
        buf_append(out, size > 0 ? bytes_of(text.data, size) : bytes_of_text(REPLACEMENT));
        return size > 0 ? size : 1;
    }
    if (c == '"' || c == '\\') {
        buf_append_text(out, "\\");
        buf_append(out, bytes_of(text.data, 1));
    } else if (c == '\n') {
        buf_append_text(out, "\\n");
    } else {
        buf_append_format(out, "\\u%04x", c);
    }
    return 1;
}

void json_text_print(struct buf *out, struct bytes text)
{
    buf_append_text(out, "\"");
    size_t at = 0;
    while (at < text.size) {
        size_t end = at;
        while (end < text.size && is_plain(text.data[end])) {
            end++;
        }
        buf_append(out, bytes_of(text.data + at, end - at));
        at = end;
        if (at < text.size) {
            at += print_other(out, bytes_of(text.data + at, text.size - at));
        }
    }
    buf_append_text(out, "\"");
}

bool json_text_print_stored(struct buf *out, struct bytes stored)
{
    struct json_fault fault;
    if (json_scan(stored, NULL, 0, &fault)) {
        buf_append(out, stored);
    } else if (json_text_is_sound(stored)) {
        json_text_print(out, stored);
    } else {
        return false;
    }
    return true;
}

json_t *json_text_of(struct bytes text)
{
    struct buf sound = {0};
    for (size_t at = 0; at < text.size;) {
        const size_t size = utf8_character_size(bytes_of(text.data + at, text.size - at));
        buf_append(&sound, size > 0 ? bytes_of(text.data + at, size) : bytes_of_text(REPLACEMENT));
        at += size > 0 ? size : 1;
    }
    json_t *json = text.size > 0
                       ? json_stringn((const char *)buf_bytes(&sound).data, buf_size(&sound))
                       : json_string("");
    buf_deinit(&sound);
    return json;
}

json_t *json_text_base64(struct bytes bytes)
{
    struct buf text = {0};
    base64_append(&text, bytes);
    json_t *json = json_stringn_nocheck((const char *)buf_bytes(&text).data, buf_size(&text));
    buf_deinit(&text);
    return json;
}

json_t *json_text_or_base64(struct bytes bytes)
{
    if (json_text_is_sound(bytes)) {
        return json_text_of(bytes);
    }
    return json_pack("{s:o}", "base64", json_text_base64(bytes));
}
