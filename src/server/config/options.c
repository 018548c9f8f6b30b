#include "server/config/options.h"

#include "base/bytes.h"
#include "base/check.h"
#include "base/os/heap.h"
#include "base/text/quantity.h"
#include "base/text/setting_line.h"
#include "cli/connect/credentials.h"
#include "cli/text/terminal.h"
#include "server/config/config.h"
#include "server/config/options_private.h"
#include "server/config/suggestion.h"

#include <stdarg.h>
#include <string.h>
#include <unistd.h>

#define ENVIRONMENT_PREFIX "QUORATE_"
#define NAME_SIZE_MAX      64
/* Separates the texts of an OPTION_TEXTS. A typed key does not contain this control character. */
#define TEXTS_SEPARATOR '\x1f'

const struct option_spec *options_find(const struct option_table *table, const char *name)
{
    for (size_t i = 0; i < table->count; i++) {
        if (strcmp(table->specs[i].name, name) == 0) {
            return &table->specs[i];
        }
    }
    return NULL;
}

static struct option_value *value_of(const struct options *options, const struct option_spec *spec)
{
    return &options->values[spec - options->table->specs];
}

static struct option_value *value_named(const struct options *options, const char *name)
{
    const struct option_spec *spec = options_find(options->table, name);
    Q_CHECK(spec != NULL);
    return value_of(options, spec);
}

bool options_is_default(const struct options *options, const struct option_spec *spec)
{
    return strcmp(value_of(options, spec)->origin, "default") == 0;
}

/* ASCII only: the names of settings must not depend on the locale. */
static char lower(char c)
{
    if (c < 'A' || c > 'Z') {
        return c;
    }
    return (char)(c - 'A' + 'a');
}

const struct option_spec *options_find_loosely(const struct option_table *table, struct bytes name)
{
    char exact[NAME_SIZE_MAX] = "";
    for (size_t i = 0; name.size < sizeof exact && i < name.size; i++) {
        exact[i] = lower((char)(name.data[i] == '_' ? '-' : name.data[i]));
    }
    return options_find(table, exact);
}

/* Writes the setting's name for an error message, in the form in which the user gave it. */
static void name_place(const struct option_spec *spec, const char *origin, char *out, size_t size)
{
    if (strcmp(origin, "flag") == 0) {
        (void)snprintf(out, size, "--%s", spec->name);
    } else {
        (void)snprintf(out, size, "%s: %s", origin, spec->name);
    }
}

bool options_set(struct options *options,
                 const struct option_spec *spec,
                 const char *text,
                 const char *origin,
                 struct option_error error)
{
    struct option_value value;
    char reason[400];
    if (!options_read_value(options, spec, text, value.text,
                            (struct option_error){reason, sizeof reason})) {
        char place[OPTION_ORIGIN_SIZE_MAX + NAME_SIZE_MAX];
        name_place(spec, origin, place, sizeof place);
        (void)snprintf(error.text, error.size, "%s: %s", place, reason);
        return false;
    }
    (void)snprintf(value.origin, sizeof value.origin, "%s", origin);
    *value_of(options, spec) = value;
    return true;
}

void options_warn(struct options *options, const char *format, ...)
{
    char text[1000];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    buf_append_format(&options->warnings, "quorate %s: warning: ", options->table->command);
    terminal_append(&options->warnings, bytes_of_text(text), TERMINAL_MESSAGE);
    buf_append_text(&options->warnings, "\n");
}

void options_print_warnings(struct options *options)
{
    (void)fwrite(buf_bytes(&options->warnings).data, 1, buf_size(&options->warnings), stderr);
    buf_clear(&options->warnings);
}

void options_keep_literal_path(struct options *options,
                               const struct option_spec *spec,
                               struct bytes literal)
{
    struct option_value *value = value_of(options, spec);
    char path[OPTION_VALUE_SIZE_MAX];
    (void)snprintf(path, sizeof path, "%.*s", (int)literal.size, (const char *)literal.data);
    if (spec->kind != OPTION_PATH || strcmp(path, value->text) == 0 || access(path, F_OK) != 0) {
        return;
    }
    options_warn(options,
                 "%s: '%.300s' exists as it is written, so it is used; to use '%.300s', stop the "
                 "program and move it there",
                 spec->name, path, value->text);
    (void)snprintf(value->text, sizeof value->text, "%s", path);
}

bool options_is_literal(const struct option_spec *spec)
{
    return strcmp(spec->name, "token") == 0;
}

bool options_append(struct options *options,
                    const struct option_spec *spec,
                    const char *text,
                    const char *origin,
                    struct option_error error)
{
    char joined[2 * OPTION_VALUE_SIZE_MAX];
    (void)snprintf(joined, sizeof joined, "%s%c%s", value_of(options, spec)->text,
                   spec->kind == OPTION_TEXTS ? TEXTS_SEPARATOR : ' ', text);
    return options_set(options, spec, joined, origin, error);
}

void options_init(struct options *options, const struct option_table *table)
{
    *options = (struct options){.table = table};
    options->values = heap_alloc(table->count * sizeof *options->values);
    for (size_t i = 0; i < table->count; i++) {
        char error[400];
        (void)snprintf(options->values[i].origin, sizeof options->values[i].origin, "default");
        /* The table's own defaults must pass its own rules. */
        Q_CHECK(table->specs[i].fallback[0] == '\0' ||
                options_set(options, &table->specs[i], table->specs[i].fallback, "default",
                            (struct option_error){error, sizeof error}));
    }
}

void options_deinit(struct options *options)
{
    heap_free(options->values);
    buf_deinit(&options->warnings);
    *options = (struct options){0};
}

void options_set_default(struct options *options, const char *name, const char *text)
{
    struct option_value *value = value_named(options, name);
    (void)snprintf(value->text, sizeof value->text, "%s", text);
    (void)snprintf(value->origin, sizeof value->origin, "default");
}

bool options_offer(struct options *options,
                   const char *name,
                   const char *text,
                   const char *origin,
                   struct option_error error)
{
    const struct option_spec *spec = options_find(options->table, name);
    Q_CHECK(spec != NULL);
    if (!options_is_default(options, spec)) {
        return true;
    }
    if (text[0] != '\0') {
        return options_set(options, spec, text, origin, error);
    }
    struct option_value *value = value_of(options, spec);
    value->text[0] = '\0';
    (void)snprintf(value->origin, sizeof value->origin, "%s", origin);
    return true;
}

/* `name` is `flag` as a string, or empty if that is too long for a name. */
static void explain_unknown_flag(const struct option_table *table,
                                 struct bytes flag,
                                 const char *name,
                                 struct option_error error)
{
    const char *advice = table->redis_advice != NULL ? table->redis_advice(flag) : NULL;
    if (advice != NULL) {
        (void)snprintf(error.text, error.size, "--%s is a flag of Redis; %s", name, advice);
        return;
    }
    struct suggestion suggestion = {.typed = name, .prefix = "--"};
    for (size_t i = 0; i < table->count; i++) {
        suggestion_offer(&suggestion, table->specs[i].name);
    }
    suggestion_offer(&suggestion, "help");
    (void)snprintf(error.text, error.size, "unknown flag --%.*s%s; see quorate %s --help",
                   (int)flag.size, (const char *)flag.data, suggestion.text, table->command);
}

/* Loads the flag at argv[*at], and advances *at to its value if that is a separate word. */
static bool load_flag(
    struct options *options, int argc, char *const *argv, int *at, struct option_error error)
{
    const char *flag = argv[*at] + 2;
    const char *equals = strchr(flag, '=');
    char name[NAME_SIZE_MAX];
    const size_t length = equals != NULL ? (size_t)(equals - flag) : strlen(flag);
    (void)snprintf(name, sizeof name, "%.*s", (int)(length < sizeof name ? length : 0), flag);
    const struct option_spec *spec = options_find(options->table, name);
    if (spec == NULL) {
        explain_unknown_flag(options->table, bytes_of(flag, length), name, error);
        return false;
    }
    const char *text = equals != NULL ? equals + 1 : NULL;
    if (text == NULL && spec->kind == OPTION_SWITCH) {
        text = "true";
        bool unused = false;
        if (*at + 1 < argc && quantity_parse_boolean(bytes_of_text(argv[*at + 1]), &unused)) {
            options->switch_before_boolean = spec->name;
            options->boolean = argv[*at + 1];
        }
    } else if (text == NULL) {
        if (*at + 1 >= argc) {
            (void)snprintf(error.text, error.size, "--%s needs a value", name);
            return false;
        }
        text = argv[++*at];
    }
    const bool may_repeat = spec->kind == OPTION_LISTENERS || spec->kind == OPTION_TEXTS;
    if (!options_is_default(options, spec) && may_repeat) {
        return options_append(options, spec, text, "flag", error);
    }
    if (!options_is_default(options, spec)) {
        (void)snprintf(error.text, error.size, "--%s is given twice", name);
        return false;
    }
    if (!options_set(options, spec, text, "flag", error)) {
        return false;
    }
    options_keep_literal_path(options, spec, bytes_of_text(text));
    return true;
}

bool options_refuse_switch_value(const struct options *options, struct option_error error)
{
    const char *name = options->switch_before_boolean;
    if (name != NULL) {
        bool value = false;
        /* Checked by load_flag. */
        (void)quantity_parse_boolean(bytes_of_text(options->boolean), &value);
        (void)snprintf(error.text, error.size,
                       "--%s takes no separate value: write --%s or --%s=%s", name, name, name,
                       value ? "true" : "false");
    }
    return name != NULL;
}

static bool load_flags(struct options *options,
                       int argc,
                       char *const *argv,
                       struct option_error error)
{
    bool has_ended = false; /* After "--", operands may begin with a dash. */
    for (int i = 0; i < argc; i++) {
        const char *word = argv[i];
        if (has_ended && options->operand_count < options->table->operands_max) {
            options->operands[options->operand_count++] = word;
            continue;
        }
        if (has_ended) {
            (void)snprintf(error.text, error.size, "'%.100s' is one word too many", word);
            return false;
        }
        if (strcmp(word, "-h") == 0 && i + 1 < argc && argv[i + 1][0] != '-' &&
            options_find(options->table, "url") != NULL) {
            (void)snprintf(error.text, error.size, "-h asks for help; a host is named by --url");
            return false;
        }
        if (strcmp(word, "--help") == 0 || strcmp(word, "-h") == 0) {
            options->wants_help = true;
            return true;
        }
        if (strcmp(word, "--") == 0 && options->table->rest != NULL) {
            options->rest = argv + i + 1;
            options->rest_count = (size_t)(argc - i - 1);
            return true;
        }
        if (strcmp(word, "--") == 0 && options->table->operands_max > 0) {
            has_ended = true;
            continue;
        }
        if (strncmp(word, "--", 2) == 0 && word[2] != '\0') {
            if (!load_flag(options, argc, argv, &i, error)) {
                return false;
            }
            continue;
        }
        /* -o is short for --output, as in similar tools. */
        const struct option_spec *output = options_find(options->table, "output");
        if (strcmp(word, "-o") == 0 && output != NULL && i + 1 < argc) {
            if (!options_set(options, output, argv[++i], "flag", error)) {
                return false;
            }
            continue;
        }
        const bool is_flag = word[0] == '-' && word[1] != '\0'; /* "-" stands for stdin. */
        const bool is_full = options->operand_count == options->table->operands_max;
        if (!is_flag && is_full && options_refuse_switch_value(options, error)) {
            return false;
        }
        if (is_flag || is_full) {
            (void)snprintf(error.text, error.size, "unexpected '%.100s'%s; see quorate %s --help",
                           word, is_full ? "" : " (put -- before a word that begins with a dash)",
                           options->table->command);
            return false;
        }
        options->operands[options->operand_count++] = word;
    }
    return true;
}

/* `docker run --env-file` keeps the quotes around a value, and a file from Windows leaves a CR;
 * both are removed. Free text may be a secret, so it loses only the CR. */
static bool load_variable(struct options *options,
                          const struct option_spec *spec,
                          const char *text,
                          const char *origin,
                          struct option_error error)
{
    struct bytes value = bytes_of_text(text);
    if (spec->kind != OPTION_TEXT) {
        value = setting_unquote(value);
    } else if (value.size > 0 && value.data[value.size - 1] == '\r') {
        value.size--;
    }
    /* One extra byte, so an overlong value is still refused. */
    char bare[OPTION_VALUE_SIZE_MAX + 1];
    (void)snprintf(bare, sizeof bare, "%.*s", (int)value.size, (const char *)value.data);
    if (!options_set(options, spec, bare, origin, error)) {
        return false;
    }
    options_keep_literal_path(options, spec, bytes_of_text(text));
    return true;
}

static bool load_environment(struct options *options,
                             char *const *environment,
                             struct option_error error)
{
    char unknown[NAME_SIZE_MAX] = "";
    size_t unknown_count = 0;
    for (size_t i = 0; environment[i] != NULL; i++) {
        const char *entry = environment[i];
        const char *equals = strchr(entry, '=');
        if (equals == NULL || strncmp(entry, ENVIRONMENT_PREFIX, strlen(ENVIRONMENT_PREFIX)) != 0) {
            continue;
        }
        char origin[NAME_SIZE_MAX];
        (void)snprintf(origin, sizeof origin, "%.*s", (int)(equals - entry), entry);
        if (strcmp(origin, CREDENTIALS_USER) == 0 || strcmp(origin, CREDENTIALS_PASSWORD) == 0 ||
            strcmp(origin, CREDENTIALS_PASSWORD_FILE) == 0 || strcmp(origin, "QUORATE_URL") == 0 ||
            strcmp(origin, "QUORATE_TLS") == 0 ||
            strcmp(origin, "QUORATE_ENCRYPTION_KEY_FILE") == 0) {
            continue;
        }
        const struct option_spec *spec = options_find_loosely(
            options->table, bytes_of_text(origin + strlen(ENVIRONMENT_PREFIX)));
        if (spec == NULL) {
            /* Not an error: Kubernetes sets QUORATE_SERVICE_HOST and similar variables in every pod
             * of a namespace that has a service named quorate. */
            if (unknown_count++ == 0) {
                (void)snprintf(unknown, sizeof unknown, "%s", origin);
            }
            continue;
        }
        if (options_is_default(options, spec) &&
            !load_variable(options, spec, equals + 1, origin, error)) {
            return false;
        }
    }
    if (unknown_count == 1) {
        options_warn(options, "environment variable %s is not a setting", unknown);
    } else if (unknown_count > 1) {
        options_warn(options, "environment variable %s is not a setting, nor are %zu more", unknown,
                     unknown_count - 1);
    }
    return true;
}

bool options_load(struct options *options,
                  int argc,
                  char *const *argv,
                  char *const *environment,
                  char *error,
                  size_t error_size)
{
    const struct option_error where = {error, error_size};
    options->environment = environment;
    if (!load_flags(options, argc, argv, where)) {
        return false;
    }
    if (!options->wants_help && options->operand_count < options->table->operands_min) {
        (void)snprintf(error, error_size, "say %s; see quorate %s --help", options->table->operands,
                       options->table->command);
        return false;
    }
    if (options->wants_help || !options->table->has_settings) {
        return true;
    }
    if (!load_environment(options, environment, where)) {
        return false;
    }
    const char *path = options_text(options, "config");
    return path[0] == '\0' || options_load_file(options, path, where);
}

const char *options_text(const struct options *options, const char *name)
{
    return value_named(options, name)->text;
}

const char *options_origin(const struct options *options, const char *name)
{
    return value_named(options, name)->origin;
}

bool options_is_set(const struct options *options, const char *name)
{
    return options_text(options, name)[0] != '\0';
}

bool options_is_given(const struct options *options, const char *name)
{
    return strcmp(options_origin(options, name), "default") != 0;
}

const char *options_text_or_null(const struct options *options, const char *name)
{
    return options_is_set(options, name) ? options_text(options, name) : NULL;
}

const char *options_variable(const struct options *options, const char *name)
{
    const size_t size = strlen(name);
    for (size_t i = 0; options->environment != NULL && options->environment[i] != NULL; i++) {
        const char *entry = options->environment[i];
        if (strncmp(entry, name, size) == 0 && entry[size] == '=' && entry[size + 1] != '\0') {
            return entry + size + 1;
        }
    }
    return NULL;
}

bool options_texts(const struct options *options,
                   const char *name,
                   size_t at,
                   const char **out_text,
                   size_t *out_size)
{
    const char *text = options_text(options, name);
    for (size_t i = 0; i < at && text != NULL; i++) {
        const char *next = strchr(text, TEXTS_SEPARATOR);
        text = next != NULL ? next + 1 : NULL;
    }
    if (text == NULL || (at == 0 && *text == '\0')) {
        return false;
    }
    const char *end = strchr(text, TEXTS_SEPARATOR);
    *out_text = text;
    *out_size = end != NULL ? (size_t)(end - text) : strlen(text);
    return true;
}

uint64_t options_number(const struct options *options, const char *name)
{
    const struct option_spec *spec = options_find(options->table, name);
    Q_CHECK(spec != NULL && (spec->kind == OPTION_NUMBER || spec->kind == OPTION_SIZE ||
                             spec->kind == OPTION_MEMORY));
    uint64_t number = 0;
    Q_CHECK(quantity_parse_size(bytes_of_text(value_of(options, spec)->text), &number));
    return number;
}

uint64_t options_percent(const struct options *options, const char *name)
{
    const char *text = options_text(options, name);
    const size_t digits = strcspn(text, "%");
    int64_t percent = 0;
    Q_CHECK(text[digits] == '\0' || bytes_to_int64(bytes_of(text, digits), &percent));
    return (uint64_t)percent;
}

bool options_switch(const struct options *options, const char *name)
{
    return strcmp(value_named(options, name)->text, "true") == 0;
}

void options_print(const struct options *options, FILE *out)
{
    for (size_t i = 0; i < options->table->count; i++) {
        const struct option_spec *spec = &options->table->specs[i];
        if (!spec->not_in_file) {
            const struct option_value *value = value_of(options, spec);
            /* An unset value would not parse when read back, so it is printed as a comment. */
            char unused[OPTION_VALUE_SIZE_MAX];
            const bool is_unset = !options_read_value(options, spec, value->text, unused,
                                                      (struct option_error){NULL, 0});
            const char *quote =
                options_is_literal(spec) ? "" : setting_quote_for(bytes_of_text(value->text));
            (void)fprintf(out, "%s%s = %s%s%s  ; %s\n", is_unset ? "; " : "", spec->name, quote,
                          value->text, quote, value->origin);
        }
    }
}

bool options_begin(struct options *options,
                   const struct option_table *table,
                   int argc,
                   char *const *argv,
                   char *const *environment,
                   int *out_code)
{
    char error[800];
    options_init(options, table);
    if (!options_load(options, argc, argv, environment, error, sizeof error)) {
        (void)fprintf(stderr, "quorate %s: %s\n", table->command, error);
        *out_code = EXIT_USAGE;
        return false;
    }
    if (options->wants_help) {
        options_print_help(table, stdout);
        *out_code = EXIT_OK;
        return false;
    }
    options_print_warnings(options);
    return true;
}
