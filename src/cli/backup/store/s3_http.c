#include "cli/backup/store/s3_http.h"

#include "base/check.h"
#include "base/os/clock.h"
#include "base/text/text.h"
#include "cli/backup/store/s3_signature.h"
#include "cli/connect/curl_library.h"

#include <inttypes.h>
#include <sodium.h>
#include <strings.h>

#define ANSWER_SIZE_MAX ((size_t)16 * 1024 * 1024)
/* An attempt is given up after this fraction of the timeout without a byte in either direction. */
#define STALLS_PER_TIMEOUT 3

struct stall_timer {
    uint64_t limit_ms;
    uint64_t moved_at_ms;
    curl_off_t bytes;
};

static const char *terminated(struct buf *text)
{
    buf_append_uint(text, 0, 1);
    return (const char *)buf_bytes(text).data;
}

static size_t take_body(char *data, size_t one, size_t size, void *context)
{
    struct buf *body = context;
    (void)one;
    if (buf_size(body) + size > ANSWER_SIZE_MAX) {
        return 0;
    }
    buf_append(body, bytes_of(data, size));
    return size;
}

static void keep_header(struct bytes line, const char *name, char *out, size_t out_size)
{
    const size_t size = strlen(name);
    if (line.size > size && line.data[size] == ':' &&
        strncasecmp((const char *)line.data, name, size) == 0) {
        const struct bytes value = text_trim(bytes_of(line.data + size + 1, line.size - size - 1));
        bytes_to_text(value, out, out_size);
    }
}

static size_t take_header(char *data, size_t one, size_t size, void *context)
{
    struct s3_response *out = context;
    const struct bytes line = bytes_of(data, size);
    (void)one;
    keep_header(line, "etag", out->etag, sizeof out->etag);
    keep_header(line, "content-range", out->content_range, sizeof out->content_range);
    keep_header(line, S3_WRITE_HEADER, out->write_token, sizeof out->write_token);
    keep_header(line, "x-amz-bucket-region", out->bucket_region, sizeof out->bucket_region);
    keep_header(line, "retry-after", out->retry_after, sizeof out->retry_after);
    keep_header(line, "date", out->date, sizeof out->date);
    keep_header(line, "last-modified", out->last_modified, sizeof out->last_modified);
    return size;
}

static int is_stalled(
    void *context, curl_off_t to_receive, curl_off_t received, curl_off_t to_send, curl_off_t sent)
{
    struct stall_timer *timer = context;
    (void)to_receive;
    (void)to_send;
    const uint64_t now_ms = clock_monotonic_ms();
    if (received + sent != timer->bytes) {
        timer->bytes = received + sent;
        timer->moved_at_ms = now_ms;
    }
    return now_ms - timer->moved_at_ms > timer->limit_ms;
}

/* Returns the URL, encoded as a signature requires. The caller owns the result. */
static struct buf url_of(const struct s3_connection *connection,
                         const char *key,
                         const struct s3_pair *query)
{
    struct buf url = {0};
    buf_append_format(&url, "%s/", connection->config.bucket_url);
    s3_url_encode(&url, key, true);
    const char *previous = "";
    for (size_t i = 0; i < S3_PAIR_COUNT_MAX; i++) {
        if (query[i].value != NULL) {
            Q_CHECK(strcmp(previous, query[i].name) < 0);
            buf_append_format(&url, "%c%s=", previous[0] == '\0' ? '?' : '&', query[i].name);
            s3_url_encode(&url, query[i].value, false);
            previous = query[i].name;
        }
    }
    return url;
}

static struct curl_slist *list_of(const struct s3_headers *headers)
{
    struct curl_slist *list = NULL;
    struct buf line = {0};
    for (size_t i = 0; i < headers->count; i++) {
        buf_clear(&line);
        buf_append_format(&line, "%s: ", headers->pairs[i].name);
        buf_append_text(&line, headers->pairs[i].value);
        list = curl.slist_append(list, terminated(&line));
        Q_CHECK(list != NULL);
    }
    buf_deinit(&line);
    return list;
}

/* Returns the headers, which the caller frees after the transfer. */
static struct curl_slist *set_request(const struct s3_connection *connection,
                                      const struct s3_request *request,
                                      const char *url)
{
    CURL *handle = connection->handle;
    struct s3_headers headers = {0};
    s3_headers_add_digests(&headers, request);
    s3_headers_add(&headers, "x-amz-security-token", connection->config.credentials.session_token);
    s3_headers_add(&headers, request->condition.name, request->condition.value);
    for (size_t i = 0; i < S3_PAIR_COUNT_MAX; i++) {
        s3_headers_add(&headers, request->headers[i].name, request->headers[i].value);
    }
    if (strcmp(request->method, "PUT") == 0 || strcmp(request->method, "POST") == 0) {
        s3_headers_add(&headers, "content-type", "application/octet-stream");
        (void)curl.easy_setopt(handle, CURLOPT_POSTFIELDSIZE_LARGE, (curl_off_t)request->body.size);
        (void)curl.easy_setopt(handle, CURLOPT_POSTFIELDS,
                               request->body.size > 0 ? (const char *)request->body.data : "");
    } else if (strcmp(request->method, "HEAD") == 0) {
        (void)curl.easy_setopt(handle, CURLOPT_NOBODY, 1L);
    }
    s3_signature_add(&headers, &connection->config, request->method, url);
    struct curl_slist *list = list_of(&headers);
    (void)curl.easy_setopt(handle, CURLOPT_URL, url);
    (void)curl.easy_setopt(handle, CURLOPT_CUSTOMREQUEST, request->method);
    (void)curl.easy_setopt(handle, CURLOPT_HTTPHEADER, list);
    return list;
}

static void explain(CURLcode code, const char *detail, uint64_t stall_ms, struct s3_response *out)
{
    const char *text = detail[0] != '\0' ? detail : curl.easy_strerror(code);
    const char *hint = "";
    out->transfer = S3_TRANSFER_REFUSED;
    if (code == CURLE_PEER_FAILED_VERIFICATION || code == CURLE_SSL_CACERT_BADFILE) {
        hint = "; check --s3-ca-file";
    } else if (strstr(detail, "wrong version number") != NULL) {
        text = "the server does not speak TLS; begin the endpoint with http://";
    } else if (code == CURLE_URL_MALFORMAT || code == CURLE_UNSUPPORTED_PROTOCOL) {
        hint = "; check --s3-endpoint";
    } else if (code == CURLE_WRITE_ERROR) {
        text = "the answer is too large";
    } else {
        out->transfer = S3_TRANSFER_BROKEN;
    }
    if (code == CURLE_ABORTED_BY_CALLBACK) {
        (void)snprintf(out->problem, sizeof out->problem,
                       "the connection stalled for %" PRIu64 " ms", stall_ms);
    } else {
        (void)snprintf(out->problem, sizeof out->problem, "%s%s", text, hint);
    }
}

static void perform(const struct s3_connection *connection, struct s3_response *response)
{
    CURL *handle = connection->handle;
    char detail[CURL_ERROR_SIZE] = "";
    struct stall_timer timer = {.limit_ms = connection->config.timeout_ms / STALLS_PER_TIMEOUT,
                                .moved_at_ms = clock_monotonic_ms()};
    (void)curl.easy_setopt(handle, CURLOPT_ERRORBUFFER, detail);
    (void)curl.easy_setopt(handle, CURLOPT_NOSIGNAL, 1L);
    /* With HTTP/2, a retry would go to the connection that has stalled. */
    (void)curl.easy_setopt(handle, CURLOPT_HTTP_VERSION, (long)CURL_HTTP_VERSION_1_1);
    (void)curl.easy_setopt(handle, CURLOPT_USERAGENT, "quorate/" QUORATE_VERSION);
    (void)curl.easy_setopt(handle, CURLOPT_WRITEFUNCTION, take_body);
    (void)curl.easy_setopt(handle, CURLOPT_WRITEDATA, &response->body);
    (void)curl.easy_setopt(handle, CURLOPT_HEADERFUNCTION, take_header);
    (void)curl.easy_setopt(handle, CURLOPT_HEADERDATA, response);
    (void)curl.easy_setopt(handle, CURLOPT_XFERINFOFUNCTION, is_stalled);
    (void)curl.easy_setopt(handle, CURLOPT_XFERINFODATA, &timer);
    (void)curl.easy_setopt(handle, CURLOPT_NOPROGRESS, 0L);
    const char *ca_file = connection->config.ca_file;
    curl_library_set_trust(handle, ca_file[0] != '\0' ? ca_file : NULL);
    const CURLcode code = curl.easy_perform(handle);
    (void)curl.easy_getinfo(handle, CURLINFO_RESPONSE_CODE, &response->status);
    curl.easy_reset(handle); /* Keeps the connection open. */
    if (code != CURLE_OK) {
        explain(code, detail, timer.limit_ms, response);
    }
}

/* Creates the libcurl handle if needed. Returns false, with the reason in `response`, if no request
 * can be sent. */
static bool prepare(struct s3_connection *connection, struct s3_response *response)
{
    s3_response_clear(response);
    if (connection->handle == NULL) {
        connection->handle = curl_library_new_handle();
    }
    if (connection->handle == NULL) {
        response->transfer = S3_TRANSFER_REFUSED;
        (void)snprintf(response->problem, sizeof response->problem, CURL_LIBRARY_MISSING);
    }
    return connection->handle != NULL;
}

void s3_http_exchange(struct s3_connection *connection,
                      const char *key,
                      const struct s3_request *request,
                      struct s3_response *response)
{
    if (!prepare(connection, response)) {
        return;
    }
    struct buf url = url_of(connection, key, request->query);
    struct curl_slist *headers = set_request(connection, request, terminated(&url));
    perform(connection, response);
    buf_deinit(&url);
    curl.slist_free_all(headers);
    if (request->root != NULL || response->status / 100 != 2) {
        response->xml = s3_xml_parse(buf_bytes(&response->body));
    }
}

void s3_http_post_form(struct s3_connection *connection,
                       const char *url,
                       struct bytes form,
                       struct s3_response *response)
{
    if (!prepare(connection, response)) {
        return;
    }
    (void)curl.easy_setopt(connection->handle, CURLOPT_URL, url);
    (void)curl.easy_setopt(connection->handle, CURLOPT_POSTFIELDSIZE_LARGE, (curl_off_t)form.size);
    (void)curl.easy_setopt(connection->handle, CURLOPT_POSTFIELDS, (const char *)form.data);
    perform(connection, response);
    response->xml = s3_xml_parse(buf_bytes(&response->body));
}

void s3_connection_deinit(struct s3_connection *connection)
{
    if (connection->handle != NULL) {
        curl.easy_cleanup(connection->handle);
    }
    sodium_memzero(connection, sizeof *connection);
}

uint64_t s3_response_age_ms(const struct s3_response *response)
{
    const time_t now = curl.getdate(response->date, NULL);
    const time_t written = curl.getdate(response->last_modified, NULL);
    return written > 0 && now > written ? (uint64_t)(now - written - 1) * 1000 : 0;
}

bool s3_response_has_code(const struct s3_response *response, const char *code)
{
    return strcmp(s3_xml_text(response->xml, "Code"), code) == 0;
}

void s3_response_clear(struct s3_response *response)
{
    s3_xml_free(response->xml);
    buf_clear(&response->body);
    *response = (struct s3_response){.body = response->body};
}

void s3_response_deinit(struct s3_response *response)
{
    s3_xml_free(response->xml);
    buf_deinit(&response->body);
    response->xml = NULL;
}
