/* Parses address settings into their canonical form. */
#include "base/text/address.h"
#include "server/config/options_private.h"

bool options_read_addresses(const struct option_spec *spec,
                            const char *text,
                            char out[OPTION_VALUE_SIZE_MAX],
                            struct option_error error)
{
    const bool is_list = spec->kind == OPTION_ADDRESSES;
    size_t used = 0;
    out[0] = '\0';
    if (is_list && text[0] == '\0') {
        return true;
    }
    struct bytes entry;
    for (const char *rest = text; address_list_take(&rest, &entry);) {
        struct address address;
        const char *problem = !is_list && rest != NULL
                                  ? "it takes one address, not a list"
                                  : address_read(entry, (uint16_t)spec->min, &address);
        if (problem != NULL) {
            entry = is_list ? entry : bytes_of_text(text);
            (void)snprintf(error.text, error.size, "'%.*s' is not an address HOST:PORT: %s",
                           (int)(entry.size < 100 ? entry.size : 100), (const char *)entry.data,
                           problem);
            return false;
        }
        char canonical[ADDRESS_SIZE_MAX];
        address_format(&address, canonical);
        used += (size_t)snprintf(out + used, OPTION_VALUE_SIZE_MAX - used, "%s%s",
                                 used > 0 ? "," : "", canonical);
        if (used >= OPTION_VALUE_SIZE_MAX) {
            (void)snprintf(error.text, error.size, "longer than %d bytes",
                           OPTION_VALUE_SIZE_MAX - 1);
            return false;
        }
    }
    return true;
}
