/* What one side needs for TLS: the CAs that it trusts, and its own certificate and key.
 *
 * DESIGN
 *
 * A context never changes: a reload makes a new one, and each stream keeps the context that it
 * began with. Threads may share it. It allows TLS 1.2 with forward secrecy and AEAD ciphers, and
 * TLS 1.3. Sessions are never resumed, so each connection is verified against the current CAs.
 *
 * libquorate uses this layer, so nothing in it logs or ends the process.
 */
#ifndef Q_TLS_CONTEXT_H
#define Q_TLS_CONTEXT_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct tls_context;

/* NULL and "" both mean "not given". Borrowed during the call. */
struct tls_settings {
    const char *ca;   /* PEM file of one or more CAs; not given: those of the system. */
    const char *cert; /* PEM file of the own certificate and its intermediate CAs. */
    const char *key;  /* PEM file, not encrypted; given if and only if `cert` is. */
    /* Of a node: where its peers dial it. The certificate must then be a node certificate for that
     * host which `ca` accepts now. */
    const char *node_host;
    const char *peer_names; /* Of a node: peers need one of them (certificate_has_any_name). */
    /* Of client ports with a certificate of their own. It must be valid for a server now, under
     * any CA; `ca` verifies only the certificates of clients. */
    bool is_serving;
};

/* Unix seconds. */
struct tls_expiry {
    int64_t own;
    int64_t ca; /* The earliest among the CAs that the own certificate depends on. */
};

/* Reads the files, and completes the own chain with intermediate CAs of `ca`. A context that will
 * accept connections also makes a handshake with itself. NULL: `error` names the file and the
 * cause. The caller owns one reference. */
struct tls_context *tls_context_new(const struct tls_settings *settings,
                                    char *error,
                                    size_t error_size);
/* Another reference. NULL is fine in both. */
struct tls_context *tls_context_share(struct tls_context *context);
void tls_context_release(struct tls_context *context);

/* Of a node's context or a serving one. */
struct tls_expiry tls_context_expiry(const struct tls_context *context);
/* The own certificate and then its chain, in PEM format. NULL when there is no certificate or no
 * memory. The caller owns the text: heap_try_free. */
char *tls_context_chain_pem(const struct tls_context *context);

#endif
