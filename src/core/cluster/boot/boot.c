/* The protocol by which new nodes agree on the first cluster map, "map 1" (boot.h). Nodes exchange
 * hellos with the nonces (random ids) of their data directories. A node's round changes whenever a
 * nonce that it knows changes. A notice tells that a cluster already exists. */
#include "core/cluster/boot/boot.h"

#include "base/check.h"
#include "base/err.h"
#include "base/mark.h"
#include "core/cluster/boot/boot_errors.h"
#include "core/cluster/boot/hello.h"
#include "core/cluster/map_codec.h"
#include "core/cluster/text.h"
#include "core/cluster/version.h"

/* --- Messages --------------------------------------------------------------------------------- */

static bool may_found(const struct boot *boot)
{
    return boot->existing.cluster_id == 0 && !boot->config.never_founds;
}

/* Until members of an existing cluster have had time to connect, the node sends no hello. */
static bool is_listening(const struct boot *boot, uint64_t now_ms)
{
    return boot->state == BOOT_WAITING && may_found(boot) && now_ms < boot->listens_until_ms;
}

/* Advances the initial wait in ten steps. A late tick extends the wait by its delay, because a busy
 * host delays the members' connections too. */
static void listen_on(struct boot *boot, uint64_t now_ms)
{
    if (boot->listens_until_ms == UINT64_MAX) {
        boot->listens_until_ms = now_ms + boot->config.wait_ms;
    } else if (is_listening(boot, boot->hello_at_ms) && now_ms > boot->hello_at_ms) {
        boot->listens_until_ms += now_ms - boot->hello_at_ms;
    }
    if (is_listening(boot, now_ms)) {
        const uint64_t step_ms = now_ms + boot->config.wait_ms / 10 + 1;
        boot->hello_at_ms = step_ms < boot->listens_until_ms ? step_ms : boot->listens_until_ms;
    }
}

static bool may_found_now(const struct boot *boot, uint64_t now_ms)
{
    return may_found(boot) && now_ms >= boot->listens_until_ms && now_ms >= boot->hold.until_ms &&
           now_ms >= boot->check_hold.until_ms;
}

void boot_write_hello(const struct boot *boot, bool asks, struct writer *w)
{
    /* A map is not announced before it is durable, because this node might still forget it. */
    const bool has_map = boot->state == BOOT_DONE;
    const bool has_vote = !has_map && boot->config.by_majority;
    write_u8(w, (uint8_t)((asks ? HELLO_ASKS : 0) | (has_map ? HELLO_MAP : 0) |
                          (has_vote ? HELLO_VOTE : 0)));
    map_write_address(w, &boot->config.self);
    write_u64(w, boot->config.nonce);
    write_u64(w, boot->round);
    if (has_map) {
        cluster_genesis_write(w, &boot->map);
    } else {
        cluster_list_write(w, &boot->config.list);
        for (size_t i = 0; i < boot->config.list.count; i++) {
            write_u64(w, boot->known[i]);
        }
    }
    for (size_t i = 0; i < boot->config.list.count; i++) {
        write_u64(w, boot->rounds[i]);
    }
    if (has_vote) {
        /* A vote cast before the node knew of an existing cluster must not complete a majority. */
        const struct founding_vote none = {0};
        founding_vote_write(w, may_found(boot) ? founding_own(&boot->founding) : &none,
                            boot->config.list.count);
    }
}

bool boot_has_notice(const struct boot *boot, uint64_t now_ms)
{
    return boot_knows_existing(boot) ||
           (boot->state == BOOT_WAITING && now_ms < boot->hold.announced_until_ms);
}

void boot_write_notice(const struct boot *boot, struct writer *w)
{
    Q_CHECK(boot->state == BOOT_WAITING);
    const struct known_cluster holder = {boot->hold.cluster_id, boot->config.self};
    const bool is_barred = boot_knows_existing(boot);
    const struct cluster_notice notice = {.standing = is_barred ? NOTICE_RELAYED : NOTICE_HELD,
                                          .sender = boot->config.self,
                                          .list_hash = cluster_list_shared_hash(&boot->config.list),
                                          .cluster = is_barred ? boot->existing : holder};
    cluster_notice_write(w, &notice);
}

bool boot_hello_seeks_cluster(struct bytes body, struct cluster_address *out_sender)
{
    struct hello hello = {0};
    if (hello_read(body, &hello) != Q_OK || hello.has_map || !hello.asks) {
        return false;
    }
    *out_sender = hello.self;
    return true;
}

/* --- Protocol --------------------------------------------------------------------------------- */

/* Asserts the invariants. */
static void boot_check(const struct boot *boot)
{
    const struct cluster_list *list = &boot->config.list;
    Q_CHECK(list->count >= 1 && list->count <= CLUSTER_NODES_MAX);
    Q_CHECK(boot->self >= 1 && boot->self <= list->count);
    Q_CHECK(boot->config.nonce != 0);
    Q_CHECK(boot->known[boot->self - 1] == boot->config.nonce);
    if (boot->state != BOOT_WAITING) {
        Q_CHECK(boot->map.version > 0 && boot->map.list.count == list->count);
        Q_CHECK(boot->map.nonces[boot->self - 1] == boot->config.nonce);
    }
}

int boot_init(struct boot *boot,
              const struct boot_config *config,
              uint64_t now_ms,
              char *error,
              size_t error_size)
{
    Q_CHECK(config->nonce != 0);
    struct text text = text_of(error, error_size);
    const struct bytes self = cluster_address_bytes(&config->self);
    const bool has_map = config->map.version > 0;
    const struct cluster_list *list = has_map ? &config->map.list : &config->list;
    const node_id id = cluster_list_find(list, self);

    if (has_map && (id == NODE_NONE || config->map.nonces[id - 1] != config->nonce)) {
        text_word(&text, "the data directory belongs to another member of cluster ");
        text_hex(&text, config->map.cluster_id);
        text_word(&text, " than ");
        text_bytes(&text, self);
        text_word(&text, ": members are ");
        text_list(&text, list);
        text_word(&text, "; start each node with the directory and address it had");
        return Q_EINVAL;
    }
    if (id == NODE_NONE) {
        text_word(&text, "the node's own address ");
        text_bytes(&text, self);
        text_word(&text, " is not in its list ");
        text_list(&text, list);
        text_word(&text, ": add it, spelled the same way");
        return Q_EINVAL;
    }
    memset(boot, 0, sizeof *boot);
    boot->config = *config;
    boot->config.list = *list;
    boot->self = id;
    boot->known[id - 1] = config->nonce;
    boot->round = config->run;
    boot->hello_at_ms = now_ms;
    boot->log_at_ms = now_ms + BOOT_LOG_EVERY_MS;
    boot->listens_until_ms = config->wait_ms > 0 ? UINT64_MAX : 0;
    if (has_map) {
        Q_MARK(BOOT_REMEMBERED);
        boot->state = BOOT_DONE;
        boot->map = config->map;
    } else if (config->by_majority) {
        founding_init(&boot->founding, list->count, id, &config->vote);
        boot->founding.voter_count = config->voter_count;
    }
    if (!has_map) {
        boot->existing = config->existing;
    }
    if (boot_knows_existing(boot) && config->empty_check != NULL) {
        empty_check_note_cluster(config->empty_check, now_ms, &boot->existing, false);
    }
    boot_check(boot);
    return Q_OK;
}

void boot_set_connected(struct boot *boot, uint64_t now_ms, node_id id, bool connected)
{
    Q_CHECK(id >= 1 && id <= boot->config.list.count);
    if (connected && id != boot->self) {
        boot->awaited_until_ms[id - 1] = now_ms + BOOT_ANSWER_MS;
    }
}

static void hold(struct boot *boot,
                 uint64_t now_ms,
                 uint64_t cluster_id,
                 const struct cluster_address *dialled)
{
    boot->hold.cluster_id = cluster_id;
    boot->hold.dialled = *dialled;
    boot->hold.until_ms = now_ms + BOOT_HOLD_MS;
}

void boot_hold(struct boot *boot, uint64_t now_ms, uint64_t cluster_id)
{
    Q_CHECK(cluster_id != 0);
    hold(boot, now_ms, cluster_id, &boot->config.self);
    boot->hold.announced_until_ms = boot->hold.until_ms;
}

/* A listed node that is reachable and has not said yet whether it has a cluster, or NODE_NONE. */
static node_id awaited_node(const struct boot *boot, uint64_t now_ms)
{
    for (size_t i = 0; i < boot->config.list.count; i++) {
        if (!boot->has_spoken[i] && now_ms < boot->awaited_until_ms[i]) {
            return (node_id)(i + 1);
        }
    }
    return NODE_NONE;
}

static bool may_vote(const struct boot *boot, uint64_t now_ms)
{
    return boot->state == BOOT_WAITING && boot->config.by_majority && may_found_now(boot, now_ms) &&
           awaited_node(boot, now_ms) == NODE_NONE;
}

/* Records an existing cluster. From then on this node founds nothing, and its hellos confirm no
 * other node's nonces. */
static void note_existing(struct boot *boot,
                          const struct known_cluster *cluster,
                          struct boot_effects *effects)
{
    if (boot->existing.cluster_id != 0) {
        return;
    }
    boot->existing = *cluster;
    memset(boot->agrees, 0, sizeof boot->agrees);
    memset(boot->known, 0, sizeof boot->known);
    boot->known[boot->self - 1] = boot->config.nonce;
    effects->store_existing = true;
    boot->hello_at_ms = 0; /* Tell the other listed nodes at once. */
}

/* Greets a member outside the list. A node joins only through a member that has answered it, and
 * regular hellos go only to listed nodes. Not needed with an empty check, which contacts unlisted
 * members itself. */
static void greet_unlisted(const struct boot *boot,
                           const struct cluster_address *member,
                           struct boot_effects *effects)
{
    if (boot_knows_existing(boot) && boot->config.joins_formed &&
        boot->config.empty_check == NULL &&
        cluster_list_find(&boot->config.list, cluster_address_bytes(member)) == NODE_NONE) {
        effects->greet_member = true;
        effects->member = *member;
    }
}

static void update_empty_check(struct boot *boot,
                               uint64_t now_ms,
                               const struct known_cluster *cluster,
                               bool is_from_member)
{
    if (boot->config.empty_check != NULL) {
        empty_check_note_cluster(boot->config.empty_check, now_ms, cluster, is_from_member);
    }
}

static void try_to_forget(struct boot *boot, uint64_t now_ms, struct boot_effects *effects)
{
    struct empty_check *check = boot->config.empty_check;
    if (!boot_knows_existing(boot) || check == NULL || !empty_check_tick(check, now_ms)) {
        return;
    }
    Q_MARK(BOOT_CLUSTER_FORGOTTEN);
    boot->existing = (struct known_cluster){0};
    boot->complaint[0] = '\0';
    effects->forget_existing = true;
    if (boot->config.by_majority) {
        uint64_t nonces[CLUSTER_NODES_MAX] = {0};
        for (size_t i = 0; i < boot->config.list.count; i++) {
            nonces[i] = i + 1 == boot->self ? boot->config.nonce : check->answers[i].nonce;
        }
        effects->store_vote = founding_restart(&boot->founding, nonces);
    }
}

static bool knows_all(const struct boot *boot)
{
    for (size_t i = 0; i < boot->config.list.count; i++) {
        if (boot->known[i] == 0) {
            return false;
        }
    }
    return true;
}

static bool all_agree(const struct boot *boot)
{
    for (size_t i = 0; i < boot->config.list.count; i++) {
        if (!boot->agrees[i] && i + 1 != boot->self) {
            return false;
        }
    }
    return knows_all(boot);
}

static void send_to_all(const struct boot *boot, struct boot_effects *effects)
{
    effects->send_count = 0;
    for (size_t i = 0; i < boot->config.list.count; i++) {
        if (i + 1 != boot->self && !boot->answered[i]) {
            effects->send[effects->send_count++] = (node_id)(i + 1);
        }
    }
}

/* Returns true, with the nonces of map 1, once all nodes have confirmed the same nonces or a
 * majority has chosen them. */
static bool find_nonces(const struct boot *boot, uint64_t out_nonces[CLUSTER_NODES_MAX])
{
    if (boot->config.by_majority) {
        /* If the map was chosen without this node's nonce, the node must join instead. */
        return founding_is_decided(&boot->founding, out_nonces) &&
               out_nonces[boot->self - 1] == boot->config.nonce;
    }
    memcpy(out_nonces, boot->known, sizeof boot->known);
    return all_agree(boot);
}

static void try_to_form(struct boot *boot, uint64_t now_ms, struct boot_effects *effects)
{
    uint64_t nonces[CLUSTER_NODES_MAX];
    if (boot->state != BOOT_WAITING || !may_found_now(boot, now_ms) || !find_nonces(boot, nonces)) {
        return;
    }
    memset(&boot->map, 0, sizeof boot->map);
    boot->map.list = boot->config.list;
    memcpy(boot->map.nonces, nonces, sizeof boot->map.nonces);
    if (cluster_genesis_version(&boot->map) < boot->config.version_min) {
        boot_error_directory_is_old(boot, now_ms, effects);
        return;
    }
    Q_MARK(BOOT_FORMED);
    boot->map.version = 1;
    boot->map.cluster_id = cluster_genesis_id(&boot->map);
    boot->state = BOOT_STORING;
    effects->store_map = true;
    effects->log = true;
}

/* Neither side has a map. */
static void hear_waiting(struct boot *boot,
                         uint64_t now_ms,
                         const struct hello *hello,
                         struct boot_effects *effects)
{
    const node_id from = cluster_list_find(&boot->config.list, cluster_address_bytes(&hello->self));
    if (from != NODE_NONE) {
        boot->has_spoken[from - 1] = true;
    }
    if (!cluster_list_equal(&boot->config.list, &hello->map.list)) {
        boot_error_lists_differ(boot, now_ms, hello, effects);
        return;
    }
    Q_CHECK(from != NODE_NONE);
    if (from == boot->self) {
        if (hello->nonce != boot->config.nonce) {
            boot_error_duplicate_node(boot, now_ms, effects);
        }
        return;
    }
    if (!may_found_now(boot, now_ms)) {
        return;
    }
    if (hello->has_vote != boot->config.by_majority) {
        boot_error_rules_differ(boot, now_ms, hello, effects);
        return;
    }
    if (boot->config.version_min > 0 &&
        cluster_nonce_version(hello->nonce) != cluster_nonce_version(boot->config.nonce)) {
        boot_error_releases_differ(boot, now_ms, hello, effects);
        return;
    }
    const size_t i = from - 1;
    const bool has_voted = boot->config.by_majority && founding_own(&boot->founding)->promised != 0;
    if (has_voted && boot->known[i] != 0 && boot->known[i] != hello->nonce) {
        boot_error_vote_forgotten(boot, now_ms, hello, effects);
        return;
    }
    boot->rounds[i] = hello->round;
    if (boot->known[i] != hello->nonce) {
        /* A new or changed nonce starts a new round, in which all nodes must agree again. */
        boot->known[i] = hello->nonce;
        boot->round++;
        memset(boot->agrees, 0, sizeof boot->agrees);
        /* Send at once instead of at the next tick. Long lists wait, to avoid n^3 hellos. */
        if (boot->config.list.count <= VOTERS_MAX || knows_all(boot)) {
            send_to_all(boot, effects);
        }
    }
    boot->agrees[i] = hello->rounds[boot->self - 1] == boot->round &&
                      memcmp(boot->known, hello->map.nonces,
                             boot->config.list.count * sizeof boot->known[0]) == 0;
    Q_MARK_IF(BOOT_NOT_YET_AGREED, knows_all(boot) && !boot->agrees[i]);
    if (may_vote(boot, now_ms) && founding_hear(&boot->founding, from, &hello->vote, boot->known)) {
        effects->store_vote = true;
        send_to_all(boot, effects);
    }
    try_to_form(boot, now_ms, effects);
}

/* The sender has a map and this node has none. Adopts the map, or reports why it cannot. */
static void consider_peer_map(struct boot *boot,
                              uint64_t now_ms,
                              const struct hello *hello,
                              struct boot_effects *effects)
{
    const struct cluster_genesis *map = &hello->map;
    const node_id self = cluster_list_find(&map->list, cluster_address_bytes(&boot->config.self));
    if (self == NODE_NONE && boot->config.joins_formed) {
        effects->lost_disk = true;
        return;
    }
    if (self == NODE_NONE) {
        boot_error_not_listed(boot, now_ms, hello, effects);
        return;
    }
    if (map->nonces[self - 1] != boot->config.nonce) {
        boot_error_disk_lost(boot, now_ms, hello, effects);
        effects->lost_disk = true;
        return;
    }
    if (hello->rounds[self - 1] != boot->round) {
        Q_MARK(BOOT_MAP_UNASKED);
        return; /* Not an answer to this round, so possibly stale. Wait for the next hello. */
    }
    if (cluster_genesis_version(map) < boot->config.version_min) {
        /* The cluster may have been upgraded since. As a joiner, the node gets its current map. */
        boot_error_cluster_is_old(boot, now_ms, effects);
        effects->lost_disk = true;
        return;
    }
    Q_MARK(BOOT_ADOPTED);
    boot->map = *map;
    boot->config.list = map->list;
    boot->self = self;
    memset(boot->known, 0, sizeof boot->known);
    memcpy(boot->known, map->nonces, map->list.count * sizeof map->nonces[0]);
    boot->state = BOOT_STORING;
    effects->store_map = true;
    effects->log = true;
}

static void hear_map(struct boot *boot,
                     uint64_t now_ms,
                     const struct hello *hello,
                     struct boot_effects *effects)
{
    consider_peer_map(boot, now_ms, hello, effects);
    if (boot->state == BOOT_WAITING) {
        const struct known_cluster cluster = {hello->map.cluster_id, hello->self};
        update_empty_check(boot, now_ms, &cluster, true);
        note_existing(boot, &cluster, effects);
    }
}

/* Handles a notice of an existing cluster. The sender is a member that lacks map 1, or a node
 * without a map that relays what it has heard. */
static void hear_notice(struct boot *boot,
                        uint64_t now_ms,
                        const struct cluster_notice *notice,
                        struct boot_effects *effects)
{
    const bool is_relayed = notice->standing == NOTICE_RELAYED || notice->standing == NOTICE_HELD;
    if (boot->state != BOOT_WAITING ||
        (is_relayed && notice->list_hash != cluster_list_shared_hash(&boot->config.list))) {
        return;
    }
    if (notice->standing == NOTICE_HELD) {
        hold(boot, now_ms, notice->cluster.cluster_id, &notice->sender);
        return;
    }
    update_empty_check(boot, now_ms, &notice->cluster, !is_relayed);
    if (boot->config.empty_check != NULL && boot->config.empty_check->has_passed) {
        /* This node has found the cluster empty. It only waits, because nodes that relearned the
         * cluster from each other might never all forget it. */
        boot->check_hold = (struct boot_hold){.cluster_id = notice->cluster.cluster_id,
                                              .dialled = notice->sender,
                                              .until_ms = now_ms + BOOT_HOLD_FOR_CHECK_MS};
        return;
    }
    note_existing(boot, &notice->cluster, effects);
    if (is_relayed) {
        greet_unlisted(boot, &notice->cluster.member, effects);
        return;
    }
    effects->reply_to = notice->sender;
    effects->lost_disk = notice->standing == NOTICE_LISTED || boot->config.joins_formed;
    if (notice->standing == NOTICE_LISTED || !boot->config.joins_formed) {
        boot_error_cluster_exists(boot, now_ms, notice, effects);
    }
}

/* This node has a map. */
static void hear_done(struct boot *boot,
                      uint64_t now_ms,
                      const struct hello *hello,
                      struct boot_effects *effects)
{
    const node_id from = cluster_list_find(&boot->map.list, cluster_address_bytes(&hello->self));
    if (hello->has_map && hello->map.cluster_id != boot->map.cluster_id) {
        boot_error_clusters_differ(boot, now_ms, hello, effects);
        return;
    }
    if (from == boot->self) {
        if (hello->nonce != boot->config.nonce) {
            boot_error_duplicate_node(boot, now_ms, effects);
        }
        return;
    }
    if (from == NODE_NONE || boot->map.nonces[from - 1] != hello->nonce) {
        boot_error_nonmember(boot, now_ms, hello, effects);
        return;
    }
    Q_MARK_IF(BOOT_HELLO_BEFORE_MAP, !hello->has_map);
    boot->answered[from - 1] = hello->has_map;
    boot->rounds[from - 1] = hello->round;
}

void boot_tick(struct boot *boot, uint64_t now_ms, struct boot_effects *effects)
{
    memset(effects, 0, sizeof *effects);
    boot_check(boot);
    listen_on(boot, now_ms);
    if (!is_listening(boot, now_ms) && may_vote(boot, now_ms)) {
        effects->store_vote = founding_tick(&boot->founding, now_ms, boot->known);
    }
    try_to_form(boot, now_ms, effects); /* A list of one node forms without any hello. */
    if (now_ms >= boot->hello_at_ms || effects->store_vote) {
        try_to_forget(boot, now_ms, effects);
        effects->ask_unlisted = boot_knows_existing(boot);
        greet_unlisted(boot, &boot->existing.member, effects);
        send_to_all(boot, effects);
        boot->hello_at_ms =
            now_ms + (boot->state == BOOT_DONE ? BOOT_HELLO_EVERY_DONE_MS : BOOT_HELLO_EVERY_MS);
    }
    const bool complains =
        boot->complaint[0] != '\0' && now_ms < boot->error_at_ms + BOOT_ERROR_KEEP_MS;
    if (now_ms >= boot->log_at_ms) {
        effects->log = effects->log || boot->state == BOOT_WAITING || complains;
        boot->log_at_ms = now_ms + BOOT_LOG_EVERY_MS;
    }
}

int boot_receive(struct boot *boot,
                 uint64_t now_ms,
                 struct bytes body,
                 struct boot_effects *effects)
{
    struct hello hello;
    memset(effects, 0, sizeof *effects);
    memset(&hello, 0, sizeof hello);
    struct cluster_notice notice;
    if (cluster_notice_read(body, &notice)) {
        hear_notice(boot, now_ms, &notice, effects);
        boot_check(boot);
        return Q_OK;
    }
    const int result = hello_read(body, &hello);
    if (result != Q_OK) {
        return result;
    }
    listen_on(boot, now_ms);
    effects->reply_to = hello.self;
    switch (boot->state) {
    case BOOT_WAITING:
        if (hello.has_map) {
            hear_map(boot, now_ms, &hello, effects);
        } else {
            hear_waiting(boot, now_ms, &hello, effects);
        }
        break;
    case BOOT_STORING:
    case BOOT_DONE: hear_done(boot, now_ms, &hello, effects); break;
    }
    effects->reply = hello.asks && !is_listening(boot, now_ms);
    boot_check(boot);
    return Q_OK;
}

void boot_map_stored(struct boot *boot)
{
    Q_CHECK(boot->state == BOOT_STORING);
    boot->state = BOOT_DONE;
    boot->hello_at_ms = 0; /* The others may be waiting for the map. */
    boot_check(boot);
}

void boot_explain_existing(const struct boot *boot, uint64_t now_ms, struct text *text)
{
    known_cluster_explain(&boot->existing, text);
    if (boot->config.empty_check != NULL) {
        empty_check_explain(boot->config.empty_check, now_ms, text);
    }
}

uint64_t boot_next_deadline(const struct boot *boot)
{
    return boot->hello_at_ms < boot->log_at_ms ? boot->hello_at_ms : boot->log_at_ms;
}

/* Appends why the node takes no part in a founding now, or nothing when it does. */
static void explain_obstacle(const struct boot *boot, uint64_t now_ms, struct text *text)
{
    if (boot->config.never_founds) {
        text_word(text, "waiting for a member of its cluster: --bootstrap never forbids founding "
                        "a new one");
    } else if (now_ms < boot->hold.until_ms) {
        text_word(text, "the running cluster ");
        text_hex(text, boot->hold.cluster_id);
        text_word(text, " sends messages to ");
        text_address(text, &boot->hold.dialled);
        text_word(text, ", so no new one is founded: start this node with --join, or stop that "
                        "cluster");
    } else if (now_ms < boot->check_hold.until_ms) {
        text_word(text, "waiting for ");
        text_address(text, &boot->check_hold.dialled);
        text_word(text, " to find all nodes of the previous cluster empty: it must be able to "
                        "reach each of them");
    } else if (is_listening(boot, now_ms)) {
        text_word(text, "waiting for members of an existing cluster to connect");
    }
}

size_t boot_text(const struct boot *boot, uint64_t now_ms, char *out_text, size_t size)
{
    struct text text = text_of(out_text, size);
    const bool is_barred = boot_knows_existing(boot);
    if (boot->complaint[0] != '\0' && now_ms < boot->error_at_ms + BOOT_ERROR_KEEP_MS) {
        text_word(&text, boot->complaint);
        text_word(&text, is_barred ? "; " : "");
    }
    if (is_barred) {
        boot_explain_existing(boot, now_ms, &text);
    }
    if (text.used > 0 || boot->state != BOOT_WAITING) {
        return text.used;
    }
    explain_obstacle(boot, now_ms, &text);
    if (text.used > 0) {
        return text.used;
    }
    const node_id awaited = boot->config.by_majority ? awaited_node(boot, now_ms) : NODE_NONE;
    if (awaited != NODE_NONE) {
        text_word(&text, "waiting for ");
        text_address(&text, &boot->config.list.addresses[awaited - 1]);
        text_word(&text,
                  ": it accepts connections but has not answered, and may belong to an existing "
                  "cluster; check that it runs and can reach this node, or stop it");
        return text.used;
    }
    const bool missing = !knows_all(boot);
    text_word(&text, "waiting for ");
    bool first = true;
    for (size_t i = 0; i < boot->config.list.count; i++) {
        if (missing ? boot->known[i] == 0 : i + 1 != boot->self && !boot->agrees[i]) {
            if (!first) {
                text_word(&text, ", ");
            }
            text_address(&text, &boot->config.list.addresses[i]);
            first = false;
        }
    }
    text_word(&text, missing ? ": not heard from yet" : ": to confirm the members");
    return text.used;
}
