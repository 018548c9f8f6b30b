#include "front/http/admin/scripts.h"

#include "db/reply.h"
#include "db/script/function_payload.h"
#include "db/script/function_store.h"
#include "db/script/registry.h"
#include "front/http/answer.h"
#include "front/http/json_text.h"
#include "front/http/refusal.h"

/* A cursor is one of these, plus PART_COUNT times a position in that queue of the registry. */
enum part { PART_FUNCTIONS, PART_LOADED, PART_EVALUATED, PART_COUNT };

/* A backup must work while group 0 has no majority, so after this time the nearest replica is
 * asked. */
#define LEADER_TIMEOUT_MS 2000

/* `texts` is positioned at the first library. */
static json_t *make_functions(struct reader *texts)
{
    if (reader_left(texts) == 0) {
        return json_null();
    }
    struct buf payload = {0};
    function_payload_write(read_bytes(texts, reader_left(texts)), &payload);
    json_t *json = json_text_base64(buf_bytes(&payload));
    buf_deinit(&payload);
    return json;
}

/* Takes ownership of `functions` and `scripts`. `next` is 0 on the last page. */
static json_t *make_page(json_t *functions, json_t *scripts, uint64_t next)
{
    return json_pack("{s:o, s:o, s:o}", "functions", functions, "scripts", scripts, "cursor",
                     next > 0 ? json_sprintf("%llu", (unsigned long long)next) : json_null());
}

struct request http_scripts_request(uint64_t cursor)
{
    if (cursor % PART_COUNT == PART_FUNCTIONS) {
        return (struct request){.op = OP_FUNCTION_FETCH, .b = FUNCTION_WITH_TEXTS};
    }
    return (struct request){.op = OP_SCRIPT_LIST,
                            .a = cursor % PART_COUNT == PART_LOADED ? SCRIPT_QUEUE_LOADED
                                                                    : SCRIPT_QUEUE_EVALUATED,
                            .b = (int64_t)(cursor / PART_COUNT)};
}

json_t *http_scripts_page(const struct request *asked, struct bytes reply, uint64_t *out_next)
{
    struct reader r = reader_of(reply);
    struct reply_item item = {0};
    for (size_t i = 0; i < 3; i++) {
        (void)reply_read(&r, &item); /* The array, the generation, and the catalog or position. */
    }
    json_t *scripts = json_array();
    if (asked->op == OP_FUNCTION_FETCH) {
        *out_next = PART_LOADED;
        return make_page(make_functions(&r), scripts, PART_LOADED);
    }
    const bool is_loaded = asked->a == SCRIPT_QUEUE_LOADED;
    uint64_t next = is_loaded ? PART_EVALUATED : 0;
    if (item.integer > 0) {
        next = (uint64_t)item.integer * PART_COUNT + (is_loaded ? PART_LOADED : PART_EVALUATED);
    }
    while (reply_read(&r, &item)) {
        http_json_append(scripts, json_text_base64(item.bytes));
    }
    *out_next = next;
    return make_page(json_null(), scripts, next);
}

static void on_reply(struct node_request *request, struct bytes reply)
{
    struct http_session *http = http_node_answered(request);
    struct request asked = request->request;
    if (reply_error_text(reply).size == 0) {
        uint64_t next = 0;
        http_answer_json(http, 200, http_scripts_page(&asked, reply, &next));
    } else if (asked.level == LEVEL_LOCAL) {
        http_refuse(http, reply_error_text(reply));
    } else {
        asked.level = LEVEL_LOCAL;
        http->node_request = (struct node_request){.request = asked};
        http_ask_node(http, on_reply);
    }
    session_wake(http->session);
}

void http_scripts_export(struct http_session *http, const struct http_words *words)
{
    (void)words;
    struct bytes text;
    int64_t cursor = 0;
    if (http_query_find(http->request.query, "cursor", &text) &&
        (!bytes_to_int64(text, &cursor) || cursor < 0)) {
        http_answer_error(http, 400, "bad_request", "the cursor is not one of this listing", text);
        return;
    }
    const struct request request = http_scripts_request((uint64_t)cursor);
    http->node_request = (struct node_request){.request = request, .timeout_ms = LEADER_TIMEOUT_MS};
    http_ask_node(http, on_reply);
}
