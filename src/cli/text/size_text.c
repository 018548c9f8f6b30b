#include "cli/text/size_text.h"

#include <stdio.h>

const char *size_text(int64_t bytes, char out[SIZE_TEXT_SIZE])
{
    static const char *const UNITS[] = {"B", "KiB", "MiB", "GiB", "TiB", "PiB", "EiB"};
    double size = (double)bytes;
    size_t unit = 0;
    for (; size >= 1024; unit++) {
        size /= 1024;
    }
    (void)snprintf(out, SIZE_TEXT_SIZE, "%.*f %s", unit > 0, size, UNITS[unit]);
    return out;
}
