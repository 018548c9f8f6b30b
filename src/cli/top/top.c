#include "cli/top/top.h"

#include "base/os/clock.h"
#include "base/os/heap.h"
#include "cli/connect/endpoints.h"
#include "cli/connect/member_addresses.h"
#include "cli/top/fetch.h"
#include "cli/top/picture.h"
#include "cli/top/terminal.h"

#include <poll.h>
#include <stdlib.h>
#include <unistd.h>

/* How long a one-off keys view waits for the nodes to finish searching for their largest keys. */
#define SEARCH_WAIT_MS 10000
#define SEARCH_POLL_MS 200

struct top {
    const struct top_request *request;
    struct top_terminal *terminal; /* NULL if the view is printed once. */
    json_t *status;                /* Owned; NULL if no node answered. */
    struct top_source *sources;    /* Owned: one for each node. */
    size_t source_count;
    struct top_picture *picture;
    enum top_order order;
    enum top_view view;
    enum top_view asked_view; /* The view for which pages were last fetched. */
    json_t *report;           /* Owned: the merged pages; NULL in the nodes view. */
    bool is_over;
};

/* ---- membership ---- */

static struct top_source *source_of(struct top *top, uint32_t number)
{
    for (size_t i = 0; i < top->source_count; i++) {
        if (top->sources[i].number == number) {
            return &top->sources[i];
        }
    }
    return NULL;
}

/* Rebuilds the sources from the nodes in the status, keeping the samples of nodes that are already
 * known. */
static void follow_members(struct top *top)
{
    const json_t *nodes = json_object_get(top->status, "nodes");
    size_t count = json_array_size(nodes);
    count = count < CLUSTER_NODES_MAX ? count : CLUSTER_NODES_MAX;
    struct top_source *sources = heap_alloc((count + 1) * sizeof *sources);
    for (size_t i = 0; i < count; i++) {
        const json_t *node = json_array_get(nodes, i);
        const uint32_t number = (uint32_t)cluster_number(node, "number");
        const char *address = member_address(node);
        struct top_source *known = source_of(top, number);
        if (known != NULL) {
            sources[i] = *known;
            *known = (struct top_source){0}; /* Ownership has moved. */
        }
        sources[i].number = number;
        if (address != NULL) { /* Otherwise keep the old address, which may still work. */
            (void)snprintf(sources[i].address, sizeof sources[i].address, "%s", address);
        }
    }
    for (size_t i = 0; i < top->source_count; i++) {
        top_sample_deinit(&top->sources[i].before);
        top_sample_deinit(&top->sources[i].now);
    }
    heap_free(top->sources);
    top->sources = sources;
    top->source_count = count;
}

/* ---- fetching ---- */

/* Fetches the status. The keyboard is not read meanwhile, so other nodes are tried in turn only if
 * some node has just answered. */
static void ask_status(struct top *top, bool is_any_up)
{
    const struct cluster_client *client = &top->request->client;
    char address[ENDPOINT_SIZE];
    (void)snprintf(address, sizeof address, "%s", client->http);
    const struct cluster_client bound = cluster_client_at(client, address);
    json_decref(top->status);
    top->status = cluster_fetch_members(is_any_up ? client : &bound, NULL);
    if (top->status != NULL) {
        follow_members(top);
    }
}

static void take_page(const struct top *top, struct top_source *source, const struct top_page *page)
{
    const char *problem = member_address_problem(cluster_node(top->status, source->number));
    const struct bytes body = buf_bytes(&page->body);
    source->has_before = source->answers && source->has_metrics;
    source->has_metrics = top->report == NULL;
    source->answers = page->error[0] == '\0';
    (void)snprintf(source->error, sizeof source->error, "%s",
                   source->address[0] != '\0' ? page->error
                   : problem != NULL          ? problem
                                              : "the asked node does not know its HTTP address");
    if (top->report != NULL) {
        top_report_add(top->report, source->number,
                       bytes_of(body.data, source->answers ? body.size - 1 : 0), source->error);
    } else if (source->answers) {
        const struct top_sample before = source->before;
        source->before = source->now;
        source->now = before; /* Reuse its memory. */
        top_sample_read(&source->now, bytes_of(body.data, body.size - 1), page->taken_s);
    }
}

/* Declared early because listen(), which handles keys and signals, redraws the screen. */
static void draw(struct top *top);
static void listen(struct top *top, int fd, uint64_t until_ms)
{
    char key = 0;
    if (top->terminal == NULL) {
        struct pollfd watched = {.fd = fd, .events = POLLIN};
        const uint64_t now_ms = clock_monotonic_ms();
        (void)poll(&watched, 1, until_ms > now_ms ? (int)(until_ms - now_ms) : 0);
        return;
    }
    switch (top_terminal_wait(top->terminal, fd, until_ms, &key)) {
    case TOP_NOTHING: return;
    case TOP_ENDS: top->is_over = true; return;
    case TOP_RESIZED: break;
    case TOP_KEY:
        if (key == 'q' || key == 'Q') {
            top->is_over = true;
        } else if (key != '\0' && strchr("nrtlm", key) != NULL) {
            top->order = (enum top_order)key;
            top->view = TOP_VIEW_NODES;
        } else if (key == 'k' || key == 's') {
            top->view = key == 'k' ? TOP_VIEW_KEYS : TOP_VIEW_SLOW;
        } else if (key == 'u') {
            top->view = TOP_VIEW_USERS;
        }
        break;
    }
    draw(top);
}

/* Fetches the current view's page from every known node and processes the results. Returns false if
 * the fetch could not be started. */
static bool ask_all(struct top *top)
{
    const size_t count = top->source_count;
    struct top_fetch fetch;
    const enum top_view view = top->view;
    struct top_page *pages = heap_alloc((count + 1) * sizeof *pages);
    for (size_t i = 0; i < count; i++) {
        pages[i] =
            (struct top_page){.address = top->sources[i].address, .path = top_view_path(view)};
    }
    if (!top_fetch_begin(&fetch, pages, count, &top->request->client)) {
        heap_free(pages);
        return false;
    }
    while (!top->is_over && !top_fetch_is_done(&fetch)) {
        listen(top, fetch.done_fd, clock_monotonic_ms() + 1000);
    }
    top_fetch_end(&fetch);
    json_decref(top->report);
    top->report = view != TOP_VIEW_NODES ? top_report_new(view) : NULL;
    top->asked_view = view;
    bool is_any_up = false;
    for (size_t i = 0; i < count; i++) {
        take_page(top, &top->sources[i], &pages[i]);
        is_any_up |= top->sources[i].answers;
        buf_deinit(&pages[i].body);
    }
    heap_free(pages);
    if (!top->is_over) {
        ask_status(top, is_any_up); /* Last, because it may replace the sources. */
    }
    return true;
}

/* ---- output ---- */

static void make_picture(struct top *top)
{
    top_picture_deinit(top->picture);
    top_picture_make(top->picture, top->status, top->sources, top->source_count, top->order);
}

static void draw(struct top *top)
{
    struct top_frame frame = {.has_colours = getenv("NO_COLOR") == NULL};
    struct buf text = {0};
    top_terminal_size(&frame.width, &frame.height);
    if (top->report != NULL) {
        top_report_draw(top->report, &frame, &text);
    } else {
        make_picture(top);
        top_picture_draw(top->picture, &frame, top->order, &text);
    }
    top_terminal_show(buf_bytes(&text));
    buf_deinit(&text);
}

static void print_once(struct top *top)
{
    const struct cluster_client *client = &top->request->client;
    const struct top_frame frame = {0};
    struct buf text = {0};
    make_picture(top);
    if (client->output == CLI_JSON) {
        cluster_print_json_new(top_picture_json(top->picture), client->out);
        return;
    }
    if (client->output == CLI_PLAIN) {
        top_picture_plain(top->picture, &text);
    } else {
        top_picture_draw(top->picture, &frame, top->order, &text);
    }
    (void)fwrite(buf_bytes(&text).data, 1, buf_size(&text), client->out);
    buf_deinit(&text);
}

/* ---- running ---- */

static void wait_until(struct top *top, uint64_t until_ms)
{
    while (!top->is_over && clock_monotonic_ms() < until_ms && top->view == top->asked_view) {
        listen(top, -1, until_ms);
    }
}

/* Prints the view of keys, slow commands or users once. Returns false if no node has answered. */
static bool report_once(struct top *top)
{
    const struct cluster_client *client = &top->request->client;
    const uint64_t until_ms = clock_monotonic_ms() + SEARCH_WAIT_MS;
    while (top_report_is_partial(top->report) && clock_monotonic_ms() < until_ms) {
        wait_until(top, clock_monotonic_ms() + SEARCH_POLL_MS);
        (void)ask_all(top);
    }
    if (json_array_size(json_object_get(top->report, "errors")) >= top->source_count) {
        cluster_error(client, "%s", top->sources[0].error);
        return false;
    }
    if (client->output == CLI_JSON) {
        cluster_print_json(top->report, client->out);
        return true;
    }
    struct buf text = {0};
    if (client->output == CLI_PLAIN) {
        top_report_plain(top->report, &text);
    } else {
        top_report_draw(top->report, &(struct top_frame){0}, &text);
    }
    if (buf_size(&text) > 0) {
        (void)fwrite(buf_bytes(&text).data, 1, buf_size(&text), client->out);
    }
    buf_deinit(&text);
    return true;
}

static bool run_once(struct top *top)
{
    if (top->report != NULL) {
        return report_once(top);
    }
    wait_until(top, clock_monotonic_ms() + top->request->every_ms);
    (void)ask_all(top);
    print_once(top);
    return true;
}

static void live(struct top *top)
{
    while (!top->is_over) {
        const uint64_t next_ms = clock_monotonic_ms() + top->request->every_ms;
        if (!ask_all(top) || top->is_over) {
            return;
        }
        draw(top);
        wait_until(top, next_ms);
    }
}

enum cli_exit top_run(const struct top_request *request)
{
    const struct cluster_client *client = &request->client;
    struct top_terminal terminal;
    struct top top = {.request = request, .order = TOP_BY_NUMBER, .view = request->view};
    top.status = cluster_fetch_members(client, client->errors);
    if (top.status == NULL) {
        return CLI_ERROR;
    }
    top.picture = heap_alloc(sizeof *top.picture);
    follow_members(&top);
    bool is_there = ask_all(&top);
    if (!is_there) {
        cluster_error(client, "no file descriptor is left");
    } else if (request->once || client->output != CLI_TABLE || !top_terminal_open(&terminal)) {
        is_there = run_once(&top);
    } else {
        top.terminal = &terminal;
        draw(&top);
        wait_until(&top, clock_monotonic_ms() + request->every_ms);
        live(&top);
        top_terminal_close(&terminal);
    }
    top_picture_deinit(top.picture);
    heap_free(top.picture);
    json_decref(top.status);
    json_decref(top.report);
    for (size_t i = 0; i < top.source_count; i++) {
        top_sample_deinit(&top.sources[i].before);
        top_sample_deinit(&top.sources[i].now);
    }
    heap_free(top.sources);
    return is_there ? CLI_OK : CLI_ERROR;
}
