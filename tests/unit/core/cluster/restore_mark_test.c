/* core/cluster/restore_mark: which names are marks, and which keyspaces a mark covers. */
#include "core/cluster/restore_mark.h"
#include "harness/test.h"

#include <stdio.h>

#define MARK "restoring-0123456789abcdef"

static struct cluster_map map;

static enum restore_mark parse(const char *name)
{
    return restore_mark_parse(bytes_of_text(name), NULL);
}

/* Keyspace 0 got its name in map version 5. Keyspace 1 was created in version `created`. */
static void name_keyspaces(const char *first, const char *second, uint64_t created)
{
    map.keyspace_count = 2;
    map.keyspaces[0] = (struct cluster_keyspace){.id = 1, .created = 1, .changed = 5};
    map.keyspaces[1] = (struct cluster_keyspace){.id = 2, .number = 1, .created = created};
    (void)snprintf(map.keyspaces[0].name.text, CLUSTER_NAME_SIZE_MAX, "%s", first);
    (void)snprintf(map.keyspaces[1].name.text, CLUSTER_NAME_SIZE_MAX, "%s", second);
}

static bool is_covered(size_t place)
{
    return restore_mark_find(&map, &map.keyspaces[place]) != NULL;
}

static bool advises(size_t place, const char *ending)
{
    char text[RESTORE_MARK_TEXT_SIZE];
    return restore_mark_explain(&map, &map.keyspaces[place], text) &&
           strlen(text) > strlen(ending) && strcmp(strchr(text, 0) - strlen(ending), ending) == 0;
}

TEST(only_a_name_that_a_restore_gives_is_a_mark)
{
    uint64_t id = 0;
    EXPECT(restore_mark_parse(bytes_of_text(MARK "_all"), &id) == RESTORE_MARK_ALL);
    EXPECT(id == UINT64_C(0x0123456789abcdef));
    EXPECT(parse(MARK "_one") == RESTORE_MARK_ONE && parse(MARK) == RESTORE_MARK_PLAIN);
    static const char *const OTHERS[] = {"",
                                         "restoring-",
                                         "restoring-orders",
                                         "restoring-0123456789abcde",
                                         "restoring-0123456789abcdeg",
                                         (MARK "0"),
                                         (MARK "_al"),
                                         ("x" MARK)};
    for (size_t i = 0; i < sizeof OTHERS / sizeof OTHERS[0]; i++) {
        EXPECT(parse(OTHERS[i]) == RESTORE_MARK_NONE);
    }
}

TEST(a_mark_covers_its_scope_and_says_how_to_abandon_it)
{
    name_keyspaces("default", "shop", 6);
    EXPECT(!is_covered(0) && !is_covered(1) && restore_mark_find(NULL, map.keyspaces) == NULL);
    name_keyspaces("default", MARK, 6);
    EXPECT(!is_covered(0) && advises(1, "drop " MARK " --force`"));
    name_keyspaces(MARK "_one", "shop", 6);
    EXPECT(advises(0, "_one --rename default`") && !is_covered(1));
    name_keyspaces(MARK "_all", "shop", 2);
    EXPECT(advises(0, "start a new cluster") && advises(1, "start a new cluster"));
}

TEST(a_plain_mark_on_keyspace_0_covers_all_unless_another_was_in_use_before)
{
    name_keyspaces(MARK, "shop", 6);
    EXPECT(is_covered(0) && is_covered(1));
    name_keyspaces(MARK, "shop", 4);
    EXPECT(is_covered(0) && !is_covered(1));
    map.keyspaces[1].is_provisional = true;
    EXPECT(is_covered(1));
}
