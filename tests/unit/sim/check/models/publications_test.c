/* The checker `publications` is silent on right deliveries, and names each kind of wrong one. */
#include "base/os/heap.h"
#include "harness/test.h"
#include "sim/check/models/publications.h"

struct scene {
    struct violation violation;
    struct publications publications;
};

/* Messages 0 and 1 are of one connection, and 2 of another. Message 1 is of a transaction. */
static struct scene *open_scene(void)
{
    struct scene *scene = heap_alloc(sizeof *scene);
    scene->publications.violation = &scene->violation;
    (void)publications_add(&scene->publications, (struct published){.connection = 1});
    (void)publications_add(&scene->publications, (struct published){.connection = 1, .logs = 1});
    (void)publications_add(&scene->publications, (struct published){.connection = 2});
    return scene;
}

/* NULL = no violation. Frees the scene. */
static bool ends_with(struct scene *scene, const char *reason)
{
    const bool is_so =
        reason == NULL ? !scene->violation.found : strstr(scene->violation.reason, reason) != NULL;
    heap_free(scene);
    return is_so;
}

/* To subscriber 0, at time 10. */
static struct scene *deliver(const char *messages)
{
    struct scene *scene = open_scene();
    for (const char *at = messages; *at != '\0'; at++) {
        publications_delivered(&scene->publications, 0, *at - '0', 10);
    }
    return scene;
}

TEST(only_the_messages_of_one_connection_have_an_order)
{
    EXPECT(ends_with(deliver("201"), NULL));
    EXPECT(ends_with(deliver("12"), NULL));
    EXPECT(ends_with(deliver("10"), "after a later one"));
}

TEST(a_message_may_come_again_only_on_another_connection)
{
    EXPECT(ends_with(deliver("22"), "twice"));
    struct scene *scene = deliver("2");
    EXPECT(publications_have_reached(&scene->publications, 0, 0, 2));
    publications_subscribed(&scene->publications, 0);
    EXPECT(!publications_have_reached(&scene->publications, 0, 0, 2));
    publications_delivered(&scene->publications, 0, 2, 20);
    publications_delivered(&scene->publications, 1, 2, 20);
    EXPECT(ends_with(scene, NULL));
}

TEST(a_refused_message_is_neither_delivered_nor_committed)
{
    EXPECT(ends_with(deliver("3"), "never sent"));
    struct scene *scene = deliver("1");
    publications_refused(&scene->publications, 1);
    EXPECT(ends_with(scene, "refused after"));
    scene = open_scene();
    publications_refused(&scene->publications, 1);
    publications_log_read(&scene->publications, 0, 20, bytes_of_text("1"));
    EXPECT(ends_with(scene, "committed, but refused"));
}

TEST(a_read_that_begins_after_a_delivery_must_find_its_transaction)
{
    struct scene *scene = deliver("01");
    publications_log_read(&scene->publications, 0, 5, bytes_of_text(""));
    publications_log_read(&scene->publications, 1, 20, bytes_of_text(""));
    publications_log_read(&scene->publications, 0, 20, bytes_of_text("1"));
    EXPECT(!scene->violation.found);
    publications_log_read(&scene->publications, 0, 20, bytes_of_text(""));
    EXPECT(ends_with(scene, "before its transaction"));
}
