#include "db/text/version_text.h"

#include <stdio.h>

void version_print(struct dot version, char out[VERSION_TEXT_SIZE])
{
    (void)snprintf(out, VERSION_TEXT_SIZE, "%llu.%u", (unsigned long long)version.hlc,
                   version.origin);
}

bool version_parse(struct bytes text, int64_t *out_version)
{
    int64_t hlc = 0;
    const bool has_origin = text.size > 2 && text.data[text.size - 2] == '.' &&
                            text.data[text.size - 1] == '0' + ORIGIN_RAFT;
    if (!has_origin || !bytes_to_int64(bytes_of(text.data, text.size - 2), &hlc) || hlc <= 0) {
        return false;
    }
    *out_version = hlc;
    return true;
}
