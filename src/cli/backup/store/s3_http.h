/* Performs signed HTTP requests to an S3 server, on a connection that is kept open. */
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
    const char *name; /* The name of an object in the store; "" = the bucket. */
    struct s3_pair query[S3_PAIR_COUNT_MAX]; /* Must be sorted by name. */
    struct s3_pair headers[S3_PAIR_COUNT_MAX];
    struct s3_pair condition; /* A header that is dropped if the server does not implement it. */
    struct bytes body;
    /* For s3_call. */
    const char *action;    /* Completes "cannot be ..." in an error. */
    const char *root;      /* The XML root element of a successful answer; NULL = no XML. */
    bool needs_lease;      /* The request changes what readers see. */
    bool ends_at_conflict; /* Do not retry after the error ConditionalRequestConflict. */
    bool gives_up_early;   /* Give up after two attempts, instead of after the timeout. */
};

enum s3_transfer {
    S3_TRANSFER_DONE,
    S3_TRANSFER_BROKEN, /* Another attempt may succeed. */
    S3_TRANSFER_REFUSED /* A retry would fail too, as with a bad certificate. */
};

/* Must be zeroed at first, and can be reused for later requests. Absent headers are empty
 * strings. */
struct s3_response {
    enum s3_transfer transfer;
    char problem[400]; /* Why the transfer did not complete. */
    long status;
    struct buf body;
    /* Owned, may be NULL. Parsed for errors, and for requests with `root`. */
    struct xml_element *xml;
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
    void *handle; /* The libcurl handle; NULL before the first exchange. */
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

/* Returns a lower bound on the object's age, by the server's clock, or 0 if that is unknown. */
uint64_t s3_response_age_ms(const struct s3_response *response);
bool s3_response_has_code(const struct s3_response *response, const char *code);
void s3_response_clear(struct s3_response *response);
void s3_response_deinit(struct s3_response *response);

#endif
