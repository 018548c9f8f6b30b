/* Tables of command lines and their replies, as line_says wants them. */
#ifndef Q_TESTS_UNIT_DB_ROWS_H
#define Q_TESTS_UNIT_DB_ROWS_H

#include "unit/db/line.h"

#define WRONG_TYPE "-WRONGTYPE Operation against a key holding the wrong kind of value"

/* Stops at the first reply that differs. */
static inline bool rows_say(struct bench *bench,
                            int protocol,
                            const char *const rows[][2],
                            size_t count)
{
    for (size_t i = 0; i < count; i++) {
        if (!line_says(bench, protocol, rows[i][0], rows[i][1])) {
            print_message("for: %s\n", rows[i][0]);
            return false;
        }
    }
    return true;
}

#define ROWS_SAY(bench, protocol, rows)                                                            \
    rows_say(bench, protocol, rows, sizeof(rows) / sizeof(*(rows)))

/* Runs a line, and returns the first item of its reply. */
__attribute__((format(printf, 2, 3))) static inline struct reply_item line_format(
    struct bench *bench, const char *format, ...)
{
    char text[4096];
    va_list arguments;
    va_start(arguments, format);
    const int size = vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    REQUIRE(size > 0 && (size_t)size < sizeof text);
    (void)line_run(bench, text);
    struct reader r = reader_of(buf_bytes(&bench->reply));
    struct reply_item item = {0};
    REQUIRE(reply_read(&r, &item));
    return item;
}

#endif
