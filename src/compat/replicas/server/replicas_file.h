/* Reads the settings file of the older system behind the profile `replicas`: config/config.json in
 * the current directory. Only its API_TOKEN has an effect. */
#ifndef Q_COMPAT_REPLICAS_SERVER_REPLICAS_FILE_H
#define Q_COMPAT_REPLICAS_SERVER_REPLICAS_FILE_H

#include "server/config/options.h"

#define REPLICAS_FILE "config/config.json"

/* The token is empty if there is no file, or it has none. Returns false if a part of the file
 * cannot be honoured; `error` then names the cause, but never the token. */
bool replicas_file_read(char out_token[OPTION_VALUE_SIZE_MAX], char *error, size_t error_size);

#endif
