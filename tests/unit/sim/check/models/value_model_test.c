/* The checker `values` accepts the reply that its model predicts, and no other. */
#include "harness/test.h"
#include "sim/check/models/value_model.h"

static bool accepts(struct value_model *model, const struct model_step *step, const char *reply)
{
    return value_model_accepts(model, step, bytes_of_text(reply));
}

TEST(a_sorted_set_is_ordered_by_score_and_then_by_member)
{
    struct value_model model;
    struct model_step step = {0};
    value_model_init(&model, MODEL_SORTED_SET, "t");
    model.sorted_set = (struct sorted_set_model){.has = {true, true, true}, .scores = {5, -1, 5}};
    value_model_read_all(&model, &step);
    EXPECT(accepts(&model, &step,
                   "member-001-of-a-sorted-set,-1,member-000-of-a-sorted-set,5,"
                   "member-002-of-a-sorted-set,5"));
    EXPECT(!accepts(&model, &step,
                    "member-001-of-a-sorted-set,-1,member-002-of-a-sorted-set,5,"
                    "member-000-of-a-sorted-set,5"));
    model_step_deinit(&step);
}

TEST(a_new_stream_id_must_be_above_the_last)
{
    struct value_model model;
    const struct model_step step = {.expectation = EXPECT_NEW_ID};
    value_model_init(&model, MODEL_STREAM, "t");
    model.stream.entries[0] = (struct model_entry){.ms = 7, .sequence = 3};
    model.stream.count = 2;
    EXPECT(accepts(&model, &step, "7-4") && accepts(&model, &step, "8-0"));
    EXPECT(!accepts(&model, &step, "7-3") && !accepts(&model, &step, "6-9"));
    EXPECT(!accepts(&model, &step, "OK"));
}

TEST(a_hyperloglog_may_be_off_by_three_percent)
{
    struct value_model model;
    struct model_step step = {0};
    value_model_init(&model, MODEL_HYPERLOGLOG, "t");
    model.elements = 1000;
    value_model_read_all(&model, &step);
    EXPECT(accepts(&model, &step, "980") && accepts(&model, &step, "1020"));
    EXPECT(!accepts(&model, &step, "950") && !accepts(&model, &step, "1050"));
    model_step_deinit(&step);
}
