#include "cli/connect/http_client.h"

#include "base/err.h"
#include "base/os/heap.h"
#include "base/os/heap_try.h"
#include "cli/connect/cli_tls.h"
#include "cli/connect/credentials.h"
#include "cli/connect/curl_library.h"
#include "cli/connect/renewing_tls.h"
#include "cli/connect/resp_info.h"

#include <errno.h>
#include <stdio.h>

#define ANSWER_SIZE_MAX ((size_t)64 * 1024 * 1024)
/* What a port that requires TLS answers to plain HTTP. */
#define STATUS_UPGRADE_REQUIRED 426
#define STATUS_UNAUTHORIZED     401
#define POOL_CONNECTIONS_MAX    128L

struct http_pool {
    CURL *handle; /* Owns the connections; NULL before the first call. */
};

static size_t take_body(char *data, size_t one, size_t size, void *context)
{
    struct buf *body = context;
    (void)one;
    buf_append(body, bytes_of(data, size));
    return buf_size(body) <= ANSWER_SIZE_MAX ? size : 0;
}

/* The caller frees the list. A name without a value keeps libcurl from adding that header. */
static struct curl_slist *headers_of(const struct http_call *call)
{
    struct buf lines = {0};
    buf_append_text(&lines, "Accept:\r\nExpect:\r\n");
    if (call->pool == NULL) {
        buf_append_text(&lines, "Connection: close\r\n");
    }
    if (strcmp(call->method, "GET") != 0) {
        buf_append_text(&lines, "Content-Type: application/json\r\n");
    }
    if (call->headers != NULL) {
        buf_append_text(&lines, call->headers); /* For a dialect, which has its own login. */
    } else {
        credentials_append_header(&lines);
    }
    struct curl_slist *list = NULL;
    struct buf line = {0};
    for (struct bytes rest = buf_bytes(&lines); rest.size > 0; buf_clear(&line)) {
        buf_append(&line, resp_info_take(&rest, '\r'));
        buf_append(&line, bytes_of("", 1));
        (void)resp_info_take(&rest, '\n');
        list = curl.slist_append(list, (const char *)buf_bytes(&line).data);
    }
    buf_deinit(&line);
    buf_deinit(&lines);
    return list;
}

static void set_tls(CURL *handle, const struct transport_tls *tls)
{
    const struct cli_tls files = cli_tls_files();
    curl_library_set_trust(handle, files.ca);
    /* libcurl needs the client's own certificate first, but the file may have any order, so the
     * chain is passed sorted. libcurl reads the key file again for each connection. */
    char *chain = renewing_tls_chain_pem(tls);
    if (chain != NULL) {
        struct curl_blob blob = {.data = chain, .len = strlen(chain), .flags = CURL_BLOB_COPY};
        (void)curl.easy_setopt(handle, CURLOPT_SSLCERT_BLOB, &blob);
        (void)curl.easy_setopt(handle, CURLOPT_SSLKEY, files.key);
    }
    heap_try_free(chain);
}

static CURLcode perform(CURL *handle, const struct http_call *call, struct buf *body)
{
    char url[600];
    (void)snprintf(url, sizeof url, "%s://%s/", cli_tls_is_on() ? "https" : "http", call->address);
    struct curl_slist *headers = headers_of(call);
    if (call->cluster_id != NULL && call->cluster_id[0] != '\0') {
        char line[40];
        (void)snprintf(line, sizeof line, "Quorate-Cluster: %.16s", call->cluster_id);
        headers = curl.slist_append(headers, line);
    }
    (void)curl.easy_setopt(handle, CURLOPT_URL, url);
    (void)curl.easy_setopt(handle, CURLOPT_REQUEST_TARGET, call->path);
    (void)curl.easy_setopt(handle, CURLOPT_PROXY, ""); /* Ignore any proxy in the environment. */
    (void)curl.easy_setopt(handle, CURLOPT_NOSIGNAL, 1L);
    (void)curl.easy_setopt(handle, CURLOPT_MAXCONNECTS, POOL_CONNECTIONS_MAX);
    (void)curl.easy_setopt(handle, CURLOPT_TIMEOUT_MS,
                           call->timeout_ms > 0 ? (long)call->timeout_ms : 1L);
    (void)curl.easy_setopt(handle, CURLOPT_USERAGENT, "quorate/" QUORATE_VERSION);
    (void)curl.easy_setopt(handle, CURLOPT_HTTPHEADER, headers);
    (void)curl.easy_setopt(handle, CURLOPT_WRITEFUNCTION, take_body);
    (void)curl.easy_setopt(handle, CURLOPT_WRITEDATA, body);
    if (strcmp(call->method, "GET") != 0) {
        (void)curl.easy_setopt(handle, CURLOPT_CUSTOMREQUEST, call->method);
        (void)curl.easy_setopt(handle, CURLOPT_POSTFIELDSIZE_LARGE, (curl_off_t)call->body.size);
        (void)curl.easy_setopt(handle, CURLOPT_POSTFIELDS,
                               call->body.size > 0 ? (const char *)call->body.data : "");
    }
    const CURLcode code = curl.easy_perform(handle);
    curl.slist_free_all(headers);
    return code;
}

/* Returns whether TLS failed before the server could read the request. In TLS 1.3, a refused client
 * certificate shows only after the request was sent. */
static bool is_tls_failure(CURLcode code, const char *detail)
{
    return code == CURLE_SSL_CONNECT_ERROR || code == CURLE_PEER_FAILED_VERIFICATION ||
           code == CURLE_SSL_CERTPROBLEM || code == CURLE_SSL_CACERT_BADFILE ||
           (code == CURLE_RECV_ERROR && strstr(detail, "alert") != NULL &&
            (strstr(detail, "certificate") != NULL || strstr(detail, "unknown ca") != NULL));
}

/* Writes the message and returns the error code for a failed call. Once the request has been sent,
 * it may have taken effect. */
static int explain_failure(
    CURL *handle, CURLcode code, const struct http_call *call, char *error, size_t size)
{
    long sent = 0;
    long reason = 0;
    (void)curl.easy_getinfo(handle, CURLINFO_REQUEST_SIZE, &sent);
    (void)curl.easy_getinfo(handle, CURLINFO_OS_ERRNO, &reason);
    if (code == CURLE_URL_MALFORMAT) {
        (void)snprintf(error, size, "'%.100s' is not an address HOST:PORT", call->address);
        return Q_EINVAL;
    }
    if (sent == 0) {
        reason = code == CURLE_OPERATION_TIMEDOUT ? ETIMEDOUT : reason;
        (void)snprintf(error, size, "cannot reach %s: %s", call->address,
                       reason != 0 ? strerrordesc_np((int)reason) : curl.easy_strerror(code));
        return Q_EUNAVAILABLE;
    }
    if (code == CURLE_WRITE_ERROR) {
        (void)snprintf(error, size, "the answer of %s is too large", call->address);
        return Q_ETOOBIG;
    }
    if (code == CURLE_UNSUPPORTED_PROTOCOL || code == CURLE_WEIRD_SERVER_REPLY) {
        (void)snprintf(error, size, "%s does not speak HTTP; is it the --http address?",
                       call->address);
        return Q_EPROTO;
    }
    if (code == CURLE_PARTIAL_FILE) {
        (void)snprintf(error, size, "%s closed the connection in the middle of its answer",
                       call->address);
    } else if (code != CURLE_OPERATION_TIMEDOUT) {
        (void)snprintf(
            error, size,
            "%s hung up without an answer: it has stopped, or this is not its --http address",
            call->address);
    } else {
        (void)snprintf(error, size, "no answer from %s within %d ms", call->address,
                       call->timeout_ms);
    }
    return Q_EUNKNOWN;
}

/* Returns whether `text` is HOST:PORT without any other part of a URL. */
static bool is_address(const char *text)
{
    const char *colon = strrchr(text, ':');
    return colon != NULL && colon != text && colon[1] != '\0' && strlen(text) < 512 &&
           strpbrk(text, "/@?#") == NULL;
}

static CURL *handle_for(struct http_pool *pool)
{
    if (pool == NULL) {
        return curl_library_new_handle();
    }
    if (pool->handle == NULL) {
        pool->handle = curl_library_new_handle();
    }
    return pool->handle;
}

static int call_once(const struct http_call *call,
                     struct http_answer *out_answer,
                     char *error,
                     size_t error_size)
{
    const struct transport_tls *tls = NULL;
    if (!cli_tls_transport(&tls, error, error_size)) { /* Gives better messages than libcurl. */
        return Q_EINVAL;
    }
    CURL *handle = handle_for(call->pool);
    if (handle == NULL) {
        (void)snprintf(error, error_size, CURL_LIBRARY_MISSING);
        return Q_EINVAL;
    }
    if (tls != NULL) {
        set_tls(handle, tls);
    }
    struct buf body = {0};
    char detail[CURL_ERROR_SIZE] = "";
    (void)curl.easy_setopt(handle, CURLOPT_ERRORBUFFER, detail);
    const CURLcode code =
        is_address(call->address) ? perform(handle, call, &body) : CURLE_URL_MALFORMAT;
    long status = 0;
    (void)curl.easy_getinfo(handle, CURLINFO_RESPONSE_CODE, &status);
    int result = Q_EUNAVAILABLE;
    if (is_tls_failure(code, detail)) {
        const bool is_plain = strstr(detail, "wrong version number") != NULL;
        (void)snprintf(error, error_size, "no TLS connection to %s: %s", call->address,
                       is_plain ? "it does not speak TLS" : detail);
    } else if (status == STATUS_UPGRADE_REQUIRED && tls == NULL) {
        (void)snprintf(error, error_size, "%s requires TLS" CLI_TLS_HINT, call->address);
    } else {
        result = code == CURLE_OK ? Q_OK : explain_failure(handle, code, call, error, error_size);
    }
    if (result == Q_OK) {
        (void)buf_reserve(&body, 1); /* Callers may look at an empty body. */
        *out_answer = (struct http_answer){.status = (int)status, .body = body};
    } else {
        buf_deinit(&body);
    }
    (call->pool != NULL ? curl.easy_reset : curl.easy_cleanup)(handle);
    return result;
}

struct http_pool *http_pool_new(void)
{
    return heap_alloc(sizeof(struct http_pool));
}

void http_pool_free(struct http_pool *pool)
{
    if (pool != NULL && pool->handle != NULL) {
        curl.easy_cleanup(pool->handle);
    }
    heap_free(pool);
}

int http_call(const struct http_call *call,
              struct http_answer *out_answer,
              char *error,
              size_t error_size)
{
    const unsigned generation = credentials_generation();
    int result = call_once(call, out_answer, error, error_size);
    if (result == Q_OK && out_answer->status == STATUS_UNAUTHORIZED && call->headers == NULL &&
        credentials_reread(generation)) {
        buf_deinit(&out_answer->body);
        result = call_once(call, out_answer, error, error_size);
    }
    return result;
}

int http_get(const char *address,
             const char *path,
             int timeout_ms,
             struct http_answer *out_answer,
             char *error,
             size_t error_size)
{
    const struct http_call call = {
        .address = address, .method = "GET", .path = path, .timeout_ms = timeout_ms};
    return http_call(&call, out_answer, error, error_size);
}
