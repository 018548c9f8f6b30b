/* Network addresses as text: HOST:PORT, [IPV6]:PORT, or :PORT for every interface.
 *
 * address_read is for what people type; flags, the configuration file and URLs (base/text/url.h)
 * all go through it. address_parse is for addresses that are complete already, such as those of the
 * cluster map. Nothing here looks a name up: see net/address.h.
 */
#ifndef Q_BASE_TEXT_ADDRESS_H
#define Q_BASE_TEXT_ADDRESS_H

#include "base/bytes.h"

#define ADDRESS_HOST_SIZE_MAX 256                         /* A DNS name and its terminator. */
#define ADDRESS_SIZE_MAX      (ADDRESS_HOST_SIZE_MAX + 8) /* With brackets and port. */

#define PORT_RESP 7480
#define PORT_HTTP 7481
#define PORT_PEER 7482

struct address {
    char host[ADDRESS_HOST_SIZE_MAX]; /* Without brackets. */
    uint16_t port;
};

/* Splits `text`; a bare ":port" gives the host "0.0.0.0". False when it is malformed, the port is
 * missing or above 65535, or the host is too long. Port 0 ("any") is accepted. */
bool address_parse(const char *text, struct address *out_address);

/* Like address_parse, but ignores surrounding blanks, accepts only characters that a host can have,
 * and uses `default_port` when there is none (0: a port is required). Returns NULL, or the reason
 * why the text is refused. */
const char *address_read(struct bytes text, uint16_t default_port, struct address *out_address);

/* Takes the next entry of a comma-separated list from `rest`, without surrounding blanks. False
 * after the last one. An empty text is a list of one empty entry. */
bool address_list_take(const char **rest, struct bytes *out_entry);

/* True if `host` is `localhost`, 127.x.x.x or ::1. Does no name lookup. */
bool address_names_loopback(const char *host);

/* The inverse of address_parse. */
void address_format(const struct address *address, char out[ADDRESS_SIZE_MAX]);

#endif
