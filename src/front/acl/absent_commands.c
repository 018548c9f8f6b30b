#include "front/acl/absent_commands.h"

#include "base/text/glob.h"
#include "front/acl/rules.h"

/* Glob patterns. The name of a module's command has a dot. */
static const char patterns[] =
    "@array @bloom @cms @cuckoo @json @search @tdigest @timeseries @topk @vectorset ?*.?* "
    "arcount ardel ardelrange arget argetrange argrep arinfo arinsert arlastitems arlen armget "
    "armset arnext arop arring arscan arseek arset "
    "clusterscan commandlog commandlog|?* debug debug|?* failover host: hotkeys hotkeys|?* "
    "increx migrate pfdebug pfselftest post psync replconf restore-asking shutdown stralgo "
    "sync trimslots vadd vcard vdim vemb vgetattr vinfo vismember vlinks vrandmember vrange vrem "
    "vsetattr vsim xcfgset xidmprecord "
    "?*|help client|capa client|import-source "
    "cluster|addslots cluster|addslotsrange cluster|bumpepoch cluster|cancelslotmigrations "
    "cluster|count-failure-reports cluster|delslots cluster|delslotsrange cluster|failover "
    "cluster|flushslot cluster|flushslots cluster|forget cluster|getslotmigrations "
    "cluster|meet cluster|migrateslots cluster|migration cluster|replicate "
    "cluster|reset cluster|saveconfig cluster|set-config-epoch cluster|setslot cluster|slot-stats "
    "cluster|syncslots config|rewrite latency|graph "
    "module|load module|loadex module|unload script|debug script|show";

bool command_is_absent(struct bytes name)
{
    for (size_t i = 0; i < name.size; i++) {
        const uint8_t c = name.data[i];
        if (c <= ' ' || c > '~' || strchr("*?[\\", c) != NULL) {
            return false;
        }
    }
    if (glob_matches(bytes_of_text("q.*"), name, GLOB_IGNORE_CASE)) {
        return false; /* Names that begin with "q." are Quorate's own. */
    }
    const char *rest = patterns;
    struct bytes pattern;
    while (rules_take(&rest, &pattern)) {
        if (glob_matches(pattern, name, GLOB_IGNORE_CASE)) {
            return true;
        }
    }
    return false;
}
