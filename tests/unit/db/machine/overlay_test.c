#include "db/machine/overlay.h"
#include "harness/test.h"

static bool is_newest(const struct overlay *overlay, size_t operation)
{
    uint16_t tag = 0;
    return overlay_tag(overlay, operation, &tag);
}

TEST(an_operation_is_the_newest_again_when_its_successors_are_undone)
{
    const struct bytes key = bytes_of_text("key");
    struct overlay overlay = {0};
    overlay_put(&overlay, key, bytes_of_text("first"));
    overlay_put(&overlay, key, bytes_of_text("second"));
    overlay_put(&overlay, bytes_of_text("other"), bytes_of_text("value"));
    overlay_delete(&overlay, key);
    overlay_put(&overlay, key, bytes_of_text("third"));
    EXPECT(!is_newest(&overlay, 1) && is_newest(&overlay, 2) && is_newest(&overlay, 4));

    overlay_rewind(&overlay, 3);
    EXPECT(!is_newest(&overlay, 0) && is_newest(&overlay, 1) && is_newest(&overlay, 2));
    overlay_compact(&overlay);
    REQUIRE(overlay.operation_count == 2);
    EXPECT(bytes_equal(overlay.operations[0].value, bytes_of_text("second")));
    overlay_deinit(&overlay);
}

TEST(a_value_that_is_put_in_two_parts_is_read_as_one)
{
    const struct bytes key = bytes_of_text("key");
    struct overlay overlay = {0};
    overlay_put_joined(&overlay, key, bytes_of_text("head"), bytes_of_text(" and tail"));
    struct bytes value = {0};
    EXPECT(overlay_get(&overlay, key, &value) == OVERLAY_VALUE);
    EXPECT(bytes_equal(value, bytes_of_text("head and tail")));
    EXPECT(overlay.bytes == key.size + value.size);
    overlay_deinit(&overlay);
}

TEST_MAIN(CASE(an_operation_is_the_newest_again_when_its_successors_are_undone),
          CASE(a_value_that_is_put_in_two_parts_is_read_as_one))
