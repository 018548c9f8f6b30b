/* Computes AWS Signature Version 4 for S3 requests, which libcurl may sign wrongly.
 *
 * libcurl 8.14, which Debian 13 has, signs %2B in a query as %20, and no other spelling of a plus
 * sign gets through. Amazon's continuation tokens contain plus signs, and so may a prefix.
 */
#ifndef Q_CLI_BACKUP_STORE_S3_SIGNATURE_H
#define Q_CLI_BACKUP_STORE_S3_SIGNATURE_H

#include "cli/backup/store/s3_http.h"

#define S3_HEADER_COUNT_MAX (S3_PAIR_COUNT_MAX + 8)

/* The headers of a request, with lower-case names, and room for the values that are computed. */
struct s3_headers {
    struct s3_pair pairs[S3_HEADER_COUNT_MAX];
    size_t count;
    char md5[25];
    char sha256[65];
    char date[17];
    char host[800];
    char authorization[1024];
};

/* Borrows both strings. A value that is NULL or empty is left out. */
void s3_headers_add(struct s3_headers *headers, const char *name, const char *value);
/* Adds the SHA-256 and MD5 headers against which the server checks the body. A bucket with Object
 * Lock requires the MD5. */
void s3_headers_add_digests(struct s3_headers *headers, const struct s3_request *request);

/* Adds the host, the date and the authorization, which covers all headers. Call it last, and after
 * curl_library_load. The path and the query of `url` must be encoded canonically. It adds nothing
 * if the URL is malformed, because libcurl then sends nothing. */
void s3_signature_add(struct s3_headers *headers,
                      const struct s3_config *config,
                      const char *method,
                      const char *url);

#endif
