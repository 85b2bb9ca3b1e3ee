/* The self-test's first step: chooses the hosts, and asks each whether it can take the guest. */
#include <string.h>

#include "peer/base/index/lists.h"
#include "peer/client/commands/selftest/internal.h"
#include "peer/common/doctor/doctor.h"

static bool is_true(const json_t *object, const char *key)
{
    return json_is_true(json_object_get(object, key));
}

static bool takes_guests(const json_t *member)
{
    const json_t *orders = json_object_get(member, "ordered");

    for (size_t i = 0; i < json_array_size(orders); i++) {
        const char *order = json_string_value(json_array_get(orders, i));

        if (order && (!strcmp(order, "draining") || !strcmp(order, "drained")))
            return false;
    }
    return !strcmp(selftest_text(member, "state"), "alive") && !is_true(member, "witness_only");
}

static void add_host(struct selftest *t, const char *name)
{
    snprintf(t->host[t->n_hosts++], SELFTEST_TEXT, "%s", name);
}

/* Adds either this host or the others. Returns how many it has left out. */
static unsigned add_members(struct selftest *t, bool self)
{
    unsigned left_out = 0;

    for (size_t i = 0; i < json_array_size(t->answer); i++) {
        const json_t *m = json_array_get(t->answer, i);
        if (is_true(m, "self") != self)
            continue;

        if (takes_guests(m) && t->n_hosts < CLI_ARGS_MAX)
            add_host(t, selftest_text(m, "name"));
        else
            left_out++;
    }
    return left_out;
}

static bool choose(struct selftest *t, unsigned *left_out)
{
    for (unsigned i = 0; i < t->a->n; i++)
        add_host(t, t->a->arg[i]);
    if (t->n_hosts)
        return true;
    if (!selftest_run(t, "members", "--json"))
        return false;

    *left_out = add_members(t, true);
    *left_out += add_members(t, false);
    return t->n_hosts || selftest_fail(t, "no host takes guests: see `violin members`");
}

static bool dom0_has_all(const json_t *status)
{
    const json_t *findings = json_object_get(status, "findings");

    for (size_t i = 0; i < json_array_size(findings); i++)
        if (!strcmp(selftest_text(json_array_get(findings, i), "check"), "dom0"))
            return true;
    return false;
}

/* Memory that other guests would have to give up doesn't count. */
static bool can_take_guest(struct selftest *t, const char *host, const json_t *status)
{
    const json_t *load = json_object_get(status, "load");
    double unused_mib =
        selftest_number(load, "memory_free_mib") - selftest_number(load, "memory_reclaimable_mib");

    if (strcmp(selftest_text(json_object_get(status, "hypervisor"), "state"), "there") != 0)
        return selftest_fail(t, "%s has no hypervisor that answers: use `violin doctor` there",
                             host);
    if (json_object_get(status, "draining"))
        return selftest_fail(t, "%s takes no guests: use `violin undrain %s` first", host, host);
    if (unused_mib < t->mib && dom0_has_all(status))
        return selftest_fail(t,
                             "the dom0 of %s has nearly all memory, and leaves %.0f MiB to guests. "
                             "On that host, " DOCTOR_DOM0_REMEDY,
                             host, unused_mib);
    if (unused_mib < t->mib)
        return selftest_fail(
            t, "%s has %.0f MiB of unused memory, and the guest needs %u MiB: name other hosts",
            host, unused_mib, t->mib);
    return true;
}

/* A host that was named by its id gets its name here. */
static bool examine(struct selftest *t, unsigned n)
{
    char *host = t->host[n];
    if (!selftest_run_on(t, host, SELFTEST_WORDS("status", "--json")))
        return false;

    json_t *hypervisor = json_object_get(t->answer, "hypervisor");
    snprintf(host, SELFTEST_TEXT, "%s", selftest_text(t->answer, "host"));
    t->simulated |= !strcmp(selftest_text(hypervisor, "kind"), "simulated");
    json_array_append_new(json_object_get(t->report, "hosts"),
                          json_pack("{ss ss sO* sO*}", "host", host, "version",
                                    selftest_text(t->answer, "version"), "hypervisor", hypervisor,
                                    "warnings", json_object_get(t->answer, "warnings")));

    if (vi_row_among(t->host, n, host))
        return selftest_fail(t, "%s is named twice: name each host once", host);
    t->lacks_dom0_mem[n] = dom0_has_all(t->answer);
    return can_take_guest(t, host, t->answer);
}

/* Without it, the guest could be sent to another host, but its images could not be removed there.
 */
static bool may_operate(struct selftest *t)
{
    if (!selftest_run(t, "cert", "--json"))
        return false;

    const char *self = selftest_text(t->answer, "host");
    bool stays_here = t->n_hosts == 1 && !strcmp(t->host[0], self);
    t->may_operate = is_true(t->answer, "may_operate");
    return stays_here || t->may_operate ||
           selftest_fail(t,
                         "%s may not operate other hosts: use the command on the domain's first "
                         "host, or `violin delegate %s operate` there",
                         self, self);
}

/* What Xen keeps from dom0 on a large host may be enough for the test's guest. */
static void tell_of_dom0(struct selftest *t)
{
    bool any = false;

    for (unsigned i = 0; i < t->n_hosts; i++) {
        if (t->lacks_dom0_mem[i])
            selftest_say(t, "%s%s", any ? ", " : "; dom0 has nearly all memory of ", t->host[i]);
        any |= t->lacks_dom0_mem[i];
    }
    if (any)
        selftest_say(t, ", so few other guests fit. There, " DOCTOR_DOM0_REMEDY);
}

bool selftest_find_hosts(struct selftest *t)
{
    unsigned left_out = 0;
    if (!choose(t, &left_out))
        return false;

    for (unsigned i = 0; i < t->n_hosts; i++)
        if (!examine(t, i))
            return false;
    if (!may_operate(t))
        return false;

    for (unsigned i = 0; i < t->n_hosts; i++)
        selftest_say(t, "%s%s", i ? ", " : "", t->host[i]);
    if (t->simulated)
        selftest_say(t, " (simulated)");
    if (left_out)
        selftest_say(t, "; %u other member(s) are left out", left_out);
    tell_of_dom0(t);
    return true;
}
