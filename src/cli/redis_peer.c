#include "cli/redis_peer.h"

#include "base/err.h"
#include "cli/resp_info.h"

#include <stdio.h>

#define WORDS_MAX 4

static bool ask(const struct redis_peer *peer,
                struct resp_connection *connection,
                const struct bytes *words,
                size_t count,
                char error[REDIS_PEER_ERROR_SIZE])
{
    const int name_size = (int)words[0].size;
    const char *name = (const char *)words[0].data;
    if (resp_connection_ask(connection, words, count, peer->timeout_ms) != Q_OK) {
        (void)snprintf(error, REDIS_PEER_ERROR_SIZE, "%.*s was not answered", name_size, name);
        return false;
    }
    const struct resp_reply_item *reply = &connection->items[0];
    if (reply->type == RESP_TYPE_ERROR) {
        (void)snprintf(error, REDIS_PEER_ERROR_SIZE, "%.*s was refused: %.*s%s", name_size, name,
                       (int)(reply->bytes.size < 400 ? reply->bytes.size : 400),
                       (const char *)reply->bytes.data,
                       resp_connection_failed(connection, "NOAUTH")
                           ? " Give the password in REDISCLI_AUTH or in the URL"
                           : "");
    }
    return reply->type != RESP_TYPE_ERROR;
}

struct resp_connection *redis_peer_connect(const struct redis_peer *peer,
                                           const struct address *address,
                                           char error[REDIS_PEER_ERROR_SIZE])
{
    char text[ADDRESS_SIZE_MAX];
    struct resp_connection *connection = NULL;
    address_format(address, text);
    if (resp_connection_dial_with(text, peer->tls, peer->timeout_ms, &connection, error,
                                  REDIS_PEER_ERROR_SIZE) != Q_OK) {
        return NULL;
    }
    const struct url *url = &peer->url;
    const bool has_user = url->user[0] != '\0';
    const struct bytes words[] = {bytes_of_text("AUTH"),
                                  bytes_of_text(has_user ? url->user : url->password),
                                  bytes_of_text(url->password)};
    if ((has_user || url->has_password) && !ask(peer, connection, words, has_user ? 3 : 2, error)) {
        resp_connection_free(connection);
        return NULL;
    }
    return connection;
}

bool redis_peer_ask(const struct redis_peer *peer,
                    struct resp_connection *connection,
                    const char *command,
                    char error[REDIS_PEER_ERROR_SIZE])
{
    struct bytes words[WORDS_MAX];
    struct bytes rest = bytes_of_text(command);
    size_t count = 0;
    do {
        words[count++] = resp_info_take(&rest, ' ');
    } while (rest.size > 0 && count < WORDS_MAX);
    return ask(peer, connection, words, count, error);
}
