/* What `quorate dev` prints once its cluster is ready: addresses, and the first commands to try. */
#ifndef Q_SERVER_DEV_BANNER_H
#define Q_SERVER_DEV_BANNER_H

#include "server/dev/layout.h"

/* `directory` is what later commands must give as --dir; NULL for the default. */
void dev_banner_print(const struct dev_layout *layout,
                      const struct dev_launch *launch,
                      const char *directory,
                      FILE *out);

#endif
