/* The control socket's methods that make guests from images, or compare them with an order. */
#include "peer/daemon/provision/internal.h"

#include <arpa/inet.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/fail.h"
#include "peer/daemon/envs/tenants.h"
#include "peer/daemon/core/rpc_fields.h"
#include "peer/daemon/federation/allow.h"
#include "peer/daemon/provision/input/hosts.h"
#include "peer/daemon/provision/input/input.h"
#include "xen/disks/image/inspect.h"
#include "peer/daemon/provision/core_internal.h"

#define FILES       (2 + GUEST_DISKS) /* kernel, ramdisk, images */
#define FILE_TEXT   80
#define SECTORS_MIB 2048

/* An order, until its job has begun. Meanwhile the names of its images are looked up. */
struct making {
    struct daemon *d;
    struct rpc_call *call;
    bool look;  /* only compares the guests with the order */
    bool add;   /* the environment exists already; with `look`: the order is being applied */
    bool check; /* only checks the order */
    bool head, strict, all_features;
    bool chooses_type; /* of a cloud guest, once its image is found */
    unsigned first, guests, shares, priority;
    uint64_t run_time_s; /* or ENV_RUN_TIME_STAYS */
    struct vi_id job, head_host;
    struct making *next; /* in `reserving` */
    char name[ENV_NAME_MAX];
    struct provision_spec spec;
    char file[FILES][FILE_TEXT]; /* names or hashes of the images; "": none */
    /* Disk i is a writable copy of file[2 + i]. If its size is 0, it is as large as the image. */
    bool copy[GUEST_DISKS];
    unsigned at; /* the file that is being looked up */
    struct seed_template seed;
    struct allowed_domains allowed;
    struct objections found;

    provision_single_done *single; /* NULL: the order is for an environment's guests */
    char guest[HV_NAME_MAX];
    struct vi_id env;
};

/* ---- parameters ---- */

/* Reads names of images, such as "a,b". */
static bool split_images(struct making *m, char *text)
{
    char *save = NULL;
    unsigned n = 2;
    for (char *w = strtok_r(text, ",", &save); w; w = strtok_r(NULL, ",", &save)) {
        if (n == FILES || strlen(w) >= FILE_TEXT)
            return false;
        snprintf(m->file[n++], FILE_TEXT, "%s", w);
    }
    m->spec.n_disks = n - 2;
    return true;
}

/* Reads one disk: "image=NAME", "copy=NAME", "copy=NAME:MIB" or "disk=MIB". The first may be
 * "cloud=" instead of "copy=", and the last "cdrom=" instead of "image=". */
static bool read_disk(struct making *m, unsigned i, char *word)
{
    char *value = strchr(word, '='), *number, *end;
    unsigned long long mib = 0;
    if (!value || m->spec.disc)
        return false;
    *value++ = '\0';
    bool cloud = i == 0 && !strcmp(word, "cloud");
    m->spec.cloud |= cloud;
    m->spec.disc = !strcmp(word, "cdrom");
    m->copy[i] = cloud || !strcmp(word, "copy");
    number = m->copy[i] ? strrchr(value, ':') : !strcmp(word, "disk") ? value : NULL;
    if (number) {
        const char *digits = number == value ? value : number + 1;
        mib = strtoull(digits, &end, 10);
        if (strspn(digits, "0123456789") == 0 || *end || mib == 0 ||
            mib > DISK_SECTORS_MAX / SECTORS_MIB)
            return false;
        *number = '\0';
    } else if (!m->copy[i] && !m->spec.disc && strcmp(word, "image"))
        return false;
    m->spec.sectors[i] = mib * SECTORS_MIB;
    if (strlen(value) >= FILE_TEXT || (!value[0] && (m->copy[i] || !mib)))
        return false;
    snprintf(m->file[2 + i], FILE_TEXT, "%s", value);
    return true;
}

/* Reads disks that are separated by commas. */
static bool read_disks(struct making *m, char *text)
{
    char *save = NULL;
    unsigned n = 0;
    for (char *w = strtok_r(text, ",", &save); w; w = strtok_r(NULL, ",", &save))
        if (n == GUEST_DISKS || !read_disk(m, n++, w))
            return false;
    if (m->spec.cloud && n == GUEST_DISKS)
        return false;
    if (m->spec.cloud)
        m->spec.sectors[n++] = FAT_SECTORS;
    m->spec.n_disks = n;
    return true;
}

/* Reads a network such as "10.9.0.0/24". */
static bool read_network(struct provision_spec *s, char *text)
{
    char *slash = strchr(text, '/'), *end;
    unsigned long prefix;
    if (!slash)
        return false;
    *slash = '\0';
    prefix = strtoul(slash + 1, &end, 10);
    s->prefix = prefix <= 32 ? (unsigned)prefix : 0;
    s->net = slash[1] && !*end && inet_pton(AF_INET, text, s->net4) == 1;
    return s->net;
}

static bool read_action(const char *text, enum hv_action otherwise, enum hv_action *out)
{
    static const char *const words[] = {
        [HV_ACT_DESTROY] = "destroy", [HV_ACT_RESTART] = "restart", [HV_ACT_PRESERVE] = "preserve"};
    *out = otherwise;
    for (unsigned i = 0; text[0] && i < 3; i++)
        if (!strcmp(text, words[i])) {
            *out = (enum hv_action)i;
            return true;
        }
    return !text[0];
}

static bool read_actions(struct rpc_call *call, struct provision_spec *s)
{
    static const struct {
        const char *key;
        enum hv_action otherwise;
    } of[] = {{"on_poweroff", HV_ACT_DESTROY},
              {"on_reboot", HV_ACT_RESTART},
              {"on_crash", HV_ACT_DESTROY}};
    enum hv_action *to[] = {&s->on_poweroff, &s->on_reboot, &s->on_crash};
    for (unsigned i = 0; i < 3; i++) {
        char text[16];
        if (!rpc_copy_text(call, of[i].key, text, sizeof text))
            return false;
        if (!read_action(text, of[i].otherwise, to[i]))
            return rpc_refuse(call, VI_EINVAL,
                              "`%s` is not a value of %s: use `destroy`, `restart` or `preserve`",
                              text, of[i].key);
        s->crash_ends |= to[i] == &s->on_crash && !strcmp(text, "destroy");
    }
    return true;
}

static bool read_sizes(struct rpc_call *call, struct provision_spec *s)
{
    uint64_t memory = rpc_number_or(call, "memory_mib", 256);
    uint64_t most = rpc_number(call, "max_mib");
    uint64_t weight = rpc_number_or(call, "weight", 256);
    s->kb = memory * 1024;
    /* An HVM guest without a balloon driver crashes when it uses more than its memory. */
    s->max_kb = (most ? most : s->hvm ? memory : 2 * memory) * 1024;
    s->usual_max = !most;
    s->vcpus = (uint32_t)rpc_number_or(call, "vcpus", 1);
    s->weight = (uint32_t)weight;
    s->head_vcpus = (uint32_t)rpc_number(call, "head_vcpus");
    s->head_kb = rpc_number(call, "head_mib") * 1024;
    return true;
}

/* The disks are read already. */
static bool read_boot(struct rpc_call *call, struct making *m)
{
    const char *type = rpc_text(call, "type");
    const char *firmware = rpc_text(call, "firmware");
    struct provision_spec *s = &m->spec;

    s->uefi = !strcmp(firmware, "uefi");
    if (firmware[0] && !s->uefi && strcmp(firmware, "bios") != 0)
        return rpc_refuse(call, VI_EINVAL, "`%s` is not a firmware: use `bios` or `uefi`",
                          firmware);
    s->hvm = type[0] ? !strcmp(type, "hvm") : s->cloud || s->disc || firmware[0];
    m->chooses_type = s->cloud && !type[0] && !s->disc && !firmware[0];
    if (type[0] && !s->hvm && strcmp(type, "pvh") != 0)
        return rpc_refuse(call, VI_EINVAL, "`%s` is not a type of guests: use `pvh` or `hvm`",
                          type);

    if ((!s->hvm && !s->cloud && !rpc_require(call, "kernel")) ||
        !rpc_copy_text(call, "kernel", m->file[0], FILE_TEXT) ||
        !rpc_copy_text(call, "ramdisk", m->file[1], FILE_TEXT) ||
        !rpc_copy_text(call, "cmdline", s->cmdline, sizeof s->cmdline))
        return false;
    if (s->cloud && m->file[0][0])
        return rpc_refuse(call, VI_EINVAL,
                          "a cloud image boots its own kernel: leave out `kernel`");
    s->no_kernel = s->cloud ? s->hvm : m->file[0][0] == '\0';
    s->has_ramdisk = m->file[1][0] != '\0';
    return true;
}

static bool read_files(struct rpc_call *call, struct making *m)
{
    char images[GUEST_DISKS * FILE_TEXT], disks[GUEST_DISKS * (FILE_TEXT + 16)], net[40];
    if (!rpc_copy_text(call, "images", images, sizeof images) ||
        !rpc_copy_text(call, "disks", disks, sizeof disks) ||
        !rpc_copy_text(call, "network", net, sizeof net))
        return false;
    if (!split_images(m, images))
        return rpc_refuse(
            call, VI_EINVAL,
            "`images` must be at most %d names or hashes of images, separated by commas",
            GUEST_DISKS);
    if (disks[0] && (images[0] || !read_disks(m, disks)))
        return rpc_refuse(
            call, VI_EINVAL,
            "`disks` must be at most %d of image=NAME, copy=NAME, copy=NAME:MIB and "
            "disk=MIB, separated by commas, and can't be used together with `images`; the "
            "first may be cloud=NAME:MIB, which counts twice, and the last cdrom=NAME",
            GUEST_DISKS);
    if (net[0] && !read_network(&m->spec, net))
        return rpc_refuse(call, VI_EINVAL, "`network` must be a network such as 10.9.0.0/24");
    return true;
}

/* A copy without a size gets one only when its image is found. */
static int check_spec(const struct making *m, char *why, size_t cap)
{
    struct provision_spec sized = m->spec;
    for (unsigned i = 0; i < sized.n_disks; i++)
        if (m->copy[i] && !sized.sectors[i])
            sized.sectors[i] = 1;
    if (m->single && sized.prefix > 28) /* it needs no addresses for other guests */
        sized.prefix = 28;
    return provision_spec_check(&sized, why, cap);
}

/* Each is an array of a kind, a host or "", and the names of nodes. */
static bool read_rules(struct making *m)
{
    char kind[16], host[DAEMON_NAME], name[HV_NAME_MAX], node[HV_NAME_MAX];
    struct vi_reader r;
    if (!rpc_param(m->call, "rules", &r))
        return true;

    m->spec.n_rules = vi_read_array(&r, PROVISION_RULES);
    for (struct provision_rule *x = m->spec.rule; x < m->spec.rule + m->spec.n_rules; x++) {
        uint32_t words = vi_read_array(&r, 2 + POLICY_RULE_GUESTS);

        vi_read_cstr(&r, kind, sizeof kind);
        vi_read_cstr(&r, host, sizeof host);
        for (uint8_t k = POLICY_RULE_SPREAD; k <= POLICY_RULE_NEVER; k++)
            x->kind = strcmp(kind, policy_rule_kind_text(k)) ? x->kind : k;

        for (uint32_t i = 2; i < words; i++) {
            vi_read_cstr(&r, name, sizeof name);
            for (uint8_t number = 0; number <= PROVISION_GUESTS; number++) {
                provision_guest_name(m->name, number, node);
                if (!strcmp(name, node))
                    x->number[x->n++] = number;
            }
        }
        if (r.err || !x->kind || x->n + 2U != words)
            return rpc_refuse(m->call, VI_EINVAL,
                              "a rule needs a kind, a host, and names of nodes");
        if (host[0] && net_member_by_name(m->d, NULL, host, &x->host))
            memset(&x->host, 0xff, sizeof x->host); /* it is absent, so no candidate is it */
    }
    return !r.err || rpc_refuse(m->call, VI_EINVAL, "`rules` must be an array of at most %d",
                                PROVISION_RULES);
}

static bool read_params(struct making *m)
{
    struct rpc_call *call = m->call;
    const char *name = rpc_text(call, "name"), *head_host = rpc_text(call, "head_host");
    char why[PROVISION_WHY];

    if (!read_files(call, m) || !read_boot(call, m) || !read_sizes(call, &m->spec) ||
        !read_actions(call, &m->spec) || !federation_param_allow(m->d, call, &m->allowed) ||
        !provision_find_head_host(m->d, call, head_host, &m->head_host))
        return false;
    if (!env_name_valid(name))
        return rpc_refuse(
            call, VI_EINVAL,
            "`%.40s` is not a name for an environment: use 1 to %d letters, digits, '.', '_' "
            "and '-', beginning with a letter or digit",
            name, ENV_NAME_MAX - 1);
    memcpy(m->name, name, strlen(name) + 1);
    m->run_time_s = rpc_number_or(call, "run_time_s", ENV_RUN_TIME_STAYS);
    m->guests = (unsigned)rpc_number(call, "guests");
    m->first = (unsigned)rpc_number_or(call, "first", 1);
    m->head = rpc_flag(call, "head");
    m->add = rpc_flag(call, "add");
    m->check = rpc_flag(call, "check");
    m->shares = (unsigned)rpc_number_or(call, "shares", 100);
    m->strict = rpc_flag(call, "strict");
    m->all_features = rpc_flag(call, "all_cpu_features");
    m->spec.spread = rpc_flag(call, "spread");
    m->priority = (unsigned)rpc_number_or(call, "priority", ENV_PRIORITY);
    if (check_spec(m, why, sizeof why))
        return rpc_refuse(call, VI_EINVAL, "%s", why);

    bool changes_env = m->spec.spread || m->allowed.n || (!m->add && m->priority != ENV_PRIORITY) ||
                       m->run_time_s != ENV_RUN_TIME_STAYS || m->all_features;
    if (changes_env && !m->look && net_check_operate(m->d, why, sizeof why))
        return rpc_refuse(call, VI_EAUTH, "%s", why);
    return read_rules(m) && provision_read_host(m->d, call, m->head, &m->head_host) &&
           provision_cloud_read(call, &m->spec, &m->seed);
}

/* ---- beginning ---- */

void provision_answer_job(struct rpc_call *call, const struct vi_id *id, const struct objections *f)
{
    struct vi_writer *w = rpc_begin_map(call);
    put_id(w, "job", id);
    if (f && f->n)
        put_texts(w, "warnings", f->warning, f->n);
    rpc_end(call);
}

/* Returns the order's environment, and creates it if it is to be new. NULL: *err and why. */
static const struct env *environment(struct making *m, bool *fresh, int *err, char *why, size_t cap)
{
    const struct env *e = envs_by_name(m->d, m->name);
    bool is_new = !m->look && !m->add;
    *fresh = false;
    *err = 0;
    if (is_new && envs_is_foreign(m->d, e) && !strcmp(m->name, e->def.name))
        e = NULL; /* another domain takes no name from this one */

    if (!e && !is_new) {
        *err = vi_fail(VI_ENOTFOUND, why, cap,
                       "there is no environment `%s`; `violin env list` shows them", m->name);
    } else if (e && strcmp(e->def.home, m->d->me.cert.domain)) {
        *err = vi_fail(VI_EAUTH, why, cap,
                       "%s is at home in %s, and only that domain can make guests of it",
                       e->def.name, e->def.home);
    } else if (e && is_new) {
        *err = vi_fail(VI_EEXIST, why, cap,
                       "there is an environment `%s` already; choose another name", m->name);
    } else if (!e && !(*err = envs_create(m->d, m->name, m->shares, m->strict, why, cap))) {
        *fresh = true;
        e = envs_by_name(m->d, m->name);
        if (!e || envs_is_foreign(m->d, e)) {
            *err = vi_fail(VI_EFULL, why, cap, "this host knows %d environments, which is the most",
                           ENV_MAX);
        } else if (m->priority != ENV_PRIORITY)
            *err = places_rules_priority(m->d, m->name, m->priority, why, cap);
    }
    return *err ? NULL : e;
}

/* Existing guests are compared with the order as it was given. */
static void choose_seed(struct making *m, const struct env *e)
{
    struct provision_spec stored;
    bool has_keyless_guests = provision_template(e, &stored) && stored.cloud && !stored.keyed;

    m->spec.keyed = m->spec.cloud && !has_keyless_guests; /* their head would prove nothing */
    provision_judge_seed(e, &m->spec, m->seed.keys);
    if (!m->look && provision_use_owners_seed(e, &m->spec))
        objections_warn(&m->found,
                        "new guests get the keys, user data, gateway and name servers of the "
                        "template, since `ssh-key` %s%s",
                        envs_owner(e)[0] ? "doesn't match the grant of "
                                         : "is missing, or has a former owner's key",
                        envs_owner(e));
}

static void begin(struct making *m)
{
    struct provision *core = m->d->provision->core;
    char why[300] = "", gone[300];
    bool fresh;
    int err;
    const struct env *e = environment(m, &fresh, &err, why, sizeof why);

    m->spec.on_lan = e && e->def.bridge[0];
    snprintf(m->spec.gateway, sizeof m->spec.gateway, "%.15s", m->seed.gateway);
    if (!err && !m->look) /* first, so that other domains get it with the environment */
        err = envs_set_run_time(m->d, envs_by_id(m->d, &e->def.id), m->run_time_s, why, sizeof why);
    if (!err && !m->look && m->all_features)
        err = envs_show_all_features(m->d, envs_by_id(m->d, &e->def.id), why, sizeof why);
    if (!err && !m->look)
        places_warn_of_hidden(m->d, e, &m->found);
    if (!err && !m->look)
        err = federation_allow_all(m->d, m->name, &m->allowed, why, sizeof why);
    if (!err)
        choose_seed(m, e);

    if (!err && m->look)
        err = provision_order(core, daemon_now(), &m->job, &e->def.id, e->def.name, PROVISION_LOOK,
                              m->add, 0, &m->spec, why, sizeof why);
    else if (!err)
        err = provision_begin(core, daemon_now(), &m->job, &e->def.id, e->def.name, &m->spec,
                              m->first, m->guests, m->head, &m->head_host, fresh, why, sizeof why);

    /* So other hosts have it when the command ends. If that fails, the environment goes with it. */
    if (!err && fresh && !m->look)
        provision_keep_template(m->d, envs_by_id(m->d, &e->def.id), &m->spec);
    if (err && fresh)
        (void)envs_remove(m->d, m->name, gone, sizeof gone);
    if (!rpc_failed(m->call, err, why))
        provision_answer_job(m->call, &m->job, &m->found);
}

/* Other hosts may be about to create an environment of the same name. */
static void reserve(struct making *m)
{
    struct provision_daemon *p = m->d->provision;
    char why[PROVISION_WHY];
    int err = provision_reserve(p->core, daemon_now(), &m->job, m->name, why, sizeof why);

    if (rpc_failed(m->call, err, why))
        return;
    m->next = p->reserving;
    p->reserving = m;
}

void provision_reserved(struct daemon *d, const struct vi_id *job, const struct vi_id *silent,
                        int err, const char *why)
{
    for (struct making **at = &d->provision->reserving, *m; (m = *at);) {
        if (job && !vi_id_equal(&m->job, job)) {
            at = &m->next;
            continue;
        }
        *at = m->next;
        if (rpc_failed(m->call, err, why))
            continue;

        provision_warn_of_unasked(d, m->name, silent, &m->found);
        begin(m);
    }
}

static void checked(struct making *m)
{
    struct vi_writer *w = rpc_begin_map(m->call);
    put_bool(w, "checked", true);
    if (m->found.n)
        put_texts(w, "warnings", m->found.warning, m->found.n);
    rpc_end(m->call);
}

/* A guest that seems to be missing may be where no job can look. */
static bool might_double(struct making *m)
{
    const struct env *e = m->add && !m->look ? envs_by_name(m->d, m->name) : NULL;
    char why[PROVISION_WHY];
    if (!e || strcmp(e->def.home, m->d->me.cert.domain) ||
        !provision_unsure(m->d, e, why, sizeof why))
        return false;
    rpc_error(m->call, VI_ESTATE, "no guest of %s is made, since it might exist: %s", m->name, why);
    return true;
}

static bool exceeds_grant(struct making *m)
{
    const struct env *e = m->add && !m->look ? envs_by_name(m->d, m->name) : NULL;
    unsigned last = m->guests ? m->first + m->guests - 1 : 0;
    char why[300] = "";

    return rpc_failed(m->call, provision_check_grant(e, last, &m->spec, why, sizeof why), why) ||
           rpc_failed(m->call, envs_may_add_nodes(m->d, e, why, sizeof why), why);
}

static void go(struct making *m)
{
    if (exceeds_grant(m) || might_double(m))
        return;

    if (!m->look && (m->add || m->check) && m->first == 1)
        provision_warn_of_unasked(m->d, m->name, &(struct vi_id){0}, &m->found);

    vi_rng_id(&m->d->rng, &m->job);
    if (m->check)
        checked(m);
    else if (m->add || m->look)
        begin(m);
    else
        reserve(m);
}

/* The hosts have said whether they have a bridge for a head's second card. One that didn't answer
 * may have one: then the placing finds out. */
static void on_outside(struct places_hosts *v)
{
    struct making *m = *(struct making **)v->arg;
    const char *at = NULL;
    bool any = v->unasked > 0;
    for (unsigned i = 0; i < v->n; i++) {
        any |= !v->view[i].known || !v->view[i].host.no_outside;
        at = v->view[i].name;
    }
    if (any) {
        go(m);
        return;
    }
    if (vi_id_is_zero(&m->head_host) || !at)
        rpc_error(
            m->call, VI_EUNSUPPORTED,
            "nothing was made: a head has a second network interface outside, and no host of the "
            "domain has `outside-bridge` in its configuration");
    else
        rpc_error(m->call, VI_EUNSUPPORTED,
                  "nothing was made: a head has a second network interface outside, and the "
                  "configuration of %s has no `outside-bridge`",
                  at);
}

/* A head needs a host with a bridge for its second network card. That is asked first: otherwise all
 * guests would be placed and then given up. */
static void head_or_go(struct making *m)
{
    int err = VI_EUNSUPPORTED;
    if (m->head && !m->look)
        err = vi_id_is_zero(&m->head_host)
                  ? places_hosts_ask(m->d, NULL, on_outside, &m, sizeof m)
                  : places_hosts_ask_one(m->d, &m->head_host, on_outside, &m, sizeof m);
    if (err)
        go(m);
}

static uint8_t *hash_of(struct making *m, unsigned file)
{
    return file == 0 ? m->spec.kernel : file == 1 ? m->spec.ramdisk : m->spec.disk[file - 2];
}

static void next_file(struct making *m);

static void on_image(void *arg, int err, const char *detail, const uint8_t hash[HV_HASH_SIZE])
{
    struct making *m = arg;
    if (err) {
        const char *like = image_name_like(m->d, m->file[m->at]);
        char hint[100] = "; use";

        if (like)
            snprintf(hint, sizeof hint, "; did you mean `%.64s`? Otherwise use", like);
        if (err == VI_ENOTFOUND)
            rpc_error(m->call, err,
                      "there is no image `%s` on this host or in its image-dirs%s `violin image "
                      "add FILE` or `violin image fetch %s`",
                      m->file[m->at], hint, m->file[m->at]);
        else
            rpc_error(m->call, err, "%s: %s", m->file[m->at], detail);
        return;
    }
    memcpy(hash_of(m, m->at), hash, HV_HASH_SIZE);
    m->at++;
    next_file(m);
}

/* Looks the name up among the images that were added or fetched here. */
static bool in_cache(struct making *m)
{
    char why[200];
    const struct image_file *f = image_by_text(m->d, m->file[m->at], why, sizeof why);
    if (f)
        memcpy(hash_of(m, m->at), f->hash, HV_HASH_SIZE);
    return f != NULL;
}

/* Gives a copy without a size the size of its image. Returns false after answering the call with an
 * error. */
static bool size_copies(struct making *m)
{
    for (unsigned i = m->spec.cloud; i < m->spec.n_disks; i++) {
        const struct image_file *f = m->copy[i] ? image_here(m->d, m->spec.disk[i]) : NULL;
        if (m->copy[i] && !f && !m->spec.sectors[i])
            return rpc_refuse(
                m->call, VI_EINVAL,
                "the size of the image %s is not known on this host; give the copy's size, "
                "as in `--copy %s:4G`",
                m->file[2 + i], m->file[2 + i]);
        if (f && m->spec.sectors[i] && f->size > m->spec.sectors[i] * 512)
            return rpc_refuse(
                m->call, VI_EINVAL, "the image %s has %llu MiB, more than its copy would have",
                m->file[2 + i], (unsigned long long)((f->size + (1 << 20) - 1) >> 20));
        if (f && !m->spec.sectors[i])
            m->spec.sectors[i] = (f->size + 4095) / 4096 * 8;
    }
    return true;
}

static bool complete_cloud(struct making *m, bool keep)
{
    char why[300] = "the seed's template is too long";
    int err = provision_cloud_complete(m->d, &m->spec, m->file[2], &m->seed, keep, why, sizeof why);
    if (err)
        rpc_error(m->call, err, "%s", why);
    return !err;
}

static enum image_use use_of(const struct provision_spec *s, unsigned file)
{
    if (file < 2)
        return IMAGE_FOR_KERNEL;
    if (s->disc)
        return file - 2 == s->n_disks - 1 ? IMAGE_FOR_CDROM : IMAGE_FOR_DATA;
    if (file > 2 || !(s->cloud || s->no_kernel))
        return IMAGE_FOR_DATA;
    return !s->hvm ? IMAGE_FOR_GRUB : s->uefi ? IMAGE_FOR_UEFI : IMAGE_FOR_BIOS;
}

/* False: the call is answered. Guests that exist are compared with their file in any case. */
static bool can_work(struct making *m)
{
    const struct provision_spec *s = &m->spec;
    const struct provision_wanted w = {
        s,        m->name,   m->add || m->look ? envs_by_name(m->d, m->name) : NULL,
        m->first, m->guests, m->head};
    struct objections *f = &m->found;

    if (m->seed.keys[0])
        ssh_keys_check(m->seed.keys, "`ssh-key`", f);
    for (unsigned i = 0; i < FILES; i++) {
        const struct image_file *image = m->file[i][0] ? image_here(m->d, hash_of(m, i)) : NULL;
        if (image)
            image_inspect(image->path, m->file[i], use_of(s, i), f);
    }
    provision_check_boot(m->d, s, f);
    provision_check_size(m->d, &(struct provision_size){s->kb, s->max_kb, s->vcpus}, false, f);
    if (!m->single)
        provision_check_addresses(m->d, &w, &m->seed, f);
    for (unsigned i = 0; i < m->allowed.n; i++)
        if (!federation_knows(m->d, m->allowed.name[i]))
            objections_warn(
                f, "this domain isn't federated with `%s`: `violin domains` shows with which it is",
                m->allowed.name[i]);
    if (m->seed.user_data[0])
        user_data_check(m->seed.user_data, m->seed.keys[0] != '\0', f);

    if (!m->look)
        return !f->refusal[0] || rpc_refuse(m->call, VI_EINVAL, "%s", f->refusal);
    f->n = 0;
    if (f->refusal[0])
        objections_warn(f, "%s", f->refusal);
    return true;
}

/* Only an order that can work leaves its template as an image. */
static bool complete(struct making *m)
{
    const struct env *e = m->add || m->look ? envs_by_name(m->d, m->name) : NULL;
    bool cloud = m->spec.cloud;

    if (m->chooses_type && provision_cloud_suits_pvh(m->d, e, &m->spec))
        m->spec.hvm = m->spec.no_kernel = false;
    for (unsigned i = 0; i < m->spec.n_disks; i++)
        if (m->copy[i])
            provision_source_add(&m->spec.source, i, m->file[2 + i], m->spec.disk[i]);
    return size_copies(m) && (!cloud || complete_cloud(m, false)) && can_work(m) &&
           (!cloud || (m->look && !m->add) || m->check || complete_cloud(m, true));
}

static void describe_single(struct making *m)
{
    struct provision_single one = {.found = m->found, .only_checks = m->check};
    const struct env *e = envs_by_id(m->d, &m->env);

    if (e)
        places_warn_of_hidden(m->d, e, &one.found);
    vi_rng_id(&m->d->rng, &m->job);
    provision_disks_of_spec(&m->spec, &one.disks);
    const char *fault = provision_describe_single(&m->spec, &m->job, &m->env, m->guest, &one.guest)
                            ? "its command line is too long"
                            : provision_cloud_lacks(m->d, &one.guest, &one.disks);
    if (fault)
        rpc_error(m->call, VI_EINVAL, "%s isn't created: %s", m->guest, fault);
    else
        m->single(m->d, m->call, &one);
}

/* Finds the hash of each image that the guests are made from, and then begins to make them. */
static void next_file(struct making *m)
{
    int err;
    while (m->at < FILES && (!m->file[m->at][0] ||
                             !image_hash_parse(hash_of(m, m->at), m->file[m->at]) || in_cache(m)))
        m->at++;
    if (m->at == FILES) {
        if (complete(m))
            (m->single ? describe_single : head_or_go)(m);
        return;
    }
    if (strchr(m->file[m->at], '/')) {
        rpc_error(m->call, VI_EINVAL,
                  "`%s` is a path, not the name of an image; add the file with `violin image add`, "
                  "then use its name",
                  m->file[m->at]);
        return;
    }
    err =
        strlen(m->file[m->at]) < HV_NAME_MAX
            ? host_hypervisor(m->d)->ops->image(host_hypervisor(m->d), m->file[m->at], on_image, m)
            : VI_EINVAL;
    if (!err)
        return;
    rpc_error(m->call, err, "%s: %s", m->file[m->at], vi_strerror(err));
}

static void make_or_look(struct daemon *d, struct rpc_call *call, bool look)
{
    struct making *m = rpc_state(call, sizeof *m);
    if (!m)
        return;
    m->d = d;
    m->call = call;
    m->look = look;
    if (read_params(m))
        next_file(m);
}

static bool read_single(struct making *m)
{
    bool check = rpc_flag(m->call, "check");
    char why[PROVISION_WHY] = "";

    if (!read_files(m->call, m) || !read_boot(m->call, m) || !read_sizes(m->call, &m->spec) ||
        !read_actions(m->call, &m->spec))
        return false;

    m->check = check;
    return !rpc_failed(m->call, check_spec(m, why, sizeof why), why) &&
           provision_cloud_read(m->call, &m->spec, &m->seed);
}

void provision_read_single(struct daemon *d, struct rpc_call *call, const char *name,
                           const struct env *e, const char *keys, const char *user_data,
                           provision_single_done *done)
{
    struct making *m = rpc_state(call, sizeof *m);
    if (!m)
        return;

    m->d = d;
    m->call = call;
    m->single = done;
    m->env = e->def.id;
    snprintf(m->guest, sizeof m->guest, "%s", name);
    snprintf(m->seed.keys, sizeof m->seed.keys, "%s", keys);
    snprintf(m->seed.user_data, sizeof m->seed.user_data, "%s", user_data);
    if (read_single(m))
        next_file(m);
}

void provision_do_env_make(struct daemon *d, struct rpc_call *call)
{
    make_or_look(d, call, false);
}

void provision_do_env_look(struct daemon *d, struct rpc_call *call)
{
    make_or_look(d, call, true);
}
