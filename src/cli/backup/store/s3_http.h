/* One signed HTTP exchange with an S3 server, on a connection that is kept open.
 *
 * libcurl signs the request. Version 7.88 signs the URL as it is written and sends no
 * x-amz-content-sha256, so this module writes the canonical URL and adds that header.
 */
#ifndef Q_CLI_BACKUP_STORE_S3_HTTP_H
#define Q_CLI_BACKUP_STORE_S3_HTTP_H

#include "cli/backup/store/s3_config.h"
#include "cli/backup/store/s3_xml.h"

#define S3_PAIR_COUNT_MAX 6
#define S3_ETAG_SIZE      160
/* A random token in an object's metadata, by which a writer recognises its own object. */
#define S3_WRITE_HEADER "x-amz-meta-quorate-write"

/* A pair whose value is NULL is left out. */
struct s3_pair {
    const char *name;
    const char *value;
};

struct s3_request {
    const char *method;
    const char *name;                        /* Of an object in the store; "" = the bucket. */
    struct s3_pair query[S3_PAIR_COUNT_MAX]; /* In the order of their names. */
    struct s3_pair headers[S3_PAIR_COUNT_MAX];
    struct s3_pair condition; /* A header that is dropped if the server does not implement it. */
    struct bytes body;
    /* For s3_call. */
    const char *action;    /* Completes "cannot be ..." in an error. */
    const char *root;      /* Of the XML that a success carries; NULL = it carries none. */
    bool needs_lease;      /* It changes what readers see. */
    bool ends_at_conflict; /* After ConditionalRequestConflict a repetition is in vain. */
    bool gives_up_early;   /* After two attempts, instead of the timeout. */
};

enum s3_transfer {
    S3_TRANSFER_DONE,
    S3_TRANSFER_BROKEN, /* Another attempt may succeed. */
    S3_TRANSFER_REFUSED /* It will not: a bad certificate, for example. */
};

/* Begins all zero, and can be used for one request after another. Absent headers are empty. */
struct s3_response {
    enum s3_transfer transfer;
    char problem[400]; /* Of a transfer that is not done. */
    long status;
    struct buf body;
    struct xml_element *xml; /* Owned; of an error, or of a request with `root`. May be NULL. */
    char etag[S3_ETAG_SIZE];
    char content_range[80];
    char write_token[40];
    char bucket_region[64];
    char retry_after[16];
    char date[40];
    char last_modified[40];
};

struct s3_connection {
    struct s3_config config;
    void *handle; /* Of libcurl; NULL before the first exchange. */
};

void s3_http_exchange(struct s3_connection *connection,
                      const char *key,
                      const struct s3_request *request,
                      struct s3_response *response);
/* An unsigned POST to another server, whose answer is XML. */
void s3_http_post_form(struct s3_connection *connection,
                       const char *url,
                       struct bytes form,
                       struct s3_response *response);
void s3_connection_deinit(struct s3_connection *connection);

/* How long ago the object was written at least, by the server's clock; 0 if that is unknown. */
uint64_t s3_response_age_ms(const struct s3_response *response);
bool s3_response_has_code(const struct s3_response *response, const char *code);
void s3_response_clear(struct s3_response *response);
void s3_response_deinit(struct s3_response *response);

#endif
