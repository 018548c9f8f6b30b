/* A TLS context holds what one side needs for TLS: the CAs that it trusts, and its own certificate
 * and key.
 *
 * DESIGN
 *
 * A context is immutable: a reload creates a new one, and each stream keeps the context that it
 * began with. Threads may share a context. It allows TLS 1.2 with forward secrecy and AEAD ciphers,
 * and TLS 1.3. Sessions are never resumed, so each connection is verified against the current CAs.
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
    const char *ca;   /* PEM file of one or more CAs; default: the system's CAs. */
    const char *cert; /* PEM file of this side's certificate and its intermediate CAs. */
    const char *key;  /* PEM file, not encrypted; given if and only if `cert` is. */
    /* For a node: the host at which its peers dial it. The certificate must then be a node
     * certificate for that host, and currently valid under `ca`. */
    const char *node_host;
    const char *peer_names; /* For a node: a peer needs one of these (certificate_has_any_name). */
    /* Set for client ports that have their own certificate. The certificate must currently be valid
     * for a server, under any CA; `ca` verifies only the certificates of clients. */
    bool is_serving;
};

/* Unix seconds. */
struct tls_expiry {
    int64_t own;
    int64_t ca; /* The earliest expiry among the CAs that this side's certificate depends on. */
    char ca_name[128]; /* The subject of that CA; empty if the path has only the certificate. */
};

/* Reads the files, and completes this side's chain with intermediate CAs from `ca`. A context that
 * will accept connections also runs a test handshake with itself. On failure returns NULL, and
 * `error` names the file and the cause. The caller owns one reference. */
struct tls_context *tls_context_new(const struct tls_settings *settings,
                                    char *error,
                                    size_t error_size);
/* These add and drop a reference. `context` may be NULL. */
struct tls_context *tls_context_share(struct tls_context *context);
void tls_context_release(struct tls_context *context);

/* Valid only for a context with `node_host` or `is_serving`. */
struct tls_expiry tls_context_expiry(const struct tls_context *context);
/* Returns this side's certificate followed by its chain, in PEM format. Returns NULL if there is no
 * certificate or no memory. Free the text with heap_try_free. */
char *tls_context_chain_pem(const struct tls_context *context);

#endif
