/* Reads the settings file of the older system behind the profile `replicas`: config/config.json in
 * the current directory. Its values are defaults, which arguments and settings override. */
#ifndef Q_COMPAT_REPLICAS_SERVER_REPLICAS_FILE_H
#define Q_COMPAT_REPLICAS_SERVER_REPLICAS_FILE_H

#include "server/config/options.h"

#define REPLICAS_FILE         "config/config.json"
#define REPLICAS_PORT_DEFAULT 5000

/* What the file does not say is empty or 0. */
struct replicas_file {
    char token[OPTION_VALUE_SIZE_MAX];
    char host[OPTION_VALUE_SIZE_MAX];
    uint16_t port;
    uint16_t node_count;
};

/* A missing file says nothing. Returns false if a part of the file cannot be honoured; `error` then
 * names the cause, but never the token. */
bool replicas_file_read(struct replicas_file *out_file, char *error, size_t error_size);

#endif
