#include "sim/workload/versions.h"

#include "base/check.h"

void versions_draw(struct workload *workload, struct operation *operation)
{
    const struct read_version *read = &workload->versions[operation->key_number];
    Q_CHECK(operation->class == KEY_REGISTER);
    if (operation->kind == HISTORY_READ) {
        operation->asks_version = prng_chance(&workload->prng, 1, 2);
    } else if (operation->kind == HISTORY_CAS && read->version[0] != '\0' &&
               prng_chance(&workload->prng, 1, 2)) {
        memcpy(operation->version, read->version, sizeof operation->version);
        memcpy(operation->expected, read->value, read->value_size);
        operation->expected_size = read->value_size;
    }
}

/* The reply is the value, the version and the other fields of WITHMETA, joined by commas. Neither
 * value nor version contains a comma. */
bool versions_take(const struct resp_reply *reply, struct answer *out)
{
    const struct bytes text = reply->text;
    const uint8_t *first = text.size > 0 ? memchr(text.data, ',', text.size) : NULL;
    if (reply->kind != RESP_ARRAY || first == NULL) {
        return false;
    }
    const size_t value_size = (size_t)(first - text.data);
    const size_t left = text.size - value_size - 1;
    const uint8_t *second = left > 0 ? memchr(first + 1, ',', left) : NULL;
    if (second == NULL) {
        return false;
    }
    out->result = bytes_of(text.data, value_size);
    out->version = bytes_of(first + 1, (size_t)(second - first - 1));
    out->absent = bytes_equal(out->result, bytes_of_text("(nil)"));
    if (out->absent) {
        out->result = bytes_of(NULL, 0);
    }
    return out->absent == bytes_equal(out->version, bytes_of_text("(nil)"));
}

void versions_keep(struct workload *workload,
                   const struct operation *operation,
                   const struct answer *answer)
{
    struct read_version *read = &workload->versions[operation->key_number];
    if (!operation->asks_version || answer->outcome != HISTORY_OK || answer->absent ||
        answer->version.size >= sizeof read->version) {
        return;
    }
    memset(read->version, 0, sizeof read->version);
    memcpy(read->version, answer->version.data, answer->version.size);
    memcpy(read->value, answer->result.data, answer->result.size);
    read->value_size = answer->result.size;
}
