#include "front/http/keys/condition.h"

#include "db/text/version_text.h"
#include "front/http/answer.h"

/* --- Tags --- */

/* Takes the next entity tag from a list, without its quotes. A weak tag (W/"...") counts as the
 * same version, because a proxy weakens our tags when it compresses a body. */
static bool next_tag(struct bytes *list, struct bytes *out_tag)
{
    size_t at = 0;
    while (at < list->size && (list->data[at] == ',' || list->data[at] == ' ')) {
        at++;
    }
    size_t end = at;
    while (end < list->size && list->data[end] != ',') {
        end++;
    }
    struct bytes tag = bytes_of(list->data + at, end - at);
    *list = bytes_of(list->data + end, list->size - end);
    while (tag.size > 0 && tag.data[tag.size - 1] == ' ') {
        tag.size--;
    }
    if (tag.size > 2 && tag.data[0] == 'W' && tag.data[1] == '/') {
        tag = bytes_of(tag.data + 2, tag.size - 2);
    }
    if (tag.size >= 2 && tag.data[0] == '"' && tag.data[tag.size - 1] == '"') {
        tag = bytes_of(tag.data + 1, tag.size - 2);
    }
    *out_tag = tag;
    return tag.size > 0;
}

static bool is_star(struct bytes tags)
{
    return bytes_equal(tags, bytes_of_text("*"));
}

static bool tags_have(struct bytes tags, struct dot version)
{
    char text[VERSION_TEXT_SIZE];
    struct bytes tag;
    version_print(version, text);
    bool has = version.hlc != 0 && is_star(tags);
    while (version.hlc != 0 && !has && next_tag(&tags, &tag)) {
        has = bytes_equal(tag, bytes_of_text(text));
    }
    return has;
}

/* --- Conditions of a request --- */

static bool refuse(struct http_session *http, const char *message, struct bytes detail)
{
    http_answer_error(http, 400, "bad_condition", message, detail);
    return false;
}

static bool take_match(struct http_session *http, struct bytes tags, struct request *request)
{
    struct bytes tag = {0};
    struct bytes rest = tags;
    request->flags |= REQUEST_IF_VERSION;
    if (is_star(tags)) {
        request->b = VERSION_ANY;
        return true;
    }
    if (!next_tag(&rest, &tag) || !version_parse(tag, &request->b) || next_tag(&rest, &tag)) {
        return refuse(http,
                      "If-Match of a write is one version, as ETag tells it, or * for any that "
                      "there is",
                      tags);
    }
    return true;
}

static bool take_of_write(struct http_session *http,
                          const struct cluster_keyspace *keyspace,
                          struct request *request,
                          const struct bytes *match,
                          const struct bytes *none_match)
{
    const bool is_leaderless = keyspace->engine == CLUSTER_ENGINE_LEADERLESS;
    request->flags |= is_leaderless ? 0 : REQUEST_SAY_VERSION;
    if (match == NULL && none_match == NULL) {
        return true;
    }
    if (is_leaderless) {
        http_answer_error(http, 400, "needs_raft",
                          "a write with a condition needs a raft keyspace: in a leaderless one "
                          "every replica takes writes, and none can tell that another one has not",
                          bytes_of_text(keyspace->name.text));
        return false;
    }
    if (match != NULL && none_match != NULL) {
        return refuse(http, "a write has If-Match or If-None-Match, not both", *none_match);
    }
    if (match != NULL) {
        return take_match(http, *match, request);
    }
    if (!is_star(*none_match)) {
        return refuse(http, "If-None-Match of a write is *: only if there is no such key",
                      *none_match);
    }
    request->flags |= REQUEST_IF_VERSION;
    request->b = VERSION_NONE;
    return true;
}

bool http_condition_take(struct http_session *http,
                         const struct cluster_keyspace *keyspace,
                         struct request *request)
{
    struct bytes match = {0};
    struct bytes none_match = {0};
    const bool has_match = http_header_find(&http->request, "IF-MATCH", &match);
    const bool has_none_match = http_header_find(&http->request, "IF-NONE-MATCH", &none_match);
    if (op_writes(request->op)) {
        return take_of_write(http, keyspace, request, has_match ? &match : NULL,
                             has_none_match ? &none_match : NULL);
    }
    buf_clear(&http->kept);
    if (has_match || has_none_match) {
        buf_append(&http->kept, match);
        buf_append_text(&http->kept, "\n"); /* No header value contains a newline. */
        buf_append(&http->kept, none_match);
    }
    return true;
}

/* --- Answers --- */

struct http_outcome http_outcome_read(struct reader *r, uint32_t flags, struct dot version)
{
    struct http_outcome outcome = {.version = version};
    struct reply_item told;
    outcome.is_read = reply_read(r, &outcome.item);
    if (!outcome.is_read || (flags & REQUEST_SAY_VERSION) == 0 ||
        outcome.item.kind != REPLY_ARRAY) {
        return outcome; /* An error reply comes without a version. */
    }
    outcome.is_read = reply_read(r, &outcome.item) && reply_read(r, &told);
    outcome.version =
        (struct dot){.hlc = outcome.is_read ? (hlc_time)told.integer : 0, .origin = ORIGIN_RAFT};
    return outcome;
}

struct http_outcome http_outcome_of(const struct node_request *request, struct bytes reply)
{
    struct reader r = reader_of(reply);
    const struct request *asked = &request->request;
    struct http_outcome outcome = http_outcome_read(&r, asked->flags, request->version);
    /* A write's reply is nil only if a condition failed, possibly in an earlier attempt with the
     * same request id. A read's reply is also nil if the key does not exist. */
    const bool has_failed = op_writes(asked->op) || ((asked->flags & REQUEST_IF_VERSION) != 0 &&
                                                     !version_fits(outcome.version.hlc, asked->b));
    outcome.is_refused = outcome.is_read && outcome.item.kind == REPLY_NIL && has_failed;
    return outcome;
}

const char *http_condition_why(struct dot version)
{
    return version.hlc == 0 ? "there is no such key; nothing was done"
                            : "the key has another version; nothing was done";
}

void http_condition_add_etag(struct http_session *http, struct dot version)
{
    char text[VERSION_TEXT_SIZE];
    if (version.hlc != 0) {
        version_print(version, text);
        buf_append_format(&http->headers, "ETag: \"%s\"\r\nQuorate-Version: %s\r\n", text, text);
    }
}

void http_condition_refuse(struct http_session *http, struct dot version)
{
    char text[VERSION_TEXT_SIZE] = "";
    http_condition_add_etag(http, version);
    if (version.hlc != 0) {
        version_print(version, text);
    }
    http_answer_error(http, 412, "condition_failed", http_condition_why(version),
                      bytes_of_text(text));
}

bool http_condition_stops_read(struct http_session *http, struct dot version)
{
    const struct bytes kept = buf_bytes(&http->kept);
    const uint8_t *end = kept.size > 0 ? memchr(kept.data, '\n', kept.size) : NULL;
    if (end == NULL) {
        return false;
    }
    const size_t size = (size_t)(end - kept.data);
    const struct bytes match = bytes_of(kept.data, size);
    const struct bytes none_match = bytes_of(end + 1, kept.size - size - 1);
    if (match.size > 0 && !tags_have(match, version)) {
        http_condition_refuse(http, version);
        return true;
    }
    if (tags_have(none_match, version)) {
        http_condition_add_etag(http, version);
        http_answer_as(http, 304, NULL, bytes_of(NULL, 0));
        return true;
    }
    return false;
}
