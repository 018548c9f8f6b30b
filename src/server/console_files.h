/* The web console's files. The build generates their definition: console/embed.js. */
#ifndef Q_SERVER_CONSOLE_FILES_H
#define Q_SERVER_CONSOLE_FILES_H

#include "front/http/console/console.h"

/* Ends with one whose path is NULL, which is all there is with QUORATE_CONSOLE=OFF. */
extern const struct console_file console_files[];

#endif
