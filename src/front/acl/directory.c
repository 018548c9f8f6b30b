#include "front/acl/directory.h"

#include "base/array.h"
#include "base/check.h"
#include "base/os/heap.h"
#include "base/os/log.h"
#include "db/text/request_id.h"
#include "front/acl/certificate_login.h"
#include "front/acl/http_access.h"
#include "front/acl/initial_admin.h"
#include "front/acl/resp_access.h"
#include "front/acl/rules.h"
#include "front/acl/selectors.h"
#include "front/acl/user_change.h"

static const struct cluster_user open_default = {.name = USER_DEFAULT,
                                                 .is_enabled = true,
                                                 .takes_any_password = true,
                                                 .keys = "~*",
                                                 .commands = "+@all"};

/* ---- following the map ---- */

static void free_script_rights(struct directory *directory)
{
    for (size_t i = 0; i < directory->user_count; i++) {
        script_rights_deinit(&directory->script_rights[i]);
    }
    heap_free(directory->script_rights);
}

static struct user *find_user(const struct directory *directory, struct bytes name)
{
    struct user **users = directory->users;
    const size_t at = LOWER_BOUND(i, directory->user_count,
                                  bytes_compare(bytes_of_text(users[i]->record.name), name) < 0);
    const bool is_there =
        at < directory->user_count && bytes_equal(bytes_of_text(users[at]->record.name), name);
    return is_there ? users[at] : NULL;
}

/* Returns the directory's user if its record is the same, and otherwise a new one. */
static struct user *compile(const struct directory *directory, const struct cluster_user *record)
{
    struct user *old = find_user(directory, bytes_of_text(record->name));
    if (old != NULL && cluster_user_equal(&old->record, record)) {
        return old;
    }
    struct user *user = heap_alloc((1 + selectors_count(record)) * sizeof *user);
    user_init(user, record);
    selectors_init(user, user + 1);
    user->usage = old != NULL ? old->usage : usage_new();
    if (!directory->is_open_to_all) {
        usage_set_limits(user->usage, rules_maximum(record, MAXIMUM_CONNECTIONS),
                         rules_maximum(record, MAXIMUM_RATE));
    }
    return user;
}

/* Takes over `users`, which are sorted by name and include `default`. The caller frees the earlier
 * ones. */
static void install(struct directory *directory, struct user **users, size_t count)
{
    free_script_rights(directory);
    directory->script_rights = heap_alloc(count * sizeof *directory->script_rights);
    directory->users = users;
    directory->user_count = count;
    directory->has_map = true;
    for (size_t i = 0; i < count; i++) {
        users[i]->index = i;
    }
    certificate_index_users(directory);
    const struct user *of_default = find_user(directory, bytes_of_text(USER_DEFAULT));
    Q_CHECK(of_default != NULL);
    const bool is_open = user_is_anybody(&of_default->record);
    directory->anonymous = is_open && directory->initial == NULL ? of_default : NULL;
    if (is_open && directory->initial != NULL) {
        log_event(LOG_WARN, "cluster_open", "reason=\"%s\"",
                  "the user default needs no password. This node refuses it, but nodes without "
                  "--admin-password-file serve it; quorate user set default off closes them");
    }
    if (directory->is_open_to_all) {
        directory->unrestricted.usage = of_default->usage;
        directory->anonymous = &directory->unrestricted;
    }
}

static void install_map(struct directory *directory, const struct cluster_map *map)
{
    size_t default_index = 0;
    const bool has_default = cluster_map_find_user(map, USER_DEFAULT, &default_index);
    const size_t count = map->user_count + (has_default ? 0 : 1);
    struct user **users = heap_alloc(count * sizeof(struct user *));
    for (size_t i = 0, stored = 0; i < count; i++) {
        if (!has_default && i == default_index) {
            users[i] = compile(directory, &open_default);
            continue;
        }
        struct cluster_user record;
        cluster_map_user(map, stored++, &record);
        users[i] = compile(directory, &record);
    }
    install(directory, users, count);
}

/* Points the session from its old user to the recompiled one, and revokes what it has begun if it
 * has lost permissions. */
static void recheck_session(struct session *session, const struct user *was_anonymous)
{
    struct login *login = &session->login;
    const struct user *before = login->user != NULL ? login->user : was_anonymous;
    bool is_logged_out = certificate_login_recheck(session);
    if (login->user != NULL && !login->is_by_certificate) {
        const struct user *user =
            directory_find(session->front->directory, bytes_of_text(before->record.name));
        is_logged_out = user == NULL || !user_accepts(user, &login->proof);
        login->user = is_logged_out ? NULL : user;
    }
    const struct user *now = is_logged_out ? NULL : session_user(session);
    if (before == NULL || now == before || (now != NULL && selectors_include(now, before))) {
        return;
    }
    if (session->kind == SESSION_RESP) {
        resp_access_revoke(session->resp, before, is_logged_out);
    } else if (session->kind == SESSION_HTTP) {
        http_access_revoke(session->http);
    }
}

static void follow_map(struct directory *directory, const struct cluster_map *map)
{
    struct front *front = directory->front;
    struct user **before = directory->users;
    const struct user *was_anonymous = directory->anonymous;
    const size_t before_count = directory->user_count;
    install_map(directory, map);
    directory->version = map->users_changed;
    for (struct session *s = session_next(front, NULL); s != NULL; s = session_next(front, s)) {
        recheck_session(s, was_anonymous);
        usage_recheck(s);
    }
    for (size_t i = 0; i < before_count; i++) {
        const struct user *now = find_user(directory, bytes_of_text(before[i]->record.name));
        if (now == NULL) {
            heap_free(before[i]->usage);
        }
        if (now != before[i]) {
            login_forget_wrong_passwords(directory, before[i]->record.name);
            heap_free(before[i]);
        }
    }
    heap_free(before);
}

/* Makes the two users of the token, once it is hashed and the node has a map. */
static void adopt_token(struct directory *directory, const struct cluster_map *map)
{
    initial_admin_turn(directory->initial, NULL); /* Without a map, it only hashes the password. */
    const struct cluster_user *admin = &initial_admin_user(directory->initial)->record;
    if (!directory->has_map && map != NULL && admin->password_count > 0) {
        struct cluster_user renamed = *admin;
        memcpy(renamed.name, USER_DEFAULT, sizeof USER_DEFAULT);
        struct user **users = heap_alloc(2 * sizeof(struct user *));
        users[0] = compile(directory, admin);
        users[1] = compile(directory, &renamed);
        install(directory, users, 2);
    }
}

/* Wakes the sessions that wait for the first map, once it has arrived or their wait has timed
 * out. */
static void wake_waiting(struct directory *directory)
{
    struct front *front = directory->front;
    const uint64_t now_ms = directory_now_ms(directory);
    for (struct session *s = session_next(front, NULL); s != NULL; s = session_next(front, s)) {
        const bool awaits_map = s->login.is_waiting && s->login.attempt == NULL;
        if (awaits_map && (directory->has_map || now_ms >= s->login.map_until_ms)) {
            s->login.is_waiting = false;
            session_wake(s);
        }
    }
}

static struct directory *create(struct front *front,
                                const struct password_hasher *hasher,
                                struct bytes admin_password)
{
    struct directory *directory = heap_alloc(sizeof *directory);
    directory->front = front;
    directory->hasher = *hasher;
    user_init(&directory->unrestricted, &open_default);
    list_init(&directory->attempts_hashing);
    list_init(&directory->attempts_waiting);
    list_init(&directory->throttled);
    list_init(&directory->changes);
    acl_log_init(&directory->acl_log);
    if (admin_password.size > 0) {
        directory->initial = initial_admin_new(directory, admin_password);
    }
    front->directory = directory;
    return directory;
}

struct directory *directory_new(struct front *front,
                                const struct password_hasher *hasher,
                                bool is_open_to_all,
                                struct bytes admin_password)
{
    struct directory *directory = create(front, hasher, admin_password);
    directory->is_open_to_all = is_open_to_all;
    directory_turn(directory);
    return directory;
}

/* No hash of a token is stored, and the manager's port compares it at once. So a slow hash would
 * only delay each recovery. */
static struct password_salt new_cheap_salt(void *context)
{
    (void)context;
    return (struct password_salt){.iterations = 1};
}

struct directory *directory_new_with_token(struct front *front,
                                           const struct password_hasher *hasher,
                                           struct bytes token)
{
    struct password_hasher cheap = *hasher;
    cheap.new_salt = new_cheap_salt;
    struct directory *directory = create(front, &cheap, token);
    directory->has_token = true;
    directory_turn(directory);
    return directory;
}

void directory_free(struct directory *directory)
{
    if (directory == NULL) {
        return;
    }
    Q_CHECK(list_is_empty(&directory->attempts_hashing) && list_is_empty(&directory->changes));
    initial_admin_free(directory->initial);
    acl_log_clear(&directory->acl_log);
    known_passwords_deinit(&directory->known);
    free_script_rights(directory);
    for (size_t i = 0; i < directory->user_count; i++) {
        heap_free(directory->users[i]->usage);
        heap_free(directory->users[i]);
    }
    heap_free(directory->users);
    heap_free(directory->ties);
    heap_free(directory);
}

void directory_turn(struct directory *directory)
{
    const struct cluster_map *map = node_map(directory->front->node->ctx);
    const bool had_map = directory->has_map;
    const bool is_outdated = map == NULL || !had_map || map->users_changed != directory->version;
    if (directory->has_token) {
        adopt_token(directory, map);
    } else if (is_outdated && directory->initial != NULL && initial_admin_is_needed(map)) {
        directory->has_map = false;
        directory->anonymous = NULL;
        initial_admin_turn(directory->initial, map);
    } else if (is_outdated && map != NULL) {
        follow_map(directory, map);
    }
    if (directory->awaits_members && map != NULL) {
        initial_admin_await_members(directory->initial);
    }
    if (!had_map) {
        wake_waiting(directory);
    }
    user_changes_turn(directory);
    audit_turn(directory);
    directory->front->checks_access = map == NULL || map->user_count > 0 || !directory->has_map ||
                                      directory->has_token || !list_is_empty(&directory->changes);
}

const struct user *directory_find(const struct directory *directory, struct bytes name)
{
    if (front_awaits_users(directory->front)) {
        const bool is_admin = bytes_equal(name, bytes_of_text(USER_ADMIN));
        return is_admin ? initial_admin_user(directory->initial) : NULL;
    }
    return find_user(directory, name);
}

uint64_t directory_now_ms(const struct directory *directory)
{
    return front_now_ms(directory->front);
}

bool front_awaits_users(const struct front *front)
{
    const struct directory *directory = front->directory;
    return directory != NULL && directory->initial != NULL && !directory->has_map;
}

bool front_guards_dialects(const struct front *front)
{
    struct directory *directory = front->directory;
    if (front->checks_access && !directory->has_map && node_map(front->node->ctx) != NULL) {
        directory_turn(directory); /* The first map has arrived during this turn. */
    }
    return front->checks_access && (directory->has_map || directory->initial != NULL);
}

/* ---- sessions ---- */

const struct user *session_user(const struct session *session)
{
    const struct user *user = session->login.user;
    return user != NULL ? user : session->front->directory->anonymous;
}

void session_script_rights(const struct session *session,
                           struct bytes out_parts[SCRIPT_RIGHTS_PARTS])
{
    const struct directory *directory = session->front->directory;
    const struct user *user = session->front->checks_access ? session_user(session) : NULL;
    if (user == NULL || user == &directory->unrestricted) {
        for (size_t i = 0; i < SCRIPT_RIGHTS_PARTS; i++) {
            out_parts[i] = bytes_of_text("");
        }
        return;
    }
    Q_CHECK(user->index < directory->user_count && directory->users[user->index] == user);
    struct script_rights *rights = &directory->script_rights[user->index];
    script_rights_update(rights, user, node_map(session->front->node->ctx));
    memcpy(out_parts, rights->parts, sizeof rights->parts);
}

void session_own_request_id(const struct session *session, struct request *request, uint8_t *room)
{
    const struct front *front = session->front;
    const struct user *user = front->checks_access ? session_user(session) : NULL;
    if (user != NULL && node_has_version(front->node->ctx, CLUSTER_VERSION_8)) {
        request->request_id = request_id_own(request->request_id, user->record.name, room);
    }
}

enum cluster_level session_user_level(const struct session *session)
{
    const struct user *user = session->front->checks_access ? session_user(session) : NULL;
    return user != NULL ? user->record.level : 0;
}

bool session_has_keyspace(const struct session *session, const struct cluster_keyspace *keyspace)
{
    if (!session->front->checks_access) {
        return true;
    }
    const struct user *user = session_user(session);
    return user != NULL && user_has_keyspace(user, keyspace);
}

bool session_has_dialect(const struct session *session, const char *keyspace, bool writes)
{
    const struct node_context *ctx = session->front->node->ctx;
    const struct user *user = session_user(session);
    const struct cluster_keyspace *own = keyspace != NULL
                                             ? node_keyspace_by_name(ctx, bytes_of_text(keyspace))
                                             : node_keyspace(ctx, KEYSPACE_NONE);
    const struct bytes all = {0};
    return user != NULL && user_has_keyspace(user, own) &&
           (writes ? user->has_all_keys && user_may_run(user, "set") && user_may_run(user, "del")
                   : selectors_allow_prefix(user, "get", all));
}

bool session_awaits_map(struct session *session)
{
    const struct node_context *ctx = session->front->node->ctx;
    struct login *login = &session->login;
    const uint64_t now_ms = directory_now_ms(session->front->directory);
    if (login->map_until_ms == 0) {
        login->map_until_ms = now_ms + node_request_timeout_ms(ctx);
    }
    /* A node that knows no keyspace is not forming a cluster and may stay idle for days, so its
     * commands are not held. */
    login->is_waiting = now_ms < login->map_until_ms && node_keyspace_count(ctx) > 0;
    return login->is_waiting;
}
