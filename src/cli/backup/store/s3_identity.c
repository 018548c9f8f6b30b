#include "cli/backup/store/s3_identity.h"

#include "base/err.h"
#include "base/os/clock.h"
#include "base/os/heap.h"
#include "base/text/text.h"
#include "cli/backup/store/s3.h"
#include "cli/connect/curl_library.h"
#include "cli/text/text_file.h"

#include <pthread.h>
#include <sodium.h>
#include <stdatomic.h>
#include <time.h>

#define TOKEN_SIZE_MAX ((size_t)64 * 1024)
/* After a failed renewal, the next waits for this fraction of the remaining lifetime. */
#define RETRIES_PER_LIFETIME 8

struct s3_identity {
    atomic_size_t references;
    pthread_mutex_t mutex; /* Protects all fields below. */
    struct s3_credentials credentials;
    uint64_t renew_at_ms;
    uint64_t expires_at_ms;
};

struct s3_identity *s3_identity_new(void)
{
    struct s3_identity *identity = heap_alloc(sizeof *identity);
    identity->references = 1;
    (void)pthread_mutex_init(&identity->mutex, NULL);
    return identity;
}

struct s3_identity *s3_identity_share(struct s3_identity *identity)
{
    if (identity != NULL) {
        identity->references++;
    }
    return identity;
}

void s3_identity_drop(struct s3_identity *identity)
{
    if (identity != NULL && --identity->references == 0) {
        (void)pthread_mutex_destroy(&identity->mutex);
        sodium_memzero(&identity->credentials, sizeof identity->credentials);
        heap_free(identity);
    }
}

/* Returns the time until `expiration`, or 0 if it is malformed or has passed. */
static uint64_t lifetime_ms(const char *expiration, const struct s3_response *response)
{
    struct tm parts = {0};
    if (strptime(expiration, "%Y-%m-%dT%H:%M:%S", &parts) == NULL) {
        return 0;
    }
    const time_t end = timegm(&parts);
    const time_t date = curl.getdate(response->date, NULL);
    const time_t now = date > 0 ? date : (time_t)(clock_wall_ms() / 1000);
    return end > now ? (uint64_t)(end - now) * 1000 : 0;
}

static bool copy_field(const struct xml_element *parent, const char *name, char *out, size_t size)
{
    return s3_config_copy_value(bytes_of_text(s3_xml_text(parent, name)), out, size) &&
           out[0] != '\0';
}

static bool take_credentials(struct s3_identity *identity,
                             const struct s3_response *response,
                             uint64_t began_ms)
{
    const struct xml_element *found =
        s3_xml_child(s3_xml_child(response->xml, "AssumeRoleWithWebIdentityResult"), "Credentials");
    const uint64_t valid_ms = lifetime_ms(s3_xml_text(found, "Expiration"), response);
    struct s3_credentials fresh;
    const bool is_complete =
        valid_ms > 0 &&
        copy_field(found, "AccessKeyId", fresh.access_key, sizeof fresh.access_key) &&
        copy_field(found, "SecretAccessKey", fresh.secret_key, sizeof fresh.secret_key) &&
        copy_field(found, "SessionToken", fresh.session_token, sizeof fresh.session_token);
    if (is_complete) {
        identity->credentials = fresh;
        identity->renew_at_ms = began_ms + valid_ms / 2;
        identity->expires_at_ms = began_ms + valid_ms;
    }
    sodium_memzero(&fresh, sizeof fresh);
    return is_complete;
}

static int report(struct object_store *store,
                  const struct s3_web_identity *role,
                  const struct s3_response *response,
                  const char *token)
{
    const struct xml_element *error = s3_xml_child(response->xml, "Error");
    const char *code = s3_xml_text(error, "Code");
    const char *message = s3_xml_text(error, "Message");
    char cause[sizeof response->problem];
    if (response->transfer != S3_TRANSFER_DONE) {
        memcpy(cause, response->problem, sizeof cause);
    } else if (error == NULL) {
        (void)snprintf(cause, sizeof cause, "HTTP %ld without valid credentials", response->status);
    } else {
        (void)snprintf(cause, sizeof cause, "HTTP %ld %.64s \"%.300s\"", response->status, code,
                       strstr(message, token) != NULL ? S3_WITHHELD : message);
    }
    /* An expired token is about to be replaced in its file. STS also calls a token invalid when it
     * could not fetch the provider's keys. */
    const bool is_transient = response->transfer == S3_TRANSFER_BROKEN || response->status >= 500 ||
                              response->status == 429 || object_has_prefix(code, "Throttling") ||
                              object_has_prefix(code, "ExpiredToken") ||
                              strcmp(code, "InvalidIdentityToken") == 0 ||
                              strcmp(code, "IDPCommunicationError") == 0;
    return object_store_fail(store, is_transient ? Q_EUNAVAILABLE : Q_EINVAL, "",
                             "has no credentials: the role %.150s cannot be assumed at %.150s: %s",
                             role->role_arn, role->sts_url, cause);
}

static int assume_role(struct object_store *store, const char *token)
{
    struct s3 *s3 = store->state;
    const struct s3_web_identity *role = &s3->connection.config.web_identity;
    struct buf form = {0};
    buf_append_text(&form, "Action=AssumeRoleWithWebIdentity&Version=2011-06-15&RoleArn=");
    s3_url_encode(&form, role->role_arn, false);
    buf_append_text(&form, "&RoleSessionName=");
    s3_url_encode(&form, role->session_name, false);
    buf_append_text(&form, "&WebIdentityToken=");
    s3_url_encode(&form, token, false);
    struct s3_response response = {0};
    const uint64_t began_ms = clock_monotonic_ms();
    s3_http_post_form(&s3->connection, role->sts_url, buf_bytes(&form), &response);
    const int err = response.status == 200 && take_credentials(s3->identity, &response, began_ms)
                        ? Q_OK
                        : report(store, role, &response, token);
    s3_response_deinit(&response);
    buf_deinit(&form);
    return err;
}

/* Reads the token file at each renewal, because the token is short-lived too. */
static int renew(struct object_store *store)
{
    const struct s3 *s3 = store->state;
    const char *path = s3->connection.config.web_identity.token_file;
    struct buf text = {0};
    struct buf token = {0};
    char problem[OBJECT_ERROR_SIZE / 2];
    (void)snprintf(problem, sizeof problem, "%.300s is empty", path);
    if (text_file_read(path, TOKEN_SIZE_MAX, &text, problem, sizeof problem)) {
        buf_append(&token, text_trim(buf_bytes(&text)));
    }
    buf_append_uint(&token, 0, 1);
    const int err = buf_size(&token) > 1
                        ? assume_role(store, (const char *)buf_bytes(&token).data)
                        : object_store_fail(store, Q_EUNAVAILABLE, "",
                                            "has no web identity token: %s", problem);
    buf_deinit(&text);
    buf_deinit(&token);
    return err;
}

int s3_identity_log_in(struct object_store *store)
{
    struct s3 *s3 = store->state;
    struct s3_identity *identity = s3->identity;
    if (identity == NULL) {
        return Q_OK;
    }
    (void)pthread_mutex_lock(&identity->mutex);
    int err = clock_monotonic_ms() < identity->renew_at_ms ? Q_OK : renew(store);
    const uint64_t now_ms = clock_monotonic_ms();
    if (err != Q_OK && now_ms < identity->expires_at_ms) {
        identity->renew_at_ms = now_ms + (identity->expires_at_ms - now_ms) / RETRIES_PER_LIFETIME;
        err = Q_OK;
    }
    s3->connection.config.credentials = identity->credentials;
    (void)pthread_mutex_unlock(&identity->mutex);
    return err;
}

void s3_identity_expire(struct object_store *store)
{
    const struct s3 *s3 = store->state;
    struct s3_identity *identity = s3->identity;
    if (identity == NULL) {
        return;
    }
    (void)pthread_mutex_lock(&identity->mutex);
    if (strcmp(identity->credentials.session_token,
               s3->connection.config.credentials.session_token) == 0) {
        identity->renew_at_ms = 0;
        identity->expires_at_ms = 0;
    }
    (void)pthread_mutex_unlock(&identity->mutex);
}
