/* The rights that a front writes for a script, as the script's leader reads them. */
#include "base/os/heap.h"
#include "base/text/glob.h"
#include "db/keys/access_rules.h"
#include "db/script/calls.h"
#include "front/acl/script_rights.h"
#include "harness/test.h"

static bool allows(struct bytes commands,
                   const struct command *parent,
                   const struct command *command)
{
    const struct bytes args[SCRIPT_ARG_KEYS] = {[SCRIPT_ARG_COMMANDS] = commands};
    const struct bytes name = bytes_of_text((parent != NULL ? parent : command)->name);
    return script_rights_refusal(&(struct request){.args = args}, command, &name, 1) == NULL;
}

static void expect_rights_of(const struct user *user, struct bytes commands)
{
    for (size_t i = 0; i < CMD_FIRST_SUBCOMMAND; i++) {
        const struct command *row = &command_rows[i];
        assert_true(allows(commands, NULL, row) == command_set_has(&user->commands, NULL, row));
        for (size_t j = 0; j < row->subcommand_count; j++) {
            const struct command *sub = &row->subcommands[j];
            assert_true(allows(commands, row, sub) == command_set_has(&user->commands, row, sub));
        }
    }
}

TEST(both_kinds_of_list_allow_exactly_the_commands_of_the_user)
{
    struct prng prng;
    prng_init(&prng, 1);
    struct cluster_map *map = heap_alloc(sizeof *map);
    for (uint64_t percent = 0; percent <= 100; percent += 2) {
        struct user user = {.has_all_keys = true,
                            .has_all_channels = true,
                            .has_all_keyspaces = percent % 4 == 2,
                            .record.keys = "=7 =db12"};
        for (size_t bit = 0; bit < (size_t)32 * COMMAND_SET_ROWS; bit++) {
            user.commands.rows[bit / 32] |= (uint32_t)(prng_below(&prng, 100) < percent)
                                            << bit % 32;
        }
        struct script_rights rights = {0};
        script_rights_update(&rights, &user, map);
        expect_rights_of(&user, rights.parts[0]);
        const bool lists_denied = rights.parts[0].size > 0 && rights.parts[0].data[0] == '-';
        EXPECT(percent > 20 || !lists_denied);
        EXPECT(percent < 80 || percent == 100 || lists_denied);
        script_rights_deinit(&rights);
    }
    heap_free(map);
}

/* The caller owns the result, which has exactly that size. */
static uint8_t *draw_text(struct prng *prng, const char *letters, size_t size)
{
    uint8_t *text = heap_alloc_raw(size);
    for (size_t i = 0; i < size; i++) {
        text[i] = (uint8_t)letters[prng_below(prng, strlen(letters))];
    }
    return text;
}

TEST(a_malformed_list_allows_only_what_it_names)
{
    struct prng prng;
    prng_init(&prng, 2);
    for (size_t i = 0; i < 20000; i++) {
        const size_t size = 1 + i % 12;
        uint8_t *text = draw_text(&prng, "get ", size);
        EXPECT(!allows(bytes_of(text, size), NULL, &command_rows[CMD_GET]) ||
               memmem(text, size, "get", 3) != NULL);
        heap_free(text);
    }
}

TEST(a_key_rule_allows_what_its_glob_matches)
{
    struct prng prng;
    prng_init(&prng, 3);
    for (size_t i = 0; i < 20000; i++) {
        const size_t size = 1 + i % 7;
        uint8_t *rule = draw_text(&prng, "aaab**?[]\\", size);
        uint8_t *letters = draw_text(&prng, "aab*", 4);
        const struct bytes key = bytes_of(letters, i % 5);
        rule[0] = '~';
        EXPECT(access_has_key(bytes_of(rule, size), key) ==
               glob_matches(bytes_of(rule + 1, size - 1), key, GLOB_EXACT));
        heap_free(letters);
        heap_free(rule);
    }
}
