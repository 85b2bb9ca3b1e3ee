/* The commands of `xl` that change a simulated guest behind Violin's back. See simulated.h. */
#include "xen/simulated/internal.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "peer/base/array.h"
#include "peer/base/file.h"
#include "peer/base/text.h"

/* ---- interfaces ---- */

/* The new one is on the bridge of the first, and has the next `devid`. */
static int network_attach(struct sim *s, struct sim_guest *g, const char *words)
{
    struct sim_guest_config *c = &g->cfg;
    unsigned devid = 0;

    (void)s, (void)words;
    for (unsigned i = 0; i < c->n_vifs; i++)
        devid = sim_devid(c, i) >= devid ? sim_devid(c, i) + 1 : devid;
    if (!c->n_vifs || c->n_vifs == HV_VIFS_MAX || devid > SIM_DEVID_MAX || c->netns[0])
        return VI_EUNSUPPORTED;

    c->vifs[c->n_vifs] = c->vifs[0];
    c->vifs[c->n_vifs].mac[1] ^= (uint8_t)(devid ^ sim_devid(c, 0));
    sim_set_devid(c, c->n_vifs++, devid);
    return 0;
}

static int network_detach(struct sim *s, struct sim_guest *g, const char *words)
{
    const struct sim_guest_config was = g->cfg;
    struct sim_guest_config *c = &g->cfg;
    uint64_t devid;

    (void)s;
    if (!vi_text_number(words, SIM_DEVID_MAX, &devid))
        return VI_EINVAL;
    if (c->netns[0])
        return VI_EUNSUPPORTED;

    c->n_vifs = 0;
    memset(c->vif_gap, 0, sizeof c->vif_gap);
    for (unsigned i = 0; i < was.n_vifs; i++) {
        if (sim_devid(&was, i) == devid)
            continue;
        c->vifs[c->n_vifs] = was.vifs[i];
        sim_set_devid(c, c->n_vifs++, sim_devid(&was, i));
    }
    return c->n_vifs < was.n_vifs ? 0 : VI_ENOTFOUND;
}

static int network_replug(struct sim *s, struct sim_guest *g, const char *bridge)
{
    (void)s;
    if (g->cfg.n_vifs < 2 || g->cfg.netns[0])
        return VI_EUNSUPPORTED;
    if (!bridge[0] || strlen(bridge) >= sizeof g->cfg.vifs[0].bridge)
        return VI_EINVAL;

    strcpy(g->cfg.vifs[g->cfg.n_vifs - 1].bridge, bridge);
    return 0;
}

/* ---- the domain ---- */

static int pause_guest(struct sim *s, struct sim_guest *g, const char *words)
{
    (void)words;
    return sim_model_pause(s->model, g);
}

static int vcpu_set(struct sim *s, struct sim_guest *g, const char *words)
{
    uint64_t online;

    (void)s;
    if (!vi_text_number(words, g->cfg.vcpus, &online) || !online)
        return VI_EINVAL;

    g->offline_vcpus = g->cfg.vcpus - (uint32_t)online;
    return 0;
}

static int config_update(struct sim *s, struct sim_guest *g, const char *words)
{
    uint64_t mib;

    (void)s;
    if (!vi_text_number(words, 1 << 20, &mib) || mib < g->cfg.memory_kb >> 10)
        return VI_EINVAL;

    g->updated_mib = (uint32_t)mib;
    return 0;
}

void sim_xl_tell_of_lost_update(struct sim *s, const struct sim_guest *g)
{
    const struct hv_event ignored = {HV_EV_UPDATE_IGNORED, g->domid, .uuid = g->cfg.uuid};

    if (g->updated_mib && s->hv.on_event && !s->closing)
        s->hv.on_event(s->hv.event_arg, &ignored);
}

void sim_xl_reboots(struct sim *s, struct sim_guest *g)
{
    if (g->updated_mib && g->is_of_xl)
        g->cfg.max_kb = (uint64_t)g->updated_mib << 10;
    else
        sim_xl_tell_of_lost_update(s, g);
}

/* ---- save and restore ---- */

#define SAVED_PATH(s, name) PATH_OF("%s/%.64s.save", (s)->dir, name)

static int save(struct sim *s, struct sim_guest *g)
{
    char line[SIM_TEXT_MAX];
    int len = g->state == HV_RUNNING ? sim_text_write(g, line, sizeof line) : VI_ESTATE;
    int err = len < 0 ? len : file_replace(SAVED_PATH(s, g->cfg.name), line, (size_t)len, 0);

    if (!err)
        sim_drop(s, g);
    return err;
}

int sim_xl_take_saved(struct sim *s, const char *name, struct sim_guest *out)
{
    const char *path = SAVED_PATH(s, name);
    char line[SIM_TEXT_MAX], why[SIM_DETAIL];
    if (!sim_name_ok(name) || !file_read_text(path, line, sizeof line))
        return VI_ENOTFOUND;

    unlink(path);
    sim_text_defaults(out);
    return sim_text_read(out, line, why, sizeof why);
}

/* ---- the commands ---- */

static const struct command {
    const char *name;
    int (*change)(struct sim *s, struct sim_guest *g, const char *words);
} commands[] = {{"network-attach", network_attach},
                {"network-detach", network_detach},
                {"network-replug", network_replug},
                {"pause", pause_guest},
                {"vcpu-set", vcpu_set},
                {"config-update", config_update}};

static const struct command *command_named(const char *name)
{
    for (const struct command *c = commands; c < commands + ARRAY_SIZE(commands); c++)
        if (!strcmp(c->name, name))
            return c;
    return NULL;
}

bool sim_xl_knows(const char *command)
{
    return !strcmp(command, "save") || command_named(command);
}

int sim_xl(struct sim *s, const char *command, struct sim_guest *g, const char *words)
{
    if (!strcmp(command, "save"))
        return save(s, g);

    int err = command_named(command)->change(s, g, words);
    if (!err)
        sim_save(s, g);
    if (!err && g->state == HV_PAUSED)
        sim_emit(s, HV_EV_CHANGED, g->domid, &g->cfg.uuid, HV_REASON_NONE);
    return err;
}
