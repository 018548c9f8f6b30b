/* Fuzz: a list of prefix rules. Whatever is read is written back the same, and each prefix is
 * matched by its own rule. */
#include "base/check.h"
#include "core/cluster/prefix_rules.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct reader r = reader_of(bytes_of(data, size));
    struct prefix_rules rules;
    prefix_rules_read(&r, &rules);
    if (r.failed) {
        return 0;
    }
    uint8_t again[sizeof rules];
    struct writer w = writer_of(again, sizeof again);
    prefix_rules_write(&w, &rules);
    Q_CHECK(bytes_equal(bytes_of(again, writer_size(&w)), bytes_of(data, size - reader_left(&r))));
    struct bytes prefix;
    for (size_t at = 0; prefix_rules_next(&rules, &at, &prefix);) {
        Q_CHECK(prefix_rules_match(&rules, prefix).data == prefix.data);
    }
    return 0;
}
