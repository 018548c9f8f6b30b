#include "cli/connect/metrics_page.h"

#include <stdio.h>
#include <stdlib.h>

/* Returns the text before the first `end`, or all of it if there is none. */
static struct bytes text_before(struct bytes text, char end)
{
    const uint8_t *at = text.size > 0 ? memchr(text.data, end, text.size) : NULL;
    return bytes_of(text.data, at != NULL ? (size_t)(at - text.data) : text.size);
}

static struct bytes text_from(struct bytes text, size_t at)
{
    return at < text.size ? bytes_of(text.data + at, text.size - at) : bytes_of(text.data, 0);
}

static bool read_line(struct bytes line, struct metrics_line *out_line)
{
    const struct bytes names = text_before(line, ' ');
    const struct bytes name = text_before(names, '{');
    const struct bytes value = text_from(line, names.size + 1);
    if (line.size == 0 || line.data[0] == '#' || name.size == 0 || value.size == 0) {
        return false;
    }
    *out_line = (struct metrics_line){.name = name,
                                      .labels = text_before(text_from(names, name.size + 1), '}'),
                                      .value = strtod((const char *)value.data, NULL)};
    return true;
}

bool metrics_next(struct bytes *page, struct metrics_line *out_line)
{
    while (page->size > 0) {
        const struct bytes line = text_before(*page, '\n');
        *page = text_from(*page, line.size + 1);
        if (read_line(line, out_line)) {
            return true;
        }
    }
    return false;
}

double metrics_value(const char *page, const char *name, double otherwise)
{
    char line[128];
    (void)snprintf(line, sizeof line, "\n%s ", name);
    const char *at = strstr(page, line);
    return at != NULL ? strtod(at + strlen(line), NULL) : otherwise;
}

struct bytes metrics_label(const struct metrics_line *line, const char *name)
{
    const struct bytes wanted = bytes_of_text(name);
    struct bytes rest = line->labels;
    while (rest.size > 0) {
        const struct bytes key = text_before(rest, '=');
        const struct bytes value = text_before(text_from(rest, key.size + 2), '"');
        if (bytes_equal(key, wanted)) {
            return value;
        }
        rest = text_from(rest, key.size + value.size + 4); /* 4 is for =" and ", */
    }
    return bytes_of(NULL, 0);
}

double metrics_label_number(const struct metrics_line *line, const char *name)
{
    const struct bytes value = metrics_label(line, name);
    char *end = NULL;
    /* The closing quote stops strtod. */
    const double number = value.size > 0 ? strtod((const char *)value.data, &end) : 0;
    return end == (const char *)value.data + value.size && value.size > 0 ? number : -1;
}
