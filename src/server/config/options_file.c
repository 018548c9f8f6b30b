/* Reads the configuration file into settings. base/text/setting_line.h has the syntax of a line. */
#include "base/text/setting_line.h"
#include "base/text/text.h"
#include "base/text/utf8.h"
#include "cli/connect/cli_tls.h"
#include "cli/text/text_file.h"
#include "server/config/options_private.h"

#include <string.h>

#define LINE_SIZE_MAX 4094
#define FILE_SIZE_MAX ((size_t)1 << 20)
#define SHOWN_SIZE    101

struct reading {
    struct options *options;
    char origin[OPTION_ORIGIN_SIZE_MAX]; /* "path:line" of the current line. */
    char section[SHOWN_SIZE];
    const struct option_spec *last; /* The setting before this line, or NULL. */
    struct option_error error;
};

static void show(struct bytes text, char out[SHOWN_SIZE])
{
    out[utf8_copy_printable(text, out, SHOWN_SIZE - 1)] = '\0';
}

/* True if this file has already set the setting. */
static bool is_repeated(const struct reading *reading, const char *name)
{
    const char *origin = options_origin(reading->options, name);
    const size_t size = (size_t)(strrchr(reading->origin, ':') - reading->origin);
    return strncmp(origin, reading->origin, size + 1) == 0;
}

static bool store(struct reading *reading,
                  const struct option_spec *spec,
                  const struct setting_line *line)
{
    struct options *options = reading->options;
    char value[LINE_SIZE_MAX + 1];
    (void)snprintf(value, sizeof value, "%.*s", (int)line->value.size,
                   (const char *)line->value.data);
    reading->last = spec;
    if (is_repeated(reading, spec->name) && spec->kind == OPTION_LISTENERS) {
        return options_append(options, spec, value, reading->origin, reading->error);
    }
    if (is_repeated(reading, spec->name)) {
        (void)snprintf(reading->error.text, reading->error.size, "%s: %s is given twice",
                       reading->origin, spec->name);
        return false;
    }
    if (!options_is_default(options, spec)) {
        /* A flag or the environment overrides this value, but it must still be valid. */
        const struct option_value kept = options->values[spec - options->table->specs];
        const bool is_sound = options_set(options, spec, value, reading->origin, reading->error);
        if (is_sound && cli_tls_is_file_variable(bytes_of_text(kept.origin)) &&
            strcmp(kept.text, options_text(options, spec->name)) != 0) {
            options_warn(options,
                         "%s overrides %s of %s; unset it if it is meant for the other commands",
                         kept.origin, spec->name, reading->origin);
        }
        options->values[spec - options->table->specs] = kept;
        return is_sound;
    }
    if (!options_set(options, spec, value, reading->origin, reading->error)) {
        return false;
    }
    options_keep_literal_path(options, spec, line->literal);
    return true;
}

/* Returns NULL if the setting is unknown or not allowed in a file. */
static const struct option_spec *find_setting(const struct reading *reading, struct bytes name)
{
    const struct option_spec *spec = options_find_loosely(reading->options->table, name);
    return spec != NULL && !spec->not_in_file ? spec : NULL;
}

static void explain(const struct reading *reading, const struct setting_line *line, bool is_known)
{
    const struct option_error error = reading->error;
    const char *origin = reading->origin;
    char name[SHOWN_SIZE];
    show(line->name, name);
    const struct option_table *table = reading->options->table;
    const char *advice = table->redis_advice != NULL ? table->redis_advice(line->name) : NULL;
    if (advice != NULL) {
        (void)snprintf(error.text, error.size, "%s: %s is a setting of Redis; %s", origin, name,
                       advice);
    } else if (line->kind == SETTING_LINE_MALFORMED) {
        (void)snprintf(error.text, error.size, "%s: not a line 'name = value'", origin);
    } else if (reading->section[0] != '\0') {
        (void)snprintf(error.text, error.size, "%s: unknown section [%s]; the file has no sections",
                       origin, reading->section);
    } else if (!is_known) {
        (void)snprintf(error.text, error.size, "%s: unknown key '%s'; see quorate %s --help",
                       origin, name, table->command);
    } else if (line->kind == SETTING_LINE_NO_EQUALS) {
        (void)snprintf(error.text, error.size, "%s: an = is missing; write %s = VALUE", origin,
                       name);
    } else {
        (void)snprintf(error.text, error.size,
                       "%s: %s: the value begins with a quote and does not end with one", origin,
                       name);
    }
}

/* Takes the value literally, including any quotes and # comment. This applies to the setting
 * `token`. The warning does not show the value, which is a secret. */
static void take_literally(const struct reading *reading,
                           const struct option_spec *spec,
                           struct setting_line *line)
{
    if (line->kind != SETTING_LINE_VALUE && line->kind != SETTING_LINE_BAD_QUOTE) {
        return;
    }
    if (line->kind == SETTING_LINE_BAD_QUOTE || !bytes_equal(line->value, line->literal)) {
        options_warn(reading->options,
                     "%s: quotes, no-break spaces and what follows # are part of the %s; only "
                     "` ;` begins a comment there",
                     reading->origin, spec->name);
    }
    line->kind = SETTING_LINE_VALUE;
    line->value = line->literal;
}

static bool read_line(struct reading *reading, struct bytes text)
{
    if (text.size > LINE_SIZE_MAX) {
        (void)snprintf(reading->error.text, reading->error.size,
                       "%s: the line is longer than %d characters", reading->origin, LINE_SIZE_MAX);
        return false;
    }
    struct setting_line line = setting_line_parse(text);
    if (line.kind == SETTING_LINE_EMPTY) {
        return true;
    }
    if (line.kind == SETTING_LINE_SECTION) {
        show(line.name, reading->section);
        reading->last = NULL;
        return true;
    }
    const struct option_spec *spec = find_setting(reading, line.name);
    /* Listener entries may continue on indented lines. There, `listen=...` is part of an entry and
     * not the setting `listen`. */
    if (reading->last != NULL && reading->last->kind == OPTION_LISTENERS &&
        text_blank_size(text) > 0 &&
        (spec == NULL || memmem(text.data, text.size, ",name=", strlen(",name=")) != NULL)) {
        line.value = setting_strip_comment(text);
        return store(reading, reading->last, &line);
    }
    if (spec != NULL && options_is_literal(spec)) {
        take_literally(reading, spec, &line);
    }
    if (line.kind != SETTING_LINE_VALUE || spec == NULL || reading->section[0] != '\0') {
        explain(reading, &line, spec != NULL);
        return false;
    }
    return store(reading, spec, &line);
}

bool options_load_file(struct options *options, const char *path, struct option_error error)
{
    struct reading reading = {.options = options, .error = error};
    struct buf text = {0};
    bool is_fine = text_file_read(path, FILE_SIZE_MAX, &text, error.text, error.size);
    if (is_fine && text_trim(buf_bytes(&text)).size == 0) {
        options_warn(options, "config: %.300s is empty", path);
    }
    for (size_t number = 1; is_fine && buf_size(&text) > 0; number++) {
        const struct bytes rest = buf_bytes(&text);
        const size_t size =
            (size_t)((const uint8_t *)memchr(rest.data, '\n', rest.size) - rest.data);
        (void)snprintf(reading.origin, sizeof reading.origin, "%.200s:%zu", path, number);
        is_fine = read_line(&reading, bytes_of(rest.data, size));
        buf_trim(&text, size + 1);
    }
    buf_deinit(&text);
    return is_fine;
}
