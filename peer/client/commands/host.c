/* Commands that prepare a host before its peer runs: `violin init`, `join`, `peer`, and the backup
 * of the authority's key. */
#include <string.h>

#include "peer/base/err.h"
#include "peer/client/commands/internal.h"
#include "peer/client/setup/setup.h"

/* Returns as cli_load_config(). c must stay while s is used. */
static int load_setup(const struct cli_context *x, struct config *c, struct setup *s)
{
    int err = cli_load_config(x, c);
    *s = (struct setup){.state_dir = c->state_dir,
                        .run_dir = c->run_dir,
                        .user = c->user,
                        .group = c->group,
                        .cert_lifetime = c->cert_lifetime};
    return err;
}

static int conclude(const struct setup *s, int status)
{
    if (status)
        cli_keep_failure(status == CLI_USAGE ? VI_EINVAL : VI_ESTATE, setup_latest_error());
    if (status || !s->outcome)
        return status;

    printf("{\"domain\":");
    cli_json_text(s->outcome->domain);
    printf(",\"host\":");
    cli_json_text(s->outcome->host);
    printf(",\"changed\":%s}\n", s->outcome->changed ? "true" : "false");
    return CLI_OK;
}

static int do_init(const struct cli_context *x, struct args *a)
{
    struct config c;
    struct setup s;
    int err;
    if (a->n && a->domain && strcmp(a->arg[0], a->domain))
        return cli_usage("`%s` and `--domain %s` are two domains: a host is in one", a->arg[0],
                         a->domain);
    if (a->n)
        a->domain = a->arg[0];
    if (!a->domain)
        return cli_usage("which domain? Use `violin init --domain NAME`");
    err = load_setup(x, &c, &s);
    s.outcome = a->json ? &(struct setup_outcome){.changed = false} : NULL;
    return err ? err : conclude(&s, setup_init(&s, a->domain, a->host));
}

static int do_join(const struct cli_context *x, struct args *a)
{
    struct config c;
    struct setup s;
    char room[CLI_CODE_MAX];
    const char *token = cli_code("token", a->arg[0], room);
    int err = token ? load_setup(x, &c, &s) : CLI_USAGE;
    s.outcome = a->json ? &(struct setup_outcome){.changed = false} : NULL;
    return err ? err : conclude(&s, setup_join(&s, token, a->host, a->anew));
}

static int do_peer(const struct cli_context *x, struct args *a)
{
    (void)a;
    return x->run_peer(x->config_file);
}

int cli_do_export(const struct cli_context *x, struct args *a)
{
    struct config c;
    struct setup s;
    int err = load_setup(x, &c, &s);
    return err ? err : setup_export(&s, a->arg[0], a->passphrase_file);
}

int cli_do_import(const struct cli_context *x, struct args *a)
{
    struct config c;
    struct setup s;
    int err = load_setup(x, &c, &s);
    return err ? err : setup_import(&s, a->arg[0], a->passphrase_file, a->host);
}

static int do_backup(const struct cli_context *x, struct args *a)
{
    struct config c;
    struct setup s;
    int err = load_setup(x, &c, &s);
    return err ? err : setup_backup(&s, a->arg[0], a->passphrase_file);
}

static int do_restore(const struct cli_context *x, struct args *a)
{
    struct config c;
    struct setup s;
    int err = load_setup(x, &c, &s);
    return err ? err : setup_restore(&s, a->arg[0], a->passphrase_file);
}

const struct cli_option cli_passphrase_options[] = {
    CLI_VALUE("passphrase-file", 'p', "FILE", passphrase_file,
              "Take the passphrase from the first line of FILE; the default is standard input."),
    {0}};
static const struct cli_option init_options[] = {
    CLI_VALUE("domain", 'd', "NAME", domain,
              "Name of the domain, like lab.example.org; the same as DOMAIN."),
    CLI_VALUE("host", 'n', "NAME", host, "Name of this host; the default is its host name."),
    CLI_JSON,
    {0}};
static const struct cli_option join_options[] = {
    CLI_VALUE("host", 'n', "NAME", host, "Name of this host; the default is its host name."),
    CLI_FLAG("new", 0, anew,
             "Join as a new host, though this one has an identity: it is a copy of another host, "
             "or leaves its domain for good. The old identity goes to `former-TIME` in the state "
             "directory."),
    CLI_JSON,
    {0}};

const struct cli_command cli_host_commands[] = {
    {.name = "init",
     .args = "[DOMAIN]",
     .what = "Create a domain with this host as first member.",
     .text = "If this host is in that domain already, the command says so and succeeds. So does "
             "`violin join`.\n"
             "The domain's secret key is written to the state directory as `authority`. It is "
             "needed only to let further hosts admit others, and to make a new authority. Keep a "
             "copy offline; see `violin authority export`.",
     .options = init_options,
     .here = do_init},
    {.name = "join",
     .args = "TOKEN",
     .what = "Make this host a member of a domain.",
     .text = "`violin invite` on a member prints TOKEN. You can also give a file that holds it, or "
             "`-` for standard input, which keeps it out of the list of processes.\n"
             "A host that is in that domain already stays what it is, and only learns of the "
             "members that the token names.",
     .options = join_options,
     .here = do_join},
    {.name = "backup",
     .args = "FILE",
     .what = "Back up this host's keys and state, without guests.",
     .text = "The file is encrypted with a passphrase, and must not exist yet. The peer may run. "
             "Guests' disks and images aren't in it: see `violin guest backup`.",
     .options = cli_passphrase_options,
     .here = do_backup},
    {.name = "restore",
     .args = "FILE",
     .what = "Restore a host's keys and state on this machine.",
     .text = "The state directory must have no identity. If the original still runs, this machine "
             "stays silent once its peer is started, and `violin status` says so.",
     .options = cli_passphrase_options,
     .here = do_restore},
    {.name = "peer",
     .args = "",
     .what = "Run the peer in the foreground.",
     .text = "violin.service runs it. It consists of a supervisor, a root process, "
             "and the unprivileged process "
             "that faces the network. SIGTERM ends them in order.",
     .here = do_peer},
    {.name = NULL}};
