/* Commands about members and their keys: invitations, certificates, revocations, delegations, and
 * the domain's authority. */
#include <string.h>

#include "peer/client/commands/internal.h"

static const struct cli_field cert_fields[] = {
    {"host", "host", CLI_TEXT},
    {"domain", "domain", CLI_TEXT},
    {"peer", "peer", CLI_TEXT},
    {"state", "certificate", CLI_TEXT},
    {"issued_by", "  issued by", CLI_TEXT},
    {"not_before", "  from", CLI_TIME},
    {"not_after", "  until", CLI_DATE},
    {"renews_at", "  is renewed from", CLI_TIME},
    {"rights", "  rights", CLI_TEXT},
    {"trouble", "  last renewal failed", CLI_TEXT},
    {"may_change_environments", "may change environments", CLI_YESNO},
    {"may_operate", "may change other hosts", CLI_YESNO},
    {"capabilities", "may act for the authority", CLI_TEXT},
    {"capabilities_until", "  until", CLI_DATE},
    {"authority", "authority", CLI_TEXT},
    {"authority_here", "  its secret key is here", CLI_YESNO},
    {NULL, NULL, CLI_TEXT}};
static const struct cli_field authority_fields[] = {{"id", "AUTHORITY", CLI_TEXT},
                                                    {"state", "STATE", CLI_TEXT},
                                                    {"until", "UNTIL", CLI_DATE},
                                                    {NULL, NULL, CLI_TEXT}};

static int do_invite(struct cli_client *c, struct args *a)
{
    msgpack_object r;
    struct cli_numbers n = CLI_NUMBERS_OF(c, "invite");
    uint64_t ttl = 3600,
             uses = cli_number_param(&n, "uses", "`--uses`", a->uses ? a->uses : "1", 1).number;
    int err;
    if (n.is_wrong || !cli_duration("`--ttl`", a->ttl, 366, &ttl))
        return CLI_USAGE;
    const struct cli_param *p =
        CLI_PARAMS(P_NUMBER("uses", uses), P_NUMBER("ttl_s", ttl), P_FLAG("operate", a->operate),
                   P_FLAG("no_env", a->no_env));
    err = cli_order(c, a, "invite", p, &r);
    if (err || a->json)
        return err;
    const char *when = cli_shown(&r, "expires_at", CLI_DATE);
    if (uses == 1)
        fprintf(stderr, "On one new host (`--uses N` allows more), until %s:\n\n", when);
    else
        fprintf(stderr, "On up to %u new hosts, until %s:\n\n", (unsigned)uses, when);
    printf("violin join %s\n", cli_text(&r, "token"));
    return CLI_OK;
}

/* ---- certificates ---- */

static void print_cert(const msgpack_object *r)
{
    cli_list(r, cert_fields);
    const msgpack_object *list = cli_get(r, "authorities");
    if (cli_length(list) > 1) {
        printf("\n");
        cli_table(list, authority_fields, "");
    }
}

static void print_renewed(const msgpack_object *r)
{
    printf("the certificate is renewed until %s\n", cli_shown(r, "not_after", CLI_DATE));
}

static int do_revoke(struct cli_client *c, struct args *a)
{
    msgpack_object r;
    int err = cli_before_revoke(c, a);
    if (err)
        return err;

    err =
        cli_order(c, a, "revoke", CLI_PARAMS(P_TEXT("host", a->arg[0]), P_TEXT("why", a->why)), &r);
    if (err || a->json)
        return err;
    cli_print_doubts(&r);
    if (cli_get(&r, "peer"))
        printf("%s (%.8s) is revoked; every peer that hears of it ends its sessions with it\n",
               a->arg[0], cli_text(&r, "peer"));
    return CLI_OK;
}

static int do_revocations(struct cli_client *c, struct args *a)
{
    static const struct cli_field fields[] = {
        {"host", "HOST", CLI_TEXT}, {"peer", "ID", CLI_SHORT_ID}, {"at", "AT", CLI_TIME},
        {"by", "BY", CLI_TEXT},     {"why", "WHY", CLI_TEXT},     {NULL, NULL, CLI_TEXT}};
    return cli_ask(c, a, "revocations", NULL, fields, "no host was revoked");
}

static int do_delegate(struct cli_client *c, struct args *a)
{
    uint64_t ttl = 365 * 86400;
    int err;
    if (!cli_duration("`--ttl`", a->ttl, 3660, &ttl))
        return CLI_USAGE;
    const struct cli_param *p =
        CLI_PARAMS(P_TEXT("host", a->arg[0]), P_TEXT("capabilities", a->arg[1]),
                   P_NUMBER("ttl_s", ttl), P_FLAG("no_env", a->no_env));
    msgpack_object r;
    if (!(err = cli_order(c, a, "delegate", p, &r)))
        cli_print_doubts(&r);
    if (err || a->json)
        return err;
    if (strcmp(a->arg[1], "none"))
        printf("%s may now act for the authority: %s\n", a->arg[0], a->arg[1]);
    else
        printf("%s may no longer act for the authority\n", a->arg[0]);
    if (a->no_env || !strcmp(a->arg[1], "none"))
        printf("%s may no longer change environments; the capability `env` allows it again\n",
               a->arg[0]);
    return CLI_OK;
}

/* ---- the authority ---- */

static int show_authorities(struct cli_client *c, const struct args *a, const char *method,
                            const struct cli_param *p, const char *done)
{
    msgpack_object r;
    int err = cli_order(c, a, method, p, &r);
    if (err || a->json)
        return err;
    printf("%s", done);
    if (cli_get(&r, "authorities"))
        cli_table(cli_get(&r, "authorities"), authority_fields, "");
    return CLI_OK;
}

static int do_rollover(struct cli_client *c, struct args *a)
{
    uint64_t overlap = 30 * 86400;
    if (!cli_duration("`--overlap`", a->overlap, 3660, &overlap))
        return CLI_USAGE;
    if (overlap < 60)
        return cli_usage("`%s` is too short for `--overlap`: use at least 1m", a->overlap);
    return show_authorities(
        c, a, "authority.rollover", CLI_PARAMS(P_NUMBER("overlap_s", overlap)),
        "There is a new authority, and the members get certificates of it by themselves. Keep a "
        "copy of its key (`violin authority export FILE`). When all members have one, use `violin "
        "authority retire`.\n\n");
}

static int do_retire(struct cli_client *c, struct args *a)
{
    return show_authorities(c, a, "authority.retire", CLI_PARAMS(P_NUMBER("force", a->force)), "");
}

/* ---- the commands ---- */

static const struct cli_option invite_options[] = {
    CLI_VALUE("uses", 'u', "N", uses, "How many hosts may join with it; the default is 1."),
    CLI_VALUE("ttl", 't', "TIME", ttl,
              "How long it is valid, like 90s, 30m, 1h or 7d; the default is 1h."),
    CLI_FLAG("operate", 0, operate,
             "Hosts that join with it may change something on other hosts, as after `violin "
             "delegate HOST operate`."),
    CLI_FLAG("no-env", 0, no_env,
             "Hosts that join with it may not create, change or remove environments."),
    {0}};
static const struct cli_option revoke_options[] = {
    CLI_VALUE("why", 'w', "TEXT", why, "The reason, for people; at most 120 bytes."),
    CLI_FLAG("yes", 'y', yes, "Don't ask, even if guests or disks are on the host."),
    {0}};
static const struct cli_option delegate_options[] = {
    CLI_VALUE("ttl", 't', "TIME", ttl,
              "How long it holds, like 12h or 90d; the default is 365d, which alone renews itself "
              "while the authority's key is on a running host."),
    CLI_FLAG("no-env", 0, no_env, "Withdraw the host's right to change environments."),
    {0}};
static const struct cli_option rollover_options[] = {
    CLI_VALUE("overlap", 'o', "TIME", overlap,
              "How long the old authority still counts, like 12h or 30d; the default is 30d."),
    {0}};
static const struct cli_option retire_options[] = {
    CLI_FLAG("force", 'F', force,
             "Retire it although some members have no certificate of the new one yet."),
    {0}};
static const struct cli_option import_options[] = {
    CLI_VALUE("passphrase-file", 'p', "FILE", passphrase_file,
              "Take the passphrase from the first line of FILE; the default is standard input."),
    CLI_VALUE("host", 'n', "NAME", host,
              "Name of this host, if it is in no domain yet; the default is its host name."),
    {0}};

const struct cli_command cli_keys_commands[] = {
    {.name = "invite",
     .args = "",
     .what = "Print a token with which a host can join.",
     .options = invite_options,
     .ask = do_invite},
    {.name = "cert",
     .args = "",
     .what = "Show this host's certificate and rights.",
     .text = "It shows who issued the certificate, how long it is valid, when it is renewed by "
             "itself, and what the host may do for the authority.",
     .call = {"cert", NULL, print_cert}},
    {.name = "cert renew",
     .args = "",
     .what = "Renew this host's certificate now.",
     .call = {"cert.renew", NULL, print_renewed}},
    {.name = "revoke",
     .deletes = true,
     .args = "HOST|ID",
     .what = "Revoke a host's key, for good.",
     .text = "Every peer that hears of it ends its sessions with the host and refuses it from then "
             "on. The host can join again with new keys, even under the same name. This host needs "
             "the authority's key, or the capability `revoke`.\n"
             "The command first names the guests and primary copies of disks that are on the host. "
             "If there are any, or the host doesn't tell, it asks at a terminal, and needs `--yes` "
             "elsewhere.",
     .options = revoke_options,
     .ask = do_revoke},
    {.name = "revocations",
     .args = "",
     .what = "List the revoked keys: when, by whom and why.",
     .ask = do_revocations},
    {.name = "delegate",
     .args = "HOST CAPABILITIES",
     .what = "Let a host act for the domain's authority.",
     .text = "CAPABILITIES are one or more of these, separated by commas:\n"
             "admit\tInvite and admit hosts.\n"
             "renew\tRenew certificates.\n"
             "revoke\tRevoke keys.\n"
             "env\tCreate environments, and give that right to the hosts that it admits.\n"
             "federate\tSpeak for the domain to other domains.\n"
             "operate\tChange environments and other hosts. The five others together include it.\n"
             "none\tTake all of these back, and the right to change environments.\n"
             "The authority's key must be on this host. Afterwards it may be kept offline.",
     .options = delegate_options,
     .ask = do_delegate},
    {.name = "authority",
     .args = "COMMAND",
     .what = "Manage the domain's certificate authority.",
     .text = "To keep the key offline, export it and remove `authority` from the state directory. "
             "Hosts with delegations go on admitting, renewing and revoking."},
    {.name = "authority rollover",
     .args = "",
     .what = "Make a new authority for the domain.",
     .text = "For the overlap both count, and the members get new certificates by themselves. "
             "Members that were away all that time come back even so, to hosts that knew them.",
     .options = rollover_options,
     .ask = do_rollover},
    {.name = "authority retire",
     .args = "",
     .what = "End the old authority before its overlap is over.",
     .text = "It refuses as long as members have no certificate of the new one.",
     .options = retire_options,
     .ask = do_retire},
    {.name = "authority export",
     .args = "FILE",
     .what = "Write the authority's secret key to a file, encrypted.",
     .text = "The key is encrypted with a passphrase. FILE must not exist yet.",
     .options = cli_passphrase_options,
     .here = cli_do_export},
    {.name = "authority import",
     .args = "FILE",
     .what = "Restore the authority's secret key from a file.",
     .text =
         "This works on any host of the domain. A host that is in no domain becomes a member of "
         "the key's domain, so that a domain whose hosts are all lost can begin again.",
     .options = import_options,
     .here = cli_do_import},
    {.name = NULL}};
