/* core/cluster/change/change_user, and users in deltas of the map. */
#include "base/err.h"
#include "core/cluster/change/change.h"
#include "core/cluster/version.h"
#include "harness/cluster_maps.h"
#include "harness/test.h"

static struct cluster_map map;
static struct cluster_map other;
static struct cluster_map scratch;

static size_t rules_size = USER_RULES_SIZE - 1;

/* By way of its encoding. The user is as large as one can be, but for its name and rules_size. */
static int apply(enum cluster_command_kind kind, const char *name, uint64_t made_for)
{
    struct cluster_command command = {.kind = kind,
                                      .made_for = made_for,
                                      .user = {.salt.iterations = 7,
                                               .password_count = USER_PASSWORDS_MAX,
                                               .level = CLUSTER_LEVEL_ALL}};
    (void)snprintf(command.user.name, sizeof command.user.name, "%s", name);
    memset(command.user.passwords, 9, sizeof command.user.passwords);
    memset(command.user.keys, '~', rules_size);
    memset(command.user.commands, '+', rules_size);
    uint8_t memory[CLUSTER_COMMAND_HEAD_MAX];
    struct writer w = writer_of(memory, sizeof memory);
    cluster_command_write(&w, &command);
    struct cluster_command taken;
    struct cluster_answer answer;
    if (cluster_command_read(bytes_of(memory, writer_size(&w)), &taken) != Q_OK) {
        return Q_EPROTO;
    }
    REQUIRE(kind != CLUSTER_COMMAND_SET_USER || cluster_user_equal(&taken.user, &command.user));
    const int result = cluster_map_apply(&map, &taken, &answer);
    REQUIRE(cluster_map_is_valid(&map));
    return result;
}

static int set(const char *name)
{
    return apply(CLUSTER_COMMAND_SET_USER, name, map.users_changed);
}

/* Brings the other map up to date; returns the format of the delta. */
static int pull(void)
{
    const struct bytes delta = maps_delta(&map, other.version);
    const int format = delta.data[0];
    for (size_t size = 0; size < delta.size; size++) {
        REQUIRE(cluster_map_merge(&other, bytes_of(delta.data, size), &scratch) == Q_EPROTO);
    }
    REQUIRE(cluster_map_merge(&other, delta, &scratch) == Q_OK && maps_equal(&map, &other));
    maps_delta_free(delta);
    return format;
}

TEST(a_command_that_comes_again_or_late_changes_nothing)
{
    maps_init(&map, 3, 0, 2, 3);
    EXPECT(set("b") == Q_OK);
    const uint64_t first = map.version;
    EXPECT(apply(CLUSTER_COMMAND_SET_USER, "b", 0) == Q_OK && map.version == first);
    EXPECT(apply(CLUSTER_COMMAND_DELETE_USER, "b", first) == Q_OK);
    EXPECT(apply(CLUSTER_COMMAND_SET_USER, "b", 0) == Q_ESTALE && map.user_count == 0);
    EXPECT(set("b") == Q_OK);
    EXPECT(apply(CLUSTER_COMMAND_DELETE_USER, "b", first) == Q_ESTALE && map.user_count == 1);
}

TEST(a_delta_has_the_old_format_unless_users_have_changed)
{
    maps_init(&map, 3, 0, 2, 3);
    EXPECT(pull() == 3);
    EXPECT(set("a") == Q_OK && pull() == 4);
    (void)maps_add_node(&map, 0);
    EXPECT(pull() == 3 && other.user_count == 1);
    EXPECT(apply(CLUSTER_COMMAND_DELETE_USER, "a", map.users_changed) == Q_OK);
    EXPECT(pull() == 4 && other.user_count == 0);
}

/* Adds users of the longest names until one is refused, in no order. Returns their number. */
static size_t fill(void)
{
    char name[USER_NAME_SIZE];
    do {
        (void)snprintf(name, sizeof name, "%063zu", map.user_count * 7919 % 10007);
    } while (set(name) == Q_OK);
    return map.user_count;
}

TEST(one_user_too_many_and_a_bad_name_are_refused)
{
    maps_init(&map, 3, 0, 2, 3);
    EXPECT(set("") == Q_EPROTO && set("a b") == Q_EPROTO);
    rules_size = 100;
    map.cluster_version = CLUSTER_VERSION_7;
    EXPECT(fill() == CLUSTER_USERS_MAX_7);
    map.cluster_version = CLUSTER_VERSION_8;
    EXPECT(fill() == CLUSTER_USERS_MAX);
    const struct bytes delta = maps_delta(&map, 0);
    memset(&other, 0, sizeof other);
    EXPECT(cluster_map_merge(&other, delta, &scratch) == Q_OK && maps_equal(&map, &other));
    maps_delta_free(delta);
}

TEST(the_largest_users_of_version_7_fill_the_map_exactly)
{
    maps_init(&map, 3, 0, 2, 3);
    rules_size = USER_RULES_SIZE - 1;
    map.cluster_version = CLUSTER_VERSION_8;
    EXPECT(fill() == CLUSTER_USERS_MAX_7);
    EXPECT(cluster_map_user_records(&map, 0, map.user_count).size == CLUSTER_USERS_SIZE_MAX);
}

TEST(users_that_grow_shrink_and_go_leave_the_others_unchanged)
{
    enum { NAME_COUNT = 20 };
    size_t sizes[NAME_COUNT] = {0}; /* 0 = there is no such user. */
    maps_init(&map, 3, 0, 2, 3);
    for (size_t step = 1; step < 300; step++) {
        const size_t changed = step * step % 23 % NAME_COUNT;
        char name[] = {(char)('a' + changed), '\0'};
        sizes[changed] = rules_size = step % 5 == 0 ? 0 : step * 7919 % USER_RULES_SIZE;
        REQUIRE(apply(rules_size > 0 ? CLUSTER_COMMAND_SET_USER : CLUSTER_COMMAND_DELETE_USER, name,
                      map.users_changed) == Q_OK);
        for (size_t i = 0; i < NAME_COUNT; i++) {
            size_t index = 0;
            struct cluster_user user = {0};
            name[0] = (char)('a' + i);
            if (cluster_map_find_user(&map, name, &index)) {
                cluster_map_user(&map, index, &user);
            }
            EXPECT(strlen(user.keys) == sizes[i] && strlen(user.commands) == sizes[i]);
        }
    }
}
