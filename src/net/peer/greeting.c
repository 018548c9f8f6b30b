#include "net/peer/greeting.h"

#include "base/check.h"
#include "base/cursor.h"
#include "base/err.h"

#define BODY_SIZE_MAX (GREETING_SIZE_MAX - FRAME_HEADER_SIZE)

static struct bytes bytes_of_secret(const struct secret *secret)
{
    return bytes_of(secret->bytes, sizeof secret->bytes);
}

static bool has_key(enum greeting_kind kind)
{
    return kind == GREETING_CHALLENGE || kind == GREETING_RESPONSE;
}

static bool has_proof(enum greeting_kind kind)
{
    return kind == GREETING_RESPONSE || kind == GREETING_PROOF;
}

static void read_secret(struct reader *r, struct secret *out)
{
    const struct bytes bytes = read_bytes(r, sizeof out->bytes);
    if (!r->failed) {
        memcpy(out->bytes, bytes.data, bytes.size);
    }
}

static void append_message(struct buf *out,
                           struct frame header,
                           const struct greeting_message *message)
{
    uint8_t *room = buf_reserve(out, GREETING_SIZE_MAX);
    struct writer w = writer_of(room + FRAME_HEADER_SIZE, BODY_SIZE_MAX);
    write_u8(&w, 0); /* No message has this type, so earlier releases drop the frame. */
    write_u8(&w, (uint8_t)message->kind);
    if (has_key(message->kind)) {
        write_u8(&w, message->flags);
        write_bytes(&w, bytes_of_secret(&message->key));
    }
    if (has_proof(message->kind)) {
        write_bytes(&w, bytes_of_secret(&message->proof));
    }
    write_bytes(&w, message->text);
    header.flags = FRAME_GREETING;
    Q_CHECK(!w.failed && frame_seal(room, FRAME_HEADER_SIZE + writer_size(&w), &header) == Q_OK);
    buf_added(out, FRAME_HEADER_SIZE + writer_size(&w));
}

/* Adds all of a CHALLENGE or RESPONSE but its proof to the transcript. */
static void record(struct greeting *greeting,
                   const struct frame *header,
                   const struct greeting_message *message)
{
    uint8_t text[GREETING_SIZE_MAX];
    struct writer w = writer_of(text, sizeof text);
    write_u64(&w, header->cluster_id);
    write_u32(&w, header->from);
    write_u32(&w, header->to);
    write_u8(&w, message->flags);
    write_bytes(&w, bytes_of_secret(&message->key));
    write_bytes(&w, message->text);
    Q_CHECK(!w.failed);
    if (message->kind == GREETING_CHALLENGE) {
        greeting->transcript = (struct secret){0};
    }
    greeting->transcript = secret_mac(&greeting->transcript, bytes_of(text, writer_size(&w)));
}

/* Returns this end's recorded message. */
static struct greeting_message introduce(struct greeting *greeting,
                                         enum greeting_kind kind,
                                         const struct greeting_sender *sender)
{
    greeting->private_key = sender->private_key;
    const struct greeting_message message = {.kind = kind,
                                             .flags = sender->flags,
                                             .key = secret_public_key(&greeting->private_key),
                                             .text = sender->text};
    record(greeting, &sender->header, &message);
    return message;
}

/* Records and returns the other end's CHALLENGE or RESPONSE. */
static struct greeting_message meet(struct greeting *greeting, const struct frame *frame)
{
    struct greeting_message message;
    Q_CHECK(greeting_read(frame->body, &message) && has_key(message.kind));
    record(greeting, frame, &message);
    greeting->peer_key = message.key;
    greeting->peer_flags = message.flags;
    greeting->peer =
        (struct frame){.cluster_id = frame->cluster_id, .from = frame->from, .to = frame->to};
    greeting->has_keys = true;
    return message;
}

/* The kind keeps one message's proof or key from serving as another's. */
static struct secret sign(const struct greeting *greeting,
                          enum greeting_kind kind,
                          const struct secret *key)
{
    uint8_t text[1 + sizeof greeting->transcript.bytes] = {(uint8_t)kind};
    memcpy(text + 1, greeting->transcript.bytes, sizeof greeting->transcript.bytes);
    return secret_mac(key, bytes_of(text, sizeof text));
}

static bool derive_key(const struct greeting *greeting,
                       enum greeting_kind kind,
                       const struct secret *key,
                       struct secret *out_key)
{
    struct secret shared;
    if (!greeting->has_keys ||
        !secret_agree(&greeting->private_key, &greeting->peer_key, &shared)) {
        return false;
    }
    const struct secret signature = sign(greeting, kind, key);
    *out_key = secret_mac(&signature, bytes_of_secret(&shared));
    return true;
}

bool greeting_trusts(const struct greeting *greeting,
                     const struct peer_guard *guard,
                     const struct frame *header)
{
    return greeting->is_proven || guard == NULL || guard->trusts(guard->context, header);
}

bool greeting_is_lacking(const struct greeting *greeting, const struct peer_guard *guard)
{
    return guard != NULL && guard->demands && !greeting->is_proven;
}

bool greeting_read(struct bytes body, struct greeting_message *out_message)
{
    struct reader r = reader_of(body);
    const uint8_t type = read_u8(&r);
    const uint8_t kind = read_u8(&r);
    if (body.size > BODY_SIZE_MAX || type != 0 || kind < GREETING_CHALLENGE ||
        kind > GREETING_ASK) {
        return false;
    }
    *out_message = (struct greeting_message){.kind = (enum greeting_kind)kind};
    if (has_key(out_message->kind)) {
        out_message->flags = read_u8(&r);
        read_secret(&r, &out_message->key);
    }
    if (has_proof(out_message->kind)) {
        read_secret(&r, &out_message->proof);
    }
    out_message->text = read_bytes(&r, reader_left(&r));
    return !r.failed;
}

void greeting_challenge(struct greeting *greeting,
                        const struct greeting_sender *sender,
                        struct buf *out)
{
    const struct greeting_message message = introduce(greeting, GREETING_CHALLENGE, sender);
    greeting->has_keys = false;
    greeting->is_waiting = true;
    append_message(out, sender->header, &message);
}

void greeting_respond(struct greeting *greeting,
                      const struct frame *challenge,
                      const struct greeting_sender *sender,
                      struct buf *out)
{
    (void)meet(greeting, challenge); /* A CHALLENGE has no proof to check. */
    struct greeting_message message = introduce(greeting, GREETING_RESPONSE, sender);
    if (sender->secret != NULL) {
        message.proof = sign(greeting, GREETING_RESPONSE, sender->secret);
    }
    append_message(out, sender->header, &message);
}

bool greeting_prove(struct greeting *greeting,
                    const struct frame *response,
                    const struct secret *secret,
                    struct buf *out)
{
    Q_CHECK(greeting->is_waiting);
    greeting->is_waiting = false;
    greeting->peer_proof = meet(greeting, response).proof;
    if (secret == NULL || !greeting_has_proved(greeting, secret)) {
        return false;
    }
    const struct greeting_message proof = {.kind = GREETING_PROOF,
                                           .proof = sign(greeting, GREETING_PROOF, secret)};
    append_message(out, (struct frame){0}, &proof);
    return true;
}

bool greeting_has_proved(const struct greeting *greeting, const struct secret *secret)
{
    const struct greeting_message response = {.kind = GREETING_RESPONSE,
                                              .proof = greeting->peer_proof};
    return greeting_verify(greeting, &response, secret);
}

bool greeting_verify(const struct greeting *greeting,
                     const struct greeting_message *proof,
                     const struct secret *secret)
{
    const struct secret expected = sign(greeting, proof->kind, secret);
    return greeting->has_keys && secret_equal(&expected, &proof->proof);
}

void greeting_seal(const struct greeting *greeting,
                   enum greeting_kind kind,
                   const struct secret *key,
                   struct bytes plain,
                   struct buf *out)
{
    uint8_t sealed[BODY_SIZE_MAX];
    Q_CHECK(plain.size + SECRET_TAG_SIZE <= sizeof sealed);
    struct secret once;
    if (derive_key(greeting, kind, key, &once)) {
        secret_seal(&once, plain, sealed);
        const struct greeting_message message = {
            .kind = kind, .text = bytes_of(sealed, plain.size + SECRET_TAG_SIZE)};
        append_message(out, (struct frame){0}, &message);
    }
}

bool greeting_open(const struct greeting *greeting,
                   const struct greeting_message *message,
                   const struct secret *key,
                   uint8_t *out,
                   size_t size)
{
    struct secret once;
    return derive_key(greeting, message->kind, key, &once) &&
           secret_open(&once, message->text, out, size);
}

void greeting_ask(struct buf *out)
{
    append_message(out, (struct frame){0}, &(struct greeting_message){.kind = GREETING_ASK});
}
