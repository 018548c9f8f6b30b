#include "front/acl/selectors.h"

#include "db/keys/access_rules.h"
#include "front/acl/rules.h"

size_t selectors_count(const struct cluster_user *record)
{
    size_t count = 0;
    const char *rest = record->keys;
    struct bytes unused;
    while (rules_take_pattern(&rest, '(', &unused)) {
        count++;
    }
    return count;
}

void selectors_init(struct user *user, struct user *room)
{
    const char *rest = user->record.keys;
    struct cluster_user record;
    for (struct user *last = user; rules_take_selector(&user->record, &rest, &record);) {
        user_init(room, &record);
        last->selector = room;
        last = room++;
    }
}

static struct bytes rules_of(const struct user *set)
{
    return bytes_of_text(set->record.keys);
}

static bool may_run(const struct user *set, const char *command)
{
    return command == NULL || user_may_run(set, command);
}

bool selectors_may_run(const struct user *user, const char *command)
{
    while (user != NULL && !may_run(user, command)) {
        user = user->selector;
    }
    return user != NULL;
}

bool selectors_allow_key(const struct user *user,
                         const char *command,
                         struct bytes key,
                         enum key_access access)
{
    for (const struct user *set = user; set != NULL; set = set->selector) {
        if ((set->has_all_keys || access_allows_key(rules_of(set), key, access)) &&
            may_run(set, command)) {
            return true;
        }
    }
    return false;
}

bool selectors_allow_prefix(const struct user *user, const char *command, struct bytes prefix)
{
    for (const struct user *set = user; set != NULL; set = set->selector) {
        if ((set->has_all_keys || user_has_prefix(set, prefix)) && may_run(set, command)) {
            return true;
        }
    }
    return false;
}

static bool includes_set(const struct user *user, const struct user *other)
{
    for (const struct user *set = user; set != NULL; set = set->selector) {
        if (user_includes(set, other) && access_includes_keys(rules_of(set), rules_of(other))) {
            return true;
        }
    }
    return false;
}

bool selectors_include(const struct user *user, const struct user *other)
{
    while (other != NULL && includes_set(user, other)) {
        other = other->selector;
    }
    return other == NULL;
}
