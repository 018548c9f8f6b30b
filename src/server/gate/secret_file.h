/* The file in which a node keeps its cluster's secret (docs/formats/identity.md). It is no part of
 * the cluster map, so that no backup, archive, report or message with a map can hold it. */
#ifndef Q_SERVER_GATE_SECRET_FILE_H
#define Q_SERVER_GATE_SECRET_FILE_H

#include "net/peer/secret.h"
#include "store/file.h"

#define SECRET_PATH "secret"

/* Also the file's body. */
struct cluster_secret {
    struct secret key;
    uint8_t is_settled; /* 1 if all members have it, else 0. */
};

/* Return the results of whole_file_load and whole_file_store. */
int secret_file_load(struct files *files, struct cluster_secret *out_secret);
int secret_file_store(struct files *files, const struct cluster_secret *secret);

#endif
