/* LD_PRELOAD: RocksDB as a later version might be. The property $CHANGED_PROPERTY is unknown if it
 * is a number, and in upper case if it is a text. With the name of a statistic, none is counted. */
#ifndef _GNU_SOURCE
#define _GNU_SOURCE
#endif
#include <ctype.h>
#include <dlfcn.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

char *rocksdb_property_value(void *db, const char *name);
int rocksdb_property_int(void *db, const char *name, uint64_t *out_number);
void rocksdb_set_perf_level(int level);

static bool is_changed(const char *name)
{
    const char *changed = getenv("CHANGED_PROPERTY");
    return changed != NULL && strcmp(changed, name) == 0;
}

char *rocksdb_property_value(void *db, const char *name)
{
    char *(*real)(void *, const char *) = NULL;
    *(void **)&real = dlsym(RTLD_NEXT, __func__);
    char *text = real(db, name);
    for (char *at = text; at != NULL && *at != '\0' && is_changed(name); at++) {
        *at = (char)toupper((unsigned char)*at);
    }
    return text;
}

int rocksdb_property_int(void *db, const char *name, uint64_t *out_number)
{
    int (*real)(void *, const char *, uint64_t *) = NULL;
    *(void **)&real = dlsym(RTLD_NEXT, __func__);
    return is_changed(name) ? -1 : real(db, name, out_number);
}

void rocksdb_set_perf_level(int level)
{
    enum { DISABLED = 1 };
    void (*real)(int) = NULL;
    *(void **)&real = dlsym(RTLD_NEXT, __func__);
    real(is_changed("internal_delete_skipped_count") ? DISABLED : level);
}
