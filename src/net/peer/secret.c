#include "net/peer/secret.h"

#include "base/check.h"

#include <openssl/err.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <openssl/rand.h>

static const uint8_t NONCE[12] = {0};

struct secret secret_draw(void)
{
    struct secret secret;
    Q_CHECK(RAND_priv_bytes(secret.bytes, sizeof secret.bytes) == 1);
    return secret;
}

bool secret_equal(const struct secret *a, const struct secret *b)
{
    return CRYPTO_memcmp(a->bytes, b->bytes, sizeof a->bytes) == 0;
}

struct secret secret_mac(const struct secret *key, struct bytes text)
{
    struct secret mac;
    const uint8_t *made =
        HMAC(EVP_sha256(), key->bytes, sizeof key->bytes, text.data, text.size, mac.bytes, NULL);
    Q_CHECK(made != NULL);
    return mac;
}

/* The caller owns the result. */
static EVP_PKEY *load_private_key(const struct secret *key)
{
    EVP_PKEY *loaded =
        EVP_PKEY_new_raw_private_key(EVP_PKEY_X25519, NULL, key->bytes, sizeof key->bytes);
    Q_CHECK(loaded != NULL);
    return loaded;
}

struct secret secret_public_key(const struct secret *private_key)
{
    EVP_PKEY *own = load_private_key(private_key);
    struct secret key;
    size_t size = sizeof key.bytes;
    Q_CHECK(EVP_PKEY_get_raw_public_key(own, key.bytes, &size) == 1);
    EVP_PKEY_free(own);
    return key;
}

bool secret_agree(const struct secret *private_key,
                  const struct secret *peer_key,
                  struct secret *out_shared)
{
    EVP_PKEY *own = load_private_key(private_key);
    EVP_PKEY *peer =
        EVP_PKEY_new_raw_public_key(EVP_PKEY_X25519, NULL, peer_key->bytes, sizeof peer_key->bytes);
    EVP_PKEY_CTX *context = EVP_PKEY_CTX_new(own, NULL);
    Q_CHECK(peer != NULL && context != NULL);
    size_t size = sizeof out_shared->bytes;
    const bool is_agreed = EVP_PKEY_derive_init(context) == 1 &&
                           EVP_PKEY_derive_set_peer(context, peer) == 1 &&
                           EVP_PKEY_derive(context, out_shared->bytes, &size) == 1;
    ERR_clear_error(); /* A TLS stream of this thread would take it for its own error. */
    EVP_PKEY_CTX_free(context);
    EVP_PKEY_free(peer);
    EVP_PKEY_free(own);
    return is_agreed;
}

/* Encrypts or decrypts `in`, and leaves the tag to the caller, who owns the result. */
static EVP_CIPHER_CTX *run_cipher(const struct secret *key,
                                  bool encrypts,
                                  struct bytes in,
                                  uint8_t *out)
{
    EVP_CIPHER_CTX *cipher = EVP_CIPHER_CTX_new();
    int size = 0;
    Q_CHECK(cipher != NULL);
    Q_CHECK(EVP_CipherInit_ex(cipher, EVP_aes_256_gcm(), NULL, key->bytes, NONCE, encrypts) == 1);
    Q_CHECK(EVP_CipherUpdate(cipher, out, &size, in.data, (int)in.size) == 1);
    return cipher;
}

void secret_seal(const struct secret *key, struct bytes plain, uint8_t *out)
{
    EVP_CIPHER_CTX *cipher = run_cipher(key, true, plain, out);
    uint8_t *tag = out + plain.size;
    int size = 0;
    Q_CHECK(EVP_CipherFinal_ex(cipher, tag, &size) == 1);
    Q_CHECK(EVP_CIPHER_CTX_ctrl(cipher, EVP_CTRL_AEAD_GET_TAG, SECRET_TAG_SIZE, tag) == 1);
    EVP_CIPHER_CTX_free(cipher);
}

bool secret_open(const struct secret *key, struct bytes sealed, uint8_t *out, size_t size)
{
    if (sealed.size != size + SECRET_TAG_SIZE) {
        return false;
    }
    EVP_CIPHER_CTX *cipher = run_cipher(key, false, bytes_of(sealed.data, size), out);
    uint8_t tag[SECRET_TAG_SIZE];
    memcpy(tag, sealed.data + size, sizeof tag);
    int rest = 0;
    Q_CHECK(EVP_CIPHER_CTX_ctrl(cipher, EVP_CTRL_AEAD_SET_TAG, sizeof tag, tag) == 1);
    const bool is_intact = EVP_CipherFinal_ex(cipher, tag, &rest) == 1;
    ERR_clear_error();
    EVP_CIPHER_CTX_free(cipher);
    return is_intact;
}
