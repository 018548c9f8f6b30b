#include "node/control/membership/advertise.h"

#include "base/check.h"
#include "base/hash.h"
#include "base/mark.h"
#include "base/min_max.h"
#include "node/context/context.h"
#include "node/control/membership/private.h"
#include "node/control/state.h"
#include "node/groups/groups.h"
#include "node/links/peer_message.h"
#include "node/links/peers.h"

/* ---- the list ---- */

static void write_text(struct writer *w, const char *text)
{
    const struct bytes bytes = bytes_of_text(text);
    Q_CHECK(bytes.size > 0 && bytes.size <= UINT8_MAX);
    write_u8(w, (uint8_t)bytes.size);
    write_bytes(w, bytes);
}

/* The text must be printable and without blanks or commas, because it goes into lines that are
 * split at those. */
static void read_text(struct reader *r, char *out, size_t out_size)
{
    const struct bytes text = read_bytes(r, read_u8(r));
    if (text.size == 0 || text.size >= out_size) {
        r->failed = true;
        return;
    }
    for (size_t i = 0; i < text.size; i++) {
        const uint8_t c = text.data[i];
        if (c <= ' ' || c > '~' || c == ',') {
            r->failed = true;
            return;
        }
    }
    bytes_to_text(text, out, out_size);
}

static void write_address(struct writer *w, const struct client_address *address)
{
    Q_CHECK(address->port != 0);
    write_u8(w, (uint8_t)address->protocol);
    write_u16(w, address->port);
    write_text(w, address->name);
    write_text(w, address->host);
}

static void read_address(struct reader *r, struct client_address *out_address)
{
    const uint8_t protocol = read_u8(r);
    *out_address =
        (struct client_address){.protocol = (enum client_protocol)protocol, .port = read_u16(r)};
    read_text(r, out_address->name, sizeof out_address->name);
    read_text(r, out_address->host, sizeof out_address->host);
    if ((protocol != CLIENT_RESP && protocol != CLIENT_HTTP) || out_address->port == 0) {
        r->failed = true;
    }
}

void advertise_list_write(struct writer *w, const struct advertise_list *list)
{
    Q_CHECK(list->count <= LISTENERS_MAX);
    write_u8(w, (uint8_t)list->count);
    for (size_t i = 0; i < list->count; i++) {
        write_address(w, &list->addresses[i]);
    }
}

static bool is_listed(const struct advertise_list *list, const struct client_address *address)
{
    for (size_t i = 0; i < list->count; i++) {
        if (list->addresses[i].protocol == address->protocol &&
            bytes_equal(bytes_of_text(list->addresses[i].name), bytes_of_text(address->name))) {
            return true;
        }
    }
    return false;
}

void advertise_list_read(struct reader *r, struct advertise_list *out_list)
{
    const uint8_t count = read_u8(r);
    out_list->count = 0;
    if (count > LISTENERS_MAX) {
        r->failed = true;
    }
    for (uint8_t i = 0; i < count && !r->failed; i++) {
        struct client_address *address = &out_list->addresses[i];
        read_address(r, address);
        if (!r->failed && is_listed(out_list, address)) {
            r->failed = true;
        }
        out_list->count += r->failed ? 0 : 1;
    }
    r->failed = r->failed || reader_left(r) > 0;
}

/* Never 0: that means "none". */
static uint64_t hash_of(struct bytes list)
{
    const uint64_t hash = hash_bytes(list);
    return hash != 0 ? hash : 1;
}

/* ---- stored addresses ---- */

void node_advertise(struct control *control, const struct client_address *addresses, size_t count)
{
    Q_CHECK(count <= LISTENERS_MAX);
    struct advertise_book *book = &control->membership->about;
    struct advertise_list list = {.count = count};
    memcpy(list.addresses, addresses, count * sizeof *addresses);
    buf_clear(&book->own);
    struct writer w = writer_of(buf_reserve(&book->own, ADVERTISE_SIZE_MAX), ADVERTISE_SIZE_MAX);
    advertise_list_write(&w, &list);
    Q_CHECK(!w.failed);
    buf_added(&book->own, writer_size(&w));
    book->own_hash = hash_of(buf_bytes(&book->own));
    for (size_t i = 0; i < links_peer_count(control->links); i++) {
        links_peer_at(control->links, i)->control->about.again_at_ms = control->ctx->now_ms;
    }
}

size_t node_client_addresses(const struct control *control, node_id id, struct client_address *out)
{
    const struct peer *peer = links_peer(control->links, id);
    const struct buf *kept = peer != NULL ? &peer->control->about.list : NULL;
    if (id == control->ctx->self) {
        kept = &control->membership->about.own;
    }
    if (kept == NULL || buf_size(kept) == 0) {
        return 0;
    }
    struct reader r = reader_of(buf_bytes(kept));
    struct advertise_list list;
    advertise_list_read(&r, &list);
    Q_CHECK(!r.failed);
    memcpy(out, list.addresses, list.count * sizeof *out);
    return list.count;
}

/* ---- sending ---- */

static void send_about(struct control *control, const struct peer *to, bool asks)
{
    struct buf *out = links_send_begin(control->links, to->id, PEER_ABOUT);
    if (out == NULL) {
        return;
    }
    buf_append_uint(out, asks ? 1 : 0, 1);
    buf_append_uint(out, to->control->about.hash, 8);
    buf_append(out, buf_bytes(&control->membership->about.own));
    links_send_end(control->links, to->id);
}

void advertise_ask(struct control *control, const struct peer *peer)
{
    send_about(control, peer, true);
}

void advertise_send(const struct node_context *ctx, struct peer *peer, bool forgot)
{
    struct advertise_peer *about = &peer->control->about;
    if (!forgot || about->confirmed != 0) {
        about->again_at_ms = ctx->now_ms;
    }
    about->confirmed = forgot ? 0 : about->confirmed;
}

/* Reads a list to the end of the input, and stores it. Returns false if it is malformed. */
static bool take_list(struct advertise_peer *about, struct reader *r)
{
    const struct bytes encoded = bytes_of(r->at, reader_left(r));
    struct advertise_list list;
    advertise_list_read(r, &list);
    if (r->failed) {
        return false;
    }
    const uint64_t hash = hash_of(encoded);
    if (hash != about->hash) {
        Q_MARK(NODE_ABOUT_HEARD);
        about->hash = hash;
        buf_clear(&about->list);
        buf_append(&about->list, encoded);
    }
    return true;
}

void advertise_receive_waiting(struct control *control, node_id from, struct reader *r)
{
    struct advertise_peer *about = &links_peer(control->links, from)->control->about;
    if (take_list(about, r)) {
        about->waited_at_ms = control->ctx->now_ms;
    }
}

void advertise_receive(struct control *control, node_id from, struct reader *r)
{
    struct peer *peer = links_peer(control->links, from);
    struct advertise_peer *about = &peer->control->about;
    const uint8_t asks = read_u8(r);
    const uint64_t confirmed = read_u64(r);
    if (asks > 1 || !take_list(about, r)) {
        return;
    }
    about->confirmed = confirmed;
    if (asks == 1 && control->membership->about.may_speak &&
        control->membership->about.own_hash != 0) {
        send_about(control, peer, false);
    }
}

/* Whether this peer must still be sent the list. */
static bool is_owed(const struct control *control, const struct peer *peer)
{
    const struct advertise_book *book = &control->membership->about;
    /* Two nodes that share no group exchange no other messages. Without an answer, this node would
     * never learn whether the peer has restarted, and would forward nothing to it. */
    const bool is_known = peer->control->about.confirmed == book->own_hash;
    return (!is_known || peer->may_have_restarted) && peer->connected && book->own_hash != 0 &&
           book->may_speak;
}

static uint64_t waiting_deadline(const struct control *control)
{
    const struct advertise_book *book = &control->membership->about;
    if (book->may_speak || book->own_hash == 0) {
        return UINT64_MAX;
    }
    return max_u64(book->told_waiting_ms, control->ctx->started_at_ms) + ADVERTISE_WAITING_MS;
}

void advertise_tick(struct control *control)
{
    struct advertise_book *book = &control->membership->about;
    book->may_speak = book->may_speak || node_is_active(control->groups);
    if (control->ctx->now_ms >= waiting_deadline(control)) {
        book->told_waiting_ms = control->ctx->now_ms;
        links_send_to_all(control->links, PEER_ADDRESSES, buf_bytes(&book->own));
    }
    for (size_t i = 0; i < links_peer_count(control->links); i++) {
        struct peer *peer = links_peer_at(control->links, i);
        if (is_owed(control, peer) && peer->control->about.again_at_ms <= control->ctx->now_ms) {
            peer->control->about.again_at_ms = control->ctx->now_ms + ADVERTISE_AGAIN_MS;
            send_about(control, peer, true);
        }
    }
}

uint64_t advertise_next_deadline(const struct control *control)
{
    uint64_t at = waiting_deadline(control);
    for (size_t i = 0; i < links_peer_count(control->links); i++) {
        const struct peer *peer = links_peer_at(control->links, i);
        if (is_owed(control, peer) && peer->control->about.again_at_ms < at) {
            at = peer->control->about.again_at_ms;
        }
    }
    return at;
}
