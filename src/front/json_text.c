#include "front/json_text.h"

#include "base/utf8.h"

#define REPLACEMENT "\xef\xbf\xbd" /* U+FFFD. */

/* Each value but the first stands behind one of these, unless that is in a string. */
static size_t count_values(struct bytes text)
{
    size_t count = 1;
    bool is_in_string = false;
    for (size_t i = 0; i < text.size; i++) {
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

json_t *json_text_load(struct bytes text, size_t flags)
{
    return count_values(text) <= JSON_TEXT_VALUES_MAX
               ? json_loadb((const char *)text.data, text.size, flags, NULL)
               : NULL;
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

/* One character that cannot stand as it is, or is more than a byte. Returns its size. */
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
