/* db/command: the rows of commands.def and ops.def agree with each other and with the release. */
#include "base/os/buf.h"
#include "db/command.h"
#include "db/types/type.h"
#include "harness/test.h"

TEST(commands_that_change_their_connection_are_known)
{
    static const char *const texts[] = {"SELECT", "multi", "Exec", "WATCH",  "CLIENT",  "HELLO",
                                        "RESET",  "QUIT",  "AUTH", "ASKING", "READONLY"};
    for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++) {
        EXPECT((commands_find(bytes_of_text(texts[i]))->flags & COMMAND_SESSION) != 0);
    }
    EXPECT(commands_find(bytes_of_text("GETX")) == NULL);
    EXPECT(commands_find(bytes_of_text("GE")) == NULL);
}

TEST(every_subcommand_has_one_parent)
{
    size_t next = CMD_FIRST_SUBCOMMAND;
    for (size_t i = 0; i < CMD_FIRST_SUBCOMMAND; i++) {
        for (size_t j = 0; j < command_rows[i].subcommand_count; j++) {
            EXPECT((size_t)command_rows[i].subcommands[j].id == next++);
        }
    }
    EXPECT(next == CMD_LIMIT);
}

TEST(commands_that_travel_as_arguments_are_gated_and_take_no_trailing_options)
{
    for (size_t op = 0; op < OP_LIMIT; op++) {
        const uint64_t flags = op_infos[op].flags;
        if (op_infos[op].name != NULL) {
            EXPECT(op_cluster_version((enum op)op) > CLUSTER_VERSION_1 || op < OP_FIRST_COMMAND);
            EXPECT(op_cluster_version((enum op)op) <= CLUSTER_VERSION_MAX);
            EXPECT(((flags & COMMAND_WRITE) != 0) != ((flags & COMMAND_READONLY) != 0));
            EXPECT(op < OP_FIRST_COMMAND || (flags & (COMMAND_TRAILING | COMMAND_SPLITS)) == 0);
        }
    }
}

/* The numbers are in stored logs. The text is the operation table of release 0.1.0. */
TEST(released_operations_keep_their_numbers)
{
    static const char released[] =
        "GET=1r SET=2w DEL=3w EXISTS=4r APPEND=5w STRLEN=6r GETRANGE=7r INCRBY=8w MGET=9r "
        "MSET=10w RPUSH=11w LPUSH=12w LRANGE=13r LLEN=14r LPOP=15w RPOP=16w TYPE=17r DBSIZE=18r "
        "SCAN=19r NOTHING=20r TTL=21r EXPIRE=22w PERSIST=23w GETEX=24w GETDEL=25w TICK=26w "
        "OUTCOME=27w INSPECT=28r SADD=30w SREM=31w SMEMBERS=32r SISMEMBER=33r SCARD=34r "
        "SIBLINGS=35r REPLACE=36w VERSIONS=40r EXEC=41w SLOT_COUNT=50r SLOT_KEYS=51r "
        "MAP_FOUND=60w MAP_CHANGE=61w MAP_VERSION=62r HAND_OVER=70w TAKE=71w CHECKSUM=90w "
        "HSET=100w HMGET=101r HDEL=102w HLEN=103r HEXISTS=104r HSTRLEN=105r HGETALL=106r "
        "HSCAN=107r HINCRBY=108w HINCRBYFLOAT=109w SSCAN=110r SMISMEMBER=111r SPOP=112w "
        "SRANDMEMBER=113r INCRBYFLOAT=114w SETRANGE=115w DELETE_IF=116w RENAME=117w LINDEX=118r "
        "LSET=119w LTRIM=120w MEMORY=121r CHANGES=122r ACKNOWLEDGED=123r ";
    struct buf now = {0};
    for (size_t op = 0; op < OP_FIRST_COMMAND; op++) {
        const bool is_new = op_cluster_version((enum op)op) > CLUSTER_VERSION_1;
        if (op_infos[op].name != NULL && !is_new && op != OP_CLOCK && op != OP_RESTORE) {
            buf_append_format(&now, "%s=%zu%c ", op_infos[op].name, op,
                              op_writes((enum op)op) ? 'w' : 'r');
        }
    }
    EXPECT(bytes_equal(buf_bytes(&now), bytes_of_text(released)));
    buf_deinit(&now);
}

TEST(every_type_is_found_by_its_tag_name_and_record_and_can_be_restored)
{
    for (size_t i = 0; types[i] != NULL; i++) {
        const struct type *type = types[i];
        EXPECT(type_of(type->tag != 0 ? type->tag : type->tree_tag) == type &&
               type_of_record(type->record) == type);
        EXPECT(type_named(bytes_of_text(type->name)) == type);
        EXPECT(value_has_elements(type->tag) == (type != &type_string && type->tag != 0));
        EXPECT(!value_has_elements(type->leaderless_tag));
        if (value_has_elements(type->tag)) {
            const struct command *restore = commands_find(bytes_of_text(type->restore));
            EXPECT(type->dump != NULL && op_writes(restore->op));
            EXPECT(restore->arity == -2 - (int)type->dump_width);
            EXPECT(value_extent(type->tag, bytes_of_text("corrupt")).count == 0);
        }
    }
    EXPECT(type_named(bytes_of_text("HASH")) == &type_hash);
    EXPECT(type_named(bytes_of_text("*")) == NULL && type_named(bytes_of_text("none")) == NULL);
    EXPECT(type_of_record(RECORD_SET) == &type_set && type_of_record(RECORD_COMPOUND) == NULL);
}
