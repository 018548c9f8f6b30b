#include "tls/stream.h"

#include "base/os/heap_try.h"
#include "tls/private.h"

#include <errno.h>
#include <openssl/err.h>
#include <stdio.h>
#include <sys/socket.h>

/* More than OpenSSL reads ahead: one record with its overhead. */
#define READ_AHEAD_MAX ((size_t)20 * 1024)

struct tls_stream {
    SSL *ssl;                    /* Owned. */
    struct tls_context *context; /* One reference. */
    enum tls_role role;
    struct tls_io io;
    int fd;          /* -1 unless it is over a socket. */
    bool is_paused;  /* OpenSSL is told that there is no input now. */
    bool is_drained; /* The last read from `io` returned less than was asked for. */
    bool has_ended;  /* Failed or closed. */
    int reason;      /* The errno of that end; 0 = closed by the other side. */
    int fault;       /* TLS_ACCEPT: why the client's certificate is not valid; 0 = no reason. */
    bool has_io_failed;
    bool is_mid_write; /* OpenSSL holds a record that is not completely written. */
    char error[160];
};

/* ---- OpenSSL's view of a struct tls_io ---- */

static int report_io(BIO *bio, ssize_t result, int direction, size_t *out_size)
{
    struct tls_stream *stream = BIO_get_data(bio);
    BIO_clear_retry_flags(bio);
    if (result == 0) {
        BIO_set_flags(bio, direction | BIO_FLAGS_SHOULD_RETRY);
    } else if (result < 0) {
        stream->has_io_failed = true;
        stream->reason = errno;
    }
    *out_size = result > 0 ? (size_t)result : 0;
    return result > 0;
}

static int bio_read(BIO *bio, char *memory, size_t size, size_t *out_size)
{
    struct tls_stream *stream = BIO_get_data(bio);
    const ssize_t result =
        stream->is_paused ? 0 : stream->io.read(stream->io.context, (uint8_t *)memory, size);
    stream->is_drained = result < (ssize_t)size;
    return report_io(bio, result, BIO_FLAGS_READ, out_size);
}

static int bio_write(BIO *bio, const char *memory, size_t size, size_t *out_size)
{
    const struct tls_stream *stream = BIO_get_data(bio);
    const ssize_t result = stream->io.write(stream->io.context, bytes_of(memory, size));
    return report_io(bio, result, BIO_FLAGS_WRITE, out_size);
}

static long bio_control(BIO *bio, int command, long number, void *pointer)
{
    (void)bio;
    (void)number;
    (void)pointer;
    return command == BIO_CTRL_FLUSH;
}

BIO_METHOD *tls_stream_method_new(void)
{
    BIO_METHOD *method = BIO_meth_new(BIO_TYPE_SOURCE_SINK, "quorate");
    if (method != NULL) {
        (void)BIO_meth_set_read_ex(method, bio_read); /* These only store a pointer. */
        (void)BIO_meth_set_write_ex(method, bio_write);
        (void)BIO_meth_set_ctrl(method, bio_control);
    }
    return method;
}

static ssize_t bytes_moved(ssize_t result)
{
    return result < 0 && (errno == EAGAIN || errno == EINTR) ? 0 : result;
}

static ssize_t read_socket(void *context, uint8_t *memory, size_t size)
{
    const struct tls_stream *stream = context;
    const ssize_t result = recv(stream->fd, memory, size, 0);
    if (result == 0) {
        errno = 0;
        return -1;
    }
    return bytes_moved(result);
}

static ssize_t write_socket(void *context, struct bytes bytes)
{
    const struct tls_stream *stream = context;
    return bytes_moved(send(stream->fd, bytes.data, bytes.size, MSG_NOSIGNAL));
}

/* ---- who is accepted ---- */

static bool is_between_nodes(enum tls_role role)
{
    return role == TLS_DIAL_NODE || role == TLS_ACCEPT_NODE;
}

static bool role_dials(enum tls_role role)
{
    return role == TLS_DIAL || role == TLS_DIAL_NODE;
}

/* Called for each certificate in the other side's chain, the leaf last. */
static int verify_certificate(int is_valid, X509_STORE_CTX *check)
{
    const SSL *ssl = X509_STORE_CTX_get_ex_data(check, SSL_get_ex_data_X509_STORE_CTX_idx());
    struct tls_stream *stream = SSL_get_app_data(ssl);
    if (is_valid != 1 && stream->role == TLS_ACCEPT) {
        /* The client may have a certificate for another purpose, and log in by a password. */
        const int fault = X509_STORE_CTX_get_error(check);
        if (stream->fault == 0) {
            stream->fault = fault != X509_V_OK ? fault : X509_V_ERR_UNSPECIFIED;
        }
        return 1;
    }
    if (is_valid != 1) {
        (void)snprintf(stream->error, sizeof stream->error, "its certificate is refused: %s",
                       X509_verify_cert_error_string(X509_STORE_CTX_get_error(check)));
        return 0;
    }
    if (!is_between_nodes(stream->role) || X509_STORE_CTX_get_error_depth(check) > 0) {
        return 1;
    }
    const char *fault = tls_context_check_node(stream->context, X509_STORE_CTX_get0_cert(check));
    if (fault != NULL) {
        (void)snprintf(stream->error, sizeof stream->error, "its certificate %s", fault);
        X509_STORE_CTX_set_error(check, X509_V_ERR_INVALID_PURPOSE);
    }
    return fault == NULL;
}

static bool expect_host(SSL *ssl, const char *host)
{
    char name[256];
    /* Certificates have neither the zone of an IPv6 address nor the final dot of a DNS name. */
    size_t size = strcspn(host, "%");
    size -= size > 0 && host[size - 1] == '.' ? 1 : 0;
    if (size == 0 || size >= sizeof name) {
        return false;
    }
    (void)snprintf(name, sizeof name, "%.*s", (int)size, host);
    X509_VERIFY_PARAM *expected = SSL_get0_param(ssl);
    X509_VERIFY_PARAM_set_hostflags(expected, X509_CHECK_FLAG_NO_PARTIAL_WILDCARDS);
    return X509_VERIFY_PARAM_set1_ip_asc(expected, name) == 1 ||
           (X509_VERIFY_PARAM_set1_host(expected, name, size) == 1 &&
            SSL_set_tlsext_host_name(ssl, name) == 1);
}

struct tls_stream *tls_stream_new(struct tls_context *context,
                                  enum tls_role role,
                                  const char *host,
                                  const struct tls_io *io)
{
    struct tls_stream *stream = heap_try_alloc(sizeof *stream);
    if (stream == NULL) {
        return NULL;
    }
    *stream = (struct tls_stream){.ssl = SSL_new(context->ssl),
                                  .context = tls_context_share(context),
                                  .role = role,
                                  .io = *io,
                                  .fd = -1};
    BIO *bio = stream->ssl != NULL && SSL_set_app_data(stream->ssl, stream) == 1
                   ? BIO_new(context->method)
                   : NULL;
    if (bio == NULL) {
        tls_stream_free(stream);
        return NULL;
    }
    BIO_set_data(bio, stream);
    BIO_set_init(bio, 1);
    SSL_set_bio(stream->ssl, bio, bio);
    if (role != TLS_ACCEPT) {
        SSL_set_verify(stream->ssl, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT,
                       verify_certificate);
    } else if (context->has_ca_file) {
        SSL_set_verify(stream->ssl, SSL_VERIFY_PEER, verify_certificate);
    }
    if (role_dials(role)) {
        SSL_set_connect_state(stream->ssl);
    } else {
        SSL_set_accept_state(stream->ssl);
    }
    if (role_dials(role) && !expect_host(stream->ssl, host)) {
        stream->has_ended = true;
        stream->reason = EPROTO;
        (void)snprintf(stream->error, sizeof stream->error, "its host name is not valid");
    }
    return stream;
}

struct tls_stream *tls_stream_new_socket(struct tls_context *context,
                                         enum tls_role role,
                                         const char *host,
                                         int fd)
{
    const struct tls_io io = {.read = read_socket, .write = write_socket};
    struct tls_stream *stream = tls_stream_new(context, role, host, &io);
    if (stream != NULL) {
        stream->io.context = stream;
        stream->fd = fd;
    }
    return stream;
}

void tls_stream_free(struct tls_stream *stream)
{
    if (stream != NULL) {
        SSL_free(stream->ssl);
        tls_context_release(stream->context);
        heap_try_free(stream);
    }
}

/* ---- moving bytes ---- */

/* Clears the thread's OpenSSL error queue. Otherwise SSL_get_error would mistake errors that other
 * code left there for ours. */
static void clear_errors(void)
{
    if (ERR_peek_error() != 0) {
        ERR_clear_error();
    }
}

static void explain_protocol_error(struct tls_stream *stream)
{
    const int reason = ERR_GET_REASON(ERR_peek_error());
    const char *text = ERR_reason_error_string(ERR_peek_error());
    char *out = stream->error;
    if (reason == SSL_R_WRONG_VERSION_NUMBER || reason == SSL_R_PACKET_LENGTH_TOO_LONG) {
        (void)snprintf(out, sizeof stream->error, "it does not speak TLS");
    } else if (reason == SSL_R_PEER_DID_NOT_RETURN_A_CERTIFICATE) {
        (void)snprintf(out, sizeof stream->error, "it showed no certificate");
    } else if (reason == SSL_R_TLSV13_ALERT_CERTIFICATE_REQUIRED) {
        (void)snprintf(out, sizeof stream->error, "it requires a client certificate");
    } else if (reason > SSL_AD_REASON_OFFSET && reason <= SSL_AD_REASON_OFFSET + UINT8_MAX) {
        (void)snprintf(out, sizeof stream->error, "it refused this side with the alert '%s'",
                       SSL_alert_desc_string_long(reason - SSL_AD_REASON_OFFSET));
    } else {
        (void)snprintf(out, sizeof stream->error, "%s", text != NULL ? text : "TLS error");
    }
}

/* Interprets the result of an OpenSSL call that did not succeed, and records a failure in the
 * stream. */
static enum tls_step classify_failure(struct tls_stream *stream, int result)
{
    const int kind = SSL_get_error(stream->ssl, result);
    if (kind == SSL_ERROR_WANT_READ || kind == SSL_ERROR_WANT_WRITE) {
        return kind == SSL_ERROR_WANT_READ ? TLS_WANTS_READ : TLS_WANTS_WRITE;
    }
    stream->has_ended = true;
    if (stream->error[0] != '\0') {
        stream->reason = EPROTO;
    } else if (kind == SSL_ERROR_ZERO_RETURN || stream->has_io_failed) {
        (void)snprintf(stream->error, sizeof stream->error, "%s",
                       stream->reason == 0 ? "it has closed the connection"
                                           : strerrordesc_np(stream->reason));
    } else {
        stream->reason = EPROTO;
        explain_protocol_error(stream);
    }
    ERR_clear_error();
    return TLS_FAILED;
}

enum tls_step tls_stream_handshake(struct tls_stream *stream)
{
    if (stream->has_ended) {
        return TLS_FAILED;
    }
    clear_errors();
    const int result = SSL_do_handshake(stream->ssl);
    return result == 1 ? TLS_DONE : classify_failure(stream, result);
}

ssize_t tls_stream_read(struct tls_stream *stream, uint8_t *memory, size_t size)
{
    size_t total = 0;
    clear_errors();
    stream->is_drained = false;
    while (total < size && !stream->has_ended) {
        if (stream->is_drained && SSL_has_pending(stream->ssl) == 0) {
            break;
        }
        /* From a socket, read only what is sure to fit, and skip the system call that would find it
         * empty. */
        stream->is_paused =
            stream->fd >= 0 && (stream->is_drained || size - total < READ_AHEAD_MAX);
        size_t count = 0;
        if (SSL_read_ex(stream->ssl, memory + total, size - total, &count) != 1) {
            (void)classify_failure(stream, 0);
            break;
        }
        total += count;
    }
    stream->is_paused = false;
    errno = stream->reason;
    return total == 0 && stream->has_ended ? -1 : (ssize_t)total;
}

ssize_t tls_stream_write(struct tls_stream *stream, struct bytes bytes)
{
    size_t total = 0;
    clear_errors();
    while (total < bytes.size) {
        size_t count = 0;
        stream->is_mid_write =
            SSL_write_ex(stream->ssl, bytes.data + total, bytes.size - total, &count) != 1;
        if (stream->is_mid_write) {
            const bool has_failed = classify_failure(stream, 0) == TLS_FAILED;
            errno = stream->reason;
            return has_failed && total == 0 ? -1 : (ssize_t)total;
        }
        total += count;
    }
    return (ssize_t)total;
}

void tls_stream_shutdown(struct tls_stream *stream)
{
    /* After half a record, close_notify could complete a write that the caller counts as not
     * sent. */
    if (SSL_is_init_finished(stream->ssl) && stream->reason == 0 && !stream->has_io_failed &&
        !stream->is_mid_write) {
        (void)SSL_shutdown(stream->ssl); /* Best effort. */
        clear_errors();
    }
}

bool tls_stream_has_ended(const struct tls_stream *stream)
{
    return stream->has_ended;
}

bool tls_stream_was_closed(const struct tls_stream *stream)
{
    return stream->has_ended && stream->reason == 0;
}

const char *tls_stream_error(const struct tls_stream *stream)
{
    return stream->error;
}

bool tls_stream_identify(const struct tls_stream *stream,
                         char *out_names,
                         size_t size,
                         const char **out_fault)
{
    X509 *other = SSL_get0_peer_certificate(stream->ssl);
    const long fault = stream->fault != 0 ? stream->fault : SSL_get_verify_result(stream->ssl);
    out_names[0] = '\0';
    *out_fault = fault != X509_V_OK ? X509_verify_cert_error_string(fault) : NULL;
    if (other != NULL && fault == X509_V_OK) {
        certificate_print_names(other, out_names, size);
    }
    return other != NULL;
}

bool tls_stream_is_trusted(const struct tls_stream *stream, const struct tls_context *context)
{
    X509 *other = SSL_get0_peer_certificate(stream->ssl);
    if (other == NULL || stream->fault != 0) {
        return stream->role == TLS_ACCEPT;
    }
    X509_STORE_CTX *check = X509_STORE_CTX_new();
    bool is_trusted =
        check != NULL && X509_STORE_CTX_init(check, SSL_CTX_get_cert_store(context->ssl), other,
                                             SSL_get_peer_cert_chain(stream->ssl)) == 1;
    if (is_trusted) {
        X509_STORE_CTX_set_flags(check, X509_V_FLAG_NO_CHECK_TIME);
        is_trusted = X509_verify_cert(check) == 1;
    }
    X509_STORE_CTX_free(check);
    clear_errors();
    return is_trusted;
}
