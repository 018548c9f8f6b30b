#include "server/config/suggestion.h"

#include "base/min_max.h"

#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#define NAME_SIZE    48
#define SYNONYMS_MAX 5

/* Quorate's names, with the words that users of Redis and other tools may type instead. */
static const struct {
    const char *name;
    const char *typed[SYNONYMS_MAX];
} SYNONYMS[] = {
    {"add", {"create", "join", "new"}},
    {"alter", {"edit", "modify", "set", "update"}},
    {"create", {"add", "new"}},
    {"delete", {"del", "drop", "remove", "rm"}},
    {"drop", {"del", "delete", "remove", "rm"}},
    {"expires-ms", {"ttl"}},
    {"keyspace", {"db"}},
    {"list", {"ls", "show"}},
    {"put", {"set"}},
    {"remove", {"del", "delete", "drop", "rm"}},
    {"scan", {"keys"}},
    {"set", {"add", "alter", "create", "new", "update"}},
};

static bool is_synonym(const char *typed, const char *name)
{
    for (size_t i = 0; i < sizeof SYNONYMS / sizeof SYNONYMS[0]; i++) {
        for (size_t j = 0; j < SYNONYMS_MAX && SYNONYMS[i].typed[j] != NULL; j++) {
            if (strcmp(name, SYNONYMS[i].name) == 0 && strcmp(typed, SYNONYMS[i].typed[j]) == 0) {
                return true;
            }
        }
    }
    return false;
}

/* Counts insertions, deletions, substitutions and swaps of adjacent characters. SIZE_MAX if a name
 * is too long. */
static size_t edit_distance(const char *a, const char *b)
{
    const size_t a_size = strlen(a);
    const size_t b_size = strlen(b);
    if (a_size >= NAME_SIZE || b_size >= NAME_SIZE) {
        return SIZE_MAX;
    }
    size_t cost[NAME_SIZE][NAME_SIZE] = {{0}};
    for (size_t i = 0; i <= a_size; i++) {
        for (size_t j = 0; j <= b_size; j++) {
            if (i == 0 || j == 0) {
                cost[i][j] = i + j;
                continue;
            }
            cost[i][j] = min_u64(min_u64(cost[i - 1][j], cost[i][j - 1]) + 1,
                                 cost[i - 1][j - 1] + (a[i - 1] != b[j - 1]));
            if (i > 1 && j > 1 && a[i - 1] == b[j - 2] && a[i - 2] == b[j - 1]) {
                cost[i][j] = min_u64(cost[i][j], cost[i - 2][j - 2] + 1);
            }
        }
    }
    return cost[a_size][b_size];
}

void suggestion_offer(struct suggestion *suggestion, const char *name)
{
    const char *typed = suggestion->typed;
    const size_t distance = is_synonym(typed, name) ? 0 : edit_distance(typed, name);
    const bool is_near = distance <= (strlen(typed) > 6 ? 2U : 1U);
    if (is_near && (suggestion->text[0] == '\0' || distance < suggestion->distance)) {
        suggestion->distance = distance;
        (void)snprintf(suggestion->text, sizeof suggestion->text, " (did you mean %s%s?)",
                       suggestion->prefix != NULL ? suggestion->prefix : "", name);
    }
}
