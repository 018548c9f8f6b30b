/* What the server gives the front for the web console. The simulator has none of it. */
#ifndef Q_FRONT_HTTP_CONSOLE_CONSOLE_H
#define Q_FRONT_HTTP_CONSOLE_CONSOLE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

struct address;
struct console_profile;
struct json_t;
struct node_options;

struct console_file {
    const char *path;
    const char *type;
    const uint8_t *data;
    size_t size;
    const uint8_t *gzip; /* The same, compressed. */
    size_t gzip_size;
};

/* All zero: there is no console. */
struct front_console {
    const struct console_file *files; /* Static. Ends with one whose path is NULL. */
    /* doctor_examine of cli/admin/doctor/doctor.h. */
    struct json_t *(*doctor)(struct json_t *status, const char *metrics, bool is_open);
    /* The lab of `quorate dev`, on 127.0.0.1; 0 under a plain `quorate serve`. */
    uint16_t lab_port;
    const char *lab_token;           /* Borrowed. */
    const struct address *lab_peers; /* Borrowed: the peer addresses of its NODES_MAX processes. */
    const struct console_profile *profile; /* Static; NULL = none. */
    const struct node_options *options;    /* Borrowed. */
};

#endif
