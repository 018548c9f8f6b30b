/* core/leaderless/version: what takes a version's place, what reads find, what may be forgotten. */
#include "core/leaderless/version.h"
#include "harness/test.h"

static const struct version nothing = {0};

static struct version version_at(hlc_time hlc, origin_id origin)
{
    return (struct version){.dot = {hlc, origin}};
}

TEST(the_newer_version_is_kept_whatever_the_order_of_arrival)
{
    const struct vector applied = {0};
    const struct version old = version_at(5, 2);
    const struct version new = version_at(6, 1);
    EXPECT(version_replaces(&nothing, &old, &applied));
    EXPECT(version_replaces(&old, &new, &applied));
    EXPECT(!version_replaces(&new, &old, &applied));
    EXPECT(!version_replaces(&new, &new, &applied)); /* Read repair was faster than the stream. */
}

TEST(what_the_vector_covers_was_there_and_does_not_come_back)
{
    const struct vector applied = {.count = 1, .entries = {{10, 1}}};
    const struct version known = version_at(10, 1);
    const struct version next = version_at(11, 1);
    EXPECT(!version_replaces(&nothing, &known, &applied));
    EXPECT(version_replaces(&nothing, &next, &applied));
}

TEST(a_version_is_gone_when_deleted_or_when_its_time_has_come)
{
    struct version version = version_at(5, 1);
    EXPECT(version_is_gone(&nothing, 100));
    EXPECT(!version_is_gone(&version, 100));
    version.expires = 50;
    EXPECT(!version_is_gone(&version, 49) && version_is_gone(&version, 50));
    version.expires = 0;
    version.is_tombstone = true;
    EXPECT(version_is_gone(&version, 0));
}

TEST(only_what_is_gone_for_everybody_is_forgotten)
{
    struct version version = version_at(20, 1);
    EXPECT(!version_may_be_purged(&nothing, 100, false));
    EXPECT(!version_may_be_purged(&version, 100, false));
    version.is_tombstone = true;
    EXPECT(!version_may_be_purged(&version, 19, false));
    EXPECT(version_may_be_purged(&version, 20, false));
    EXPECT(!version_may_be_purged(&version, 20, true)); /* Its keys are being moved. */
    version.is_tombstone = false;
    version.expires = 30;
    EXPECT(!version_may_be_purged(&version, 29, false));
    EXPECT(version_may_be_purged(&version, 30, false));
}
