/* The greeting, by which the two ends of a peer connection prove that they hold the same secret,
 * or pass it on (docs/formats/frame.md).
 *
 * The dialler sends a CHALLENGE, and the acceptor a RESPONSE. Each has a fresh X25519 key, so
 * nothing in one greeting is of use in another. The proofs are HMACs of both frames, with their
 * node ids and the dialled address, so a third node cannot pass a greeting on to somebody else.
 * A connection may be greeted again at any time.
 *
 * This module does no I/O and decides nothing: it appends whole frames to `out`, and the owner of
 * the connections supplies the rules (struct peer_guard).
 */
#ifndef Q_NET_PEER_GREETING_H
#define Q_NET_PEER_GREETING_H

#include "base/os/buf.h"
#include "net/peer/secret.h"
#include "wire/frame.h"

/* No frame of a greeting is larger. */
#define GREETING_SIZE_MAX  1024
#define GREETING_SALT_SIZE 20

enum greeting_kind {
    GREETING_CHALLENGE = 1,
    GREETING_RESPONSE,
    GREETING_PROOF, /* From the dialler, if the RESPONSE has proved its secret. */
    GREETING_OFFER, /* From the dialler: its secret, sealed. */
    GREETING_LOGIN, /* From the dialler: a password, sealed. */
    GREETING_GRANT, /* From the acceptor, for a LOGIN: its secret, sealed. */
    GREETING_ASK    /* From the acceptor: send a CHALLENGE. */
};

/* Flags of a CHALLENGE or RESPONSE. */
#define GREETING_CLOSED  0x01U /* The sender's cluster is closed. */
#define GREETING_SETTLED 0x02U /* All its members have the sender's secret. */
/* The operator has named the address, which may therefore be an alias. */
#define GREETING_ALIAS 0x04U
/* The address belongs to a member that had a data directory. */
#define GREETING_SEAT 0x08U
/* The password's SHA-256 is the input of the salted hash. */
#define GREETING_PREHASHED 0x10U
/* The sender drops frames that lack a proof. */
#define GREETING_DEMANDS 0x20U
/* The sender takes no proof yet, because no member has confirmed its secret. */
#define GREETING_PROVISIONAL 0x40U

struct greeting_message {
    enum greeting_kind kind;
    uint8_t flags;
    struct secret key;
    struct bytes text; /* Borrowed: an address, a salt or a sealed text. */
    struct secret proof;
};

/* One end of a connection. Zero-initialise. */
struct greeting {
    struct secret private_key;
    struct secret peer_key;
    struct secret peer_proof; /* That of the other end's RESPONSE. */
    struct secret transcript;
    struct frame peer;  /* The header of the other end's CHALLENGE or RESPONSE, without a body. */
    uint8_t peer_flags; /* Its flags. */
    bool is_waiting;    /* For a RESPONSE. */
    bool has_keys;      /* Both keys are known. */
    /* The remaining fields are for the guard and the connection. */
    bool is_proven;
    bool is_provisional; /* It was proven while this node knew no cluster. */
    bool is_misdirected; /* The CHALLENGE was meant for another node. */
    bool is_outdated;    /* Greet again after the RESPONSE. */
    bool has_withheld;   /* Messages were lost because the connection was not proven. */
    bool is_refused;     /* The other end may be dropping messages for that reason. */
    uint64_t ask_at_ms;
};

/* The rules for a node's connections. `peer` is that of a link, or NODE_NONE for a connection that
 * this node has accepted. */
struct peer_guard {
    void *context;
    bool has_secret;  /* A link greets before it carries messages. */
    bool demands;     /* Only public messages are sent on a connection that is not proven. */
    bool is_agreeing; /* Members may not have the secret yet, so refusals are not logged. */
    void (*greet)(void *context, node_id peer, struct greeting *greeting, struct buf *out);
    /* Handles a frame with FRAME_GREETING. */
    void (*receive)(void *context,
                    node_id peer,
                    struct greeting *greeting,
                    const struct frame *frame,
                    struct buf *out);
    /* Whether frames with this header need no proof. */
    bool (*trusts)(void *context, const struct frame *header);
    /* Whether a stranger may get this message, or send it. */
    bool (*is_public)(struct bytes body, bool is_from_stranger);
};

/* `guard` may be NULL, in both. */
bool greeting_trusts(const struct greeting *greeting,
                     const struct peer_guard *guard,
                     const struct frame *header);
bool greeting_is_lacking(const struct greeting *greeting, const struct peer_guard *guard);

/* Returns false if the body is malformed. */
bool greeting_read(struct bytes body, struct greeting_message *out_message);

/* What a node says of itself in a CHALLENGE or RESPONSE. */
struct greeting_sender {
    struct frame header;
    uint8_t flags;
    struct secret private_key;   /* Newly drawn. */
    struct bytes text;           /* The dialled address, or the salt. */
    const struct secret *secret; /* For a RESPONSE; NULL = it proves none. */
};

void greeting_challenge(struct greeting *greeting,
                        const struct greeting_sender *sender,
                        struct buf *out);
/* `challenge` is a well-formed one. */
void greeting_respond(struct greeting *greeting,
                      const struct frame *challenge,
                      const struct greeting_sender *sender,
                      struct buf *out);
/* Takes the well-formed RESPONSE that was awaited. If it proves `secret`, which may be NULL,
 * appends the PROOF and returns true. */
bool greeting_prove(struct greeting *greeting,
                    const struct frame *response,
                    const struct secret *secret,
                    struct buf *out);
/* Whether the RESPONSE that greeting_prove has taken proves `secret`, until the next CHALLENGE. */
bool greeting_has_proved(const struct greeting *greeting, const struct secret *secret);
/* Whether the PROOF proves `secret`. */
bool greeting_verify(const struct greeting *greeting,
                     const struct greeting_message *proof,
                     const struct secret *secret);

/* Appends a message that only the other end can open, and only with `key`. Call it at most once for
 * each kind and greeting. */
void greeting_seal(const struct greeting *greeting,
                   enum greeting_kind kind,
                   const struct secret *key,
                   struct bytes plain,
                   struct buf *out);
/* Returns false unless the other end has sealed `size` bytes with `key` in this greeting. */
bool greeting_open(const struct greeting *greeting,
                   const struct greeting_message *message,
                   const struct secret *key,
                   uint8_t *out,
                   size_t size);
void greeting_ask(struct buf *out);

#endif
