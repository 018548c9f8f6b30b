#include "sim/world/host/access.h"

#include "base/hash.h"
#include "base/os/heap.h"
#include "front/acl/directory.h"
#include "sim/world/world.h"

#define HASH_US_MAX (40 * MILLISECOND)

struct hash_worker {
    struct host *host;
    struct prng prng;
    struct list jobs;
};

static struct password_salt new_salt(void *context)
{
    struct hash_worker *worker = context;
    return (struct password_salt){.bytes = {(uint8_t)prng_next(&worker->prng)}, .iterations = 1};
}

static struct password_hash hash_with(const struct password_job *job, uint64_t seed)
{
    struct password_hash hash = {{0}};
    struct writer w = writer_of(hash.bytes, sizeof hash.bytes);
    write_u64(&w, hash_bytes_seeded(job->password, seed + job->salt.bytes[0]));
    return hash;
}

static struct password_hash fingerprint(void *context, const struct password_job *job)
{
    (void)context;
    return hash_with(job, 256);
}

static bool withdraw(void *context, struct password_job *job)
{
    (void)context;
    list_remove(&job->link);
    return true;
}

static void start_job(void *context, struct password_job *job)
{
    struct hash_worker *worker = context;
    struct world *world = worker->host->world;
    list_append(&worker->jobs, &job->link);
    events_push(&world->events,
                (struct event){.at_us = world->now_us + prng_below(&worker->prng, HASH_US_MAX),
                               .kind = EVENT_PASSWORD,
                               .node = worker->host->id,
                               .incarnation = worker->host->incarnation});
}

static void finish_job(struct hash_worker *worker)
{
    struct password_job *job = LIST_ITEM(worker->jobs.next, struct password_job, link);
    list_remove(&job->link);
    job->hash = hash_with(job, 0);
    job->done(job);
}

void host_access_start(struct host *host)
{
    const struct sim_options *options = &host->world->options;
    if (options->mixed_client_count == 0 || host->front.directory != NULL ||
        node_map(host->node->ctx) == NULL) {
        return;
    }
    struct hash_worker *worker = heap_alloc(sizeof *worker);
    worker->host = host;
    prng_init(&worker->prng, options->seed ^ host->incarnation << 32 ^ (uint64_t)host->id << 56);
    list_init(&worker->jobs);
    const struct password_hasher hasher = {worker, new_salt, start_job, withdraw, fingerprint};
    host->front.directory = directory_new(&host->front, &hasher, false, bytes_of(NULL, 0));
}

void host_access_turn(struct host *host)
{
    static const uint8_t open_cluster[KNOWN_PASSWORDS_KEY_SIZE] = {0};
    if (host->front.directory != NULL) {
        known_passwords_turn(host->front.directory, open_cluster);
    }
}

void host_access_stop(struct host *host)
{
    if (host->front.directory == NULL) {
        return;
    }
    struct hash_worker *worker = host->front.directory->hasher.context;
    while (!list_is_empty(&worker->jobs)) {
        finish_job(worker);
    }
    directory_free(host->front.directory);
    host->front.directory = NULL;
    heap_free(worker);
}

void host_access_hashed(struct host *host)
{
    struct hash_worker *worker = host->front.directory->hasher.context;
    if (!list_is_empty(&worker->jobs)) { /* A job may have been withdrawn. */
        finish_job(worker);
    }
    host_touch(host);
}
