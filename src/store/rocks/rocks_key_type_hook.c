#include "store/rocks/rocks_key_type_hook.h"

#include "base/check.h"
#include "base/varint.h"
#include "store/rocks/rocks_hook.h"

#define KEY_TRAILER_SIZE    8 /* The type u8, and a sequence number of 7 bytes. */
#define TYPE_RANGE_DELETION 0x0F
/* The placeholder follows a version's last type: 0x1A from 9.1. Quorate writes none this high. */
#define TYPE_UNKNOWN_MIN 0x18

void rocks_key_type_hook_edit(uint8_t *entry, size_t size)
{
    struct reader r = reader_of(bytes_of(entry, size));
    (void)read_varint(&r); /* The level. */
    (void)read_varint(&r); /* The file's number. */
    (void)read_varint(&r); /* Its size. */
    const struct bytes first_key = read_bytes(&r, read_varint(&r));
    if (first_key.size >= KEY_TRAILER_SIZE) {
        uint8_t *type = entry + (size - reader_left(&r) - KEY_TRAILER_SIZE);
        if (*type >= TYPE_UNKNOWN_MIN) {
            *type = TYPE_RANGE_DELETION;
        }
    }
}

#ifdef QUORATE_ROCKSDB_BEFORE_9_1

/* const char *rocksdb::VersionEdit::DecodeNewFile4From(Slice *). A Slice is laid out as `bytes`. */
#define DECODE_FILE "_ZN7rocksdb11VersionEdit18DecodeNewFile4FromEPNS_5SliceE"

typedef const char *file_decoder(void *edit, struct bytes *input);

static struct rocks_hook_callee original = {.symbol = DECODE_FILE, .is_replaced = true};

/* Weak, so that a static RocksDB, which cannot be hooked, still links. */
file_decoder rocks_decode_file __asm__(DECODE_FILE) __attribute__((weak));

/* The input is in RocksDB's own buffer, and its checksum has been verified. */
const char *rocks_decode_file(void *edit, struct bytes *input)
{
    file_decoder *decode = (file_decoder *)rocks_hook_find(&original);
    Q_CHECK(decode != NULL);
    rocks_key_type_hook_edit((uint8_t *)(uintptr_t)input->data, input->size);
    return decode(edit, input);
}

bool rocks_key_type_hook_is_unproven(void)
{
    return !rocks_hook_has_run(&original);
}

#else

bool rocks_key_type_hook_is_unproven(void)
{
    return false;
}

#endif
