#include "front/acl/initial_admin.h"

#include "base/check.h"
#include "base/err.h"
#include "base/os/heap.h"
#include "base/os/log.h"
#include "front/acl/closing.h"
#include "front/acl/directory.h"
#include "node/router/map/map_change.h"

/* Delays before a proposal is repeated for the same version of the users. */
#define RETRY_MS         250
#define RETRY_REFUSED_MS 10000

struct initial_admin {
    struct directory *directory;
    struct user admin; /* Has no password until the hash is done. */
    struct password_job job;
    bool has_begun_hash;
    struct map_change proposal;
    bool is_proposing;
    bool proposes_admin;
    uint64_t made_for;
    uint64_t retry_at_ms;
    struct closing_check closing;
    uint8_t password[PASSWORD_SIZE_MAX];
};

static void on_hashed(struct password_job *job)
{
    struct cluster_user *record = &LIST_ITEM(job, struct initial_admin, job)->admin.record;
    record->passwords[0] = job->hash;
    record->password_count = 1;
}

static void on_proposed(struct map_change *proposal)
{
    struct initial_admin *initial = proposal->owner;
    initial->is_proposing = false;
    const bool is_refused = proposal->result == Q_EINVAL;
    initial->retry_at_ms =
        directory_now_ms(initial->directory) + (is_refused ? RETRY_REFUSED_MS : RETRY_MS);
    if (is_refused) {
        log_event(LOG_WARN, "admin_refused", "reason=\"%s\"", proposal->text);
    }
    if (proposal->result == Q_OK && initial->proposes_admin) {
        log_event(LOG_INFO, "admin_created", "user=%s", USER_ADMIN);
    }
}

static bool has_user(const struct cluster_map *map, const char *name)
{
    size_t unused = 0;
    return cluster_map_find_user(map, name, &unused);
}

static bool has_able_user(const struct cluster_map *map)
{
    for (size_t i = 0; i < map->user_count; i++) {
        struct cluster_user record;
        struct user user;
        cluster_map_user(map, i, &record);
        user_init(&user, &record);
        if (user_can_change_users(&user, true)) {
            return true;
        }
    }
    return false;
}

/* Whether the next step is `admin`, and not `default off`. An `admin` that exists is replaced only
 * if nobody could change users once `default` is off. */
static bool is_admin_next(const struct cluster_map *map, const struct cluster_user *stored_default)
{
    if (stored_default != NULL) {
        return !user_is_anybody(stored_default);
    }
    return map->user_count > 0 && (!has_able_user(map) || !has_user(map, USER_ADMIN));
}

static void propose(struct initial_admin *initial, const struct cluster_map *map)
{
    const struct password_hasher *hasher = &initial->directory->hasher;
    struct cluster_user record;
    const struct cluster_user *stored_default = NULL;
    size_t index = 0;
    if (cluster_map_find_user(map, USER_DEFAULT, &index)) {
        cluster_map_user(map, index, &record);
        stored_default = &record;
    }
    struct cluster_command command = {.kind = CLUSTER_COMMAND_SET_USER,
                                      .made_for = map->users_changed,
                                      .user = initial->admin.record};
    initial->proposes_admin = is_admin_next(map, stored_default);
    if (!initial->proposes_admin && stored_default != NULL) {
        command.user = *stored_default;
        command.user.is_enabled = false;
    } else if (!initial->proposes_admin) {
        command.user = (struct cluster_user){
            .name = USER_DEFAULT, .commands = "-@all", .salt = hasher->new_salt(hasher->context)};
    }
    initial->is_proposing = true;
    initial->made_for = command.made_for;
    initial->proposal.done = on_proposed;
    initial->proposal.owner = initial;
    router_change_map(initial->directory->front->node->router, &initial->proposal, &command, 0);
}

struct initial_admin *initial_admin_new(struct directory *directory, struct bytes password)
{
    Q_CHECK(password.size > 0 && password.size <= PASSWORD_SIZE_MAX);
    const struct password_hasher *hasher = &directory->hasher;
    const struct cluster_user record = {.name = USER_ADMIN,
                                        .is_enabled = true,
                                        .salt = hasher->new_salt(hasher->context),
                                        .keys = "~*",
                                        .commands = "+@all"};
    struct initial_admin *initial = heap_alloc(sizeof *initial);
    initial->directory = directory;
    user_init(&initial->admin, &record);
    memcpy(initial->password, password.data, password.size);
    initial->job = (struct password_job){.salt = record.salt,
                                         .password = bytes_of(initial->password, password.size),
                                         .done = on_hashed};
    return initial;
}

void initial_admin_free(struct initial_admin *initial)
{
    heap_free(initial);
}

bool initial_admin_is_needed(const struct cluster_map *map)
{
    return map == NULL || !has_user(map, USER_DEFAULT) || !has_able_user(map);
}

void initial_admin_turn(struct initial_admin *initial, const struct cluster_map *map)
{
    const struct password_hasher *hasher = &initial->directory->hasher;
    if (!initial->has_begun_hash) {
        initial->has_begun_hash = true;
        hasher->start(hasher->context, &initial->job);
        return; /* The gate is made after this first turn, and may set `awaits_members`. */
    }
    if (map == NULL || initial->is_proposing || initial->directory->awaits_members ||
        (map->user_count > 0 && initial->admin.record.password_count == 0)) {
        return;
    }
    if (map->users_changed != initial->made_for ||
        directory_now_ms(initial->directory) >= initial->retry_at_ms) {
        propose(initial, map);
    }
}

void initial_admin_await_members(struct initial_admin *initial)
{
    struct directory *directory = initial->directory;
    const struct user *of_default = directory_find(directory, bytes_of_text(USER_DEFAULT));
    const bool is_closed = of_default != NULL && !closing_leaves_open(of_default);
    char why[CLOSING_WHY_SIZE];
    const int err = is_closed ? Q_OK : closing_check(&initial->closing, directory, why);
    directory->awaits_members = err != Q_OK;
    if (err == Q_EUNAVAILABLE) {
        log_event(LOG_WARN, "admin_refused", "reason=\"%s. Until then the cluster stays open%s\"",
                  why, of_default == NULL ? ", and this node serves nobody" : "");
    }
}

const struct user *initial_admin_user(const struct initial_admin *initial)
{
    return &initial->admin;
}

struct bytes initial_admin_password(const struct initial_admin *initial)
{
    return initial->job.password;
}
