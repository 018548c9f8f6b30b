#include "sim/check/models/overwrites.h"

#include "base/check.h"

/* True when a chain of overwrites leads from `first` to `last`. */
static bool precedes(const struct overwrites *overwrites, uint32_t first, uint32_t last)
{
    bool is_reached[OVERWRITES_VALUES_MAX] = {false};
    is_reached[first] = true;
    for (bool has_grown = true; has_grown && !is_reached[last];) {
        has_grown = false;
        for (size_t i = 0; i < overwrites->count; i++) {
            const struct overwrite overwrite = overwrites->all[i];
            if (is_reached[overwrite.before] && !is_reached[overwrite.after]) {
                is_reached[overwrite.after] = true;
                has_grown = true;
            }
        }
    }
    return is_reached[last];
}

void overwrites_add(struct overwrites *overwrites,
                    uint32_t before,
                    uint32_t after,
                    struct violation *violation)
{
    Q_CHECK(before < OVERWRITES_VALUES_MAX && after < OVERWRITES_VALUES_MAX);
    Q_CHECK(overwrites->count < OVERWRITES_MAX);
    if (before == after || before == 0) {
        return;
    }
    if (after == 0 || precedes(overwrites, after, before)) {
        violation_report(violation, "overwrites",
                         "a connection saw value %u and then value %u, which had been replaced",
                         before, after);
        return;
    }
    overwrites->all[overwrites->count++] = (struct overwrite){(uint16_t)before, (uint16_t)after};
}
