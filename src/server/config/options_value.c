/* Validates the value of one setting, and converts any accepted spelling to the canonical one. */
#include "base/text/quantity.h"
#include "base/text/text.h"
#include "base/text/utf8.h"
#include "server/config/options_private.h"

#include <string.h>
#include <strings.h>

#define SHOWN_SIZE 101

/* A number is a duration if the name of its setting ends with a unit. */
struct duration_suffix {
    const char *suffix;
    uint64_t unit;
    const char *name;
};

static const struct duration_suffix duration_suffixes[] = {
    {"-us", QUANTITY_US, "microseconds"},
    {"-ms", QUANTITY_MS, "milliseconds"},
    {"-s", QUANTITY_S, "seconds"},
};

static const struct duration_suffix *find_duration(const struct option_spec *spec)
{
    const char *dash = strrchr(spec->name, '-');
    for (size_t i = 0; dash != NULL && i < sizeof duration_suffixes / sizeof *duration_suffixes;
         i++) {
        if (strcmp(dash, duration_suffixes[i].suffix) == 0) {
            return &duration_suffixes[i];
        }
    }
    return NULL;
}

static const char *show(const char *text, char out[SHOWN_SIZE])
{
    out[utf8_copy_printable(bytes_of_text(text), out, SHOWN_SIZE - 1)] = '\0';
    return out;
}

static bool refuse(const char *text, const char *wanted, struct option_error error)
{
    char shown[SHOWN_SIZE];
    (void)snprintf(error.text, error.size, "'%s' is not %s", show(text, shown), wanted);
    return false;
}

static bool read_number(const struct option_spec *spec,
                        const char *text,
                        char *out,
                        struct option_error error)
{
    const struct duration_suffix *duration = find_duration(spec);
    uint64_t number = 0;
    if (duration != NULL) {
        char wanted[80];
        (void)snprintf(wanted, sizeof wanted, "a number of whole %s, or a duration such as 5s",
                       duration->name);
        if (!quantity_parse_duration(bytes_of_text(text), duration->unit, &number)) {
            return refuse(text, wanted, error);
        }
    } else {
        int64_t value = 0;
        if (!bytes_to_int64(text_trim(bytes_of_text(text)), &value) || value < 0) {
            return refuse(text, "a number", error);
        }
        number = (uint64_t)value;
    }
    if (number < spec->min || number > spec->max) {
        char shown[SHOWN_SIZE];
        (void)snprintf(error.text, error.size, "%s is not within %llu..%llu%s%s", show(text, shown),
                       (unsigned long long)spec->min, (unsigned long long)spec->max,
                       duration != NULL ? " " : "", duration != NULL ? duration->name : "");
        return false;
    }
    (void)snprintf(out, OPTION_VALUE_SIZE_MAX, "%llu", (unsigned long long)number);
    return true;
}

static bool read_size(const struct option_spec *spec,
                      const char *text,
                      char *out,
                      struct option_error error)
{
    if (strcmp(spec->fallback, OPTION_AUTO) == 0 && strcasecmp(text, OPTION_AUTO) == 0) {
        (void)snprintf(out, OPTION_VALUE_SIZE_MAX, OPTION_AUTO);
        return true;
    }
    uint64_t size = 0;
    if (!quantity_parse_size(bytes_of_text(text), &size)) {
        return refuse(text, "a size such as 1048576, 512M or 1.5G", error);
    }
    if (size < spec->min || size > spec->max) {
        char shown[SHOWN_SIZE];
        char min[QUANTITY_TEXT_SIZE];
        char max[QUANTITY_TEXT_SIZE];
        (void)snprintf(error.text, error.size, "%s is not within %s to %s", show(text, shown),
                       quantity_format_size(spec->min, min), quantity_format_size(spec->max, max));
        return false;
    }
    if (text[strspn(text, "0123456789")] != '\0') {
        (void)quantity_format_size(size, out); /* Returns `out`. */
    }
    return true;
}

static bool read_memory(const struct option_spec *spec,
                        const char *text,
                        char *out,
                        struct option_error error)
{
    const char *sign = strchr(text, '%');
    if (sign == NULL) {
        return read_size(spec, text, out, error);
    }
    int64_t percent = 0;
    if (text_trim(bytes_of_text(sign + 1)).size > 0 ||
        !bytes_to_int64(text_trim(bytes_of(text, (size_t)(sign - text))), &percent) ||
        percent < 1 || percent > 100) {
        return refuse(text, "a whole percentage from 1% to 100%", error);
    }
    (void)snprintf(out, OPTION_VALUE_SIZE_MAX, "%d%%", (int)percent);
    return true;
}

static bool read_switch(const char *text, char *out, struct option_error error)
{
    bool value = false;
    if (!quantity_parse_boolean(bytes_of_text(text), &value)) {
        return refuse(text, "true or false", error);
    }
    (void)snprintf(out, OPTION_VALUE_SIZE_MAX, "%s", value ? "true" : "false");
    return true;
}

static bool read_choice(const char *choices, const char *text, char *out, struct option_error error)
{
    const struct bytes word = text_trim(bytes_of_text(text));
    for (const char *at = choices; *at != '\0'; at += *at == '|' ? 1 : 0) {
        const size_t size = strcspn(at, "|");
        if (size == word.size && strncasecmp(at, (const char *)word.data, size) == 0) {
            (void)snprintf(out, OPTION_VALUE_SIZE_MAX, "%.*s", (int)size, at);
            return true;
        }
        at += size;
    }
    char wanted[200];
    (void)snprintf(wanted, sizeof wanted, "one of %s", choices);
    return refuse(text, wanted, error);
}

/* Expands a leading ~, which no shell does in a file or in --data-dir=~/data. */
static bool read_path(const char *text, const char *home, char *out, struct option_error error)
{
    if (text[0] != '~' || (text[1] != '/' && text[1] != '\0')) {
        return true;
    }
    if (home == NULL) {
        return refuse(text, "a path here, because HOME is not set; write it without ~", error);
    }
    if (snprintf(out, OPTION_VALUE_SIZE_MAX, "%s%s", home, text + 1) >= OPTION_VALUE_SIZE_MAX) {
        return refuse(text, "short enough with the home directory in it", error);
    }
    return true;
}

bool options_read_value(const struct options *options,
                        const struct option_spec *spec,
                        const char *text,
                        char out[OPTION_VALUE_SIZE_MAX],
                        struct option_error error)
{
    if (snprintf(out, OPTION_VALUE_SIZE_MAX, "%s", text) >= OPTION_VALUE_SIZE_MAX) {
        (void)snprintf(error.text, error.size, "longer than %d bytes", OPTION_VALUE_SIZE_MAX - 1);
        return false;
    }
    switch (spec->kind) {
    case OPTION_TEXT:
    case OPTION_TEXTS:
    case OPTION_URLS:
    case OPTION_LISTENERS: return true;
    case OPTION_ADDRESS:
        return text[0] != '\0' ? options_read_addresses(spec, text, out, error)
                               : refuse(text, "an address HOST:PORT", error);
    case OPTION_ADDRESSES: return options_read_addresses(spec, text, out, error);
    case OPTION_PATH: return read_path(text, options_variable(options, "HOME"), out, error);
    case OPTION_NUMBER: return read_number(spec, text, out, error);
    case OPTION_SIZE: return read_size(spec, text, out, error);
    case OPTION_MEMORY: return read_memory(spec, text, out, error);
    case OPTION_SWITCH: return read_switch(text, out, error);
    case OPTION_CHOICE: return read_choice(spec->choices, text, out, error);
    }
    return true;
}
