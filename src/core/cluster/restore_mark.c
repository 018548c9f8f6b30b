#include "core/cluster/restore_mark.h"

#include "base/text/hex.h"
#include "core/cluster/text.h"

#define PREFIX_SIZE (sizeof RESTORE_MARK_PREFIX - 1)
#define ID_END      (PREFIX_SIZE + 16)

static enum restore_mark mark_of(const struct cluster_keyspace *keyspace)
{
    return restore_mark_parse(cluster_name_bytes(&keyspace->name), NULL);
}

/* Whether keyspace 0, `first`, has a mark that covers every keyspace. For a plain mark the map
 * decides: a whole cluster is restored only if it has no other keyspace in use beforehand. */
static bool covers_all(const struct cluster_map *map, const struct cluster_keyspace *first)
{
    if (mark_of(first) != RESTORE_MARK_PLAIN) {
        return mark_of(first) == RESTORE_MARK_ALL;
    }
    for (size_t i = 0; i < map->keyspace_count; i++) {
        const struct cluster_keyspace *other = &map->keyspaces[i];
        if (other->id != first->id && !other->is_provisional && other->created < first->changed) {
            return false;
        }
    }
    return true;
}

static enum restore_mark parse_suffix(struct bytes suffix)
{
    if (bytes_equal(suffix, bytes_of_text(RESTORE_MARK_SUFFIX_ALL))) {
        return RESTORE_MARK_ALL;
    }
    if (bytes_equal(suffix, bytes_of_text(RESTORE_MARK_SUFFIX_ONE))) {
        return RESTORE_MARK_ONE;
    }
    return suffix.size == 0 ? RESTORE_MARK_PLAIN : RESTORE_MARK_NONE;
}

enum restore_mark restore_mark_parse(struct bytes name, uint64_t *out_id)
{
    uint64_t id = 0;
    if (name.size < ID_END || !bytes_starts_with(name, RESTORE_MARK_PREFIX) ||
        !hex_read_u64(bytes_of(name.data + PREFIX_SIZE, ID_END - PREFIX_SIZE), &id)) {
        return RESTORE_MARK_NONE;
    }
    const enum restore_mark mark = parse_suffix(bytes_of(name.data + ID_END, name.size - ID_END));
    if (mark != RESTORE_MARK_NONE && out_id != NULL) {
        *out_id = id;
    }
    return mark;
}

const struct cluster_keyspace *restore_mark_find(const struct cluster_map *map,
                                                 const struct cluster_keyspace *keyspace)
{
    if (map == NULL || keyspace == NULL) {
        return NULL;
    }
    if (mark_of(keyspace) != RESTORE_MARK_NONE) {
        return keyspace;
    }
    const struct cluster_keyspace *first = cluster_map_keyspace_by_number(map, 0);
    return first != NULL && covers_all(map, first) ? first : NULL;
}

bool restore_mark_explain(const struct cluster_map *map,
                          const struct cluster_keyspace *keyspace,
                          char out_text[RESTORE_MARK_TEXT_SIZE])
{
    const struct cluster_keyspace *marked = restore_mark_find(map, keyspace);
    if (marked == NULL) {
        return false;
    }
    const bool is_whole = marked->number == 0 && covers_all(map, marked);
    struct text text = text_of(out_text, RESTORE_MARK_TEXT_SIZE);
    if (bytes_equal(cluster_name_bytes(&marked->name), bytes_of_text(RESTORE_MARK_AWAITED))) {
        text_word(&text,
                  "this cluster was formed with --await-restore, and no `quorate restore` of "
                  "a whole cluster has begun. To use it empty, run `quorate keyspace "
                  "alter " RESTORE_MARK_AWAITED " --rename default`");
        return true;
    }
    text_word(&text, is_whole ? "the restore of this cluster (" : "the restore of keyspace ");
    text_word(&text, marked->name.text);
    text_word(&text, is_whole ? ")" : "");
    text_word(&text, " is unfinished. If it is not running, repeat the `quorate restore` command "
                     "with a tool of this release. To abandon it, ");
    if (is_whole) {
        text_word(&text, "start a new cluster");
    } else if (marked->number == 0) {
        text_word(&text, "send Q.IDENTITY RESTORE and FLUSHDB on one connection, and then run "
                         "`quorate keyspace alter ");
        text_word(&text, marked->name.text);
        text_word(&text, " --rename default`");
    } else {
        text_word(&text, "run `quorate keyspace drop ");
        text_word(&text, marked->name.text);
        text_word(&text, " --force`");
    }
    return true;
}
