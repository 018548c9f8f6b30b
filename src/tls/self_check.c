/* Checks a node's new certificates as its peers and clients will, so that a reload can keep the old
 * ones if the new ones do not work. */
#include "tls/private.h"

#include <openssl/err.h>
#include <stdio.h>

/* Each round moves up to 17 KiB each way, and OpenSSL accepts chains of 100 KiB. */
#define HANDSHAKE_ROUNDS_MAX 32

static void note_expiry(struct tls_context *context, const certificate_list *path)
{
    context->expiry.own = certificate_expiry(sk_X509_value(path, 0));
    context->expiry.ca = context->expiry.own;
    for (int i = 1; i < sk_X509_num(path); i++) {
        const X509 *ca = sk_X509_value(path, i);
        if (i == 1 || certificate_expiry(ca) < context->expiry.ca) {
            context->expiry.ca = certificate_expiry(ca);
            (void)X509_NAME_oneline(X509_get_subject_name(ca), context->expiry.ca_name,
                                    sizeof context->expiry.ca_name);
        }
    }
}

/* Verifies this side's certificate as a peer will. Returns X509_V_OK or an X509 error code. */
static int verify_own(struct tls_context *context, X509_STORE *trusted, int purpose)
{
    certificate_list *chain = NULL;
    (void)SSL_CTX_get0_chain_certs(context->ssl, &chain);
    X509_STORE_CTX *check = X509_STORE_CTX_new();
    int result = X509_V_ERR_OUT_OF_MEM;
    if (check != NULL &&
        X509_STORE_CTX_init(check, trusted, SSL_CTX_get0_certificate(context->ssl), chain) == 1 &&
        X509_STORE_CTX_set_purpose(check, purpose) == 1) {
        result = X509_verify_cert(check) == 1 ? X509_V_OK : X509_STORE_CTX_get_error(check);
    }
    if (result == X509_V_OK) {
        note_expiry(context, X509_STORE_CTX_get0_chain(check));
    }
    X509_STORE_CTX_free(check);
    return result;
}

static bool check_node(struct tls_context *context,
                       const struct tls_settings *settings,
                       char *error,
                       size_t error_size)
{
    X509 *own = SSL_CTX_get0_certificate(context->ssl);
    const char *fault = own != NULL ? tls_context_check_node(context, own) : "is not given";
    if (fault != NULL) {
        (void)snprintf(error, error_size, "%s %s", own != NULL ? settings->cert : "a certificate",
                       fault);
        return false;
    }
    X509_STORE *cas = SSL_CTX_get_cert_store(context->ssl);
    int result = verify_own(context, cas, X509_PURPOSE_SSL_SERVER);
    result = result == X509_V_OK ? verify_own(context, cas, X509_PURPOSE_SSL_CLIENT) : result;
    if (result != X509_V_OK) {
        (void)snprintf(error, error_size, "%s is not valid under the CAs of %s: %s", settings->cert,
                       tls_is_given(settings->ca) ? settings->ca : "the system",
                       X509_verify_cert_error_string(result));
        return false;
    }
    if (!certificate_has_host(own, settings->node_host)) {
        (void)snprintf(error, error_size,
                       "%s does not name %s, where peers dial this node (--advertise), among its "
                       "subject alternative names",
                       settings->cert, settings->node_host);
        return false;
    }
    return true;
}

/* A client ignores the part of a chain above the CA that it trusts, such as a cross-signed copy of
 * its root. So the dates of a CA do not show that the chain is unusable. */
static int forgive_dates_of_cas(int is_valid, X509_STORE_CTX *check)
{
    const int fault = X509_STORE_CTX_get_error(check);
    return is_valid != 0 ||
           (X509_STORE_CTX_get_error_depth(check) > 0 &&
            (fault == X509_V_ERR_CERT_HAS_EXPIRED || fault == X509_V_ERR_CERT_NOT_YET_VALID));
}

/* Which CAs clients trust is unknown here, so the certificate itself is the one that is trusted. */
static bool check_serving(struct tls_context *context,
                          const struct tls_settings *settings,
                          char *error,
                          size_t error_size)
{
    X509_STORE *itself = X509_STORE_new();
    int result = X509_V_ERR_OUT_OF_MEM;
    if (itself != NULL && X509_STORE_set_flags(itself, X509_V_FLAG_PARTIAL_CHAIN) == 1 &&
        X509_STORE_add_cert(itself, SSL_CTX_get0_certificate(context->ssl)) == 1) {
        X509_STORE_set_verify_cb(itself, forgive_dates_of_cas);
        result = verify_own(context, itself, X509_PURPOSE_SSL_SERVER);
    }
    X509_STORE_free(itself);
    if (result == X509_V_OK && X509_check_purpose(SSL_CTX_get0_certificate(context->ssl),
                                                  X509_PURPOSE_SSL_SERVER, 0) != 1) {
        result = X509_V_ERR_INVALID_PURPOSE;
    }
    if (result != X509_V_OK) {
        (void)snprintf(error, error_size, "%s is not valid for a server: %s", settings->cert,
                       X509_verify_cert_error_string(result));
    }
    return result == X509_V_OK;
}

/* Accepts any chain in the test handshake. The chain has already been verified, with better error
 * messages. */
static int accept_any(int is_valid, X509_STORE_CTX *check)
{
    (void)is_valid;
    (void)check;
    return 1;
}

static bool can_go_on(SSL *side)
{
    const int kind = SSL_get_error(side, SSL_do_handshake(side));
    return kind == SSL_ERROR_NONE || kind == SSL_ERROR_WANT_READ || kind == SSL_ERROR_WANT_WRITE;
}

/* Runs a handshake of the context with itself. A valid certificate can still have a key that TLS
 * cannot use, such as one on a rare curve. */
static bool shakes_hands(const struct tls_context *context, bool is_mutual)
{
    SSL *client = SSL_new(context->ssl);
    SSL *server = SSL_new(context->ssl);
    BIO *client_end = NULL;
    BIO *server_end = NULL;
    bool is_well =
        client != NULL && server != NULL && BIO_new_bio_pair(&client_end, 0, &server_end, 0) == 1;
    if (is_well) {
        SSL_set_bio(client, client_end, client_end);
        SSL_set_bio(server, server_end, server_end);
        SSL_set_connect_state(client);
        SSL_set_accept_state(server);
        SSL_set_verify(
            server, is_mutual ? SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT : SSL_VERIFY_NONE,
            accept_any);
    }
    bool is_done = false;
    for (int i = 0; is_well && !is_done && i < HANDSHAKE_ROUNDS_MAX; i++) {
        is_well = can_go_on(client) && can_go_on(server);
        is_done = is_well && SSL_is_init_finished(client) && SSL_is_init_finished(server);
    }
    SSL_free(client);
    SSL_free(server);
    return is_done;
}

bool tls_context_check(struct tls_context *context,
                       const struct tls_settings *settings,
                       char *error,
                       size_t error_size)
{
    const bool is_node = tls_is_given(settings->node_host);
    if (!is_node && !settings->is_serving) {
        return true;
    }
    if (is_node ? !check_node(context, settings, error, error_size)
                : !check_serving(context, settings, error, error_size)) {
        return false;
    }
    ERR_clear_error();
    if (!shakes_hands(context, is_node)) {
        (void)snprintf(error, error_size,
                       "a test handshake with %s fails (%s); TLS takes keys of RSA, Ed25519, and "
                       "the curves P-256, P-384 and P-521",
                       settings->cert, tls_last_reason());
        return false;
    }
    return true;
}
