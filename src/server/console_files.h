/* The web console's files. The build generates their definition: console/embed.js. */
#ifndef Q_SERVER_CONSOLE_FILES_H
#define Q_SERVER_CONSOLE_FILES_H

#include "front/http/console/console.h"

/* Ends with an entry whose path is NULL. With QUORATE_CONSOLE=OFF that is the only entry. */
extern const struct console_file console_files[];

#endif
