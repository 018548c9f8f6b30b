#include "cli/top/report.h"

#include "base/array.h"
#include "base/min_max.h"
#include "base/text/hex.h"
#include "cli/connect/cluster_client.h"
#include "cli/table.h"
#include "cli/text/size_text.h"
#include "cli/text/terminal.h"

#include <time.h>

#define COLUMNS_MAX 12
#define ROWS_SHOWN  10 /* Limit when the height is unlimited. */

/* How rows of different nodes about the same key or user are combined. */
enum merge { MERGE_NONE, MERGE_SUM, MERGE_MAX };

/* One list in a node's page, shown as a table. Rows are sorted by the first column, then by the
 * second. */
static const struct section {
    const char *name;
    const char *title;
    enum top_view view;
    enum merge merge;
    struct table_column columns[COLUMNS_MAX + 1];
} SECTIONS[] = {
    {"busiest",
     "Busiest keys",
     TOP_VIEW_KEYS,
     MERGE_SUM,
     {{"requests_per_second", "requests/s", 10}, {"keyspace", "keyspace", -16}, {"key", "key", 0}}},
    {"contended",
     "Most contended keys",
     TOP_VIEW_KEYS,
     MERGE_SUM,
     {{"conflicts", "conflicts", 10}, {"keyspace", "keyspace", -16}, {"key", "key", 0}}},
    {"largest",
     "Largest keys",
     TOP_VIEW_KEYS,
     MERGE_MAX,
     {{"bytes", "size", 10},
      {"keyspace", "keyspace", -16},
      {"type", "type", -6},
      {"key", "key", 0}}},
    {"keyspaces",
     "Keyspaces",
     TOP_VIEW_KEYS,
     MERGE_MAX,
     {{"bytes", "size", 10}, {"keyspace", "keyspace", 0}}},
    {"running",
     "Running scripts",
     TOP_VIEW_SLOW,
     MERGE_NONE,
     {{"execution_ms", "ms", 6},
      {"node", "node", 4},
      {"keyspace", "keyspace", -10},
      {"script", "script", -40},
      {"key", "key", 0}}},
    {"entries",
     "Slow commands (ms)",
     TOP_VIEW_SLOW,
     MERGE_NONE,
     {{"execution_ms", "exec", 6},
      {"took_us", "total", 6},
      {"disk_ms", "disk", 5},
      {"lock_ms", "lock", 5},
      {"leader_ms", "leader", 6},
      {"unix_ms", "UTC", -14},
      {"node", "node", 4},
      {"user", "user", -8},
      {"keyspace", "keyspace", -10},
      {"command", "command", -8},
      {"keys", "keys", -16},
      {"argument", "argument", 0}}},
    {"users",
     "Users (all but clients are per second)",
     TOP_VIEW_USERS,
     MERGE_SUM,
     {{"requests_per_second", "requests", 9},
      {"connections", "clients", 7},
      {"input_bytes_per_second", "in", 10},
      {"output_bytes_per_second", "out", 10},
      {"time_us_per_second", "time ms", 8},
      {"delays_per_second", "delays", 6},
      {"refusals_per_second", "refused", 7},
      {"user", "user", 0}}},
};

#define SECTION_COUNT (sizeof SECTIONS / sizeof SECTIONS[0])

const char *top_view_path(enum top_view view)
{
    static const char *const PATHS[] = {"/metrics", "/v1/cluster/top-keys", "/v1/cluster/slowlog",
                                        "/v1/cluster/top-users"};
    return PATHS[view];
}

/* ---- merging ---- */

static bool has_same(const json_t *a, const json_t *b, const char *field)
{
    const json_t *left = json_object_get(a, field);
    const json_t *right = json_object_get(b, field);
    return left == right || json_equal(left, right);
}

/* A hidden key can be recognised only by its size. */
static bool is_same_row(const struct section *section, const json_t *a, const json_t *b)
{
    const bool is_hidden = json_is_null(json_object_get(a, "key"));
    return section->merge != MERGE_NONE && has_same(a, b, "keyspace") && has_same(a, b, "key") &&
           has_same(a, b, "user") &&
           (!is_hidden || (section->merge == MERGE_MAX && has_same(a, b, "bytes")));
}

static bool goes_before(const struct section *section, const json_t *a, const json_t *b)
{
    const char *first = section->columns[0].field;
    const char *field = has_same(a, b, first) ? section->columns[1].field : first;
    return cluster_number(a, field) > cluster_number(b, field);
}

/* Merges the numbers of `old` into `row`. */
static void merge_row(const struct section *section, json_t *row, const json_t *old)
{
    for (const struct table_column *column = section->columns; column->field != NULL; column++) {
        if (json_is_integer(json_object_get(row, column->field))) {
            const uint64_t other = (uint64_t)cluster_number(old, column->field);
            const uint64_t own = (uint64_t)cluster_number(row, column->field);
            const uint64_t merged = section->merge == MERGE_SUM ? other + own : max_u64(other, own);
            (void)json_object_set_new(row, column->field, json_integer((json_int_t)merged));
        }
    }
}

static void add_row(const struct section *section, json_t *rows, json_t *row)
{
    for (size_t i = 0; i < json_array_size(rows); i++) {
        if (is_same_row(section, row, json_array_get(rows, i))) {
            merge_row(section, row, json_array_get(rows, i));
            (void)json_array_remove(rows, i);
            break;
        }
    }
    const size_t at =
        LOWER_BOUND(i, json_array_size(rows), !goes_before(section, row, json_array_get(rows, i)));
    (void)json_array_insert(rows, at, row);
}

json_t *top_report_new(enum top_view view)
{
    json_t *report = json_pack("{s:[]}", "errors");
    for (size_t i = 0; i < SECTION_COUNT; i++) {
        if (SECTIONS[i].view == view) {
            (void)json_object_set_new(report, SECTIONS[i].name, json_array());
        }
    }
    return report;
}

void top_report_add(json_t *report, uint32_t node, struct bytes page, const char *error)
{
    json_t *json =
        error[0] == '\0' ? json_loadb((const char *)page.data, page.size, 0, NULL) : NULL;
    if (json == NULL) {
        (void)json_array_append_new(json_object_get(report, "errors"),
                                    json_pack("{s:i,s:s}", "node", (int)node, "error",
                                              error[0] != '\0' ? error : "the answer is not JSON"));
        return;
    }
    for (const struct section *section = SECTIONS; section < SECTIONS + SECTION_COUNT; section++) {
        const json_t *rows = json_object_get(json, section->name);
        for (size_t i = 0; i < json_array_size(rows); i++) {
            if (section->merge == MERGE_NONE) {
                (void)json_object_set_new(json_array_get(rows, i), "node", json_integer(node));
            }
            add_row(section, json_object_get(report, section->name), json_array_get(rows, i));
        }
    }
    json_t *percent = json_object_get(json, "scanned_percent");
    const json_t *lowest = json_object_get(report, "scanned_percent");
    if (percent != NULL &&
        (lowest == NULL || json_integer_value(percent) < json_integer_value(lowest))) {
        (void)json_object_set(report, "scanned_percent", percent);
    }
    json_decref(json);
}

bool top_report_is_partial(const json_t *report)
{
    const json_t *percent = json_object_get(report, "scanned_percent");
    return percent != NULL && json_integer_value(percent) < 100;
}

/* ---- fields ---- */

/* Keys and arguments come percent-encoded. */
static void append_text(struct buf *out, const json_t *value, bool is_encoded)
{
    struct buf text = {0};
    for (const char *at = json_is_string(value) ? json_string_value(value) : ""; *at != '\0';
         at++) {
        const int byte =
            is_encoded && *at == '%' ? hex_byte_at(bytes_of(at, strnlen(at, 3)), 1) : -1;
        buf_append_uint(&text, (uint8_t)(byte >= 0 ? byte : *at), 1);
        at += byte >= 0 ? 2 : 0;
    }
    terminal_append(out, buf_bytes(&text), TERMINAL_ITEM);
    buf_deinit(&text);
}

static void append_readable(struct buf *out, const char *field, int64_t number)
{
    const time_t seconds = (time_t)(number / 1000);
    struct tm parts;
    if (strstr(field, "bytes") != NULL) {
        char text[SIZE_TEXT_SIZE];
        buf_append_text(out, size_text(number, text));
    } else if (strcmp(field, "unix_ms") == 0 && gmtime_r(&seconds, &parts) != NULL) {
        buf_append_format(out, "%02d-%02d %02d:%02d:%02d", parts.tm_mon + 1, parts.tm_mday,
                          parts.tm_hour, parts.tm_min, parts.tm_sec);
    } else {
        buf_append_format(out, "%lld",
                          (long long)(strstr(field, "_us") != NULL ? number / 1000 : number));
    }
}

static void append_column(struct buf *out, const json_t *row, const char *field, bool is_plain)
{
    const json_t *value = json_object_get(row, field);
    if (json_is_integer(value) && is_plain) {
        buf_append_format(out, "%lld", (long long)json_integer_value(value));
    } else if (json_is_integer(value)) {
        append_readable(out, field, json_integer_value(value));
    } else if (json_is_string(value)) {
        append_text(out, value, strcmp(field, "user") != 0);
    } else if (json_array_size(value) == 0) {
        buf_append_text(out, strcmp(field, "key") == 0 ? "(hidden)" : "-");
    }
    for (size_t i = 0; i < json_array_size(value); i++) {
        buf_append_text(out, i > 0 ? " " : "");
        append_text(out, json_array_get(value, i), true);
    }
}

/* ---- printing ---- */

static void append_sections(const json_t *report, size_t rows_max, struct buf *out)
{
    const json_t *errors = json_object_get(report, "errors");
    for (size_t i = 0; i < json_array_size(errors); i++) {
        const json_t *error = json_array_get(errors, i);
        buf_append_format(out, "node %lld is left out: ", (long long)cluster_number(error, "node"));
        terminal_append(out, bytes_of_text(cluster_text(error, "error")), TERMINAL_MESSAGE);
        buf_append_text(out, "\n");
    }
    for (const struct section *section = SECTIONS; section < SECTIONS + SECTION_COUNT; section++) {
        const json_t *rows = json_object_get(report, section->name);
        if (rows == NULL) {
            continue;
        }
        buf_append_text(out, section->title);
        if (strcmp(section->name, "largest") == 0 && top_report_is_partial(report)) {
            buf_append_format(out, " (%lld %% searched)",
                              (long long)cluster_number(report, "scanned_percent"));
        }
        buf_append_text(out, json_array_size(rows) > 0 ? "\n" : ": none\n");
        const struct table table = {section->columns, append_column, NULL};
        for (size_t i = 0; i < json_array_size(rows) && i < rows_max; i++) {
            if (i == 0) {
                table_append_row(out, &table, NULL, false);
            }
            table_append_row(out, &table, json_array_get(rows, i), false);
        }
        buf_append_text(out, "\n");
    }
}

/* Appends as much of the text as fits the frame, and returns whether all its lines did. */
static bool append_clipped(struct bytes text, const struct top_frame *frame, struct buf *out)
{
    size_t at = 0;
    for (size_t lines = 0; at < text.size && lines < frame->height; lines++) {
        const uint8_t *line = text.data + at;
        const size_t whole = (size_t)((const uint8_t *)memchr(line, '\n', text.size - at) - line);
        size_t size = whole < frame->width ? whole : frame->width;
        while (size > 0 && (line[size] & 0xc0) == 0x80) {
            size--; /* Do not cut inside a UTF-8 sequence. */
        }
        buf_append(out, bytes_of(line, size));
        buf_append_text(out, "\n");
        at += whole + 1;
    }
    return at == text.size;
}

void top_report_draw(const json_t *report, const struct top_frame *frame, struct buf *out)
{
    if (frame->height == 0) {
        append_sections(report, ROWS_SHOWN, out);
        return;
    }
    const size_t start = buf_size(out);
    struct buf text = {0};
    bool fits = false;
    for (size_t rows_max = frame->height; rows_max > 0 && !fits; rows_max--) {
        buf_clear(&text);
        buf_chop_to(out, start);
        append_sections(report, rows_max, &text);
        buf_append_text(&text, "q quits; n nodes, k keys, s slow, u users\n");
        fits = append_clipped(buf_bytes(&text), frame, out);
    }
    buf_deinit(&text);
}

void top_report_plain(const json_t *report, struct buf *out)
{
    static const struct section ERRORS = {.name = "errors",
                                          .columns = {{.field = "node"}, {.field = "error"}}};
    for (size_t k = 0; k <= SECTION_COUNT; k++) {
        const struct section *section = k < SECTION_COUNT ? &SECTIONS[k] : &ERRORS;
        const json_t *rows = json_object_get(report, section->name);
        const struct table table = {section->columns, append_column, section->name};
        for (size_t i = 0; i < json_array_size(rows); i++) {
            table_append_row(out, &table, json_array_get(rows, i), true);
        }
    }
}
