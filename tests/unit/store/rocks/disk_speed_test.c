/* store/rocks/disk_speed: when reads are handed to other threads. */
#include "harness/test.h"
#include "store/rocks/disk_speed.h"

#include <unistd.h>

static void read_slowly(struct disk_speed *speed)
{
    struct read_timer timer = {0};
    read_timer_begin(&timer);
    (void)usleep(5000);
    read_timer_end(&timer, speed);
}

static void hand_off(struct disk_speed *speed, int count)
{
    for (int i = 0; i < count; i++) {
        disk_speed_note_handoff(speed);
    }
}

TEST(a_disk_stays_slow_while_some_reads_wait_and_is_fast_after_a_thousand_that_do_not)
{
    struct disk_speed speed = {0};
    EXPECT(!disk_speed_is_slow(&speed));
    for (int i = 0; i < 20; i++) {
        read_slowly(&speed);
        hand_off(&speed, 100);
        EXPECT(disk_speed_is_slow(&speed));
    }
    hand_off(&speed, 1000);
    EXPECT(!disk_speed_is_slow(&speed));
    read_slowly(&speed);
    EXPECT(disk_speed_is_slow(&speed));
}
