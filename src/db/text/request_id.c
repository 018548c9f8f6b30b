#include "db/text/request_id.h"

#include "base/limits.h"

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
