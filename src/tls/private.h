/* What context.c and stream.c know of each other. */
#ifndef Q_TLS_PRIVATE_H
#define Q_TLS_PRIVATE_H

#include "tls/certificate.h"
#include "tls/context.h"

#include <openssl/ssl.h>
#include <stdatomic.h>

struct tls_context {
    SSL_CTX *ssl;       /* Owned. */
    BIO_METHOD *method; /* Owned. Connects OpenSSL to a struct tls_io. */
    atomic_size_t references;
    struct tls_expiry expiry;
    char peer_names[]; /* Empty = any. */
};

/* NULL when there is no memory. */
BIO_METHOD *tls_stream_method_new(void);

/* Why a valid certificate is not accepted from a node; NULL if it is. */
const char *tls_context_judge_node(const struct tls_context *context, X509 *certificate);

#endif
