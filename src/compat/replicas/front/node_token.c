#include "compat/replicas/front/node_token.h"

#include "base/os/heap_array.h"
#include "front/acl/initial_admin.h"

#include <stdio.h>

/* The directory's `version`, which no map reaches. */
#define OWN_VERSION UINT64_MAX

static const char *const NAMES[] = {USER_ADMIN, USER_DEFAULT}; /* Sorted. */
#define NAME_COUNT (sizeof NAMES / sizeof NAMES[0])

/* No hash is stored, and the manager's port compares the token at once. So a slow hash would only
 * delay each recovery. */
static struct password_salt new_cheap_salt(void *context)
{
    (void)context;
    return (struct password_salt){.iterations = 1};
}

static void add_users(struct directory *directory, const struct cluster_user *admin)
{
    for (size_t i = 0; i < NAME_COUNT; i++) {
        struct cluster_user record = *admin;
        (void)snprintf(record.name, sizeof record.name, "%s", NAMES[i]);
        /* A change of the map's users would have no effect here. */
        (void)snprintf(record.commands, sizeof record.commands, "+@all -acl|setuser -acl|deluser");
        struct user *user = &directory->users[directory->user_count++];
        user_init(user, &record);
        user->is_admin = true;
        user->may_back_up = true;
    }
    directory->has_map = true;
}

void node_token_open(struct front *front, const struct password_hasher *hasher, struct bytes token)
{
    struct password_hasher cheap = *hasher;
    cheap.new_salt = new_cheap_salt;
    struct directory *directory = directory_new(front, &cheap, false, bytes_of(NULL, 0));
    ARRAY_RESIZE(directory->users, NAME_COUNT);
    heap_free(directory->script_rights);
    directory->script_rights = heap_alloc(NAME_COUNT * sizeof *directory->script_rights);
    directory->user_count = 0;
    directory->anonymous = NULL;
    directory->has_map = false;
    directory->version = OWN_VERSION;
    directory->initial = initial_admin_new(directory, token);
    initial_admin_turn(directory->initial, NULL); /* Without a map, it only hashes the password. */
    front->checks_access = true;
}

bool node_token_turn(struct directory *directory)
{
    if (directory->version != OWN_VERSION) {
        return false;
    }
    audit_turn(directory);
    if (directory->has_map) {
        return true;
    }
    const struct cluster_user *admin = &initial_admin_user(directory->initial)->record;
    if (admin->password_count > 0 && node_map(directory->front->node->ctx) != NULL) {
        add_users(directory, admin);
    }
    struct list *sessions = &directory->front->sessions;
    for (struct list *link = sessions->next; link != NULL && link != sessions; link = link->next) {
        struct session *session = LIST_ITEM(link, struct session, link);
        struct login *login = &session->login;
        if (login->is_waiting && login->attempt == NULL &&
            (directory->has_map || directory_now_ms(directory) >= login->map_until_ms)) {
            login->is_waiting = false;
            session_wake(session);
        }
    }
    return true;
}
