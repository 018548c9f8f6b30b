/* Encrypts and decrypts the objects of a backup (docs/formats/backup-storage.md). Does no I/O.
 *
 * The plaintext is cut into messages of 16 KiB; the last is shorter, and may be empty. Every 16
 * messages are a section: a header and one libsodium secretstream. A stream can only be read from
 * its start, so sections are what allows a read to begin in the middle of an object.
 */
#ifndef Q_CLI_BACKUP_STORE_CIPHER_H
#define Q_CLI_BACKUP_STORE_CIPHER_H

#include "base/os/buf.h"

#define CIPHER_MAGIC            "QRTCRYPT"
#define CIPHER_MAGIC_SIZE       8
#define CIPHER_MESSAGE_SIZE     ((size_t)16384)
#define CIPHER_SECTION_MESSAGES 16

struct cipher_key {
    uint8_t secret[32];
    uint8_t id[8]; /* Public; distinguishes a wrong key from a damaged object. */
};

/* Takes 32 bytes in hexadecimal or base64, with or without blanks around them. */
bool cipher_key_parse(struct bytes text, struct cipher_key *out_key);

/* Returns the offset in the stored object at which a message begins, including any section header
 * before it. */
uint64_t cipher_stored_offset(uint64_t message_index);
/* Returns the plaintext size of a stored object. A truncated object is taken to end within the
 * truncated message, whose decryption then fails. */
uint64_t cipher_plain_size(uint64_t stored_size);

/* Encrypts or decrypts the messages of one object, in order. */
struct cipher;

/* `key` and `name` are borrowed until cipher_free. `message_index` must be the first message of a
 * section. */
struct cipher *cipher_new(const struct cipher_key *key, const char *name, uint64_t message_index);
void cipher_free(struct cipher *cipher);

/* Appends the stored form of the next message, which has at most CIPHER_MESSAGE_SIZE bytes. */
void cipher_encrypt(struct cipher *cipher, struct bytes plain, struct buf *out_stored);

enum cipher_result {
    CIPHER_OK,
    CIPHER_NOT_ENCRYPTED,
    CIPHER_NEWER_FORMAT,
    CIPHER_WRONG_KEY,
    CIPHER_DAMAGED
};

/* Appends the plaintext of the next message. */
enum cipher_result cipher_decrypt(struct cipher *cipher,
                                  struct bytes stored,
                                  struct buf *out_plain);

#endif
