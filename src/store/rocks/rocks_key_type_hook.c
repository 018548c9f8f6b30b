#include "store/rocks/rocks_key_type_hook.h"

#include "base/check.h"
#include "base/cursor.h"

#include <dlfcn.h>
#include <pthread.h>
#include <string.h>

#ifdef QUORATE_ROCKSDB_BEFORE_9_1

/* const char *rocksdb::VersionEdit::DecodeNewFile4From(Slice *). A Slice is laid out as `bytes`. */
#define DECODE_FILE "_ZN7rocksdb11VersionEdit18DecodeNewFile4FromEPNS_5SliceE"

#define KEY_TRAILER_SIZE    8 /* The type u8, and a sequence number of 7 bytes. */
#define TYPE_RANGE_DELETION 0x0F
/* The placeholder follows a version's last type: 0x1A from 9.1. Quorate writes none this high. */
#define TYPE_UNKNOWN_MIN 0x18

typedef const char *file_decoder(void *edit, struct bytes *input);

static file_decoder *original;

static void find_original(void)
{
    const void *address = dlsym(RTLD_NEXT, DECODE_FILE);
    memcpy((void *)&original, (const void *)&address, sizeof original);
}

void rocks_key_type_hook_install(void)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    Q_CHECK(pthread_once(&once, find_original) == 0);
}

static uint64_t read_varint(struct reader *r)
{
    uint64_t value = 0;
    uint8_t byte = 0x80;
    for (unsigned shift = 0; shift < 64 && (byte & 0x80) != 0; shift += 7) {
        byte = read_u8(r);
        value |= (uint64_t)(byte & 0x7F) << shift;
    }
    return value;
}

/* Weak, so that a static RocksDB, which cannot be hooked, still links. */
file_decoder rocks_decode_file __asm__(DECODE_FILE) __attribute__((weak));

/* The input is in RocksDB's own buffer, and its checksum has been verified. */
const char *rocks_decode_file(void *edit, struct bytes *input)
{
    rocks_key_type_hook_install();
    Q_CHECK(original != NULL);
    struct reader r = reader_of(*input);
    (void)read_varint(&r); /* The level. */
    (void)read_varint(&r); /* The file's number. */
    (void)read_varint(&r); /* Its size. */
    const struct bytes first_key = read_bytes(&r, read_varint(&r));
    if (first_key.size >= KEY_TRAILER_SIZE) {
        uint8_t *type = (uint8_t *)(uintptr_t)(first_key.data + first_key.size - KEY_TRAILER_SIZE);
        if (*type >= TYPE_UNKNOWN_MIN) {
            *type = TYPE_RANGE_DELETION;
        }
    }
    return original(edit, input);
}

#else

void rocks_key_type_hook_install(void)
{
}

#endif
