/* The URL of one server: [SCHEME://][USER[:PASSWORD]@]HOST[:PORT][/DATABASE].
 *
 * The schemes are redis, rediss, valkey, valkeys, http and https. User, password and database may
 * be percent-encoded. A query or a fragment is refused, because it would have to be ignored.
 */
#ifndef Q_BASE_TEXT_URL_H
#define Q_BASE_TEXT_URL_H

#include "base/text/address.h"

#define URL_NAME_SIZE_MAX     128
#define URL_PASSWORD_SIZE_MAX 1024

enum url_protocol { URL_UNSPECIFIED, URL_RESP, URL_HTTP };

/* The parts of a URL. An absent part is an empty string. */
struct url {
    enum url_protocol protocol;
    bool is_tls;
    struct address address; /* Port 0: none was given. Without a host it is 127.0.0.1. */
    char user[URL_NAME_SIZE_MAX];
    char password[URL_PASSWORD_SIZE_MAX];
    bool has_password;                /* A colon follows the user. */
    char database[URL_NAME_SIZE_MAX]; /* The path without its slashes, and without /v1 in HTTP. */
};

/* Returns NULL, or the reason why the text is refused. The reason never quotes the text. */
const char *url_read(struct bytes text, struct url *out_url);

/* `redis://WORD@host` names a password to redis-cli and a user to most libraries. This makes the
 * word the password; call it when no password comes from elsewhere. */
void url_take_user_as_password(struct url *url);

#endif
