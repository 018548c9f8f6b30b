#include "harness/rescue_world.h"

#include "base/err.h"

struct recover_disk rescue_disk_of(const struct world_place *place)
{
    REQUIRE(place->node == NULL);
    return (struct recover_disk){
        .files = place->node_files != NULL ? place->node_files : place->files,
        .engine = place->node_engine != NULL ? place->node_engine : place->engine,
        .wal_segment_size = place->world->options.wal_segment_size};
}

void rescue_look(const struct world *world, node_id id, struct recover_survey *out_survey)
{
    const struct world_place *place = &world->places[id];
    struct recover_disk disk = rescue_disk_of(place);
    disk.engine = memory_engine_branch(place->engine);
    char error[512] = "";
    const int err = recover_survey_take(&disk, out_survey, error, sizeof error);
    if (err != Q_OK) {
        print_message("# the survey of place %u: %s\n", id, error);
    }
    REQUIRE(err == Q_OK);
    disk.engine->ops->close(disk.engine);
}

void rescue_case_open(struct rescue_case *all,
                      const struct world *world,
                      const node_id *places,
                      size_t count)
{
    *all = (struct rescue_case){.count = count};
    for (size_t i = 0; i < count; i++) {
        rescue_look(world, places[i], &all->surveys[i]);
    }
    char error[512] = "";
    const int err = recover_plan_make(all->surveys, count, &all->plan, error, sizeof error);
    if (err != Q_OK) {
        print_message("# the plan: %s\n", error);
    }
    REQUIRE(err == Q_OK);
}

void rescue_case_close(struct rescue_case *all)
{
    recover_plan_deinit(&all->plan);
    for (size_t i = 0; i < all->count; i++) {
        recover_survey_deinit(&all->surveys[i]);
    }
}

void rescue_case_apply(const struct rescue_case *all, const struct world *world, node_id id)
{
    const struct recover_disk disk = rescue_disk_of(&world->places[id]);
    char error[512] = "";
    const int err = recover_apply(&disk, &all->plan, error, sizeof error);
    if (err != Q_OK) {
        print_message("# applying at place %u: %s\n", id, error);
    }
    REQUIRE(err == Q_OK);
}

const struct recover_group *rescue_case_group(const struct rescue_case *all, group_id group)
{
    for (size_t i = 0; i < all->plan.group_count; i++) {
        if (all->plan.groups[i].group == group) {
            return &all->plan.groups[i];
        }
    }
    test_failed("the plan knows the group", __FILE__, __LINE__);
}
