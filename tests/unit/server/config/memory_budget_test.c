/* server/config/memory_budget and server/memory: where the budget comes from, and how it is shared
 * out. */
#include "harness/temporary_directory.h"
#include "harness/test.h"
#include "server/config/config.h"
#include "server/config/options_private.h"
#include "server/memory/hard_limits.h"
#include "server/memory/pressure.h"

#include <sys/stat.h>
#include <unistd.h>

#define MIB ((uint64_t)1024 * 1024)
#define GIB (1024 * MIB)

#define V1_MOUNT "40 36 0:36 / /sys/fs/cgroup/memory rw - cgroup cgroup rw,memory\n"
#define V2_MOUNT "46 36 0:42 / /sys/fs/cgroup rw,nosuid shared:4 - cgroup2 cgroup2 rw\n"

static struct temporary_directory root;

static void put(const char *name, const char *text)
{
    char path[256];
    (void)snprintf(path, sizeof path, "%s/%s", root.path, name);
    for (char *slash = strchr(path + 1, '/'); slash != NULL; slash = strchr(slash + 1, '/')) {
        *slash = '\0';
        (void)mkdir(path, 0700);
        *slash = '/';
    }
    FILE *file = fopen(path, "we");
    REQUIRE(file != NULL && fputs(text, file) >= 0 && fclose(file) == 0);
}

static void make_system(const char *mounts, const char *groups)
{
    temporary_directory_make(&root);
    put("proc/self/mountinfo", mounts);
    put("proc/self/cgroup", groups);
}

TEST(version_2_has_the_lowest_limit_of_a_group_and_its_ancestors)
{
    make_system(V2_MOUNT, "0::/pods/a:b/node\n");
    put("sys/fs/cgroup/pods/a:b/node/memory.max", "max\n");
    put("sys/fs/cgroup/pods/other/memory.max", "4096\n");
    EXPECT(cgroup_memory_limit(root.path) == CGROUP_NO_LIMIT);
    put("sys/fs/cgroup/pods/a:b/node/memory.max", "536870912\n");
    EXPECT(cgroup_memory_limit(root.path) == 512 * MIB);
    put("sys/fs/cgroup/pods/memory.max", "268435456\n");
    EXPECT(cgroup_memory_limit(root.path) == 256 * MIB);
    put("sys/fs/cgroup/pods/a:b/memory.high", "134217728\n");
    EXPECT(cgroup_memory_limit(root.path) == 128 * MIB);
    put("proc/self/cgroup", "0::/\n"); /* A container with a cgroup namespace. */
    put("sys/fs/cgroup/memory.max", "67108864\n");
    EXPECT(cgroup_memory_limit(root.path) == 64 * MIB);
    temporary_directory_remove(&root);
}

TEST(version_1_is_found_beside_an_empty_version_2)
{
    make_system(V2_MOUNT V1_MOUNT, "5:cpu,cpuacct:/x\n4:memory:/a/b\n0::/\n");
    put("sys/fs/cgroup/memory/a/b/memory.limit_in_bytes", "9223372036854771712\n");
    put("sys/fs/cgroup/memory/x/memory.limit_in_bytes", "4096\n");
    EXPECT(cgroup_memory_limit(root.path) == CGROUP_NO_LIMIT);
    put("sys/fs/cgroup/memory/a/memory.limit_in_bytes", "268435456\n");
    EXPECT(cgroup_memory_limit(root.path) == 256 * MIB);
    temporary_directory_remove(&root);
}

TEST(a_container_that_sees_only_its_subtree_knows_the_limits_above_it)
{
    make_system("40 36 0:36 /docker/c1 /my\\040groups ro - cgroup cgroup rw,blkio,memory\n",
                "4:blkio,memory:/docker/c1\n");
    put("my groups/memory.limit_in_bytes", "536870912\n");
    EXPECT(cgroup_memory_limit(root.path) == 512 * MIB);
    put("my groups/memory.stat", "cache 1\nhierarchical_memory_limit 268435456\ntotal_rss 2\n");
    EXPECT(cgroup_memory_limit(root.path) == 256 * MIB);
    put("proc/self/cgroup", "4:blkio,memory:/docker/c12\n");
    EXPECT(cgroup_memory_limit(root.path) == CGROUP_NO_LIMIT);
    temporary_directory_remove(&root);
}

TEST(missing_or_malformed_files_are_no_limit)
{
    make_system("\n - \n1 2 - cgroup2\n1 2 3 / /x - cgroup\n" V2_MOUNT, "\n0\n0:\n0::/\n");
    put("sys/fs/cgroup/memory.max", "-5\nmuch\n");
    EXPECT(cgroup_memory_limit(root.path) == CGROUP_NO_LIMIT);
    temporary_directory_remove(&root);
    EXPECT(cgroup_memory_limit(root.path) == CGROUP_NO_LIMIT);
}

static struct options options;
static struct memory_budget budget;
static char error[400];

/* `settings` are names and values in turn, up to a NULL. */
static bool plan(uint64_t cgroup_limit, const char *const *settings)
{
    options_init(&options, &serve_options);
    for (; settings[0] != NULL; settings += 2) {
        REQUIRE(options_set(&options, options_find(&serve_options, settings[0]), settings[1],
                            "flag", (struct option_error){error, sizeof error}));
    }
    return memory_budget_plan(&options, cgroup_limit, &budget, error, sizeof error);
}

static const char *const NOTHING[] = {NULL};

TEST(the_parts_leave_room_in_every_budget_and_a_cgroup_raises_no_default)
{
    for (uint64_t limit = MEMORY_MIN; limit < 64 * GIB; limit += limit / 7) {
        REQUIRE(plan(limit, NOTHING));
        EXPECT(budget.size == limit && strcmp(budget.source, "cgroup") == 0);
        const uint64_t table = options_number(&options, "table-memory");
        const uint64_t clients = options_number(&options, "client-memory-max");
        EXPECT(table + clients + budget.block_cache + budget.log + budget.requests +
                   budget.log_pending + budget.changes + budget.stream_history +
                   2 * budget.peer_queue <
               limit / 5 * 4);
        EXPECT(table <= 128 * MIB && clients <= 512 * MIB && budget.log <= 384 * MIB);
        EXPECT(budget.rows >= table && budget.rows <= limit / 4 * 3);
        EXPECT(options_number(&options, "log-keep-bytes") <= 64 * MIB);
        EXPECT(options_number(&options, "value-size-max") >= VALUE_SIZE_DEFAULT);
        const uint64_t script = options_number(&options, "script-memory-max");
        EXPECT(script >= 42 * MIB && script <= budget.command && script <= 256 * MIB &&
               (script <= 64 * MIB || script <= limit / 8));
        options_deinit(&options);
    }
}

TEST(a_large_limit_lowers_no_limit_of_commands_and_memory_0_ignores_any)
{
    static const char *const limits_of_commands[] = {"value-size-max", "script-memory-max",
                                                     "clients-max", "waiting-max"};
    const uint64_t limits[] = {CGROUP_NO_LIMIT, 4 * GIB, MIB};
    for (size_t i = 0; i < 3; i++) {
        REQUIRE(plan(limits[i], i < 2 ? NOTHING : (const char *[]){"memory", "0", NULL}));
        EXPECT(budget.command == (i == 1 ? 3060 * MIB : 0));
        EXPECT(i == 1 || (budget.size == 0 && budget.log == 0 && budget.block_cache == 48 * MIB));
        for (size_t j = 0; j < sizeof limits_of_commands / sizeof limits_of_commands[0]; j++) {
            EXPECT(strcmp(options_origin(&options, limits_of_commands[j]), "default") == 0);
        }
        options_deinit(&options);
    }
}

TEST(the_setting_wins_over_the_cgroup_and_a_part_over_the_setting)
{
    REQUIRE(plan(128 * MIB, (const char *[]){"memory", "2G", "log-keep-bytes", "1G", NULL}));
    EXPECT(budget.size == 2048 * MIB && budget.block_cache == 64 * MIB);
    EXPECT(options_number(&options, "table-memory") == 128 * MIB);
    EXPECT(options_number(&options, "log-keep-bytes") == 1024 * MIB && budget.log == 4096 * MIB);
    options_deinit(&options);
}

TEST(processes_and_cells_share_a_limit_and_each_needs_its_minimum)
{
    REQUIRE(plan(768 * MIB, (const char *[]){"memory-split", "3", "cells", "2", NULL}));
    memory_budget_divide(&budget, 2);
    EXPECT(budget.size == 256 * MIB && budget.block_cache == 6 * MIB && budget.log == 18 * MIB);
    options_deinit(&options);
    EXPECT(!plan(256 * MIB, (const char *[]){"memory-split", "3", "cells", "2", NULL}));
    EXPECT(strstr(error, "limit of 256M is below the minimum of 384M for 3 nodes of 2 cells"));
    options_deinit(&options);
    EXPECT(!plan(MEMORY_MIN - 1, NOTHING));
    options_deinit(&options);
}

TEST(a_percentage_is_of_the_host_or_of_a_lower_limit_and_at_least_the_minimum)
{
    const uint64_t host = (uint64_t)sysconf(_SC_PHYS_PAGES) * (uint64_t)getpagesize();
    const struct {
        uint64_t limit;
        const char *share;
        const char *split;
        uint64_t size;
    } cases[] = {{CGROUP_NO_LIMIT, "50%", "1", host / 2},
                 {2 * host, "100%", "1", host},
                 {800 * MIB, " 25 % ", "1", 200 * MIB},
                 {900 * MIB, "50%", "3", 150 * MIB},
                 {100 * MIB, "1%", "1", MEMORY_MIN}};
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        REQUIRE(plan(cases[i].limit, (const char *[]){"memory", cases[i].share, "memory-split",
                                                      cases[i].split, NULL}));
        EXPECT(budget.size == cases[i].size && strcmp(budget.source, "setting") == 0);
        options_deinit(&options);
    }
    EXPECT(!plan(64 * MIB, (const char *[]){"memory", "50%", NULL}));
    EXPECT(strstr(error, "has 64M, which is below the minimum of 80M for a node") != NULL);
    options_deinit(&options);
}

TEST(rows_take_three_quarters_of_a_large_budget_or_half_of_the_host)
{
    const uint64_t half = (uint64_t)sysconf(_SC_PHYS_PAGES) * (uint64_t)getpagesize() / 2;
    const struct {
        uint64_t limit;
        const char *settings[5];
        uint64_t rows;
    } cases[] = {{CGROUP_NO_LIMIT, {NULL}, half},
                 {CGROUP_NO_LIMIT, {"memory-split", "3", NULL}, half / 3},
                 {8 * half, {NULL}, half},
                 {GIB, {NULL}, 768 * MIB},
                 {GIB, {"memory", "256M", NULL}, 42 * MIB},
                 {GIB, {"memory", "512M", NULL}, 256 * MIB},
                 {GIB, {"memory", "1G", NULL}, 768 * MIB},
                 {GIB, {"memory", "1T", NULL}, 768 * GIB},
                 {GIB, {"memory", "16G", "table-memory", "64M", NULL}, 64 * MIB},
                 {CGROUP_NO_LIMIT, {"table-memory", "128M", NULL}, 128 * MIB}};
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        REQUIRE(plan(cases[i].limit, cases[i].settings));
        EXPECT(budget.rows == cases[i].rows);
        options_deinit(&options);
    }
}

static struct memory_pressure pressure(void)
{
    struct cgroup_paths paths;
    cgroup_find(root.path, &paths);
    return memory_pressure_read(root.path, &paths);
}

static int64_t headroom_in_mib(void)
{
    return pressure().headroom / (int64_t)MIB;
}

TEST(reclaimable_slab_is_spare_and_swapped_pages_are_not)
{
    make_system(V2_MOUNT, "0::/node\n");
    put("sys/fs/cgroup/node/memory.max", "2097152000\n");
    put("sys/fs/cgroup/node/memory.current", "2097152000\n");
    put("sys/fs/cgroup/node/memory.stat",
        "slab_reclaimable 524288000\nslab_unreclaimable 1048576\nslab 525336576\n");
    EXPECT(headroom_in_mib() == 500 - 200);
    put("proc/self/status", "Name:\tVmSwap: 9\nRssAnon:\t    1024 kB\nVmSwap:\t  102400 kB\n");
    EXPECT(headroom_in_mib() == 400 - 200);
    EXPECT(pressure().swapped == 100 * MIB && pressure().resident == MIB);
    put("sys/fs/cgroup/node/memory.high", "1048576000\n");
    EXPECT(pressure().available == -600 * (int64_t)MIB);
    temporary_directory_remove(&root);
}

static bool cannot_read(const char *file)
{
    const char *unreadable = pressure().unreadable;
    return unreadable != NULL && strcmp(unreadable, file) == 0;
}

TEST(a_limit_that_cannot_be_read_is_named)
{
    make_system(V2_MOUNT, "0::/node\n");
    put("proc/self/status", "");
    EXPECT(cannot_read("/proc/meminfo"));
    put("proc/meminfo", "MemTotal: 1024000 kB\nMemAvailable: 0 kB\n");
    EXPECT(pressure().unreadable == NULL && pressure().available == 0);
    put("proc/self/cgroup", "4:memory:/a\n0::/node\n"); /* Version 1 is not mounted. */
    EXPECT(cannot_read("/sys/fs/cgroup"));
    put("proc/self/cgroup", "0::/node\n");
    put("sys/fs/cgroup/node/memory.max/directory", "");
    EXPECT(cannot_read("/sys/fs/cgroup"));
    temporary_directory_remove(&root);
}

TEST(the_commit_limit_counts_only_under_strict_overcommit)
{
    make_system("", "");
    EXPECT(strcmp(hard_limits_read(root.path).unreadable, "/proc/sys/vm/overcommit_memory") == 0);
    put("proc/self/status", "VmSize:\t  327680 kB\n");
    put("proc/meminfo", "CommitLimit:  1024000 kB\nCommitted_AS:  512000 kB\n");
    put("proc/sys/vm/overcommit_memory", "0\n");
    const size_t ulimit_count = hard_limits_read(root.path).count;
    put("proc/sys/vm/overcommit_memory", "2\n");
    const struct hard_limits limits = hard_limits_read(root.path);
    REQUIRE(limits.count == ulimit_count + 1 && limits.unreadable == NULL);
    const struct hard_limit *commit = &limits.limits[ulimit_count];
    EXPECT(commit->size == 1000 * MIB && commit->used == (500 + 8 + 320 / 32) * MIB);
    temporary_directory_remove(&root);
}

TEST(the_headroom_is_that_of_the_tightest_group_or_of_the_host)
{
    make_system(V2_MOUNT V1_MOUNT, "4:memory:/a\n0::/pod/node\n");
    EXPECT(headroom_in_mib() == INT64_MAX / (int64_t)MIB);
    put("proc/meminfo", "MemTotal:  10240000 kB\nMemFree: 1 kB\nMemAvailable:    5120000 kB\n");
    EXPECT(headroom_in_mib() == 5000 - 1000);
    put("sys/fs/cgroup/pod/node/memory.max", "2097152000\n");
    put("sys/fs/cgroup/pod/node/memory.current", "1048576000\n");
    EXPECT(headroom_in_mib() == 1000 - 200);
    /* A neighbour fills the parent. Its page cache does not count. */
    put("sys/fs/cgroup/pod/memory.max", "3145728000\n");
    put("sys/fs/cgroup/pod/memory.current", "3145728000\n");
    put("sys/fs/cgroup/pod/memory.stat",
        "anon 5\ninactive_file 104857600\nactive_file 104857600\n");
    EXPECT(headroom_in_mib() == 200 - 300);
    put("sys/fs/cgroup/memory/a/memory.limit_in_bytes", "2097152000\n");
    put("sys/fs/cgroup/memory/a/memory.usage_in_bytes", "2097152000\n");
    put("sys/fs/cgroup/memory/a/memory.stat", "inactive_file 9\ntotal_inactive_file 10485760\n");
    EXPECT(headroom_in_mib() == 10 - 200);
    temporary_directory_remove(&root);
}

/* To write that file, an old kernel visits all groups of the host. */
TEST(samples_do_not_read_the_statistics_of_the_root_group)
{
    make_system(V1_MOUNT, "4:memory:/a\n");
    struct cgroup_paths paths;
    cgroup_find(root.path, &paths);
    put("sys/fs/cgroup/memory/memory.stat", "hierarchical_memory_limit 268435456\n");
    EXPECT(memory_pressure_read(root.path, &paths).headroom == INT64_MAX);
    EXPECT(headroom_in_mib() == 256 - 96);
    temporary_directory_remove(&root);
}
