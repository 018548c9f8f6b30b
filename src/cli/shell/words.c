/* Splits the command lines of `quorate shell` into words, with the quoting of redis-cli, and parses
 * keyspace names from INFO. */
#include "base/text/hex.h"
#include "base/text/text.h"
#include "cli/connect/resp_info.h"
#include "cli/shell/shell.h"

#include <ctype.h>
#include <string.h>

/* Decodes the escape sequence that follows a backslash in double quotes, at *at, and advances *at
 * past it. */
static uint8_t escaped(struct bytes line, size_t *at)
{
    static const char NAMES[] = "nrtba";
    static const char MEANINGS[] = "\n\r\t\b\a";
    const uint8_t c = line.data[(*at)++];
    const char *name = c != '\0' ? strchr(NAMES, c) : NULL;
    const int byte = c == 'x' ? hex_byte_at(line, *at) : -1;
    if (byte >= 0) {
        *at += 2;
        return (uint8_t)byte;
    }
    return name != NULL ? (uint8_t)MEANINGS[name - NAMES] : c;
}

/* Appends the word that begins at *at to `out`, without its quotes. */
static enum shell_cut cut_word(struct bytes line, size_t *at, struct buf *out)
{
    uint8_t quote = '\0';
    /* A quote inside a word is usually an apostrophe or an inch mark, so it may not span lines. */
    const bool may_span_lines = line.data[*at] == '"' || line.data[*at] == '\'';
    while (*at < line.size) {
        uint8_t c = line.data[(*at)++];
        if (quote == '\0' && isspace(c)) {
            return SHELL_WHOLE;
        }
        if (quote == '\0' && (c == '"' || c == '\'')) {
            quote = c;
            continue;
        }
        if (c == quote) {
            return *at == line.size || isspace(line.data[*at]) ? SHELL_WHOLE : SHELL_WRONG;
        }
        const bool is_escape = c == '\\' && *at < line.size &&
                               (quote == '"' || (quote == '\'' && line.data[*at] == '\''));
        if (is_escape) {
            c = quote == '"' ? escaped(line, at) : line.data[(*at)++];
        }
        buf_append_uint(out, c, 1);
    }
    if (quote == '\0') {
        return SHELL_WHOLE;
    }
    return may_span_lines ? SHELL_OPEN : SHELL_STRAY;
}

enum shell_cut shell_cut(struct bytes line, struct shell_words *out)
{
    size_t starts[SHELL_WORDS_MAX + 1];
    size_t at = 0;
    buf_clear(&out->memory);
    out->count = 0;
    line = text_trim_start(line);
    if (line.size > 0 && line.data[0] == '#') {
        return SHELL_WHOLE;
    }
    for (;;) {
        while (at < line.size && isspace(line.data[at])) {
            at++;
        }
        if (at == line.size) {
            break;
        }
        if (out->count == SHELL_WORDS_MAX) {
            return SHELL_TOO_MANY;
        }
        starts[out->count++] = buf_size(&out->memory);
        const enum shell_cut cut = cut_word(line, &at, &out->memory);
        if (cut != SHELL_WHOLE) {
            return cut;
        }
    }
    /* Pointers are taken only now, when the buffer no longer moves. */
    starts[out->count] = buf_size(&out->memory);
    for (size_t i = 0; i < out->count; i++) {
        out->words[i] =
            bytes_of(buf_bytes(&out->memory).data + starts[i], starts[i + 1] - starts[i]);
    }
    return SHELL_WHOLE;
}

bool shell_next_keyspace(struct bytes *info, struct bytes *out_number, struct bytes *out_name)
{
    while (info->size > 0) {
        struct bytes line = resp_info_take(info, '\n');
        const struct bytes db = resp_info_take(&line, ':');
        if (db.size > 2 && bytes_equal(resp_info_take(&line, '='), bytes_of_text("name"))) {
            *out_number = bytes_of(db.data + 2, db.size - 2);
            *out_name = resp_info_take(&line, ',');
            return true;
        }
    }
    return false;
}
