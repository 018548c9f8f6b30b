#include "front/settings.h"

/* One bit each, in the order in which Redis prints them. `A` stands for the first ten. */
static const char FLAGS[] = "g$lshzxetdnKE";
#define FLAGS_A   0x3ffU
#define FLAGS_AKE 0x1bffU

static uint32_t bit_of(int flag)
{
    const char *place = memchr(FLAGS, flag, sizeof FLAGS - 1);
    return place != NULL ? UINT32_C(1) << (place - FLAGS) : 0;
}

static uint32_t flags_of(const struct settings *settings)
{
    return settings->has_notify_flags ? settings->notify_flags : FLAGS_AKE;
}

bool settings_notify(const struct settings *settings, char flag)
{
    return (flags_of(settings) & bit_of(flag)) != 0;
}

bool settings_set_notify(struct settings *settings, struct bytes flags)
{
    uint32_t all = 0;
    for (size_t i = 0; i < flags.size; i++) {
        const uint32_t bits = flags.data[i] == 'A' ? FLAGS_A : bit_of(flags.data[i]);
        if (bits == 0) {
            return false;
        }
        all |= bits;
    }
    settings->notify_flags = all;
    settings->has_notify_flags = true;
    return true;
}

void settings_print_notify(const struct settings *settings, struct buf *out)
{
    uint32_t flags = flags_of(settings);
    if ((flags & FLAGS_A) == FLAGS_A) {
        buf_append_text(out, "A");
        flags &= ~FLAGS_A;
    }
    for (size_t i = 0; i < sizeof FLAGS - 1; i++) {
        if ((flags >> i & 1) != 0) {
            buf_append(out, bytes_of(&FLAGS[i], 1));
        }
    }
}
