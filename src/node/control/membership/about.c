#include "node/control/membership/about.h"

#include "base/check.h"
#include "base/hash.h"
#include "base/mark.h"
#include "base/os/heap.h"
#include "node/context/context.h"
#include "node/control/membership/private.h"
#include "node/links/peer_message.h"
#include "node/links/peers.h"

struct about_book {
    struct buf own; /* Owned. */
    uint64_t own_hash;
    /* This process has taken part. Before, nobody may hear of its start (docs/decisions/0013). */
    bool may_speak;
};

/* ---- the list ---- */

static void write_text(struct writer *w, const char *text)
{
    const struct bytes bytes = bytes_of_text(text);
    Q_CHECK(bytes.size > 0 && bytes.size <= UINT8_MAX);
    write_u8(w, (uint8_t)bytes.size);
    write_bytes(w, bytes);
}

/* Printable and without blanks: it goes into lines that are split at them. */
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
    memcpy(out, text.data, text.size);
    out[text.size] = '\0';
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

void about_list_write(struct writer *w, const struct about_list *list)
{
    Q_CHECK(list->count <= LISTENERS_MAX);
    write_u8(w, (uint8_t)list->count);
    for (size_t i = 0; i < list->count; i++) {
        write_address(w, &list->addresses[i]);
    }
}

static bool is_listed(const struct about_list *list, const struct client_address *address)
{
    for (size_t i = 0; i < list->count; i++) {
        if (list->addresses[i].protocol == address->protocol &&
            bytes_equal(bytes_of_text(list->addresses[i].name), bytes_of_text(address->name))) {
            return true;
        }
    }
    return false;
}

void about_list_read(struct reader *r, struct about_list *out_list)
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

/* ---- the book ---- */

struct about_book *about_book_new(void)
{
    return heap_alloc(sizeof(struct about_book));
}

void about_book_free(struct about_book *book)
{
    if (book == NULL) {
        return;
    }
    buf_deinit(&book->own);
    heap_free(book);
}

void node_advertise(struct node *node, const struct client_address *addresses, size_t count)
{
    Q_CHECK(count <= LISTENERS_MAX);
    struct about_book *book = node->membership->about;
    struct about_list list = {.count = count};
    memcpy(list.addresses, addresses, count * sizeof *addresses);
    buf_clear(&book->own);
    struct writer w = writer_of(buf_reserve(&book->own, ABOUT_SIZE_MAX), ABOUT_SIZE_MAX);
    about_list_write(&w, &list);
    Q_CHECK(!w.failed);
    buf_added(&book->own, writer_size(&w));
    book->own_hash = hash_of(buf_bytes(&book->own));
    for (size_t i = 0; i < node_peer_count(node); i++) {
        node_peer_at(node, i)->about.again_at_ms = node->now_ms;
    }
}

size_t node_client_addresses(const struct node *node, node_id id, struct client_address *out)
{
    const struct peer *peer = node_peer(node, id);
    const struct buf *kept = peer != NULL ? &peer->about.list : NULL;
    if (id == node->self) {
        kept = &node->membership->about->own;
    }
    if (kept == NULL || buf_size(kept) == 0) {
        return 0;
    }
    struct reader r = reader_of(buf_bytes(kept));
    struct about_list list;
    about_list_read(&r, &list);
    Q_CHECK(!r.failed);
    memcpy(out, list.addresses, list.count * sizeof *out);
    return list.count;
}

/* ---- telling ---- */

static void send_about(struct node *node, const struct peer *to, bool asks)
{
    struct buf *out = node_send_begin(node, to->id, PEER_ABOUT);
    if (out == NULL) {
        return;
    }
    buf_append_uint(out, asks ? 1 : 0, 1);
    buf_append_uint(out, to->about.hash, 8);
    buf_append(out, buf_bytes(&node->membership->about->own));
    node_send_end(node, to->id);
}

void about_ask(struct node *node, const struct peer *peer)
{
    send_about(node, peer, true);
}

void about_tell(const struct node *node, struct peer *peer, bool forgot)
{
    struct about_peer *about = &peer->about;
    if (!forgot || about->confirmed != 0) {
        about->again_at_ms = node->now_ms;
    }
    about->confirmed = forgot ? 0 : about->confirmed;
}

void about_receive(struct node *node, node_id from, struct reader *r)
{
    struct peer *peer = node_peer(node, from);
    struct about_peer *about = &peer->about;
    const uint8_t asks = read_u8(r);
    const uint64_t confirmed = read_u64(r);
    const struct bytes encoded = bytes_of(r->at, reader_left(r));
    struct about_list list;
    about_list_read(r, &list);
    if (r->failed || asks > 1) {
        return;
    }
    const uint64_t hash = hash_of(encoded);
    if (hash != about->hash) {
        Q_MARK(NODE_ABOUT_HEARD);
        about->hash = hash;
        buf_clear(&about->list);
        buf_append(&about->list, encoded);
    }
    about->confirmed = confirmed;
    if (asks == 1 && node->membership->about->may_speak && node->membership->about->own_hash != 0) {
        send_about(node, peer, false);
    }
}

/* Is there anything that this peer still has to be told? */
static bool is_owed(const struct node *node, const struct peer *peer)
{
    const struct about_book *book = node->membership->about;
    /* Two nodes that share no group have nothing else to say to each other: without an answer this
     * one would never learn whether the other has restarted, and forward nothing to it. */
    const bool is_known = peer->about.confirmed == book->own_hash;
    return (!is_known || peer->may_have_restarted) && peer->connected && book->own_hash != 0 &&
           book->may_speak;
}

void about_tick(struct node *node)
{
    struct about_book *book = node->membership->about;
    book->may_speak = book->may_speak || node_takes_part(node);
    for (size_t i = 0; i < node_peer_count(node); i++) {
        struct peer *peer = node_peer_at(node, i);
        if (is_owed(node, peer) && peer->about.again_at_ms <= node->now_ms) {
            peer->about.again_at_ms = node->now_ms + ABOUT_AGAIN_MS;
            send_about(node, peer, true);
        }
    }
}

uint64_t about_next_deadline(const struct node *node)
{
    uint64_t at = UINT64_MAX;
    for (size_t i = 0; i < node_peer_count(node); i++) {
        const struct peer *peer = node_peer_at(node, i);
        if (is_owed(node, peer) && peer->about.again_at_ms < at) {
            at = peer->about.again_at_ms;
        }
    }
    return at;
}
