#include "db/text/request_id.h"

#include "base/check.h"
#include "base/cursor.h"
#include "base/hash.h"

/* <unix ms>-<name>. 15 digits reach the year 33658. */
#define ID_DIGITS_MAX 15
#define ID_NAME_MAX   40

_Static_assert(ID_DIGITS_MAX + 1 + ID_NAME_MAX == REQUEST_ID_SIZE_MAX, "an id fits its limit");

static bool is_id_char(uint8_t c)
{
    return (c >= '0' && c <= '9') || (c >= 'A' && c <= 'Z') || (c >= 'a' && c <= 'z') || c == '_' ||
           c == '-';
}

bool request_id_is_sound(struct bytes id)
{
    size_t digits = 0;
    while (digits < id.size && id.data[digits] >= '0' && id.data[digits] <= '9') {
        digits++;
    }
    if (digits == 0 || digits > ID_DIGITS_MAX || digits == id.size || id.data[digits] != '-') {
        return false;
    }
    /* No leading zero, so that each id has only one spelling. */
    if (id.data[0] == '0') {
        return false;
    }
    const size_t name_size = id.size - digits - 1;
    for (size_t i = digits + 1; i < id.size; i++) {
        if (!is_id_char(id.data[i])) {
            return false;
        }
    }
    return name_size >= 1 && name_size <= ID_NAME_MAX;
}

struct bytes request_id_own(struct bytes id,
                            const char *user,
                            uint8_t room[REQUEST_ID_OWNED_SIZE_MAX])
{
    struct writer w = writer_of(room, REQUEST_ID_OWNED_SIZE_MAX);
    write_bytes(&w, id);
    write_u8(&w, REQUEST_ID_OWNER_MARK);
    write_u64(&w, hash_bytes(bytes_of_text(user)));
    Q_CHECK(!w.failed);
    return bytes_of(room, writer_size(&w));
}

struct bytes request_id_owner(struct bytes id)
{
    const size_t size = REQUEST_ID_OWNER_SIZE;
    const bool has_owner = id.size > size && id.data[id.size - size] == REQUEST_ID_OWNER_MARK;
    return has_owner ? bytes_of(id.data + id.size - size, size) : bytes_of(NULL, 0);
}
