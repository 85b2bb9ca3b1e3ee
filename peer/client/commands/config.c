/* `violin config check` and `violin config print`. */
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "peer/base/err.h"
#include "peer/client/commands/internal.h"
#include "peer/common/config/json.h"

/* Prints the findings. If they make it fail, they are the command's error. */
static bool is_good(struct config *c, const char *path)
{
    char *findings = NULL;
    size_t len = 0;
    FILE *out = open_memstream(&findings, &len);
    if (!out)
        return !cli_fail("out of memory");

    bool has_mistake = config_load_rest(c, path, out) || config_check_host(c, out);
    fclose(out);
    fputs(findings, stderr);
    if (has_mistake && len) {
        findings[len - 1] = '\0'; /* the end of the last line */
        cli_keep_failure(VI_EINVAL, findings);
    }
    free(findings);
    return !has_mistake && cli_config_starts(c);
}

static int do_check(const struct cli_context *x, struct args *a)
{
    struct config c;
    if (!is_good(&c, x->config_file))
        return CLI_FAILED;

    if (a->json) {
        printf("{\"file\":");
        cli_json_text(x->config_file);
        printf(",\"exists\":%s,\"has_warnings\":%s}\n",
               access(x->config_file, F_OK) ? "false" : "true", c.doubts[0] ? "true" : "false");
        return CLI_OK;
    }
    printf("%s: %s\n", x->config_file,
           access(x->config_file, F_OK) ? "there is no such file, so the defaults are used"
           : c.doubts[0]                ? "the peer starts with it, but see above"
                                        : "the configuration is good");
    return CLI_OK;
}

static void print_as_json(const struct config *c)
{
    struct config_setting s;

    for (unsigned i = 0; config_setting(i, &s); i++) {
        printf("%s\"%s\":", i ? "," : "{", s.name);
        config_print_json(c, s.name, cli_json_text);
    }
    printf("}\n");
}

static int do_print(const struct cli_context *x, struct args *a)
{
    struct config c;
    if (cli_load_config(x, &c)) /* here it is a result, so the command ends with 1 */
        return CLI_FAILED;
    if (a->json)
        print_as_json(&c);
    else
        config_print(&c, stdout);
    return CLI_OK;
}

static void print_names(const msgpack_object *answer, const char *key, const char *lead)
{
    const msgpack_object *names = cli_get(answer, key);
    for (uint32_t i = 0; i < (names ? cli_length(names) : 0); i++)
        printf("%s%s", i ? ", " : lead, cli_text_of(&names->via.array.ptr[i]));
    if (names && cli_length(names))
        printf("\n");
}

static int do_reload(struct cli_client *c, struct args *a)
{
    msgpack_object answer;
    int err = cli_order(c, a, "config.reload", NULL, &answer);
    if (err || a->json)
        return err;
    print_names(&answer, "applied", "in force now: ");
    print_names(&answer, "needs_restart", "after `systemctl restart violin`: ");
    print_names(&answer, "needs_web_restart", "after `systemctl restart violin-web`: ");
    if (!cli_length(cli_get(&answer, "applied")) &&
        !cli_length(cli_get(&answer, "needs_restart")) &&
        !cli_length(cli_get(&answer, "needs_web_restart")))
        printf("nothing has changed\n");

    fflush(stdout);
    if (c->host && !c->other[0] && config_check_allowed(c->host->config, stderr))
        fprintf(stderr, "violin: warning: that has no effect until you have mended it\n");
    return CLI_OK;
}

static const struct cli_option options[] = {CLI_JSON, {0}};

const struct cli_command cli_config_commands[] = {
    {.name = "config",
     .args = "COMMAND",
     .what = "Check, print or reload the configuration.",
     .text = "The settings are described in violin.conf(5)."},
    {.name = "config check",
     .args = "",
     .what = "Check the configuration file, and whether it fits this host.",
     .text = "It checks each setting, and whether the addresses, seeds, bridges, directories, user "
             "and group exist. It tries whether the peer and `violin web` can open their ports and "
             "files. `violin -c FILE config check` checks another file.",
     .fails = "a setting is wrong, or does not fit this host",
     .options = options,
     .here = do_check},
    {.name = "config print",
     .args = "",
     .what = "Print all settings with their meanings and values.",
     .text = "The output is a configuration file itself.",
     .options = options,
     .here = do_print},
    {.name = "config reload",
     .args = "",
     .what = "Let the running peer read its configuration again.",
     .text = "Settings that can change while it runs are in force at once. The command names them, "
             "and those that wait for a restart; violin.conf(5) says which are which. `systemctl "
             "reload violin` and SIGHUP do the same. If the file has a mistake, nothing changes.",
     .fails = "the file can't be read, or a setting is wrong",
     .ask = do_reload},
    {.name = NULL}};
