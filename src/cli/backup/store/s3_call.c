/* Sends requests to S3: classifies each answer as a success, a transient or a permanent failure,
 * and retries transient failures with backoff. */
#include "base/err.h"
#include "base/os/clock.h"
#include "base/prng.h"
#include "cli/backup/store/s3.h"

#include <poll.h>
#include <stdio.h>

#define BACKOFF_FIRST_MS 50
#define BACKOFF_MAX_MS   5000
#define ATTEMPTS_MIN     2

static bool is_success(const struct s3_request *request, const struct s3_response *response)
{
    if (response->transfer != S3_TRANSFER_DONE) {
        return response->status == 206 && buf_size(&response->body) > 0 && request->root == NULL;
    }
    if (response->status / 100 != 2) {
        return false;
    }
    if (request->root != NULL) { /* A slow request may get its error inside a 200. */
        return s3_xml_is(response->xml, request->root);
    }
    return strcmp(request->method, "PUT") != 0 || response->etag[0] != '\0';
}

static bool is_transient(const struct s3_config *config, const struct s3_response *response)
{
    static const char *const codes[] = {
        "InternalError",       "ServiceUnavailable",  "SlowDown",
        "RequestTimeout",      "OperationAborted",    "ConditionalRequestConflict",
        "IncompleteBody",      "BadDigest",           "XAmzContentSHA256Mismatch",
        "Throttling",          "ThrottlingException", "RequestLimitExceeded",
        "TokenRefreshRequired"};
    if (response->transfer != S3_TRANSFER_DONE) {
        return response->transfer == S3_TRANSFER_BROKEN;
    }
    for (size_t i = 0; i < sizeof codes / sizeof codes[0]; i++) {
        if (s3_response_has_code(response, codes[i])) {
            return true;
        }
    }
    const long status = response->status;
    const bool is_garbled = status == 200 && response->xml == NULL;
    const bool awaits_rotation =
        (config->credentials_file[0] != '\0' || s3_config_has_web_identity(config)) &&
        s3_response_has_code(response, "ExpiredToken");
    return is_garbled || awaits_rotation || status == 408 || status == 429 ||
           (status >= 500 && status != 507 && !s3_response_is_unimplemented(response));
}

/* Returns `text`, or a placeholder if it contains a secret. Some servers quote the request in their
 * error message. */
static const char *without_secrets(const struct s3_credentials *credentials, const char *text)
{
    const bool has_secret =
        strstr(text, credentials->secret_key) != NULL ||
        (credentials->session_token[0] != '\0' && strstr(text, credentials->session_token) != NULL);
    return has_secret ? S3_WITHHELD : text;
}

static void append_hint(struct buf *text,
                        const struct s3_config *config,
                        const struct s3_response *response)
{
    const char *region = response->bucket_region[0] != '\0' ? response->bucket_region
                                                            : s3_xml_text(response->xml, "Region");
    if (region[0] != '\0' && strcmp(region, config->region) != 0) {
        buf_append_format(text, "; give --s3-region %.64s", region);
    } else if (s3_response_has_code(response, "RequestTimeTooSkewed")) {
        buf_append_text(text, "; check this machine's clock");
    } else if (s3_response_has_code(response, "InvalidPart")) {
        buf_append_text(text, "; if the server needs parts of equal size, give --s3-part-size");
    } else if (s3_response_has_code(response, "InvalidObjectState")) {
        buf_append_text(text, "; it is in a cold storage class: have the server restore it, and "
                              "let no lifecycle rule move these objects there");
    } else if (response->status == 403 && s3_config_has_web_identity(config)) {
        buf_append_format(text, "; the credentials are those of the role %.200s",
                          config->web_identity.role_arn);
    } else if (response->status == 403 && config->credentials_file[0] != '\0') {
        buf_append_format(text, "; the credentials are [%s] of %.200s", config->profile,
                          config->credentials_file);
    } else if (response->status == 403) {
        buf_append_text(text, "; the credentials are from AWS_ACCESS_KEY_ID");
    } else if (!s3_xml_is(response->xml, "Error") && response->status < 500) {
        buf_append_text(text, "; this is not an S3 answer, so check --s3-endpoint");
    }
}

static int classify(const struct s3_config *config, const struct s3_response *response)
{
    if (is_transient(config, response)) {
        return Q_EUNAVAILABLE;
    }
    if (response->status == 507 || s3_response_has_code(response, "QuotaExceeded")) {
        return Q_ENOSPC;
    }
    if (s3_response_has_code(response, "InvalidObjectState")) {
        return Q_EGONE; /* An archiver replaces such a base, as it does a lost one. */
    }
    return s3_response_has_code(response, "NoSuchUpload") ? Q_EIO : Q_EINVAL;
}

static int report_failure(struct object_store *store,
                          const struct s3_request *request,
                          const struct s3_response *response)
{
    const struct s3 *s3 = store->state;
    const struct s3_config *config = &s3->connection.config;
    if (s3_response_has_code(response, "NoSuchKey") ||
        (response->status == 404 && strcmp(request->method, "HEAD") == 0)) {
        return object_store_fail(store, Q_ENOTFOUND, request->name, "is missing");
    }
    if (response->status == 412 || s3_response_has_code(response, "PreconditionFailed")) {
        return object_store_fail(store, Q_EEXIST, request->name, "exists already");
    }
    struct buf text = {0};
    if (response->transfer != S3_TRANSFER_DONE) {
        buf_append_text(&text, response->problem);
    } else {
        buf_append_format(&text, "HTTP %ld", response->status);
        if (s3_xml_is(response->xml, "Error")) {
            buf_append_format(
                &text, " %.64s \"%.300s\"", s3_xml_text(response->xml, "Code"),
                without_secrets(&config->credentials, s3_xml_text(response->xml, "Message")));
        }
        append_hint(&text, config, response);
    }
    const int err =
        object_store_fail(store, classify(config, response), request->name,
                          "cannot be %s at %s: %.*s", request->action, config->bucket_url,
                          (int)buf_size(&text), (const char *)buf_bytes(&text).data);
    buf_deinit(&text);
    return err;
}

static int send_request(struct object_store *store,
                        const struct s3_request *request,
                        struct s3_response *response)
{
    struct s3 *s3 = store->state;
    char key[S3_KEY_SIZE];
    s3_key(store, request->name, key);
    (void)s3_config_refresh(&s3->connection.config);
    int err = s3_identity_log_in(store);
    if (err != Q_OK) {
        s3_response_clear(response);
        return err;
    }
    s3_http_exchange(&s3->connection, request->name[0] != '\0' ? key : "", request, response);
    if (is_success(request, response)) {
        return Q_OK;
    }
    if (s3_response_has_code(response, "ExpiredToken") ||
        s3_response_has_code(response, "TokenRefreshRequired")) {
        s3_identity_expire(store);
    }
    err = report_failure(store, request, response);
    /* The credentials may have been rotated while the request was under way. */
    return err == Q_EINVAL && s3_config_refresh(&s3->connection.config) ? Q_EUNAVAILABLE : err;
}

/* Emulates a conditional write on a server that lacks them. This is not atomic, so it relies on the
 * store's lease. */
static int check_then_write(struct object_store *store,
                            const struct s3_request *request,
                            struct s3_response *response)
{
    if (strcmp(request->condition.name, "if-none-match") == 0) {
        const struct s3_request head = {
            .method = "HEAD", .name = request->name, .action = request->action};
        const int err = send_request(store, &head, response);
        if (err != Q_ENOTFOUND) {
            return err != Q_OK
                       ? err
                       : object_store_fail(store, Q_EEXIST, request->name, "exists already");
        }
    }
    struct s3_request unconditional = *request;
    unconditional.condition.value = NULL;
    return send_request(store, &unconditional, response);
}

static int try_request(struct object_store *store,
                       const struct s3_request *request,
                       struct s3_response *response)
{
    struct s3 *s3 = store->state;
    int err = request->needs_lease ? s3_lease_check(store) : Q_OK;
    if (err != Q_OK) {
        return err;
    }
    if (request->condition.value == NULL) {
        return send_request(store, request, response);
    }
    if (!s3->lacks_conditions) {
        err = send_request(store, request, response);
        s3->lacks_conditions = s3_response_is_unimplemented(response);
    }
    return s3->lacks_conditions ? check_then_write(store, request, response) : err;
}

/* Returns the wait before a retry: exponential with jitter, unless the server sends Retry-After. */
static uint64_t backoff_ms(unsigned attempts, const struct s3_response *response)
{
    int64_t seconds = 0;
    if (bytes_to_int64(bytes_of_text(response->retry_after), &seconds) && seconds > 0) {
        return (uint64_t)seconds * 1000;
    }
    struct prng prng;
    prng_init(&prng, clock_monotonic_us());
    const uint64_t limit =
        min_u64((uint64_t)BACKOFF_FIRST_MS << min_u64(attempts - 1, 16), BACKOFF_MAX_MS);
    return prng_between(&prng, limit / 2, limit);
}

int s3_call(struct object_store *store,
            const struct s3_request *request,
            struct s3_response *response)
{
    const struct s3 *s3 = store->state;
    int err = try_request(store, request, response);
    /* The timeout counts from the first failure, because on a slow link one part may take longer
     * than the timeout. */
    const uint64_t until_ms =
        clock_monotonic_ms() + (request->gives_up_early ? 0 : s3->connection.config.timeout_ms);
    for (unsigned attempts = 1; err == Q_EUNAVAILABLE; attempts++) {
        if (request->ends_at_conflict &&
            s3_response_has_code(response, "ConditionalRequestConflict")) {
            break;
        }
        const uint64_t left_ms = until_ms - min_u64(clock_monotonic_ms(), until_ms);
        if (left_ms == 0 && attempts >= ATTEMPTS_MIN) {
            const size_t used = strlen(store->error);
            (void)snprintf(store->error + used, sizeof store->error - used, " (%u attempts)",
                           attempts);
            break;
        }
        (void)poll(NULL, 0, (int)min_u64(backoff_ms(attempts, response), left_ms));
        err = try_request(store, request, response);
    }
    return err;
}
