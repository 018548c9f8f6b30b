#include "cli/backup/store/s3_signature.h"

#include "base/check.h"
#include "base/os/clock.h"
#include "cli/connect/curl_library.h"

#include <openssl/hmac.h>
#include <sodium.h>
#include <stdlib.h>
#include <time.h>

#define ALGORITHM   "AWS4-HMAC-SHA256"
#define DIGEST_SIZE 32
#define HEX_SIZE    (2 * DIGEST_SIZE + 1)

/* The parts of a URL as libcurl sends them, for example without dot segments in the path. Each is
 * NULL if it is absent. */
struct url_parts {
    char *host;
    char *port;
    char *path;
    char *query;
};

static const char *sha256_hex(struct bytes bytes, char out[HEX_SIZE])
{
    uint8_t digest[DIGEST_SIZE];
    Q_CHECK(EVP_Digest(bytes.data, bytes.size, digest, NULL, EVP_sha256(), NULL) == 1);
    return sodium_bin2hex(out, HEX_SIZE, digest, sizeof digest);
}

void s3_headers_add(struct s3_headers *headers, const char *name, const char *value)
{
    if (value != NULL && value[0] != '\0') {
        Q_CHECK(headers->count < S3_HEADER_COUNT_MAX);
        headers->pairs[headers->count++] = (struct s3_pair){name, value};
    }
}

void s3_headers_add_digests(struct s3_headers *headers, const struct s3_request *request)
{
    s3_headers_add(headers, "x-amz-content-sha256", sha256_hex(request->body, headers->sha256));
    uint8_t md5[16];
    if (strcmp(request->method, "PUT") == 0 &&
        EVP_Digest(request->body.data, request->body.size, md5, NULL, EVP_md5(), NULL) == 1) {
        (void)EVP_EncodeBlock((uint8_t *)headers->md5, md5, sizeof md5);
        s3_headers_add(headers, "content-md5", headers->md5);
    }
}

static int compare_names(const void *a, const void *b)
{
    return strcmp(((const struct s3_pair *)a)->name, ((const struct s3_pair *)b)->name);
}

/* Hashes the canonical request, and appends the names of the signed headers. */
static void hash_request(struct s3_headers *headers,
                         const char *method,
                         const struct url_parts *url,
                         struct buf *out_names,
                         char out_hash[HEX_SIZE])
{
    struct buf text = {0};
    buf_append_format(&text, "%s\n%s\n%s", method, url->path, url->query != NULL ? url->query : "");
    qsort(headers->pairs, headers->count, sizeof headers->pairs[0], compare_names);
    for (size_t i = 0; i < headers->count; i++) {
        buf_append_format(&text, "\n%s:", headers->pairs[i].name);
        buf_append_text(&text, headers->pairs[i].value);
        buf_append_format(out_names, "%s%s", i > 0 ? ";" : "", headers->pairs[i].name);
    }
    buf_append_text(&text, "\n\n");
    buf_append(&text, buf_bytes(out_names));
    buf_append_format(&text, "\n%s", headers->sha256);
    (void)sha256_hex(buf_bytes(&text), out_hash);
    buf_deinit(&text);
}

/* Each HMAC is the key of the next. */
static void sign(const struct s3_config *config,
                 const char *date,
                 const char *text,
                 char out[HEX_SIZE])
{
    const struct bytes steps[] = {bytes_of(date, 8), bytes_of_text(config->region),
                                  bytes_of_text("s3"), bytes_of_text("aws4_request"),
                                  bytes_of_text(text)};
    char key[sizeof config->credentials.secret_key + 4];
    int key_size = snprintf(key, sizeof key, "AWS4%s", config->credentials.secret_key);
    uint8_t digest[DIGEST_SIZE];
    for (size_t i = 0; i < sizeof steps / sizeof steps[0]; i++) {
        Q_CHECK(HMAC(EVP_sha256(), key, key_size, steps[i].data, steps[i].size, digest, NULL) !=
                NULL);
        memcpy(key, digest, sizeof digest);
        key_size = sizeof digest;
    }
    (void)sodium_bin2hex(out, HEX_SIZE, digest, sizeof digest);
}

static void add_signature(struct s3_headers *headers,
                          const struct s3_config *config,
                          const char *method,
                          const struct url_parts *url)
{
    (void)snprintf(headers->host, sizeof headers->host, "%s%s%s", url->host,
                   url->port != NULL ? ":" : "", url->port != NULL ? url->port : "");
    s3_headers_add(headers, "host", headers->host);
    const time_t now = (time_t)(clock_wall_ms() / 1000);
    struct tm parts;
    (void)strftime(headers->date, sizeof headers->date, "%Y%m%dT%H%M%SZ", gmtime_r(&now, &parts));
    s3_headers_add(headers, "x-amz-date", headers->date);

    struct buf names = {0};
    char hash[HEX_SIZE];
    char scope[100];
    char text[256];
    char signature[HEX_SIZE];
    hash_request(headers, method, url, &names, hash);
    (void)snprintf(scope, sizeof scope, "%.8s/%s/s3/aws4_request", headers->date, config->region);
    (void)snprintf(text, sizeof text, ALGORITHM "\n%s\n%s\n%s", headers->date, scope, hash);
    sign(config, headers->date, text, signature);
    (void)snprintf(headers->authorization, sizeof headers->authorization,
                   ALGORITHM " Credential=%s/%s, SignedHeaders=%.*s, Signature=%s",
                   config->credentials.access_key, scope, (int)buf_size(&names),
                   (const char *)buf_bytes(&names).data, signature);
    s3_headers_add(headers, "authorization", headers->authorization);
    buf_deinit(&names);
}

void s3_signature_add(struct s3_headers *headers,
                      const struct s3_config *config,
                      const char *method,
                      const char *url)
{
    struct url_parts parts = {0};
    CURLU *parsed = curl.url();
    Q_CHECK(parsed != NULL);
    if (curl.url_set(parsed, CURLUPART_URL, url, 0) == CURLUE_OK &&
        curl.url_get(parsed, CURLUPART_HOST, &parts.host, 0) == CURLUE_OK &&
        curl.url_get(parsed, CURLUPART_PATH, &parts.path, 0) == CURLUE_OK) {
        /* Both may be absent. A proxy may drop the default port, which would break the signature.
         */
        (void)curl.url_get(parsed, CURLUPART_PORT, &parts.port, CURLU_NO_DEFAULT_PORT);
        (void)curl.url_get(parsed, CURLUPART_QUERY, &parts.query, 0);
        add_signature(headers, config, method, &parts);
    }
    curl.free(parts.host);
    curl.free(parts.port);
    curl.free(parts.path);
    curl.free(parts.query);
    curl.url_cleanup(parsed);
}
