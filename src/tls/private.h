/* What the files of this layer know of each other. */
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

/* self_check.c: whether peers and clients can connect to a context that has just been loaded.
 * Sets its expiry. False: `error` says why not. */
bool tls_context_check(struct tls_context *context,
                       const struct tls_settings *settings,
                       char *error,
                       size_t error_size);

/* NULL and "" are not. */
bool tls_is_given(const char *setting);
/* OpenSSL's oldest error in this thread. */
const char *tls_last_reason(void);

/* Why a valid certificate is not accepted from a node; NULL if it is. */
const char *tls_context_check_node(const struct tls_context *context, X509 *certificate);

#endif
