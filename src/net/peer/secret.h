/* Keys of 32 bytes, and OpenSSL's primitives on them: HMAC-SHA256, X25519 and AES-256-GCM. Any
 * thread may call these functions. */
#ifndef Q_NET_PEER_SECRET_H
#define Q_NET_PEER_SECRET_H

#include "base/bytes.h"

#define SECRET_TAG_SIZE 16

struct secret {
    uint8_t bytes[32];
};

/* Returns random bytes. Cannot fail. */
struct secret secret_draw(void);
/* Compares in constant time. */
bool secret_equal(const struct secret *a, const struct secret *b);
struct secret secret_mac(const struct secret *key, struct bytes text);

/* Returns the public key of a private one, which secret_draw has made. */
struct secret secret_public_key(const struct secret *private_key);
/* Computes the key that both sides share. Returns false if the peer's key is unusable. */
bool secret_agree(const struct secret *private_key,
                  const struct secret *peer_key,
                  struct secret *out_shared);

/* Encrypts `plain` into plain.size + SECRET_TAG_SIZE bytes. The nonce is fixed, so a key must seal
 * only one text. */
void secret_seal(const struct secret *key, struct bytes plain, uint8_t *out);
/* Decrypts into `size` bytes. Returns false unless `key` has sealed a text of that size; `out` is
 * then undefined. */
bool secret_open(const struct secret *key, struct bytes sealed, uint8_t *out, size_t size);

#endif
