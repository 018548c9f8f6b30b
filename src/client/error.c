/* Stores and returns the handle's error message (quorate_error). */
#include "client/handle.h"

#include <stdarg.h>
#include <stdio.h>

int handle_fail(struct quorate *db, int result, const char *format, ...)
{
    char text[ERROR_SIZE]; /* An argument may point to db->error. */
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    memcpy(db->error, text, sizeof text);
    return result;
}

const char *quorate_error(const struct quorate *db)
{
    return db->error;
}
