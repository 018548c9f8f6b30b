#include "base/os/log.h"

#include "base/text/utf8.h"

#include <stdarg.h>
#include <stdio.h>
#include <time.h>

#define RAW_SIZE              1024
#define FIELDS_SIZE           2048
#define NAME_SIZE_MAX         40
#define END_SIZE              ((size_t)8) /* Room for any one character, escaped. */
#define REPLACEMENT_CHARACTER 0xfffdU

static _Atomic enum log_level lowest_level = LOG_INFO;
static _Atomic bool as_json;
static _Thread_local unsigned cell;

void log_configure(enum log_level lowest, bool json)
{
    lowest_level = lowest;
    as_json = json;
}

void log_set_cell(unsigned number)
{
    cell = number;
}

static const char *level_name(enum log_level level)
{
    switch (level) {
    case LOG_DEBUG: return "debug";
    case LOG_INFO: return "info";
    case LOG_WARN: return "warn";
    case LOG_ERROR:
    case LOG_OFF: break;
    }
    return "error";
}

/* A log line under construction. Text that does not fit is dropped; END_SIZE bytes always stay
 * free. */
struct fields {
    char text[FIELDS_SIZE];
    size_t size;
    bool is_json; /* The text goes into a JSON string, which needs escapes of its own. */
};

static void add_byte(struct fields *fields, char c)
{
    if (fields->is_json && (c == '"' || c == '\\')) {
        fields->text[fields->size++] = '\\';
    }
    fields->text[fields->size++] = c;
}

/* Adds the character at the start of `text`, and returns its size. Control characters would let a
 * client forge log lines, and a quote in a quoted value could forge fields. */
static size_t add_character(struct fields *fields, struct bytes text, bool is_quoted)
{
    const size_t size = utf8_character_size(text);
    const uint8_t first = text.data[0];
    if (utf8_printable_size(text) == 0) {
        const unsigned code = size == 0 ? REPLACEMENT_CHARACTER : text.data[size - 1];
        fields->size += (size_t)snprintf(fields->text + fields->size, END_SIZE, "\\u%04x", code);
        return size > 0 ? size : 1;
    }
    if (is_quoted && (first == '"' || first == '\\')) {
        add_byte(fields, '\\');
    }
    for (size_t i = 0; i < size; i++) {
        add_byte(fields, (char)text.data[i]);
    }
    return size;
}

#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wformat-nonliteral"
/* Returns the offset in the formatted text of `quote`, a quote character in `format`, by formatting
 * the part of `format` before it. SIZE_MAX if `quote` is NULL. */
static size_t locate_quote(const char *format, const char *quote, va_list arguments)
{
    if (quote == NULL) {
        return SIZE_MAX;
    }
    char prefix[RAW_SIZE];
    va_list copy;
    va_copy(copy, arguments);
    (void)snprintf(prefix, sizeof prefix, "%.*s", (int)(quote - format), format);
    const int size = vsnprintf(NULL, 0, prefix, copy);
    va_end(copy);
    return (size_t)size;
}
#pragma GCC diagnostic pop

/* Adds the formatted text `raw`. Quotes in `format` delimit values; quotes that arguments bring
 * into such a value are escaped. */
static void add_formatted(struct fields *fields,
                          struct bytes raw,
                          const char *format,
                          va_list arguments)
{
    const char *quote = strchr(format, '"');
    size_t quote_at = locate_quote(format, quote, arguments);
    bool is_quoted = false;
    for (size_t at = 0; at < raw.size && fields->size + 2 * END_SIZE < sizeof fields->text;) {
        if (quote == NULL || at != quote_at) {
            at += add_character(fields, bytes_of(raw.data + at, raw.size - at), is_quoted);
            continue;
        }
        add_byte(fields, '"');
        at++;
        is_quoted = !is_quoted;
        quote = strchr(quote + 1, '"');
        quote_at = locate_quote(format, quote, arguments);
    }
    if (is_quoted) {
        add_byte(fields, '"');
    }
}

/* ---- JSON members ---- */

/* The fields of an event as JSON members, each after a comma. */
struct members {
    char text[2 * FIELDS_SIZE];
    size_t size;
};

static void add_text(struct members *members, const char *text, size_t size)
{
    memcpy(members->text + members->size, text, size);
    members->size += size;
}

/* Returns the size of the valid JSON escape at the start of `text`, or 0. */
static size_t escape_size(const char *text)
{
    if (text[0] != '\\') {
        return 0;
    }
    if (text[1] == '"' || text[1] == '\\') {
        return 2;
    }
    return text[1] == 'u' && strspn(text + 2, "0123456789abcdef") >= 4 ? 6 : 0;
}

/* Adds the logfmt value at `at` as the contents of a JSON string, and returns what follows it. The
 * escapes of a quoted value are also those of JSON. Text that does not fit is dropped. */
static const char *add_value(struct members *members, const char *at)
{
    const bool is_quoted = *at == '"';
    const char end = is_quoted ? '"' : ' ';
    at += is_quoted ? 1 : 0;
    while (*at != '\0' && *at != end) {
        const size_t escape = is_quoted ? escape_size(at) : 0;
        const size_t size = escape > 0 ? escape : 1;
        if (members->size + 2 * END_SIZE < sizeof members->text) {
            add_text(members, "\\", escape == 0 && (*at == '"' || *at == '\\') ? 1 : 0);
            add_text(members, at, size);
        }
        at += size;
    }
    return *at == end ? at + 1 : at;
}

/* Adds a member for each name=value of `logfmt`. All values are strings, so that a member has one
 * type in all events, also if a user's name consists of digits. A name that the line has already is
 * left out. */
static void add_members(struct members *members, const char *logfmt)
{
    static const char OWN[] = ",\"time\":,\"level\":,\"event\":,\"fields\":";
    for (const char *at = logfmt; *at != '\0'; at += strspn(at, " ")) {
        const size_t name_size = strspn(at, "abcdefghijklmnopqrstuvwxyz0123456789_");
        const bool is_field = name_size > 0 && name_size <= NAME_SIZE_MAX && at[name_size] == '=';
        char head[NAME_SIZE_MAX + END_SIZE];
        (void)snprintf(head, sizeof head, ",\"%.*s\":", is_field ? (int)name_size : 0, at);
        const size_t start = members->size;
        if (start + 2 * sizeof head > sizeof members->text) {
            return;
        }
        const bool is_new = strstr(OWN, head) == NULL && strstr(members->text, head) == NULL;
        add_text(members, head, strlen(head));
        add_text(members, "\"", 1);
        at = add_value(members, is_field ? at + name_size + 1 : at);
        add_text(members, "\"", 1);
        members->size = is_field && is_new ? members->size : start;
        members->text[members->size] = '\0';
    }
}

/* ---- events ---- */

__attribute__((format(printf, 2, 0))) static void add_fields(struct fields *fields,
                                                             const char *format,
                                                             va_list arguments)
{
    if (cell > 0) {
        fields->size = (size_t)snprintf(fields->text, sizeof fields->text, "cell=%u ", cell);
    }
    char raw[RAW_SIZE];
    va_list copy;
    va_copy(copy, arguments);
    (void)vsnprintf(raw, sizeof raw, format, copy);
    va_end(copy);
    add_formatted(fields, bytes_of_text(raw), format, arguments);
}

void log_event(enum log_level level, const char *event, const char *format, ...)
{
    if (level < lowest_level || lowest_level == LOG_OFF) {
        return;
    }
    struct fields logfmt = {0};
    va_list arguments;
    va_start(arguments, format);
    add_fields(&logfmt, format, arguments);
    va_end(arguments);
    struct timespec now;
    (void)clock_gettime(CLOCK_REALTIME, &now);
    struct tm utc;
    (void)gmtime_r(&now.tv_sec, &utc);
    char stamp[32];
    (void)strftime(stamp, sizeof stamp, "%Y-%m-%dT%H:%M:%S", &utc);
    if (!as_json) {
        (void)fprintf(stderr, "time=%s.%03ldZ level=%s event=%s %s\n", stamp, now.tv_nsec / 1000000,
                      level_name(level), event, logfmt.text);
        return;
    }
    struct members members = {0};
    add_members(&members, logfmt.text);
    struct fields whole = {.is_json = true};
    va_start(arguments, format);
    add_fields(&whole, format, arguments);
    va_end(arguments);
    (void)fprintf(
        stderr, "{\"time\":\"%s.%03ldZ\",\"level\":\"%s\",\"event\":\"%s\"%s,\"fields\":\"%s\"}\n",
        stamp, now.tv_nsec / 1000000, level_name(level), event, members.text, whole.text);
}
