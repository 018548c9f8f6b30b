/* server/memory/kernel_file: the files of /proc that stay open. */
#include "harness/test.h"
#include "server/memory/kernel_file.h"

#include <fcntl.h>
#include <unistd.h>

static struct kernel_file file;

static int lowest_free_descriptor(void)
{
    const int fd = open("/dev/null", O_RDONLY | O_CLOEXEC);
    REQUIRE(fd >= 0 && close(fd) == 0);
    return fd;
}

TEST(a_file_is_opened_once_and_read_anew_each_time)
{
    const int before = lowest_free_descriptor();
    REQUIRE(kernel_file_read(&file, "/proc/self", "status"));
    const uint64_t sleeps = kernel_file_number(&file, "voluntary_ctxt_switches:");
    const int after = lowest_free_descriptor();
    EXPECT(after != before);
    for (int i = 0; i < 1000 && kernel_file_number(&file, "voluntary_ctxt_switches:") == sleeps;
         i++) {
        (void)usleep(1000);
        REQUIRE(kernel_file_read(&file, "/proc/self", "status"));
    }
    EXPECT(kernel_file_number(&file, "voluntary_ctxt_switches:") > sleeps);
    EXPECT(lowest_free_descriptor() == after);
}

TEST(a_file_does_not_take_the_place_of_a_closed_standard_input)
{
    const int input = dup(STDIN_FILENO);
    (void)close(STDIN_FILENO);
    EXPECT(kernel_file_read(&file, "/proc/self", "stat"));
    EXPECT(lowest_free_descriptor() == STDIN_FILENO);
    REQUIRE(input < 0 || (dup2(input, STDIN_FILENO) == STDIN_FILENO && close(input) == 0));
}
