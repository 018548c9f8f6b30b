/* node/control/membership/boot/founding_file: a vote is read back by the directory that cast it,
 * about the same list. */
#include "base/err.h"
#include "harness/temporary_directory.h"
#include "harness/test.h"
#include "node/control/membership/boot/founding_file.h"

static struct cluster_list list_of(uint16_t shards)
{
    struct cluster_list list = {.count = 2, .shard_count = shards};
    REQUIRE(cluster_address_set(&list.addresses[0], bytes_of_text("a:1")) == Q_OK);
    REQUIRE(cluster_address_set(&list.addresses[1], bytes_of_text("b:1")) == Q_OK);
    return list;
}

TEST(a_vote_is_read_back_by_whom_it_is_of)
{
    struct temporary_directory directory;
    temporary_directory_make(&directory);
    struct files *files = os_files_new(directory.path);
    REQUIRE(files != NULL);
    const struct cluster_list list = list_of(1);
    const struct cluster_list other = list_of(2);
    const struct founding_vote vote = {.promised = 18, .accepted = 9, .nonces = {5, 6}};
    struct founding_vote back = {.promised = 1};
    EXPECT(founding_file_load(files, 5, &list, &back) == Q_OK && back.promised == 0);
    EXPECT(founding_file_store(files, 5, &list, &vote) == Q_OK);
    EXPECT(founding_file_load(files, 5, &list, &back) == Q_OK);
    EXPECT(memcmp(&back, &vote, sizeof vote) == 0);
    EXPECT(founding_file_load(files, 6, &list, &back) == Q_EINVAL);
    EXPECT(founding_file_load(files, 5, &other, &back) == Q_EINVAL);
    const struct founding_vote nobodys = {.promised = 8, .accepted = 9, .nonces = {5, 6}};
    EXPECT(founding_file_store(files, 5, &list, &nobodys) == Q_OK);
    EXPECT(founding_file_load(files, 5, &list, &back) == Q_ECORRUPT);
    os_files_free(files);
    temporary_directory_remove(&directory);
}

TEST(a_known_cluster_applies_until_the_list_drops_its_member)
{
    struct temporary_directory directory;
    temporary_directory_make(&directory);
    struct files *files = os_files_new(directory.path);
    REQUIRE(files != NULL);
    struct cluster_list list = list_of(1);
    const struct known_cluster cluster = {.cluster_id = 7, .member = list.addresses[1]};
    struct known_cluster back = cluster;
    EXPECT(founding_file_load_known(files, &list, &back) == Q_OK && back.cluster_id == 0);
    EXPECT(founding_file_store_known(files, &list, &cluster) == Q_OK);
    list.shard_count = 2;
    EXPECT(founding_file_load_known(files, &list, &back) == Q_OK && back.cluster_id == 7);
    EXPECT(strcmp(back.member.text, "b:1") == 0);
    list.count = 1;
    EXPECT(founding_file_load_known(files, &list, &back) == Q_OK && back.cluster_id == 0);
    EXPECT(founding_file_store_known(files, &list, &cluster) == Q_OK);
    EXPECT(founding_file_load_known(files, &list, &back) == Q_OK && back.cluster_id == 7);
    founding_file_remove_all(files);
    EXPECT(founding_file_load_known(files, &list, &back) == Q_OK && back.cluster_id == 0);
    os_files_free(files);
    temporary_directory_remove(&directory);
}
