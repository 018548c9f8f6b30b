/* front/http/routes and the OpenAPI file: neither has a request that the other lacks, and
 * every route takes the inputs that it declares. Set QUORATE_UPDATE_DOCS=1 to rewrite the file's
 * lists of parameters from the table. */
#include "base/prng.h"
#include "front/http/openapi.h"
#include "front/http/routes.h"
#include "unit/front/http_bench.h"

#include <jansson.h>
#include <stdlib.h>

static const char *name_of(enum http_method method)
{
    switch (method) {
    case HTTP_METHOD_GET: return "get";
    case HTTP_METHOD_PUT: return "put";
    case HTTP_METHOD_POST: return "post";
    case HTTP_METHOD_PATCH: return "patch";
    case HTTP_METHOD_DELETE: return "delete";
    case HTTP_METHOD_HEAD:
    case HTTP_METHOD_OTHER: break;
    }
    return "";
}

TEST(every_route_is_described_and_every_description_has_a_route)
{
    const struct bytes text = http_openapi();
    json_t *document = json_loadb((const char *)text.data, text.size, JSON_REJECT_DUPLICATES, NULL);
    json_t *paths = json_object_get(document, "paths");
    REQUIRE(paths != NULL);
    size_t count = 0;
    const struct http_route *routes = http_routes(&count);
    for (size_t i = 0; i < count; i++) {
        json_t *path = json_object_get(paths, routes[i].path);
        if (json_object_get(path, name_of(routes[i].method)) == NULL) {
            print_message("not in the file: %s %s\n", name_of(routes[i].method), routes[i].path);
        }
        EXPECT(json_object_del(path, name_of(routes[i].method)) == 0);
    }
    const char *name = NULL;
    json_t *path = NULL;
    json_object_foreach(paths, name, path)
    {
        (void)json_object_del(path, "parameters");
        if (json_object_size(path) > 0) {
            print_message("not in the table: %s\n", name);
        }
        EXPECT(json_object_size(path) == 0);
    }
    json_decref(document);
}

static bool declares(const struct http_route *route, size_t id)
{
    return (route->inputs >> id & 1) != 0;
}

/* Where `text` ends, from `from` on. */
static const char *behind(const char *from, const char *text)
{
    const char *found = strstr(from, text);
    REQUIRE(found != NULL);
    return found + strlen(text);
}

/* Replaces the route's list of parameters in `document`, which ends with a NUL. */
static void write_parameters(struct buf *document, const struct http_route *route)
{
    const char *all = (const char *)buf_bytes(document).data;
    char mark[100];
    (void)snprintf(mark, sizeof mark, "\n    \"%s\": {", route->path);
    const char *path = behind(all, mark);
    (void)snprintf(mark, sizeof mark, "\n      \"%s\": {", name_of(route->method));
    const char *operation = behind(path, mark);
    const char *responses = strstr(operation, "\n        \"responses\"");
    const char *old = strstr(operation, "\n        \"parameters\": [");
    REQUIRE(responses != NULL);
    const char *from = old != NULL && old < responses ? old : responses;
    const char *to = from == old ? behind(old, "\n        ],") : responses;
    struct buf made = {0};
    buf_append(&made, bytes_of(all, (size_t)(from - all)));
    const char *separator = "\n        \"parameters\": [";
    for (size_t id = 0; id < HTTP_INPUT_COUNT; id++) {
        if (declares(route, id)) {
            buf_append_format(&made, "%s\n          {\"$ref\": \"#/components/parameters/%s\"}",
                              separator, http_input((enum http_input_id)id)->component);
            separator = ",";
        }
    }
    buf_append_text(&made, route->inputs != 0 ? "\n        ]," : "");
    buf_append(&made, bytes_of(to, strlen(to) + 1));
    buf_deinit(document);
    *document = made;
}

TEST(the_parameters_in_the_file_are_made_from_the_table)
{
    struct buf made = {0};
    buf_append(&made, http_openapi());
    buf_append(&made, bytes_of("", 1));
    size_t count = 0;
    const struct http_route *routes = http_routes(&count);
    for (size_t i = 0; i < count; i++) {
        write_parameters(&made, &routes[i]);
    }
    buf_chop_to(&made, buf_size(&made) - 1);
    if (getenv("QUORATE_UPDATE_DOCS") != NULL) {
        FILE *out = fopen(TEST_SOURCE_DIR "/../docs/reference/openapi/native.json", "wb");
        REQUIRE(out != NULL);
        EXPECT(fwrite(buf_bytes(&made).data, 1, buf_size(&made), out) == buf_size(&made));
        EXPECT(fclose(out) == 0);
    } else {
        EXPECT(bytes_equal(buf_bytes(&made), http_openapi()));
    }
    buf_deinit(&made);
}

TEST(every_input_is_described_under_its_name)
{
    const struct bytes text = http_openapi();
    json_t *document = json_loadb((const char *)text.data, text.size, 0, NULL);
    const json_t *all = json_object_get(json_object_get(document, "components"), "parameters");
    for (size_t id = 0; id < HTTP_INPUT_COUNT; id++) {
        const struct http_input *input = http_input((enum http_input_id)id);
        if (input->component != NULL) {
            const json_t *one = json_object_get(all, input->component);
            const char *name = json_string_value(json_object_get(one, "name"));
            const char *place = json_string_value(json_object_get(one, "in"));
            REQUIRE(name != NULL && place != NULL);
            EXPECT(bytes_equal(bytes_of_text(name), input->name));
            EXPECT(strcmp(place, input->is_header ? "header" : "query") == 0);
        }
    }
    json_decref(document);
}

/* Whatever the names are made of, the header is one line of plain characters. */
TEST(unknown_names_stay_text_in_the_response_header)
{
    struct bench *bench = bench_new(SESSION_HTTP);
    struct prng prng;
    prng_init(&prng, 1);
    for (int round = 0; round < 300; round++) {
        char line[700] = "GET /livez?x";
        const size_t size = (size_t)prng_between(&prng, strlen(line), sizeof line - 1);
        for (size_t i = strlen(line); i < size; i++) {
            static const char alphabet[] = "xxZ0%%0d0a&=,;:\"'<>\\{}+";
            line[i] = alphabet[prng_below(&prng, sizeof alphabet - 1)];
        }
        ask(bench, line, NULL);
        struct buf *output = session_output(bench->session);
        buf_append(output, bytes_of("", 1));
        const char *names = behind((const char *)buf_bytes(output).data, "\r\nQuorate-Ignored: ");
        const size_t plain = strspn(names, "xZad0123456789ABCDEF%., ");
        EXPECT(plain < 1100 && strncmp(names + plain, "\r\n", 2) == 0);
        buf_clear(output);
    }
    bench_free(bench);
}

TEST(the_document_is_served_as_it_is)
{
    struct bench *bench = bench_new(SESSION_HTTP);
    ask(bench, "GET /openapi.json", NULL);
    EXPECT(answered(bench, 200, "\r\n\r\n{\n  \"openapi\": \"3.0."));
    bench_free(bench);
}

TEST(words_of_its_own_come_before_any_word)
{
    struct bench *bench = bench_new(SESSION_HTTP);
    bench->node.map = heap_alloc(sizeof *bench->node.map);
    (void)fake_keyspace(&bench->node, 1, "clusters");
    EXPECT(asks(bench, "GET /v1/cluster/", NULL, 200, "\"map_group\""));
    EXPECT(asks(bench, "GET /v1/cluster/nothing", NULL, 404, "there is no such page"));
    EXPECT(asks(bench, "GET /v1/cluster/nodes/", NULL, 405, "Allow: POST\r\n"));
    EXPECT(asks(bench, "PUT /v1/clusters", "Content-Length: 0\r\n\r\n", 405,
                "Allow: GET, HEAD, POST\r\n"));
    ask(bench, "GET /v1/clusters/a/b/", NULL);
    EXPECT(bytes_equal(last_request(bench)->args[0], bytes_of_text("a/b/")));
    bench_free(bench);
}

/* A page whose name was made to lead here is at home here, as far as its browser knows. */
TEST(a_page_of_another_host_changes_nothing)
{
    static const struct {
        const char *origin;
        bool may_change;
    } ROWS[] = {
        {"http://evil.example:7481", false},
        {"https://evil.example", false},
        {"http://127.0.0.1.evil.example", false},
        {"http://localhost.evil.example", false},
        {"null", false},
        {"", false},
        {"http://", false},
        {"http://db1.example.evil.example", false},
        {"http://203.0.113.5", false},
        {"http://[2001:db8::5]:7481", false},
        {"http://a", false}, /* The request's Host, but a name can be rebound. */
        {"http://127.0.0.1:7481", true},
        {"http://[::1]:7481", true},
        {"http://localhost:3000", true},
        {"https://db1.example", true},
    };
    struct bench *bench = bench_new(SESSION_HTTP);
    struct fake_node *node = &bench->node;
    node->status.self = 2;
    node->address_count[2] = 1;
    (void)snprintf(node->addresses[2][0].host, sizeof node->addresses[2][0].host, "DB1.example");
    char more[200];
    for (size_t i = 0; i < sizeof ROWS / sizeof ROWS[0]; i++) {
        const size_t before = node->submitted;
        (void)snprintf(more, sizeof more, "Origin: %s\r\nContent-Length: 0\r\n\r\n",
                       ROWS[i].origin);
        ask(bench, "PUT /v1/default/a", more);
        EXPECT(node->submitted == before + (ROWS[i].may_change ? 1 : 0));
        if (ROWS[i].may_change) {
            answer_version(bench, "OK", 7);
        }
        EXPECT(answered(bench, ROWS[i].may_change ? 200 : 403,
                        ROWS[i].may_change ? "done" : "\"error\":\"foreign_origin\""));
    }
    static const char *const hosts[] = {"203.0.113.5:7481", "[2001:db8::5]:7481"};
    for (size_t i = 0; i < sizeof hosts / sizeof hosts[0]; i++) {
        const size_t before = node->submitted;
        (void)snprintf(more, sizeof more,
                       "PUT /v1/default/a HTTP/1.1\r\nHost: %s\r\nOrigin: http://%s\r\n"
                       "Content-Length: 0\r\n\r\n",
                       hosts[i], hosts[i]);
        bench_send(bench, more);
        REQUIRE(node->submitted == before + 1);
        answer_version(bench, "OK", 7);
        EXPECT(answered(bench, 200, "done"));
    }
    /* It may ask: what it is told is its browser's to judge. */
    EXPECT(asks(bench, "GET /version", "Origin: http://evil.example\r\n\r\n", 200, "version"));
    bench_free(bench);
}
