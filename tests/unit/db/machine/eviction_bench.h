/* A bench with an eviction policy. */
#ifndef Q_TESTS_UNIT_DB_MACHINE_EVICTION_BENCH_H
#define Q_TESTS_UNIT_DB_MACHINE_EVICTION_BENCH_H

#include "db/machine/eviction.h"
#include "unit/db/line.h"

/* Each call comes from a newer map. */
static inline void set_policy(struct bench *bench, enum eviction_policy policy)
{
    const struct request request = {
        .op = OP_EVICTION_POLICY, .a = policy, .b = (int64_t)bench->index + 1};
    REQUIRE(apply(bench, &request).kind == REPLY_STATUS);
    REQUIRE(machine_commit(&bench->machine) == Q_OK);
}

/* Appends the key at its present version. False if it is not stored. */
static inline bool add_victim(struct bench *bench, struct bytes key, struct buf *victims)
{
    struct eviction_candidate candidate;
    const bool exists = eviction_candidate_read(&bench->machine, key, &candidate) == Q_OK;
    if (exists) {
        eviction_victim_append(victims, (struct eviction_victim){key, candidate.version});
    }
    return exists;
}

/* Loads the state from the engine again. */
static inline void bench_restart(struct bench *bench)
{
    const uint32_t purge_max = bench->machine.purge_max;
    machine_deinit(&bench->machine);
    REQUIRE(machine_init(&bench->machine, bench->engine, 1) == Q_OK);
    bench->machine.purge_max = purge_max;
}

#endif
