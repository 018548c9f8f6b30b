/* The TLS implementation behind struct transport_tls. */
#include "base/os/heap_try.h"
#include "client/transport.h"
#include "tls/stream.h"

#include <netdb.h>
#include <stdio.h>

static bool handshake(struct transport *transport, char *error, size_t size)
{
    char host[NI_MAXHOST];
    if (transport->stream == NULL && transport_host(transport->address, host, sizeof host)) {
        transport->stream =
            tls_stream_new_socket(transport->tls->context, TLS_DIAL, host, transport->fd);
    }
    const enum tls_step step =
        transport->stream != NULL ? tls_stream_handshake(transport->stream) : TLS_FAILED;
    transport->is_connected = step == TLS_DONE;
    transport->awaits_input = step == TLS_WANTS_READ;
    if (step == TLS_FAILED) {
        (void)snprintf(error, size, "no TLS connection to %s: %s", transport->address,
                       transport->stream != NULL ? tls_stream_error(transport->stream)
                                                 : "out of memory");
    }
    return step != TLS_FAILED;
}

static void end(struct tls_stream *stream)
{
    tls_stream_shutdown(stream);
    tls_stream_free(stream);
}

static void release(struct transport_tls *tls)
{
    tls_context_release(tls->context);
    heap_try_free(tls);
}

struct transport_tls *transport_tls_new(
    const char *ca, const char *cert, const char *key, char *error, size_t size)
{
    struct transport_tls *tls = heap_try_alloc(sizeof *tls);
    if (tls == NULL) {
        (void)snprintf(error, size, "out of memory");
        return NULL;
    }
    const struct tls_settings settings = {.ca = ca, .cert = cert, .key = key};
    *tls = (struct transport_tls){.context = tls_context_new(&settings, error, size),
                                  .handshake = handshake,
                                  .read = tls_stream_read,
                                  .write = tls_stream_write,
                                  .error = tls_stream_error,
                                  .end = end,
                                  .release = release};
    if (tls->context == NULL) {
        heap_try_free(tls);
        return NULL;
    }
    return tls;
}
