#include "cli/import/source.h"

#include "base/err.h"

#include <stdio.h>

void import_source_begin(struct import_source *source)
{
    source->part = 0;
    source->keys = 0;
    source->bytes = 0;
    source->left_count = 0;
    source->error[0] = '\0';
}

int import_source_end_page(struct import_source *source, const struct import_sink *sink)
{
    const int result = sink->end_page != NULL ? sink->end_page(sink->context) : Q_OK;
    progress_update(sink->progress, source->part, source->bytes);
    return result;
}

void import_print_key(struct bytes key, char out[IMPORT_EXAMPLE_SIZE])
{
    static const char cut[] = "...";
    size_t used = 0;
    for (size_t i = 0; i < key.size; i++) {
        const uint8_t c = key.data[i];
        const bool is_plain = c > ' ' && c < 0x7f && c != '\\';
        const size_t size = is_plain ? 1 : 4;
        if (used + size + sizeof cut > IMPORT_EXAMPLE_SIZE) {
            (void)snprintf(out + used, IMPORT_EXAMPLE_SIZE - used, "%s", cut);
            return;
        }
        (void)snprintf(out + used, IMPORT_EXAMPLE_SIZE - used, is_plain ? "%c" : "\\x%02x", c);
        used += size;
    }
    out[used] = '\0';
}

void import_source_leave(struct import_source *source, struct bytes kind, struct bytes key)
{
    char name[IMPORT_LEFT_SIZE];
    const size_t size = kind.size < sizeof name - 1 ? kind.size : sizeof name - 1;
    (void)snprintf(name, sizeof name, "%.*s", (int)size, (const char *)kind.data);
    size_t place = 0;
    while (place < source->left_count && strcmp(source->left[place].kind, name) != 0) {
        place++;
    }
    if (place == IMPORT_LEFT_MAX) {
        place--;
    } else if (place == source->left_count) {
        struct import_left *left = &source->left[source->left_count++];
        *left = (struct import_left){0};
        memcpy(left->kind, name, sizeof name);
        import_print_key(key, left->example);
    }
    source->left[place].count++;
}
