#include "cli/text/terminal.h"

#include "base/text/utf8.h"

#include <unistd.h>

/* Returns the size of the character at the start of `rest` if it can be shown unescaped, and
 * otherwise 0. */
static size_t plain_size(struct bytes rest, bool allows_lines)
{
    const uint8_t c = rest.data[0];
    const bool ends_line = c == '\n' || (c == '\r' && rest.size > 1 && rest.data[1] == '\n');
    return allows_lines && (ends_line || c == '\t') ? 1 : utf8_printable_size(rest);
}

static bool is_plain(struct bytes text, bool allows_lines)
{
    size_t size = 1;
    for (size_t at = 0; at < text.size && size > 0; at += size) {
        size = plain_size(bytes_of(text.data + at, text.size - at), allows_lines);
    }
    return size > 0;
}

static void append_escaped(struct buf *out, struct bytes text, bool is_quoted)
{
    for (size_t at = 0; at < text.size;) {
        const uint8_t c = text.data[at];
        const size_t size = plain_size(bytes_of(text.data + at, text.size - at), !is_quoted);
        if (is_quoted && (c == '"' || c == '\\')) {
            buf_append_format(out, "\\%c", c);
        } else if (size > 0) {
            buf_append(out, bytes_of(text.data + at, size));
        } else if (c == '\n') {
            buf_append_text(out, "\\n");
        } else {
            buf_append_format(out, "\\x%02x", c);
        }
        at += size > 0 ? size : 1;
    }
}

void terminal_append(struct buf *out, struct bytes text, enum terminal_form form)
{
    /* An item that begins with a quote could be mistaken for the quoted form of another item. */
    const bool looks_quoted = form == TERMINAL_ITEM && text.size > 0 && text.data[0] == '"';
    const bool is_quoted = form == TERMINAL_QUOTED || looks_quoted ||
                           (form != TERMINAL_MESSAGE && !is_plain(text, form == TERMINAL_VALUE));
    buf_append_text(out, is_quoted ? "\"" : "");
    append_escaped(out, text, is_quoted);
    buf_append_text(out, is_quoted ? "\"" : "");
}

static void write_bytes(FILE *out, struct bytes text)
{
    if (text.size > 0) {
        (void)fwrite(text.data, 1, text.size, out);
    }
}

void terminal_print(FILE *out, struct bytes text, enum terminal_form form)
{
    struct buf shown = {0};
    terminal_append(&shown, text, form);
    write_bytes(out, buf_bytes(&shown));
    buf_deinit(&shown);
}

void terminal_write(FILE *out, struct bytes text, enum terminal_form form)
{
    /* Plain text is the same either way, so isatty is skipped, which saves a system call for each
     * key of a list. */
    const bool is_same = form != TERMINAL_QUOTED && is_plain(text, form != TERMINAL_ITEM) &&
                         (text.size == 0 || text.data[0] != '"');
    const int fd = is_same ? -1 : fileno(out);
    if (fd >= 0 && isatty(fd) == 1) {
        terminal_print(out, text, form);
    } else {
        write_bytes(out, text);
    }
}
