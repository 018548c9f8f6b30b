#include "base/os/percent.h"

void percent_encode(struct buf *out, struct bytes text, const char *kept)
{
    for (size_t i = 0; i < text.size; i++) {
        const uint8_t c = text.data[i];
        const bool is_plain = (c >= '0' && c <= '9') || (c >= 'a' && c <= 'z') ||
                              (c >= 'A' && c <= 'Z') || (c != '\0' && strchr(kept, c) != NULL);
        buf_append_format(out, is_plain ? "%c" : "%%%02X", c);
    }
}
