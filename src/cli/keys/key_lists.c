#include "cli/keys/key_lists.h"

#include "base/err.h"
#include "base/min_max.h"
#include "base/text/glob.h"
#include "cli/text/terminal.h"

#include <poll.h>
#include <string.h>

#define SCAN_COUNT "1000"
/* The longest wait of one Q.WATCH. A node that stays silent for much longer has failed. */
#define WATCH_WAIT_MS 1000
/* In the replies to SCAN and Q.WATCH, the index of the first item of the list. */
#define LIST_FIRST 3
/* The items of one change: its array, key, operation and version. */
#define CHANGE_ITEMS 4

struct listing {
    const struct key_list_terms *terms;
    struct key_request request;
    /* The rows of the last reply, which wait for their values: each an encoded key and, for watch,
     * the name of its change. */
    struct resp_batch rows;
    size_t rows_done;
    uint64_t printed_count;
    json_t *all;      /* Owned: the rows of a scan as JSON; NULL for a watch. */
    bool is_watching; /* A watch has its first position, and now waits through outages. */
    bool is_stalled;  /* An outage has been reported. */
    bool has_failed;  /* An error has been printed. */
};

/* ---- printing ---- */

static bool is_over(const struct listing *listing)
{
    const uint64_t count_max = listing->terms->count_max;
    return listing->has_failed || (count_max > 0 && listing->printed_count >= count_max);
}

static void print_json(struct listing *listing, struct bytes row, const struct bytes *value)
{
    const struct key_command *verb = listing->request.verb;
    json_t *json = key_command_json(verb, resp_word_of(row, 0));
    if (json != NULL && (listing->all == NULL || listing->terms->has_values)) {
        json = json_pack("{so* so}", "change",
                         listing->all == NULL ? key_command_json(verb, resp_word_of(row, 1)) : NULL,
                         "key", json);
    }
    listing->has_failed =
        json == NULL ||
        (listing->terms->has_values &&
         json_object_set_new(json, "value",
                             value != NULL ? key_command_json(verb, *value) : json_null()) != 0);
    if (!listing->has_failed && listing->all != NULL) {
        (void)json_array_append(listing->all, json);
    } else if (!listing->has_failed) {
        (void)json_dumpf(json, verb->client->out, JSON_COMPACT | JSON_ENSURE_ASCII);
        (void)fputc('\n', verb->client->out);
    }
    json_decref(json);
}

/* Prints the next row. `value` is NULL if the key has no string, or none was asked for. */
static void print_row(struct listing *listing, const struct bytes *value)
{
    const struct cluster_client *client = listing->request.verb->client;
    const struct bytes row = resp_batch_at(&listing->rows, listing->rows_done++);
    listing->printed_count++;
    if (client->output == CLI_JSON) {
        print_json(listing, row, value);
        return;
    }
    if (listing->all == NULL) {
        terminal_print(client->out, resp_word_of(row, 1), TERMINAL_ITEM);
        (void)fputc('\t', client->out);
    }
    /* Columns are escaped in a pipe too, where a tab or a newline would fake another key. */
    if (listing->all == NULL || listing->terms->has_values) {
        terminal_print(client->out, resp_word_of(row, 0), TERMINAL_ITEM);
    } else {
        terminal_write(client->out, resp_word_of(row, 0), TERMINAL_ITEM);
    }
    if (value != NULL) {
        (void)fputc('\t', client->out);
        terminal_print(client->out, *value, TERMINAL_ITEM);
    }
    (void)fputc('\n', client->out);
}

/* ---- asking ---- */

/* Takes the result of a request. Returns true, after a pause, if it should be sent again. */
static bool must_repeat(struct listing *listing, int result)
{
    const struct key_request *request = &listing->request;
    const bool is_stalled = result == Q_EUNAVAILABLE && listing->is_watching;
    if (is_stalled && !listing->is_stalled) {
        key_command_error(request->verb, "%s; waiting for the cluster", request->session.error);
    } else if (result == Q_OK && listing->is_stalled) {
        key_command_error(request->verb, "the cluster answers again");
    } else if (result != Q_OK && !is_stalled) {
        (void)key_request_fail(request);
        listing->has_failed = true;
    }
    listing->is_stalled = is_stalled;
    if (is_stalled) {
        (void)poll(NULL, 0, KEY_REQUEST_PAUSE_MS);
    }
    return is_stalled;
}

/* Returns the reply to the request, or NULL after printing an error. */
static const struct resp_connection *ask(struct listing *listing)
{
    while (must_repeat(listing, key_request_try(&listing->request))) {
    }
    return listing->has_failed ? NULL : listing->request.session.connection;
}

/* Takes the reply to the GET of a row. After a failover, those of printed rows come again. */
static bool take_value(void *context, size_t place, const struct resp_connection *reply)
{
    struct listing *listing = context;
    const struct resp_reply_item *item = &reply->items[0];
    if (place < listing->rows_done || is_over(listing)) {
        return true;
    }
    if (item->type == RESP_TYPE_ERROR && !resp_connection_failed(reply, "WRONGTYPE")) {
        key_command_error(listing->request.verb, "%.*s", (int)item->bytes.size,
                          (const char *)item->bytes.data);
        listing->has_failed = true;
    } else if (item->type == RESP_TYPE_NIL && listing->all != NULL) {
        listing->rows_done++; /* The key was deleted during the scan. */
    } else {
        const bool is_string = item->type != RESP_TYPE_ERROR && item->type != RESP_TYPE_NIL;
        print_row(listing, is_string ? &item->bytes : NULL);
    }
    return true;
}

static void add_row(struct listing *listing, struct bytes key, struct bytes change)
{
    if (!listing->terms->is_exact || bytes_equal(key, bytes_of_text(listing->terms->prefix))) {
        resp_batch_add(&listing->rows, (struct bytes[]){key, change}, 2);
    }
}

/* Prints and drops the rows. Their values are read in one pipeline. */
static void print_rows(struct listing *listing)
{
    struct key_request *request = &listing->request;
    const size_t count = listing->rows.count;
    struct buf reads = {0};
    for (size_t i = 0; i < count && !is_over(listing); i++) {
        if (listing->terms->has_values) {
            key_request_begin(request, false, "GET", NULL);
            key_request_add(request, resp_word_of(resp_batch_at(&listing->rows, i), 0));
            key_request_encode(request, &reads);
        } else {
            print_row(listing, NULL);
        }
    }
    request->session.timeout_ms = request->verb->client->timeout_ms;
    while (buf_size(&reads) > 0 &&
           must_repeat(listing, cluster_session_ask(&request->session, buf_bytes(&reads), count,
                                                    take_value, listing))) {
    }
    buf_deinit(&reads);
    resp_batch_deinit(&listing->rows);
    listing->rows = (struct resp_batch){0};
    listing->rows_done = 0;
    listing->has_failed |= fflush(request->verb->client->out) != 0;
}

/* ---- keys ---- */

static void print_existing(struct listing *listing)
{
    const struct bytes prefix = bytes_of_text(listing->terms->prefix);
    struct buf pattern = {0};
    char cursor[32] = "0";
    buf_added(&pattern, glob_quote(prefix, buf_reserve(&pattern, 2 * prefix.size + 1)));
    buf_append_text(&pattern, "*");
    do {
        key_request_begin(&listing->request, false, "SCAN", cursor, "COUNT", SCAN_COUNT, "MATCH",
                          NULL);
        key_request_add(&listing->request, buf_bytes(&pattern));
        const struct resp_connection *reply = ask(listing);
        if (reply == NULL) {
            break;
        }
        bytes_to_text(reply->items[1].bytes, cursor, sizeof cursor);
        for (size_t i = LIST_FIRST; i < reply->item_count; i++) {
            add_row(listing, reply->items[i].bytes, bytes_of_text("exists"));
        }
        print_rows(listing);
    } while (!is_over(listing) && strcmp(cursor, "0") != 0);
    buf_deinit(&pattern);
}

/* ---- changes ---- */

/* Returns a reply with the changes since `position`, which is empty for "now". Returns NULL after
 * printing an error. A node that has restarted lacks changes that others still have, so all are
 * asked. */
static const struct resp_connection *ask_changes(struct listing *listing, struct bytes position)
{
    struct key_request *request = &listing->request;
    const struct cluster_client *client = request->verb->client;
    uint8_t wait_ms[20];
    key_request_begin(request, false, "Q.WATCH", listing->terms->prefix, NULL);
    if (position.size > 0) {
        key_request_add(request, bytes_of_text("FROM"));
        key_request_add(request, position);
        key_request_add(request, bytes_of_text("WAIT"));
        const uint64_t most_ms = min_u64(WATCH_WAIT_MS, (uint64_t)client->timeout_ms / 4 + 1);
        key_request_add(request, resp_number((int64_t)most_ms, wait_ms));
    }
    size_t left = locator_node_count(client->locator);
    do {
        const struct resp_connection *reply = ask(listing);
        if (reply == NULL || reply->items[reply->item_count - 1].number == 0) {
            return reply;
        }
    } while (--left > 0 && locator_fail_over(client->locator));
    key_command_error(request->verb,
                      "changes were missed: the keyspace was flushed or resharded, or no node that "
                      "answers remembers them. Start again with --existing");
    listing->has_failed = true;
    return NULL;
}

enum cli_exit key_list_scan(const struct key_command *verb, const struct key_list_terms *terms)
{
    struct listing listing = {.terms = terms,
                              .request = {.verb = verb, .session.learns_members = true},
                              .all = json_array()};
    print_existing(&listing);
    if (!listing.has_failed && verb->client->output == CLI_JSON) {
        cluster_print_json(listing.all, verb->client->out);
    }
    json_decref(listing.all);
    cluster_session_close(&listing.request.session);
    return listing.has_failed ? CLI_ERROR : CLI_OK;
}

enum cli_exit key_list_watch(const struct key_command *verb, const struct key_list_terms *terms)
{
    struct listing listing = {.terms = terms,
                              .request = {.verb = verb, .session.learns_members = true}};
    struct buf position = {0};
    while (!is_over(&listing)) {
        const struct resp_connection *reply = ask_changes(&listing, buf_bytes(&position));
        if (reply == NULL) {
            break;
        }
        buf_clear(&position);
        buf_append(&position, reply->items[1].bytes);
        for (size_t i = LIST_FIRST; i + CHANGE_ITEMS < reply->item_count; i += CHANGE_ITEMS) {
            add_row(&listing, reply->items[i + 1].bytes, reply->items[i + 2].bytes);
        }
        const bool is_first = !listing.is_watching;
        listing.is_watching = true;
        print_rows(&listing);
        /* The position is older than the scan, so no change falls between the two. */
        if (is_first && terms->has_existing) {
            print_existing(&listing);
        }
    }
    buf_deinit(&position);
    cluster_session_close(&listing.request.session);
    return listing.has_failed ? CLI_ERROR : CLI_OK;
}
