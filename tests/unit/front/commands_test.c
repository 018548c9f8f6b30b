/* front/commands: the table is sound, and the reference page says what it says. Set
 * QUORATE_UPDATE_DOCS=1 to rewrite docs/reference/commands.md. */
#include "db/command_options.h"
#include "front/commands.h"
#include "harness/test.h"
#include "unit/front/fake_node.h"

#include <stdio.h>
#include <stdlib.h>

static const struct command *find_in_capitals(const char *name)
{
    char upper[COMMAND_NAME_MAX];
    size_t size = 0;
    for (; name[size] != '\0'; size++) {
        const char c = name[size];
        upper[size] = (char)(c >= 'a' && c <= 'z' ? c - 'a' + 'A' : c);
    }
    return commands_find(bytes_of(upper, size));
}

TEST(rows_are_sorted_and_found_in_any_case)
{
    size_t count = 0;
    const struct command *all = commands_all(&count);
    EXPECT(count > 30);
    for (size_t i = 0; i < count; i++) {
        EXPECT(i == 0 || strcmp(all[i - 1].group, all[i].group) != 0 ||
               strcmp(all[i - 1].name, all[i].name) < 0);
        EXPECT(find_in_capitals(all[i].name) == &all[i]);
        EXPECT(commands_find(bytes_of_text(all[i].name)) == &all[i]);
    }
    EXPECT(commands_find(bytes_of_text("")) == NULL);
    EXPECT(commands_find(bytes_of_text("ge")) == NULL);
    EXPECT(commands_find(bytes_of_text("gets")) == NULL);
    EXPECT(commands_find(bytes_of_text("zzz")) == NULL);
}

TEST(every_row_is_served_in_one_way_and_says_so_in_its_flags)
{
    size_t count = 0;
    const struct command *all = commands_all(&count);
    for (size_t i = 0; i < count; i++) {
        const struct command *c = &all[i];
        EXPECT(strlen(c->name) < COMMAND_NAME_MAX);
        EXPECT(c->summary[strlen(c->summary) - 1] == '.');
        EXPECT(c->arity != 0);
        const struct handler *handler = &command_handlers[c->id];
        EXPECT(command_takes_options(c) + (handler->start != NULL) ==
               (handler->answer == NULL && c->subcommands == NULL));
        if (command_takes_options(c)) {
            EXPECT(((c->flags & COMMAND_WRITE) != 0) == op_writes(c->op));
            EXPECT(((c->flags & COMMAND_READONLY) != 0) == !op_writes(c->op));
            EXPECT(c->op != OP_NOTHING);
        } else if (handler->start == NULL) {
            EXPECT((c->flags & (COMMAND_WRITE | COMMAND_READONLY)) == 0 && c->keys.first == 0);
        }
        for (size_t j = 0; c->subcommands != NULL && j < c->subcommand_count; j++) {
            const struct command *sub = &c->subcommands[j];
            EXPECT((command_handlers[sub->id].answer != NULL) + command_takes_options(sub) +
                           (command_handlers[sub->id].start != NULL) ==
                       1 &&
                   strlen(sub->summary) > 0);
            EXPECT(sub->keys.first == 0 || sub->keys.first == 2);
            EXPECT(strlen(sub->name) < COMMAND_NAME_MAX);
        }
    }
}

/* Clients go by command_accepts_options, and the front refuses options wherever it starts a
 * task, and for MOVE. */
TEST(a_command_accepts_and_shows_options_only_if_it_is_no_task)
{
    for (size_t id = 0; id < CMD_LIMIT; id++) {
        struct bytes name = bytes_of_text(command_rows[id].name);
        const struct call bare = {.command = &command_rows[id], .args = &name, .arg_count = 1};
        const bool is_request =
            command_takes_options(bare.command) && call_start(&bare) == NULL && id != CMD_MOVE;
        EXPECT(command_accepts_options(bare.command) == is_request);
        struct buf syntax = {0};
        command_print_syntax(bare.command, &syntax);
        EXPECT(is_request ||
               bytes_equal(buf_bytes(&syntax), bytes_of_text(bare.command->arguments)));
        buf_deinit(&syntax);
    }
}

TEST(the_reference_page_is_made_from_the_table)
{
    const char *path = TEST_SOURCE_DIR "/../docs/reference/commands.md";
    struct buf made = {0};
    commands_write_reference(&made);
    if (getenv("QUORATE_UPDATE_DOCS") != NULL) {
        FILE *out = fopen(path, "wb");
        EXPECT(out != NULL);
        EXPECT(fwrite(buf_bytes(&made).data, 1, buf_size(&made), out) == buf_size(&made));
        EXPECT(fclose(out) == 0);
    }
    FILE *in = fopen(path, "rb");
    EXPECT(in != NULL);
    struct buf page = {0};
    size_t got = 0;
    do {
        got = fread(buf_reserve(&page, 4096), 1, 4096, in);
        buf_added(&page, got);
    } while (got > 0);
    (void)fclose(in);
    EXPECT(bytes_equal(buf_bytes(&page), buf_bytes(&made)));
    buf_deinit(&page);
    buf_deinit(&made);
}
