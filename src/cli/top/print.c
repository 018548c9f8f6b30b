/* Prints the picture that `quorate top` has computed as text, JSON or tab-separated lines. */
#include "base/os/buf.h"
#include "cli/table.h"
#include "cli/top/picture.h"

#include <stdio.h>

#define FIELD_SIZE   32
#define LINE_SIZE    1024
#define SHARDS_SHOWN 10 /* Limit when the height is unlimited. */

#define BOLD    "\x1b[1m"
#define RED     "\x1b[31m"
#define REVERSE "\x1b[7m"
#define NORMAL  "\x1b[0m"

/* ---- numbers ---- */

/* Formats a number with 0 to 2 decimals, depending on its size; "-" if it is unknown. */
static const char *short_number(double number, char out[FIELD_SIZE])
{
    const int digits = number < 0.9995 ? 2 : number < 9.995 ? 1 : 0;
    if (number < 0) {
        (void)snprintf(out, FIELD_SIZE, "-");
    } else if (number == 0) {
        (void)snprintf(out, FIELD_SIZE, "0");
    } else {
        (void)snprintf(out, FIELD_SIZE, "%.*f", digits, number);
    }
    return out;
}

static const char *format_integer(double number, char out[FIELD_SIZE])
{
    (void)snprintf(out, FIELD_SIZE, number < 0 ? "-" : "%.0f", number);
    return out;
}

static const char *milliseconds(double seconds, char out[FIELD_SIZE])
{
    return short_number(seconds < 0 ? -1 : seconds * 1000, out);
}

/* ---- the screen ---- */

struct screen {
    struct buf *out;
    const struct top_frame *frame;
    size_t lines;
};

static bool has_room(const struct screen *screen, size_t lines)
{
    return screen->frame->height == 0 || screen->lines + lines <= screen->frame->height;
}

/* Adds one line, truncated to the screen width. `style` may be empty. */
static void add_line(struct screen *screen, const char *style, const char *text)
{
    const size_t size = strlen(text);
    const size_t width = screen->frame->width;
    const bool has_style = screen->frame->has_colours && style[0] != '\0';
    if (!has_room(screen, 1)) {
        return;
    }
    buf_append_text(screen->out, has_style ? style : "");
    buf_append(screen->out, bytes_of(text, width > 0 && size > width ? width : size));
    buf_append_text(screen->out, has_style ? NORMAL "\n" : "\n");
    screen->lines++;
}

/* Adds text, wrapped at spaces to the screen width. */
static void add_wrapped(struct screen *screen, const char *style, const char *text)
{
    const size_t width = screen->frame->width;
    while (width > 0 && strlen(text) > width) {
        const char *blank = memrchr(text, ' ', width + 1);
        const size_t size = blank != NULL && blank > text ? (size_t)(blank - text) : width;
        char line[LINE_SIZE];
        (void)snprintf(line, sizeof line, "%.*s", (int)size, text);
        add_line(screen, style, line);
        text += size + (text[size] == ' ' ? 1 : 0);
    }
    add_line(screen, style, text);
}

static void draw_total(struct screen *screen, const struct top_picture *picture)
{
    char line[LINE_SIZE];
    char a[FIELD_SIZE];
    char b[FIELD_SIZE];
    char c[FIELD_SIZE];
    if (picture->requests < 0) {
        (void)snprintf(line, sizeof line, "counting ...");
    } else if (picture->half_s < 0) {
        (void)snprintf(line, sizeof line, "no requests");
    } else {
        (void)snprintf(line, sizeof line,
                       "%s requests a second, half of them within %s ms, 99 of 100 within %s ms",
                       format_integer(picture->requests, a), milliseconds(picture->half_s, b),
                       milliseconds(picture->most_s, c));
    }
    add_line(screen, "", line);
}

static const struct table_column NODE_COLUMNS[] = {
    {"", "node", 4},   {"", "state", -8}, {"", "req/s", 8},   {"", "p50 ms", 7},
    {"", "p99 ms", 7}, {"", "leads", 5},  {"", "lag", 6},     {"", "sync ms", 7},
    {"", "MiB", 6},    {"", "cpu %", 5},  {"", "clients", 7}, {0}};
static const struct table_column SHARD_COLUMNS[] = {{"", "shard", 5},      {"", "keyspace", -20},
                                                    {"", "leader", 8},     {"", "req/s", 8},
                                                    {"", "entries/s", 10}, {0}};

/* `text` is as for table_append_text. */
static void add_row(struct screen *screen,
                    const char *style,
                    const struct table_column *columns,
                    const char *text)
{
    struct buf line = {0};
    table_append_text(&line, columns, text);
    buf_append_uint(&line, 0, 1);
    add_line(screen, style, (const char *)buf_bytes(&line).data);
    buf_deinit(&line);
}

static void draw_node(struct screen *screen, const struct top_node *node)
{
    char line[LINE_SIZE];
    char fields[9][FIELD_SIZE];
    if (node->error[0] != '\0') {
        (void)snprintf(line, sizeof line, "%u\t%s\t%s", node->number, node->state, node->error);
        add_row(screen, RED, NODE_COLUMNS, line);
        return;
    }
    (void)snprintf(
        line, sizeof line, "%u\t%s\t%s\t%s\t%s\t%s\t%s\t%s\t%s\t%s\t%s", node->number, node->state,
        format_integer(node->requests, fields[0]), milliseconds(node->half_s, fields[1]),
        milliseconds(node->most_s, fields[2]), format_integer(node->leads, fields[3]),
        format_integer(node->lag, fields[4]), milliseconds(node->log_s, fields[5]),
        format_integer(node->memory_bytes < 0 ? -1 : node->memory_bytes / 1048576, fields[6]),
        format_integer(node->cpu < 0 ? -1 : node->cpu * 100, fields[7]),
        format_integer(node->clients, fields[8]));
    add_row(screen, strcmp(node->state, "up") == 0 ? "" : BOLD, NODE_COLUMNS, line);
}

static void draw_shards(struct screen *screen, const struct top_picture *picture, size_t kept)
{
    if (picture->shard_count == 0 || !has_room(screen, kept + 3)) {
        return;
    }
    add_line(screen, "", "");
    add_row(screen, REVERSE, SHARD_COLUMNS, NULL);
    for (size_t i = 0; i < picture->shard_count && has_room(screen, kept + 1); i++) {
        const struct top_shard *shard = &picture->shards[i];
        char line[LINE_SIZE];
        char a[FIELD_SIZE];
        char b[FIELD_SIZE];
        char leader[FIELD_SIZE];
        if (screen->frame->height == 0 && i == SHARDS_SHOWN) {
            break;
        }
        (void)snprintf(line, sizeof line, "%u\t%.20s\t%s\t%s\t%s", shard->id, shard->keyspace,
                       format_integer(shard->leader == 0 ? -1 : (double)shard->leader, leader),
                       format_integer(shard->requests, a), format_integer(shard->entries, b));
        add_row(screen, "", SHARD_COLUMNS, line);
    }
}

void top_picture_draw(const struct top_picture *picture,
                      const struct top_frame *frame,
                      enum top_order order,
                      struct buf *out)
{
    static const struct {
        enum top_order order;
        const char *text;
    } keys[] = {{TOP_BY_NUMBER, "number"},
                {TOP_BY_REQUESTS, "requests"},
                {TOP_BY_TIME, "time"},
                {TOP_BY_LAG, "lag"},
                {TOP_BY_MEMORY, "memory"}};
    struct screen screen = {.out = out, .frame = frame};
    const size_t kept = frame->height > 0 ? 1 : 0; /* Reserved for the key help line. */
    add_wrapped(&screen, BOLD, picture->verdict);
    draw_total(&screen, picture);
    add_line(&screen, "", "");
    add_row(&screen, REVERSE, NODE_COLUMNS, NULL);
    for (size_t i = 0; i < picture->node_count && has_room(&screen, kept + 1); i++) {
        draw_node(&screen, &picture->nodes[i]);
    }
    draw_shards(&screen, picture, kept);
    if (frame->height == 0) {
        return;
    }
    while (has_room(&screen, 2)) {
        add_line(&screen, "", "");
    }
    struct buf line = {0};
    buf_append_text(&line, "q quits; k keys, s slow, u users; order by");
    for (size_t i = 0; i < sizeof keys / sizeof keys[0]; i++) {
        buf_append_format(&line, keys[i].order == order ? " [%s]" : " %s", keys[i].text);
    }
    buf_append(&line, bytes_of("", 1));
    add_line(&screen, "", (const char *)buf_bytes(&line).data);
    buf_deinit(&line);
}

/* ---- for scripts ---- */

/* Sets a field to the number rounded to an integer, or to null if it is unknown. Callers choose
 * units small enough for that. */
static void set(json_t *json, const char *name, double number)
{
    (void)json_object_set_new(json, name,
                              number < 0 ? json_null() : json_integer((json_int_t)(number + 0.5)));
}

static double in_us(double seconds)
{
    return seconds < 0 ? -1 : seconds * 1e6;
}

static double in_percent(double part)
{
    return part < 0 ? -1 : part * 100;
}

static json_t *node_json(const struct top_node *node)
{
    json_t *json = json_object();
    set(json, "number", node->number);
    (void)json_object_set_new(json, "state", json_string(node->state));
    (void)json_object_set_new(json, "error",
                              node->error[0] != '\0' ? json_string(node->error) : json_null());
    set(json, "requests_per_second", node->requests);
    set(json, "p50_us", in_us(node->half_s));
    set(json, "p99_us", in_us(node->most_s));
    set(json, "leads", node->leads);
    set(json, "lag", node->lag);
    set(json, "log_write_p99_us", in_us(node->log_s));
    set(json, "memory_bytes", node->memory_bytes);
    set(json, "cpu_percent", in_percent(node->cpu));
    set(json, "clients", node->clients);
    set(json, "backlog_seconds", node->backlog_s);
    return json;
}

json_t *top_picture_json(const struct top_picture *picture)
{
    json_t *json = json_object();
    json_t *nodes = json_array();
    json_t *shards = json_array();
    (void)json_object_set_new(json, "verdict", json_string(picture->verdict));
    set(json, "requests_per_second", picture->requests);
    set(json, "p50_us", in_us(picture->half_s));
    set(json, "p99_us", in_us(picture->most_s));
    for (size_t i = 0; i < picture->node_count; i++) {
        (void)json_array_append_new(nodes, node_json(&picture->nodes[i]));
    }
    for (size_t i = 0; i < picture->shard_count; i++) {
        const struct top_shard *shard = &picture->shards[i];
        json_t *one = json_object();
        set(one, "id", shard->id);
        (void)json_object_set_new(one, "keyspace", json_string(shard->keyspace));
        set(one, "leader", shard->leader == 0 ? -1 : (double)shard->leader);
        set(one, "requests_per_second", shard->requests);
        set(one, "entries_per_second", shard->entries);
        (void)json_array_append_new(shards, one);
    }
    (void)json_object_set_new(json, "nodes", nodes);
    (void)json_object_set_new(json, "shards", shards);
    return json;
}

void top_picture_plain(const struct top_picture *picture, struct buf *out)
{
    buf_append_format(out, "verdict\t%s\n", picture->verdict);
    for (size_t i = 0; i < picture->node_count; i++) {
        const struct top_node *node = &picture->nodes[i];
        const double numbers[] = {
            node->requests,     in_us(node->half_s), in_us(node->most_s),   node->leads,  node->lag,
            in_us(node->log_s), node->memory_bytes,  in_percent(node->cpu), node->clients};
        buf_append_format(out, "node\t%u\t%s", node->number, node->state);
        for (size_t k = 0; k < sizeof numbers / sizeof numbers[0]; k++) {
            char text[FIELD_SIZE];
            buf_append_format(out, "\t%s", format_integer(numbers[k], text));
        }
        buf_append_text(out, "\n");
    }
    for (size_t i = 0; i < picture->shard_count; i++) {
        const struct top_shard *shard = &picture->shards[i];
        buf_append_format(out, "shard\t%u\t%s\t%u\t%.0f\t%.0f\n", shard->id, shard->keyspace,
                          shard->leader, shard->requests, shard->entries);
    }
}
