#include "node/context/data_version.h"

#include "base/err.h"
#include "node/context/whole_file.h"

#include <stdio.h>

#define TEXT_SIZE_MAX 32

static struct bytes print_version(uint16_t version, char text[TEXT_SIZE_MAX])
{
    (void)snprintf(text, TEXT_SIZE_MAX, DATA_VERSION_FORMAT, version);
    return bytes_of_text(text);
}

uint16_t data_version_parse(struct bytes text)
{
    for (uint16_t version = DATA_VERSION_EMPTY; version <= CLUSTER_VERSION_MAX; version++) {
        char expected[TEXT_SIZE_MAX];
        if (bytes_equal(text, print_version(version, expected))) {
            return version;
        }
    }
    return 0;
}

int data_version_load(struct files *files, uint16_t *out_version)
{
    char text[TEXT_SIZE_MAX];
    size_t size = 0;
    struct file *file = NULL;
    int err = files->open(files->context, DATA_VERSION_PATH, false, &file);
    if (err == Q_OK) {
        err = files->read(files->context, file, 0, text, sizeof text, &size);
        files->close(files->context, file);
    }
    if (err != Q_OK && err != Q_ENOTFOUND) {
        return err;
    }
    const uint16_t version = data_version_parse(bytes_of(text, size));
    *out_version = version != 0 ? version : DATA_VERSION_EMPTY;
    return Q_OK;
}

int data_version_raise(struct files *files, uint16_t version)
{
    if (version <= DATA_VERSION_EMPTY) {
        return Q_OK;
    }
    uint16_t stored = 0;
    const int err = data_version_load(files, &stored);
    if (err != Q_OK || stored >= version) {
        return err;
    }
    char text[TEXT_SIZE_MAX];
    return whole_file_replace(files, DATA_VERSION_PATH, DATA_VERSION_PATH_NEW,
                              print_version(version, text));
}
