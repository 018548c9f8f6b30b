#include "tls/context.h"

#include "base/os/heap_try.h"
#include "tls/private.h"

#include <openssl/err.h>
#include <openssl/pem.h>
#include <stdio.h>
#include <string.h>

#define CIPHERS_1_2 "ECDHE+AESGCM:ECDHE+CHACHA20"
/* OpenSSL's three default TLS 1.3 suites, the fastest first. */
#define CIPHERS_1_3 "TLS_AES_128_GCM_SHA256:TLS_AES_256_GCM_SHA384:TLS_CHACHA20_POLY1305_SHA256"
/* A server names its CAs, so that browsers do not offer unrelated certificates to their users. A
 * whole bundle would make the handshake too large. */
#define NAMED_CAS_MAX 16

bool tls_is_given(const char *text)
{
    return text != NULL && text[0] != '\0';
}

const char *tls_last_reason(void)
{
    const char *reason = ERR_reason_error_string(ERR_peek_error());
    return reason != NULL ? reason : "out of memory";
}

static bool set_policy(SSL_CTX *ssl)
{
    /* All our protocols delimit their messages, so a missing close_notify hides no truncation. */
    (void)SSL_CTX_set_options(ssl, SSL_OP_NO_RENEGOTIATION | SSL_OP_NO_TICKET |
                                       SSL_OP_NO_COMPRESSION | SSL_OP_IGNORE_UNEXPECTED_EOF |
                                       SSL_OP_CIPHER_SERVER_PREFERENCE | SSL_OP_PRIORITIZE_CHACHA);
    (void)SSL_CTX_set_mode(ssl, SSL_MODE_ENABLE_PARTIAL_WRITE |
                                    SSL_MODE_ACCEPT_MOVING_WRITE_BUFFER | SSL_MODE_RELEASE_BUFFERS |
                                    SSL_MODE_NO_AUTO_CHAIN);
    (void)SSL_CTX_set_session_cache_mode(ssl, SSL_SESS_CACHE_OFF);
    (void)SSL_CTX_set_read_ahead(ssl, 1);
    if (SSL_CTX_get_security_level(ssl) < 2) {
        SSL_CTX_set_security_level(ssl, 2); /* RSA of 2048 bits at least, no SHA-1. */
    }
    /* An intermediate CA in the CA file is trusted without its root. */
    return X509_STORE_set_flags(SSL_CTX_get_cert_store(ssl), X509_V_FLAG_PARTIAL_CHAIN) == 1 &&
           SSL_CTX_set_min_proto_version(ssl, TLS1_2_VERSION) == 1 &&
           SSL_CTX_set_num_tickets(ssl, 0) == 1 && SSL_CTX_set_cipher_list(ssl, CIPHERS_1_2) == 1 &&
           SSL_CTX_set_ciphersuites(ssl, CIPHERS_1_3) == 1;
}

static bool load_cas(SSL_CTX *ssl, const char *path, char *error, size_t error_size)
{
    if (!tls_is_given(path)) {
        (void)SSL_CTX_set_default_verify_paths(ssl); /* Without CAs, every server is refused. */
        return true;
    }
    certificate_list *cas = certificates_read(path, error, error_size);
    bool is_loaded = cas != NULL;
    for (int i = 0; is_loaded && i < sk_X509_num(cas); i++) {
        X509 *ca = sk_X509_value(cas, i);
        is_loaded = X509_STORE_add_cert(SSL_CTX_get_cert_store(ssl), ca) == 1 &&
                    (sk_X509_num(cas) > NAMED_CAS_MAX || SSL_CTX_add_client_CA(ssl, ca) == 1);
        if (!is_loaded) {
            (void)snprintf(error, error_size, "cannot use %s: %s", path, tls_last_reason());
        }
    }
    certificates_free(cas);
    return is_loaded;
}

/* Adds to the chain the intermediate CAs that are only in the CA file, because the other side may
 * trust only the root. */
static bool complete_chain(SSL_CTX *ssl, X509 *own, certificate_list *chain)
{
    certificate_list *known = X509_STORE_get1_all_certs(SSL_CTX_get_cert_store(ssl));
    bool is_complete = known != NULL && X509_add_certs(known, chain, X509_ADD_FLAG_UP_REF) == 1;
    certificate_list *path = is_complete ? X509_build_chain(own, known, NULL, 0, NULL, NULL) : NULL;
    for (int i = 1; is_complete && i < sk_X509_num(path); i++) {
        is_complete =
            X509_add_cert(chain, sk_X509_value(path, i),
                          X509_ADD_FLAG_UP_REF | X509_ADD_FLAG_NO_DUP | X509_ADD_FLAG_NO_SS) == 1;
    }
    certificates_free(path);
    certificates_free(known);
    ERR_clear_error();
    return is_complete;
}

/* Loads the certificate and key. The key's certificate may be anywhere in its file; the other
 * certificates are its chain. */
static bool load_identity(SSL_CTX *ssl,
                          const struct tls_settings *settings,
                          char *error,
                          size_t error_size)
{
    certificate_list *chain = certificates_read(settings->cert, error, error_size);
    EVP_PKEY *key = chain != NULL ? certificate_read_key(settings->key, error, error_size) : NULL;
    X509 *own = NULL;
    for (int i = 0; key != NULL && own == NULL && i < sk_X509_num(chain); i++) {
        if (X509_check_private_key(sk_X509_value(chain, i), key) == 1) {
            own = sk_X509_delete(chain, i);
        }
    }
    ERR_clear_error();
    const bool is_loaded = own != NULL &&
                           (!tls_is_given(settings->ca) || complete_chain(ssl, own, chain)) &&
                           SSL_CTX_use_cert_and_key(ssl, own, key, chain, 1) == 1;
    if (key != NULL && own == NULL) {
        (void)snprintf(error, error_size, "%s is not the key of %s", settings->key, settings->cert);
    } else if (key != NULL && !is_loaded) {
        (void)snprintf(error, error_size, "cannot use %s: %s", settings->cert, tls_last_reason());
    }
    X509_free(own);
    EVP_PKEY_free(key);
    certificates_free(chain);
    return is_loaded;
}

struct tls_context *tls_context_new(const struct tls_settings *settings,
                                    char *error,
                                    size_t error_size)
{
    if (tls_is_given(settings->cert) != tls_is_given(settings->key)) {
        (void)snprintf(error, error_size, "a certificate and its key must be given together");
        return NULL;
    }
    const char *names = tls_is_given(settings->peer_names) ? settings->peer_names : "";
    struct tls_context *context = heap_try_alloc(sizeof *context + strlen(names) + 1);
    if (context == NULL) {
        (void)snprintf(error, error_size, "out of memory");
        return NULL;
    }
    memcpy(context->peer_names, names, strlen(names) + 1);
    atomic_init(&context->references, 1);
    context->has_ca_file = tls_is_given(settings->ca);
    context->ssl = SSL_CTX_new(TLS_method());
    context->method = tls_stream_method_new();
    bool is_ready = context->ssl != NULL && context->method != NULL && set_policy(context->ssl);
    if (!is_ready) {
        (void)snprintf(error, error_size, "cannot set up OpenSSL: %s", tls_last_reason());
    }
    is_ready = is_ready && load_cas(context->ssl, settings->ca, error, error_size) &&
               (!tls_is_given(settings->cert) ||
                load_identity(context->ssl, settings, error, error_size)) &&
               tls_context_check(context, settings, error, error_size);
    ERR_clear_error();
    if (!is_ready) {
        tls_context_release(context);
        return NULL;
    }
    return context;
}

struct tls_context *tls_context_share(struct tls_context *context)
{
    if (context != NULL) {
        (void)atomic_fetch_add(&context->references, 1);
    }
    return context;
}

void tls_context_release(struct tls_context *context)
{
    if (context != NULL && atomic_fetch_sub(&context->references, 1) == 1) {
        SSL_CTX_free(context->ssl);
        BIO_meth_free(context->method);
        heap_try_free(context);
    }
}

struct tls_expiry tls_context_expiry(const struct tls_context *context)
{
    return context->expiry;
}

char *tls_context_chain_pem(const struct tls_context *context)
{
    X509 *own = SSL_CTX_get0_certificate(context->ssl);
    certificate_list *chain = NULL;
    (void)SSL_CTX_get0_chain_certs(context->ssl, &chain);
    BIO *memory = own != NULL ? BIO_new(BIO_s_mem()) : NULL;
    bool is_written = memory != NULL && PEM_write_bio_X509(memory, own) == 1;
    for (int i = 0; is_written && i < sk_X509_num(chain); i++) {
        is_written = PEM_write_bio_X509(memory, sk_X509_value(chain, i)) == 1;
    }
    char *data = NULL;
    const size_t size = is_written ? (size_t)BIO_get_mem_data(memory, &data) : 0;
    char *text = size > 0 ? heap_try_alloc(size + 1) : NULL;
    if (text != NULL) {
        memcpy(text, data, size);
        text[size] = '\0';
    }
    BIO_free(memory);
    return text;
}

const char *tls_context_check_node(const struct tls_context *context, X509 *certificate)
{
    if (!certificate_is_node(certificate)) {
        return "is not a node certificate: it needs the extended key usages serverAuth and "
               "clientAuth";
    }
    if (context->peer_names[0] != '\0' &&
        !certificate_has_any_name(certificate, context->peer_names)) {
        return "has none of the names of tls-peer-names";
    }
    return NULL;
}
