/* Generates the requests of a load: which key, whether to read or write, and which value. */
#ifndef Q_CLI_LOAD_MIX_H
#define Q_CLI_LOAD_MIX_H

#include "cli/load/protocol.h"
#include "cli/load/zipf.h"

struct mix {
    const struct load_plan *plan;
    struct prng prng;
    struct zipf zipf;
    uint64_t count; /* Requests so far. */
    /* Random bytes from which values are taken, so that compression helps no store. */
    struct buf noise;
};

/* Borrows the plan. */
void mix_init(struct mix *mix, const struct load_plan *plan, uint64_t seed);
void mix_deinit(struct mix *mix);
/* Returns true once a fill has written every key. Other loads are never done. */
bool mix_is_done(const struct mix *mix);
/* The request's value is borrowed until mix_deinit. */
struct load_request mix_next(struct mix *mix, uint64_t due_us);

#endif
