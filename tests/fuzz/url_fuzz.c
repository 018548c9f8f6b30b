/* libFuzzer target: URLs and addresses. An address that was read survives formatting, and is then
 * read alike by the strict parser and as a URL. */
#include "base/check.h"
#include "base/text/url.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void check_round_trip(const struct address *address)
{
    char text[ADDRESS_SIZE_MAX];
    struct address again;
    struct url url;
    address_format(address, text);
    Q_CHECK(address_parse(text, &again));
    Q_CHECK(again.port == address->port && strcmp(again.host, address->host) == 0);
    Q_CHECK((url_read(bytes_of_text(text), &url) == NULL) == (address->port != 0));
    Q_CHECK(address->port == 0 || strcmp(url.address.host, address->host) == 0);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct address address;
    struct url url;
    if (address_read(bytes_of(data, size), PORT_PEER, &address) == NULL) {
        check_round_trip(&address);
    }
    if (url_read(bytes_of(data, size), &url) == NULL) {
        check_round_trip(&url.address);
        url_take_user_as_password(&url);
        Q_CHECK(url.has_password || url.password[0] == '\0');
        Q_CHECK(strlen(url.user) + strlen(url.password) + strlen(url.database) <= size);
    }
    return 0;
}
