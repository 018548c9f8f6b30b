/* The file in which a node keeps its cluster's secret (docs/formats/identity.md). It is no part of
 * the cluster map, so that no backup, archive, report or message with a map can hold it. */
#ifndef Q_SERVER_GATE_SECRET_FILE_H
#define Q_SERVER_GATE_SECRET_FILE_H

#include "net/peer/secret.h"
#include "store/file.h"

#define SECRET_PATH "secret"
/* The operator gives the file this name to have its secret replaced. */
#define SECRET_OLD_PATH SECRET_PATH ".old"

/* Also the file's body, and the text of an OFFER or GRANT. */
struct cluster_secret {
    struct secret key;
    uint8_t is_settled; /* 1 if all members have it, else 0. */
    /* The secret that `key` replaces, until that is settled; zeros = none. */
    struct secret former;
};

/* Returns the result of whole_file_load, or Q_EAGAIN if there is only SECRET_OLD_PATH, which then
 * gives `former`. */
int secret_file_load(struct files *files, struct cluster_secret *out_secret);
/* Also removes SECRET_OLD_PATH. Returns Q_OK, Q_EIO or Q_ENOSPC. */
int secret_file_store(struct files *files, const struct cluster_secret *secret);

#endif
