/* What a load asks for: which key, to read or to write, and with which value. */
#ifndef Q_CLI_LOAD_MIX_H
#define Q_CLI_LOAD_MIX_H

#include "cli/load/protocol.h"
#include "cli/load/zipf.h"

struct mix {
    const struct load_plan *plan;
    struct prng prng;
    struct zipf zipf;
    uint64_t count;   /* Requests so far. */
    struct buf noise; /* Values are cut from it, so that compression flatters no store. */
};

/* Borrows the plan. */
void mix_init(struct mix *mix, const struct load_plan *plan, uint64_t seed);
void mix_deinit(struct mix *mix);
/* Only a fill ever is. */
bool mix_is_done(const struct mix *mix);
/* Its value is borrowed until mix_deinit. */
struct load_request mix_next(struct mix *mix, uint64_t due_us);

#endif
