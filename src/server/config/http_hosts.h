/* The list of a node's names for the header Host: the setting `http-hosts`, and its own names. */
#ifndef Q_SERVER_CONFIG_HTTP_HOSTS_H
#define Q_SERVER_CONFIG_HTTP_HOSTS_H

#include "base/text/address.h"
#include "server/config/options_private.h"

/* Room for the setting, the machine's name, and seven added names. */
#define HTTP_HOSTS_SIZE (OPTION_VALUE_SIZE_MAX + 8 * ADDRESS_HOST_SIZE_MAX)

/* Begins the list with the setting and the machine's name. Returns false, with a message in
 * `error`, if an entry of the setting is neither a name nor *.DOMAIN. */
bool http_hosts_read(const struct options *options,
                     char out[HTTP_HOSTS_SIZE],
                     struct option_error error);
/* `host` may be empty. */
void http_hosts_add(char list[HTTP_HOSTS_SIZE], const char *host);

#endif
