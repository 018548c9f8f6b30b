/* Tells the importers what a cluster would make of a source, without asking one. It is here because
 * the tools' layer can use neither the node's parser of ACL rules nor its limits. */
#include "base/min_max.h"
#include "cli/import/preview.h"
#include "db/pubsub/notification_channel.h"
#include "db/script/catalog.h"
#include "db/types/stream/stream.h"
#include "front/acl/rules.h"
#include "front/acl/user.h"
#include "front/acl/user_change.h"
#include "server/commands/commands.h"

#include <stdio.h>

/* Returns NULL, or why a node would refuse the rules. The importer sends each word of a selector
 * as a rule of its own. */
static const char *apply_rules(struct cluster_user *record, const json_t *rules)
{
    if (json_array_size(rules) > USER_CHANGE_WORDS_MAX) {
        return "A user may have 1024 rules";
    }
    const char *refusal = NULL;
    struct buf rule = {0};
    for (size_t i = 0; i < json_array_size(rules) && refusal == NULL; i++) {
        const char *word = json_string_value(json_array_get(rules, i));
        buf_append_format(&rule, "%s%s", buf_size(&rule) > 0 ? " " : "", word);
        const struct bytes whole = buf_bytes(&rule);
        if (bytes_starts_with(whole, "(") && strcmp(word, ")") != 0) {
            continue;
        }
        struct password_hash hash = {{0}};
        if (rule_has_password(whole) && !rule_read_hash(whole, &hash)) {
            memcpy(hash.bytes, whole.data + 1, min_u64(whole.size - 1, sizeof hash.bytes));
        }
        refusal = rule_apply(record, whole, &hash);
        buf_clear(&rule);
    }
    buf_deinit(&rule);
    return refusal;
}

static bool may_run_any(const struct user *set, const char *commands)
{
    struct bytes name;
    while (rules_take(&commands, &name)) {
        char text[32];
        (void)snprintf(text, sizeof text, "%.*s", (int)name.size, (const char *)name.data);
        if (user_may_run(set, text)) {
            return true;
        }
    }
    return false;
}

/* Whether the channels include notifications about keys that the patterns do not. */
static bool has_wider_channels(const struct user *set)
{
    const char *rest = set->record.keys;
    struct bytes channel;
    struct bytes key;
    while (rules_take_pattern(&rest, '&', &channel)) {
        if (is_notification_channel(channel) &&
            !(notification_key(channel, &key) && user_has_matches(set, key))) {
            return true;
        }
    }
    return user_has_channel(set, bytes_of_text("__keyevent@0__:expired"), false);
}

/* Redis does not check the keys that a command or channel can reveal without naming them. */
static void find_losses(const struct cluster_user *record, struct user_preview *preview)
{
    struct user set;
    user_init(&set, record);
    const bool reads_all = set.has_all_keys || user_has_prefix(&set, bytes_of(NULL, 0));
    const bool writes_all = set.has_all_keys || rules_have(record->keys, bytes_of_text("%W~*"));
    preview->loses_commands |=
        (!reads_all && may_run_any(&set, "scan keys randomkey monitor cluster|getkeysinslot")) ||
        (!writes_all && may_run_any(&set, "flushdb flushall"));
    preview->loses_notifications |=
        !reads_all && may_run_any(&set, "subscribe psubscribe") && has_wider_channels(&set);
}

static struct user_preview preview_user(const char *name, const json_t *rules)
{
    if (!cluster_user_name_is_valid(bytes_of_text(name))) {
        return (struct user_preview){.refusal = USER_NAME_RULE};
    }
    struct cluster_user record = rules_new_user(bytes_of_text(name));
    struct user_preview preview = {.refusal = apply_rules(&record, rules)};
    if (preview.refusal != NULL) {
        return preview;
    }
    uint8_t memory[USER_RECORD_SIZE_MAX];
    struct writer w = writer_of(memory, sizeof memory);
    cluster_user_write(&w, &record);
    preview.size = writer_size(&w);
    find_losses(&record, &preview);
    const char *rest = record.keys;
    struct cluster_user selector;
    while (rules_take_selector(&record, &rest, &selector)) {
        find_losses(&selector, &preview);
    }
    return preview;
}

const struct import_preview import_preview = {.user = preview_user,
                                              .stream_name_max = STREAM_NAME_MAX,
                                              .libraries_max = CATALOG_LIBRARIES_MAX,
                                              .library_bytes_max = CATALOG_TEXTS_MAX};
