#include "server/recover/address_probe.h"

#include "base/check.h"
#include "base/cursor.h"
#include "base/err.h"
#include "base/os/clock.h"
#include "cli/connect/cli_tls.h"
#include "cli/connect/socket.h"
#include "wire/frame.h"

#include <stdio.h>

/* The body of the identify request. Its first byte is message type 0, which does not exist, so
 * earlier releases drop the frame. The empty lines make servers of text protocols answer. */
static const uint8_t BODY[] = {0, '\r', '\n', '\r', '\n'};
#define QUESTION_SIZE (FRAME_HEADER_SIZE + sizeof BODY)

static void write_question(uint8_t out[QUESTION_SIZE])
{
    memcpy(out + FRAME_HEADER_SIZE, BODY, sizeof BODY);
    const int err = frame_seal(out, QUESTION_SIZE, &(struct frame){.flags = FRAME_IDENTIFY});
    Q_CHECK(err == Q_OK);
}

/* False: more bytes are needed. */
static bool read_answer(struct bytes in, struct address_probe *occupant)
{
    struct frame frame;
    size_t size = 0;
    const int err = frame_parse(in, &frame, &size);
    if (err == Q_EAGAIN && in.size < FRAME_HEADER_SIZE) {
        return false;
    }
    if (err == Q_OK && (frame.flags & FRAME_IDENTIFY) != 0 && frame.body.size == 0) {
        occupant->kind = frame.cluster_id != 0 ? ADDRESS_PROBE_MEMBER : ADDRESS_PROBE_EMPTY_NODE;
        occupant->cluster_id = frame.cluster_id;
        occupant->id = frame.from;
        return true;
    }
    struct reader r = reader_of(in);
    /* A proxy may send a TLS alert. */
    const bool is_tls_alert = in.size >= 2 && in.data[0] == 0x15 && in.data[1] == 3;
    if (read_u32(&r) != FRAME_MAGIC && !is_tls_alert) {
        occupant->kind = ADDRESS_PROBE_OTHER_PROGRAM;
    }
    (void)snprintf(occupant->reason, sizeof occupant->reason, "%s",
                   is_tls_alert ? "it requires TLS" : "its answer cannot be read");
    return true;
}

static struct address_probe probe_address(const char *address,
                                          const struct transport_tls *tls,
                                          int timeout_ms)
{
    struct address_probe occupant = {.kind = ADDRESS_PROBE_NONE};
    struct transport transport;
    if (socket_dial(address, tls, clock_monotonic_ms() + (uint64_t)timeout_ms, &transport,
                    occupant.reason, sizeof occupant.reason) != Q_OK) {
        return occupant;
    }
    occupant.kind = ADDRESS_PROBE_UNKNOWN;
    const uint64_t until_ms = clock_monotonic_ms() + (uint64_t)timeout_ms;
    uint8_t question[QUESTION_SIZE];
    write_question(question);
    struct buf in = {0};
    int err = socket_send(&transport, bytes_of(question, sizeof question), &in, until_ms);
    while (!read_answer(buf_bytes(&in), &occupant)) {
        if (err != Q_OK) {
            (void)snprintf(occupant.reason, sizeof occupant.reason, "%s",
                           err == Q_EAGAIN ? "it is silent" : "it closes the connection");
            break;
        }
        err = socket_receive(&transport, &in, until_ms);
    }
    buf_deinit(&in);
    transport_close(&transport);
    return occupant;
}

static bool is_identified(const struct address_probe *occupant)
{
    return occupant->kind != ADDRESS_PROBE_NONE && occupant->kind != ADDRESS_PROBE_UNKNOWN;
}

struct address_probe address_probe_run(const char *address, int timeout_ms)
{
    struct address_probe secure = {.kind = ADDRESS_PROBE_NONE};
    const struct transport_tls *tls = NULL;
    if (cli_tls_transport(&tls, secure.reason, sizeof secure.reason) && tls != NULL) {
        secure = probe_address(address, tls, timeout_ms);
    }
    if (is_identified(&secure)) {
        return secure;
    }
    /* A failed TLS handshake does not show that nothing listens there, so try without TLS too. */
    const struct address_probe plain = probe_address(address, NULL, timeout_ms);
    const bool is_vacant = plain.kind == ADDRESS_PROBE_NONE && secure.kind == ADDRESS_PROBE_NONE;
    if (is_identified(&plain) || is_vacant || secure.reason[0] == '\0') {
        return plain;
    }
    secure.kind = plain.kind == ADDRESS_PROBE_UNKNOWN ? ADDRESS_PROBE_UNKNOWN : secure.kind;
    return secure;
}
