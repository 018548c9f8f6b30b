/* Fuzz: the addresses that nodes tell of themselves. Whatever is read can be used by a client, and
 * is written as the bytes it came from: the list is known by its hash. */
#include "base/check.h"
#include "node/control/membership/advertise.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct reader r = reader_of(bytes_of(data, size));
    struct advertise_list list;
    advertise_list_read(&r, &list);
    if (r.failed) {
        return 0;
    }
    Q_CHECK(list.count <= LISTENERS_MAX && size <= ADVERTISE_SIZE_MAX);
    for (size_t i = 0; i < list.count; i++) {
        const struct client_address *address = &list.addresses[i];
        Q_CHECK(address->port != 0 && address->host[0] != '\0' && address->name[0] != '\0');
        Q_CHECK(memchr(address->host, '\0', sizeof address->host) != NULL);
        Q_CHECK(memchr(address->name, '\0', sizeof address->name) != NULL);
    }
    uint8_t back[ADVERTISE_SIZE_MAX];
    struct writer w = writer_of(back, sizeof back);
    advertise_list_write(&w, &list);
    Q_CHECK(!w.failed && writer_size(&w) == size && memcmp(back, data, size) == 0);
    return 0;
}
