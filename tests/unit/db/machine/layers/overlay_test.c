#include "base/short_bytes.h"
#include "db/machine/layers/overlay.h"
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

TEST(a_row_that_is_built_in_place_is_read_and_counted)
{
    const struct bytes key = bytes_of_text("key");
    struct overlay overlay = {0};
    const struct bytes text = bytes_of_text("value");
    const struct engine_operation put = {
        ENGINE_PUT, short_bytes_copy(overlay_reserve(&overlay, key.size), key),
        short_bytes_copy(overlay_reserve(&overlay, text.size), text)};
    overlay_add(&overlay, put);
    struct bytes value = {0};
    EXPECT(overlay_get(&overlay, key, &value) == OVERLAY_VALUE);
    EXPECT(bytes_equal(value, text));
    EXPECT(overlay.bytes == key.size + value.size);
    overlay_deinit(&overlay);
}

TEST(each_key_has_its_newest_value_after_the_table_has_grown_and_after_a_rewind)
{
    const uint64_t keys = 20000;
    struct overlay overlay = {0};
    for (uint64_t i = 0; i < 3 * keys; i++) {
        const uint64_t key = i % keys;
        overlay_put(&overlay, bytes_of(&key, sizeof key), bytes_of(&i, sizeof i));
    }
    for (uint64_t round = 3; round-- > 0; overlay_rewind(&overlay, round * keys)) {
        for (uint64_t key = 0; key < 2 * keys; key++) {
            const uint64_t newest = round * keys + key;
            struct bytes value = {0};
            REQUIRE(overlay_get(&overlay, bytes_of(&key, sizeof key), &value) ==
                    (key < keys ? OVERLAY_VALUE : OVERLAY_UNKNOWN));
            EXPECT(key >= keys || bytes_equal(value, bytes_of(&newest, sizeof newest)));
        }
    }
    overlay_deinit(&overlay);
}

TEST(a_small_batch_leaves_no_slot_in_use)
{
    struct overlay overlay = {0};
    for (uint64_t round = 0; round < 5000; round++) {
        for (uint64_t i = 0; i < round % 24; i++) {
            const uint64_t key = round * 16 + i * i % 13;
            overlay_put(&overlay, bytes_of(&key, sizeof key), bytes_of(&i, sizeof i));
        }
        if (round % 5 < 3) {
            overlay_compact(&overlay);
        }
        overlay_clear(&overlay);
        for (size_t slot = 0; slot < overlay.table_size; slot++) {
            EXPECT(overlay.table[slot] == 0);
        }
    }
    overlay_deinit(&overlay);
}
