/* The context struct, and the functions shared by the files of src/tls. */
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
    bool has_ca_file;  /* Otherwise it trusts the system's CAs, which identify no client. */
    char peer_names[]; /* Empty = any. */
};

/* Returns NULL if out of memory. */
BIO_METHOD *tls_stream_method_new(void);

/* self_check.c. Checks that peers and clients can connect to a newly loaded context, and sets its
 * expiry. On failure returns false, and `error` says why. */
bool tls_context_check(struct tls_context *context,
                       const struct tls_settings *settings,
                       char *error,
                       size_t error_size);

/* Whether the setting is neither NULL nor "". */
bool tls_is_given(const char *setting);
/* The text of the oldest error in this thread's OpenSSL error queue. */
const char *tls_last_reason(void);

/* Returns why an otherwise valid certificate is not accepted from a node, or NULL if it is
 * accepted. */
const char *tls_context_check_node(const struct tls_context *context, X509 *certificate);

#endif
