/* Nodes of a world that are gone for ever, and the rest made a cluster again. */
#ifndef Q_TESTS_HARNESS_RESCUE_WORLD_H
#define Q_TESTS_HARNESS_RESCUE_WORLD_H

#include "harness/node_world.h"
#include "node/control/disaster/recover.h"

/* The surveys of some places and what follows from them. */
struct rescue_case {
    struct recover_survey surveys[WORLD_NODES_MAX];
    size_t count;
    struct recover_plan plan;
};

/* The disk of a place whose node is down, as the node would be given it. */
struct recover_disk rescue_disk_of(const struct world_place *place);
/* What the place holds; one that cannot be surveyed fails the case. */
void rescue_look(const struct world *world, node_id id, struct recover_survey *out_survey);
/* Surveys the places, whose nodes are down, and plans. */
void rescue_case_open(struct rescue_case *all,
                      const struct world *world,
                      const node_id *places,
                      size_t count);
void rescue_case_close(struct rescue_case *all);
/* Applies the plan to one place; fails the case when that fails. */
void rescue_case_apply(const struct rescue_case *all, const struct world *world, node_id id);
/* What the plan says of a group. */
const struct recover_group *rescue_case_group(const struct rescue_case *all, group_id group);

#endif
