#include "cli/backup/store/cipher.h"

#include "base/check.h"
#include "base/cursor.h"
#include "base/os/heap.h"
#include "base/text/text.h"

#include <sodium.h>

#define FORMAT             1
#define KEY_CONTEXT        "qrbackup"
#define OBJECT_ID_SIZE     16
#define STREAM_HEADER_SIZE crypto_secretstream_xchacha20poly1305_HEADERBYTES
#define MESSAGE_OVERHEAD   crypto_secretstream_xchacha20poly1305_ABYTES
/* Magic, format, key id, object id and stream header. */
#define HEADER_SIZE         (CIPHER_MAGIC_SIZE + 2 + 8 + OBJECT_ID_SIZE + STREAM_HEADER_SIZE)
#define STORED_MESSAGE_SIZE (CIPHER_MESSAGE_SIZE + MESSAGE_OVERHEAD)
#define STORED_SECTION_SIZE (HEADER_SIZE + CIPHER_SECTION_MESSAGES * STORED_MESSAGE_SIZE)

struct cipher {
    const struct cipher_key *key;
    const char *name;
    uint64_t message_index;
    bool has_object_id;
    uint8_t object_id[OBJECT_ID_SIZE]; /* Random; ties the sections of an object together. */
    struct buf associated;             /* Authenticated with each message of the section. */
    crypto_secretstream_xchacha20poly1305_state stream;
};

bool cipher_key_parse(struct bytes text, struct cipher_key *out_key)
{
    Q_CHECK(sodium_init() >= 0);
    text = text_trim(text);
    if (text.size == 0) {
        return false;
    }
    uint8_t master[crypto_kdf_KEYBYTES];
    size_t size = 0;
    const char *digits = (const char *)text.data;
    const int result =
        text.size == 2 * sizeof master
            ? sodium_hex2bin(master, sizeof master, digits, text.size, NULL, &size, NULL)
            : sodium_base642bin(master, sizeof master, digits, text.size, NULL, &size, NULL,
                                sodium_base64_VARIANT_ORIGINAL);
    const bool is_key = result == 0 && size == sizeof master;
    if (is_key) {
        uint8_t id[crypto_kdf_BYTES_MIN];
        (void)crypto_kdf_derive_from_key(out_key->secret, sizeof out_key->secret, 1, KEY_CONTEXT,
                                         master);
        (void)crypto_kdf_derive_from_key(id, sizeof id, 2, KEY_CONTEXT, master);
        memcpy(out_key->id, id, sizeof out_key->id);
    }
    sodium_memzero(master, sizeof master);
    return is_key;
}

uint64_t cipher_stored_offset(uint64_t message_index)
{
    const uint64_t headers =
        (message_index + CIPHER_SECTION_MESSAGES - 1) / CIPHER_SECTION_MESSAGES;
    return headers * HEADER_SIZE + message_index * STORED_MESSAGE_SIZE;
}

uint64_t cipher_plain_size(uint64_t stored_size)
{
    const uint64_t last_section = stored_size % STORED_SECTION_SIZE;
    const uint64_t body = last_section > HEADER_SIZE ? last_section - HEADER_SIZE : 0;
    const uint64_t last_message = body % STORED_MESSAGE_SIZE;
    const uint64_t full_messages =
        stored_size / STORED_SECTION_SIZE * CIPHER_SECTION_MESSAGES + body / STORED_MESSAGE_SIZE;
    return full_messages * CIPHER_MESSAGE_SIZE +
           (last_message > MESSAGE_OVERHEAD ? last_message - MESSAGE_OVERHEAD : 0);
}

struct cipher *cipher_new(const struct cipher_key *key, const char *name, uint64_t message_index)
{
    Q_CHECK(message_index % CIPHER_SECTION_MESSAGES == 0);
    struct cipher *cipher = heap_alloc(sizeof *cipher);
    *cipher = (struct cipher){.key = key, .name = name, .message_index = message_index};
    return cipher;
}

void cipher_free(struct cipher *cipher)
{
    if (cipher != NULL) {
        buf_deinit(&cipher->associated);
        sodium_memzero(cipher, sizeof *cipher);
        heap_free(cipher);
    }
}

static void bind_section(struct cipher *cipher, const uint8_t header[HEADER_SIZE])
{
    buf_clear(&cipher->associated);
    buf_append(&cipher->associated, bytes_of(header, HEADER_SIZE));
    buf_append_uint(&cipher->associated, cipher->message_index / CIPHER_SECTION_MESSAGES, 8);
    buf_append_text(&cipher->associated, cipher->name);
}

static uint8_t tag_for(size_t plain_size)
{
    return plain_size < CIPHER_MESSAGE_SIZE ? crypto_secretstream_xchacha20poly1305_TAG_FINAL
                                            : crypto_secretstream_xchacha20poly1305_TAG_MESSAGE;
}

static void write_header(struct cipher *cipher, struct buf *out)
{
    if (!cipher->has_object_id) {
        randombytes_buf(cipher->object_id, OBJECT_ID_SIZE);
        cipher->has_object_id = true;
    }
    uint8_t header[HEADER_SIZE];
    struct writer writer = writer_of(header, sizeof header);
    write_bytes(&writer, bytes_of_text(CIPHER_MAGIC));
    write_u16(&writer, FORMAT);
    write_bytes(&writer, bytes_of(cipher->key->id, sizeof cipher->key->id));
    write_bytes(&writer, bytes_of(cipher->object_id, OBJECT_ID_SIZE));
    (void)crypto_secretstream_xchacha20poly1305_init_push(&cipher->stream, writer.at,
                                                          cipher->key->secret);
    bind_section(cipher, header);
    buf_append(out, bytes_of(header, sizeof header));
}

void cipher_encrypt(struct cipher *cipher, struct bytes plain, struct buf *out_stored)
{
    Q_CHECK(plain.size <= CIPHER_MESSAGE_SIZE);
    if (cipher->message_index % CIPHER_SECTION_MESSAGES == 0) {
        write_header(cipher, out_stored);
    }
    const struct bytes associated = buf_bytes(&cipher->associated);
    (void)crypto_secretstream_xchacha20poly1305_push(
        &cipher->stream, buf_reserve(out_stored, plain.size + MESSAGE_OVERHEAD), NULL, plain.data,
        plain.size, associated.data, associated.size, tag_for(plain.size));
    buf_added(out_stored, plain.size + MESSAGE_OVERHEAD);
    cipher->message_index++;
}

static enum cipher_result read_header(struct cipher *cipher, struct reader *reader)
{
    const uint8_t *header = reader->at;
    const struct bytes magic = read_bytes(reader, CIPHER_MAGIC_SIZE);
    if (!reader->failed && !bytes_equal(magic, bytes_of_text(CIPHER_MAGIC))) {
        return CIPHER_NOT_ENCRYPTED;
    }
    if (read_u16(reader) > FORMAT) {
        return CIPHER_NEWER_FORMAT;
    }
    const struct bytes key_id = read_bytes(reader, sizeof cipher->key->id);
    const struct bytes object_id = read_bytes(reader, OBJECT_ID_SIZE);
    const struct bytes stream_header = read_bytes(reader, STREAM_HEADER_SIZE);
    if (reader->failed) {
        return CIPHER_DAMAGED;
    }
    if (!bytes_equal(key_id, bytes_of(cipher->key->id, sizeof cipher->key->id))) {
        return CIPHER_WRONG_KEY;
    }
    if (cipher->has_object_id && memcmp(cipher->object_id, object_id.data, OBJECT_ID_SIZE) != 0) {
        return CIPHER_DAMAGED;
    }
    memcpy(cipher->object_id, object_id.data, OBJECT_ID_SIZE);
    cipher->has_object_id = true;
    (void)crypto_secretstream_xchacha20poly1305_init_pull(&cipher->stream, stream_header.data,
                                                          cipher->key->secret);
    bind_section(cipher, header);
    return CIPHER_OK;
}

enum cipher_result cipher_decrypt(struct cipher *cipher, struct bytes stored, struct buf *out_plain)
{
    struct reader reader = reader_of(stored);
    if (cipher->message_index % CIPHER_SECTION_MESSAGES == 0) {
        const enum cipher_result result = read_header(cipher, &reader);
        if (result != CIPHER_OK) {
            /* After one good header, the key and the format are known to be right. */
            return cipher->has_object_id ? CIPHER_DAMAGED : result;
        }
    }
    const size_t size = reader_left(&reader);
    const struct bytes associated = buf_bytes(&cipher->associated);
    uint8_t tag = 0;
    if (size < MESSAGE_OVERHEAD ||
        crypto_secretstream_xchacha20poly1305_pull(&cipher->stream, buf_reserve(out_plain, size),
                                                   NULL, &tag, reader.at, size, associated.data,
                                                   associated.size) != 0 ||
        tag != tag_for(size - MESSAGE_OVERHEAD)) {
        return CIPHER_DAMAGED;
    }
    buf_added(out_plain, size - MESSAGE_OVERHEAD);
    cipher->message_index++;
    return CIPHER_OK;
}
