#include "db/inspection.h"

#include "db/reply.h"

#include <inttypes.h>
#include <stdio.h>

void inspection_deinit(struct inspection *inspection)
{
    buf_deinit(&inspection->has);
    buf_deinit(&inspection->after);
}

static void print_text(struct buf *reply, const char *name, struct bytes value)
{
    reply_bulk(reply, bytes_of_text(name));
    reply_bulk(reply, value);
}

static void print_number(struct buf *reply, const char *name, uint64_t value)
{
    reply_bulk(reply, bytes_of_text(name));
    reply_integer(reply, (int64_t)value);
}

void inspection_print(const struct inspection *inspection, struct buf *reply)
{
    char version[48] = "";
    if (inspection->time != 0) {
        (void)snprintf(version, sizeof version, "%" PRIu64 ".%" PRIu32, inspection->time,
                       inspection->origin);
    }
    reply_array(reply, 14);
    print_text(reply, "holds", bytes_of_text(inspection->holds));
    print_number(reply, "size", inspection->size);
    print_text(reply, "version", bytes_of_text(version));
    print_number(reply, "written_ms", hlc_to_ms(inspection->time));
    print_number(reply, "expires_ms", inspection->expires_ms);
    print_text(reply, "has", buf_bytes(&inspection->has));
    print_text(reply, "after", buf_bytes(&inspection->after));
}
