/* Makes the calls for the differences of settings.h: those of the commands that set the same. */
#include "peer/client/commands/env/settings.h"

#include <string.h>

#include "peer/client/commands/env/choice.h"
#include "peer/client/commands/guest/config.h"
#include "peer/common/keeper/order.h"

static int call(struct cli_client *c, const char *method, const struct cli_param *params)
{
    msgpack_object r;
    int err = cli_call(c, method, params, &r);

    if (!err)
        cli_print_doubts(&r);
    return err;
}

/* ---- one difference ---- */

static int set_of_guest(const struct cli_client *c, const struct envfile_of_guest *s)
{
    const struct cli_param guest = P_TEXT("guest", s->guest);
    struct cli_client line;
    msgpack_object r;
    int err;

    cli_client_to_guest(&line, c, s->guest);
    if (s->key == ENVFILE_GUEST_LOCK)
        err = cli_call(&line, s->value ? "guest.lock" : "guest.unlock", CLI_PARAMS(guest), &r);
    else if (s->key == ENVFILE_AUTOSTART)
        err = cli_begin(&line, "guest.set",
                        CLI_PARAMS(guest, P_TEXT("autostart", guest_autostart_name(s->value))), &r);
    else
        err = cli_begin(&line, "guest.set",
                        CLI_PARAMS(guest, P_NUMBER(s->key == ENVFILE_START_ORDER ? "start_order"
                                                                                 : "start_delay_s",
                                                   s->value)),
                        &r);

    if (!err)
        cli_print_doubts(&r);
    cli_disconnect(&line);
    return err;
}

static int add_rule(struct cli_client *c, const struct envfile *f, const struct envfile_rule *rule)
{
    const char *guests[POLICY_RULE_GUESTS];

    for (unsigned i = 0; i < rule->n; i++)
        guests[i] = rule->guest[i];
    return call(c, "env.rule",
                CLI_PARAMS(P_TEXT("name", f->name),
                           P_TEXT("kind", policy_rule_kind_text(rule->kind)),
                           P_TEXTS("guests", guests, rule->n),
                           P_TEXT_IF(rule->host[0], "host", rule->host)));
}

/* Does nothing for a difference that is set together with others. */
static int set_item(struct cli_client *c, const struct envfile *f, const struct env_difference *one)
{
    const struct cli_param name = P_TEXT("name", f->name);
    bool recovers = !strcmp(one->key, "allow-recover");

    if (one->of_guest)
        return set_of_guest(c, one->of_guest);
    if (one->rule)
        return add_rule(c, f, one->rule);
    if (one->rule_number)
        return call(c, "env.rule.remove", CLI_PARAMS(name, P_NUMBER("number", one->rule_number)));
    if (!strcmp(one->key, "allow"))
        return call(c, "env.allow",
                    CLI_PARAMS(name, P_TEXT("domain", one->new[0] ? one->new : one->old),
                               P_NUMBER("allow", one->new[0] != '\0')));
    if (recovers || !strcmp(one->key, "allow-replicas"))
        return call(c, "env.receiver",
                    CLI_PARAMS(name, P_TEXT("receiver", one->new), P_FLAG("recover", recovers)));
    return 0;
}

/* ---- several at once ---- */

static int set_protection(struct cli_client *c, const struct envfile *f)
{
    msgpack_object r;
    if (!envfile_protects(f))
        return call(c, "env.unprotect", CLI_PARAM("name", f->name));

    int err = cli_order_protection(c, f->name, !strcmp(f->protect, "disks"),
                                   f->witnesses[0] ? f->witnesses : NULL,
                                   &f->of_guests.choice[ENVFILE_PROTECTION], &r);
    if (!err)
        cli_judge_protection(f->name, &r);
    return err;
}

static bool replicas_differ(const struct env_differences *d)
{
    for (unsigned i = 0; i < d->n; i++)
        if (!strncmp(d->all[i].key, "replica", strlen("replica")))
            return true;
    return false;
}

static int set_replicas(struct cli_client *c, const struct envfile *f)
{
    const struct envfile_choice *choice = &f->of_guests.choice[ENVFILE_REPLICAS];
    const struct cli_choice_params chosen = cli_choice_params(choice);
    msgpack_object r;
    if (!f->replicate)
        return call(c, "env.replicate.stop", CLI_PARAM("env", f->name));

    int err = cli_call(
        c, "env.replicate",
        CLI_PARAMS(P_TEXT("env", f->name), P_TEXT_IF(f->replica_keep[0], "keep", f->replica_keep),
                   P_NUMBER_IF(f->replica_every_s != ENVFILE_UNSAID, "every_s", f->replica_every_s),
                   P_NUMBER_IF(f->replica_quota != ENVFILE_UNSAID, "quota", f->replica_quota << 20),
                   P_NUMBER_IF(f->replica_checks != ENVFILE_UNSAID, "checks", f->replica_checks),
                   P_CHOICE(chosen)),
        &r);
    if (err)
        return err;

    cli_print_doubts(&r);
    cli_warn_of_unfound(choice, &r);
    return 0;
}

/* ---- all ---- */

int env_prepare_settings(struct cli_client *c, const struct args *a, const struct envfile *f,
                         const struct env_differences *d)
{
    int err = CLI_OK;

    if (d->surplus_points)
        err =
            cli_confirm(a, "`replica-keep` deletes %u point(s) of %s", d->surplus_points, f->name);
    if (!err && env_differs_in(d, "lock") && !f->lock)
        err = call(c, "env.unlock", CLI_PARAM("name", f->name));
    return err;
}

int env_set_settings(struct cli_client *c, const struct envfile *f, const struct env_differences *d)
{
    const struct cli_param name = P_TEXT("name", f->name);
    msgpack_object r;
    int err = 0;

    if (env_differs_in(d, "priority"))
        err = call(c, "env.priority", CLI_PARAMS(name, P_NUMBER("priority", f->priority)));
    if (!err && env_differs_in(d, "shares"))
        err = call(c, "env.priority", CLI_PARAMS(name, P_NUMBER("shares", f->shares)));
    if (!err && env_differs_in(d, "bandwidth"))
        err = call(c, "env.limit", CLI_PARAMS(name, P_NUMBER("bandwidth_mib_s", f->bandwidth)));
    if (!err && env_differs_in(d, "run-time"))
        err = call(c, "env.migration", CLI_PARAMS(name, P_NUMBER("run_time_s", f->run_time_s)));
    if (!err && env_migration_differs(d))
        err = cli_set_migration(c, f, &r);
    if (!err && env_differs_in(d, "min-memory"))
        err = cli_set_min_memory(c, f, &r);
    if (!err && env_protection_differs(d))
        err = set_protection(c, f);

    for (unsigned i = 0; !err && i < d->n; i++)
        err = set_item(c, f, &d->all[i]);
    if (!err && replicas_differ(d))
        err = set_replicas(c, f);
    if (!err && env_differs_in(d, "lock") && f->lock)
        err = call(c, "env.lock", CLI_PARAMS(name));
    return err;
}
