/* The resources that the server gives the front end for the web console. The simulator provides
 * none. */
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
    const uint8_t *gzip; /* `data` compressed with gzip. */
    size_t gzip_size;
};

/* All zero: there is no console. */
struct front_console {
    const struct console_file *files; /* Static array that ends with a NULL path. */
    /* Points to doctor_examine (cli/admin/doctor/doctor.h). */
    struct json_t *(*doctor)(struct json_t *status, const char *metrics, bool is_open);
    /* Port of the lab, the fault-injection API of `quorate dev` on 127.0.0.1; 0 under a plain
     * `quorate serve`. */
    uint16_t lab_port;
    const char *lab_token; /* Borrowed. */
    /* Borrowed: peer addresses of the lab's NODES_MAX processes. */
    const struct address *lab_peers;
    const struct console_profile *profile; /* Static; NULL = none. */
    const struct node_options *options;    /* Borrowed. */
};

#endif
