/* Settings that mean nothing to a simulated guest, but that libxl describes again when the guest
 * migrates. Pure. See model.h. */
#include "xen/simulated/model.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "peer/base/text.h"
#include "xen/simulated/internal.h"

#define BETWEEN "." /* two drives, in a word of a guest's line */

/* A value that a guest's line couldn't have is forgotten. */
static void take_option(const char *options, const char *name, char *out, size_t cap)
{
    out[0] = '\0';
    for (const char *line = options, *end; (end = strchr(line, '\n')); line = end + 1)
        if (!strncmp(line, name, strlen(name)) && (size_t)(end - line) < strlen(name) + cap)
            snprintf(out, cap, "%.*s", (int)((size_t)(end - line) - strlen(name)),
                     line + strlen(name));
    if (!sim_name_ok(out))
        out[0] = '\0';
}

static uint32_t first_hidden(const char *options)
{
    struct hv_cpu level;
    bool has_level = hv_level_read(hv_option(options, HV_OPTION_LEVEL), &level);
    uint32_t seen = has_level ? level.words[SIM_CPU_WORD] : UINT32_MAX;
    const char *cpuid = hv_option(options, "cpuid=");

    if (!(seen & SIM_AVX2) || (cpuid && (strstr(cpuid, ",avx=0") || strstr(cpuid, ",avx2=0"))))
        return 1;
    return !(seen & SIM_AVX512F) || (cpuid && strstr(cpuid, ",avx512f=0")) ? 2 : 0;
}

void sim_carry(struct sim_guest_config *c, const struct hv_description *d)
{
    struct sim_carried *to = &c->carried;
    bool are_usual = true;
    unsigned n = 0;

    take_option(d->options, "cpus=", to->cpus, sizeof to->cpus);
    to->hidden = first_hidden(d->options);

    to->drives[0] = '\0';
    for (const struct hv_disk *k = d->disks; k < d->disks + d->n_disks && n < SIM_IMAGES_MAX; k++)
        if (k->kind == HV_DISK_IMAGE) {
            are_usual &= !strcmp(k->vdev, (char[]){'x', 'v', 'd', (char)('a' + n++), '\0'});
            vi_text_item(to->drives, sizeof to->drives, BETWEEN, "%s", k->vdev);
        }
    if (are_usual)
        to->drives[0] = '\0';
}

bool sim_carried_drive(const struct sim_guest_config *c, unsigned image, char out[16])
{
    const char *drive = c->carried.drives;

    for (unsigned i = 0; i < image; i++) {
        drive += strcspn(drive, BETWEEN);
        drive += *drive != '\0';
    }
    snprintf(out, 16, "%.*s", (int)strcspn(drive, BETWEEN), drive);
    return hv_vdev_ok(out);
}

void sim_describe_carried(const struct sim_guest_config *c, struct hv_description *d)
{
    if (c->carried.cpus[0])
        vi_text_add(d->options, sizeof d->options, "cpus=%s\n", c->carried.cpus);
}

uint32_t sim_offline_vcpus(const struct hv_description *d)
{
    char online[16];

    take_option(d->options, "vcpus=", online, sizeof online);
    if (!online[0])
        return 0;

    const char *dash = strrchr(online, '-');
    unsigned long last = strtoul(dash ? dash + 1 : online, NULL, 10);
    return last < d->vcpus ? d->vcpus - 1 - (uint32_t)last : 0;
}
