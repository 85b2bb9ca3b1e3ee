/* Checks the YAML of user data. cloud-init reads it with PyYAML's safe loader, and drops all of it
 * after any error. That loader is stricter than libyaml about tabs, tags and keys. */
#include "peer/daemon/provision/input/input.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <yaml.h>

#include "peer/base/array.h"
#include "peer/base/index/lists.h"
#include "peer/base/text.h"
#include "peer/common/config/config.h"

#define DEPTH_MOST 100 /* libyaml's time grows with the square of the depth */
#define OWN_TAGS   "tag:yaml.org,2002:"

/* Later releases of cloud-init may have more, so another key only gets a warning. */
/* clang-format off */
static const char *const known_keys[] = {
    "<<", "allow_public_ssh_keys", "ansible", "apk_repos", "apt", "apt_pipelining",
    "apt_reboot_if_required", "apt_update", "apt_upgrade", "authkey_hash", "autoinstall",
    "bootcmd", "byobu_by_default", "ca-certs", "ca_certs", "chef", "chpasswd",
    "cloud_config_modules", "cloud_final_modules", "cloud_init_modules", "create_hostname_file",
    "datasource", "device_aliases", "disable_ec2_metadata", "disable_root", "disable_root_opts",
    "disk_setup", "drivers", "fan", "final_message", "fqdn", "fs_setup", "groups", "growpart",
    "grub-dpkg", "grub_dpkg", "hostname", "keyboard", "landscape", "launch-index", "locale",
    "locale_configfile", "lxd", "manage_etc_hosts", "manage_resolv_conf", "manual_cache_clean",
    "mcollective", "merge_how", "merge_type", "migrate", "mount_default_fields", "mounts",
    "no_ssh_fingerprints", "ntp", "output", "package_reboot_if_required", "package_update",
    "package_upgrade", "packages", "password", "phone_home", "power_state",
    "prefer_fqdn_over_hostname", "preserve_hostname", "puppet", "random_seed", "reporting",
    "resize_rootfs", "resolv_conf", "rh_subscription", "rsyslog", "runcmd", "salt_minion", "snap",
    "spacewalk", "ssh", "ssh_authorized_keys", "ssh_deletekeys", "ssh_fp_console_blacklist",
    "ssh_genkeytypes", "ssh_import_id", "ssh_key_console_blacklist", "ssh_keys",
    "ssh_publish_hostkeys", "ssh_pwauth", "ssh_quiet_keygen", "swap", "system_info", "timezone",
    "ubuntu_advantage", "ubuntu_pro", "updates", "user", "users", "vendor_data", "wireguard",
    "write_files", "yum_repo_dir", "yum_repos", "zypper"};
/* clang-format on */

static void say(const struct user_data *u, bool certain, yaml_mark_t at, const char *what)
{
    objections_add(u->objections, certain, "line %zu of %s: %s", at.line + 1 + u->lines_above,
                   u->where, what);
}

/* ---- syntax ---- */

static void say_problem(const struct user_data *u, const yaml_parser_t *p, const char *text)
{
    const char *problem = p->problem ? p->problem : "out of memory", *line = text;
    yaml_mark_t at = p->problem_mark;
    char what[OBJECTION_TEXT];

    for (size_t i = 0; p->error == YAML_READER_ERROR && i < p->problem_offset && text[i]; i++)
        at.line += text[i] == '\n';
    for (size_t i = 0; i < at.line && strchr(line, '\n'); i++)
        line = strchr(line, '\n') + 1;

    /* PyYAML reads some of these. */
    bool doubtful = (strstr(problem, "indentation space") && line[0] == ' ') ||
                    strstr(problem, "unexpected ':'") ||
                    strstr(problem, "Unicode character escape");
    snprintf(what, sizeof what, "cloud-init %s ignore all of it, because it is no valid YAML: %s",
             doubtful ? "may" : "would",
             line[strspn(line, " ")] == '\t' ? "indent with blanks, not with a tab" : problem);
    say(u, !doubtful, at, what);
}

/* Follows the parser through the text. */
struct cursor {
    const char *at;
    yaml_mark_t mark; /* libyaml counts characters, not bytes */
    bool in_comment, in_word;
};

static void pass_to(const struct user_data *u, struct cursor *c, size_t index, bool quoted)
{
    for (; *c->at && c->mark.index < index; c->mark.index++) {
        if (*c->at == '\t' && !quoted && !c->in_comment)
            say(u, true, c->mark, "cloud-init would ignore all of it because of a tab: use blanks");
        c->in_comment =
            !quoted && *c->at != '\n' && (c->in_comment || (*c->at == '#' && !c->in_word));
        c->in_word = !quoted && !strchr(" \r\n", *c->at);
        c->mark.line += *c->at == '\n';
        do
            c->at++;
        while ((*c->at & 0xc0) == 0x80);
    }
}

/* False: it can't be loaded. */
static bool check_syntax(const struct user_data *u, yaml_parser_t *p, const char *text)
{
    struct cursor c = {.at = text};
    int depth = 0, documents = 0;
    yaml_event_t e;

    for (bool more = true; more; yaml_event_delete(&e)) {
        if (!yaml_parser_parse(p, &e)) {
            say_problem(u, p, text);
            return false;
        }
        pass_to(u, &c, e.start_mark.index, false);
        if (e.type == YAML_SCALAR_EVENT)
            pass_to(u, &c, e.end_mark.index, e.data.scalar.style != YAML_PLAIN_SCALAR_STYLE);

        depth += e.type == YAML_SEQUENCE_START_EVENT || e.type == YAML_MAPPING_START_EVENT;
        depth -= e.type == YAML_SEQUENCE_END_EVENT || e.type == YAML_MAPPING_END_EVENT;
        if (depth > DEPTH_MOST)
            say(u, true, e.start_mark, "it is nested too deeply");
        if (e.type == YAML_DOCUMENT_START_EVENT && documents++)
            say(u, true, e.start_mark,
                "cloud-init would ignore all of it because of a second document: remove `---`");
        more = e.type != YAML_STREAM_END_EVENT && depth <= DEPTH_MOST;
    }
    return depth == 0;
}

/* ---- meaning ---- */

struct loaded {
    const struct user_data *u;
    yaml_document_t doc;
};

static const yaml_node_t *node_at(const struct loaded *l, int index)
{
    return l->doc.nodes.start + index - 1;
}

/* NULL: it is no list, or has fewer items. */
static const yaml_node_t *item_of(const struct loaded *l, const yaml_node_t *n, int i)
{
    bool has = n->type == YAML_SEQUENCE_NODE &&
               i < n->data.sequence.items.top - n->data.sequence.items.start;
    return has ? node_at(l, n->data.sequence.items.start[i]) : NULL;
}

/* The same for a mapping. */
static const yaml_node_pair_t *pair_of(const yaml_node_t *n, int i)
{
    bool has =
        n->type == YAML_MAPPING_NODE && i < n->data.mapping.pairs.top - n->data.mapping.pairs.start;
    return has ? n->data.mapping.pairs.start + i : NULL;
}

static const char *text_of(const yaml_node_t *n)
{
    return n && n->type == YAML_SCALAR_NODE ? (const char *)n->data.scalar.value : "";
}

/* The first value with this key, or NULL. */
static const yaml_node_t *value_of(const struct loaded *l, const yaml_node_t *n, const char *key)
{
    const yaml_node_pair_t *p;
    for (int i = 0; (p = pair_of(n, i)); i++)
        if (!strcmp(text_of(node_at(l, p->key)), key))
            return node_at(l, p->value);
    return NULL;
}

static void warn_of_key(const struct loaded *l, const yaml_node_t *key, const char *what)
{
    char text[OBJECTION_TEXT];
    snprintf(text, sizeof text, "`%.40s` %s", text_of(key), what);
    say(l->u, false, key->start_mark, text);
}

/* The rest of the user data works without them. */
static void check_ssh_keys(const struct loaded *l, const yaml_node_t *list)
{
    const yaml_node_t *item;
    for (int i = 0; l->u->objections->n < OBJECTIONS_WARNINGS && (item = item_of(l, list, i));
         i++) {
        struct objections f = {.n = 0};
        ssh_keys_check(text_of(item), "this item", &f);
        if (f.refusal[0] || f.n)
            say(l->u, false, item->start_mark, f.refusal[0] ? f.refusal : f.warning[0]);
    }
}

static bool is_cut_base64(const yaml_node_t *n)
{
    size_t digits = 0;

    if (strcmp((const char *)n->tag, OWN_TAGS "binary") != 0)
        return false;
    for (const char *c = text_of(n); *c; c++)
        digits += isalnum((unsigned char)*c) || strchr("+/=", *c);
    return digits % 4 != 0;
}

static bool is_among(const char *word, const char *list)
{
    return !strchr(word, ' ') && vi_text_has_word(list, word, ' ');
}

static bool has_known_tag(const yaml_node_t *n)
{
    const char *tag = (const char *)n->tag;

    return !strcmp(tag, OWN_TAGS "python/unicode") ||
           (!strncmp(tag, OWN_TAGS, strlen(OWN_TAGS)) &&
            is_among(tag + strlen(OWN_TAGS),
                     " str seq map binary bool int float null timestamp set omap pairs merge "));
}

/* Its text if PyYAML guesses its type, which it doesn't with quotes or a tag. Otherwise "". */
static const char *bare_text(const yaml_node_t *n)
{
    return strlen(text_of(n)) == n->end_mark.index - n->start_mark.index ? text_of(n) : "";
}

static bool is_impossible_date(const char *text)
{
    static const char form[] = "0000-00-00";

    for (size_t i = 0; i < sizeof form; i++)
        if ((isdigit((unsigned char)text[i]) ? '0' : text[i]) != form[i])
            return false;

    int year = atoi(text), month = atoi(text + 5) - 1;
    struct tm day = {.tm_year = year - 1900, .tm_mon = month, .tm_mday = atoi(text + 8)};
    (void)timegm(&day);
    return !year || day.tm_mon != month;
}

static void check_value(const struct loaded *l, const yaml_node_t *n)
{
    if (is_among(bare_text(n), " = << "))
        say(l->u, true, n->start_mark,
            "cloud-init would ignore all of it: put quotes around `=` and `<<`");
    if (is_impossible_date(bare_text(n)))
        say(l->u, true, n->start_mark, "cloud-init would ignore all of it: there is no such date");
}

static void check_node(const struct loaded *l, const yaml_node_t *n)
{
    const yaml_node_pair_t *p;
    const yaml_node_t *item;

    if (!has_known_tag(n))
        say(l->u, true, n->start_mark,
            "cloud-init would ignore all of it: put quotes around a value that begins with `!`");
    if (is_cut_base64(n))
        say(l->u, false, n->start_mark, "cloud-init may ignore all of it: this base64 is damaged");
    for (int i = 0; (item = item_of(l, n, i)); i++)
        check_value(l, item);
    for (int i = 0; (item = item_of(l, n, i)); i++)
        if (n->data.sequence.style == YAML_FLOW_SEQUENCE_STYLE && strchr(text_of(item), '?') &&
            item->data.scalar.style == YAML_PLAIN_SCALAR_STYLE)
            say(l->u, false, item->start_mark,
                "cloud-init may ignore all of it: between `[` and `]`, put quotes around a value "
                "with `?`");

    for (int i = 0; (p = pair_of(n, i)); i++) {
        const yaml_node_t *key = node_at(l, p->key), *value = node_at(l, p->value);
        const char *name = text_of(key);
        check_value(l, value);
        if (key->type != YAML_SCALAR_NODE)
            say(l->u, true, key->start_mark,
                "cloud-init would ignore all of it: brackets need quotes here, and `{{ }}` the "
                "first line `## template: jinja`");
        else if (strcmp(name, "<<") != 0 && value_of(l, n, name) != value)
            warn_of_key(l, key, "is there twice, and cloud-init ignores the first");
        else if (p->value > p->key && /* an alias isn't checked again */
                 (!strcmp(name, "ssh_authorized_keys") || !strcmp(name, "ssh-authorized-keys")))
            check_ssh_keys(l, value);
    }
}

static void check_name(const struct loaded *l, const yaml_node_t *key)
{
    struct nearest n = nearest_to(text_of(key));
    char what[128] = "is no key that cloud-init is known to read in user data";

    if (vi_word_among(known_keys, n.typed))
        return;
    for (size_t i = 0; i < ARRAY_SIZE(known_keys) && strlen(n.typed) < 40; i++)
        nearest_try(&n, known_keys[i]);
    if (n.best)
        snprintf(what, sizeof what, "is no key of cloud-init: did you mean `%s`?", n.best);
    warn_of_key(l, key, what);
}

static void check_item(const struct loaded *l, const char *list, const yaml_node_t *item)
{
    bool is_command = is_among(list, " runcmd bootcmd "),
         is_mapping = item->type == YAML_MAPPING_NODE;

    if (is_command && is_mapping)
        say(l->u, true, item->start_mark,
            "cloud-init would run no command of this list: put quotes around one that has `: `");
    else if (is_command && is_among(bare_text(item), " true false yes no on off "))
        say(l->u, true, item->start_mark,
            "cloud-init would run no command of this list: put quotes around this one");
    else if (!is_mapping || value_of(l, item, "<<"))
        return;
    else if (!strcmp(list, "write_files") && !value_of(l, item, "path"))
        say(l->u, false, item->start_mark,
            "cloud-init ignores a file without `path`: is there a `-` too many?");
    else if (!strcmp(list, "users") && !value_of(l, item, "name") && !value_of(l, item, "snapuser"))
        say(l->u, false, item->start_mark, "this user has no `name`: is there a `-` too many?");
}

static void check_setting(const struct loaded *l, const yaml_node_t *key, const yaml_node_t *value)
{
    const char *name = text_of(key);
    bool commands = !strcmp(name, "runcmd") || !strcmp(name, "bootcmd");
    bool packages =
        !strcmp(name, "packages") &&
        (pair_of(value, 0) || strpbrk(text_of(value), " ,") || text_of(value)[0] == '-');
    const yaml_node_t *item;

    check_name(l, key);
    if (value->type != YAML_SEQUENCE_NODE &&
        (commands || packages || !strcmp(name, "write_files") || !strcmp(name, "mounts") ||
         !strcmp(name, "ssh_authorized_keys")))
        warn_of_key(l, key, "should be a list: begin each item with `- `");
    for (int i = 0; (item = item_of(l, value, i)); i++)
        check_item(l, name, item);
}

static bool keeps_default_user(const struct loaded *l, const yaml_node_t *users)
{
    const yaml_node_t *item;
    for (int i = 0; (item = item_of(l, users, i)); i++)
        if (!strcmp(text_of(item), "default") ||
            !strcmp(text_of(value_of(l, item, "name")), "default"))
            return true;
    return strstr(text_of(users), "default") || value_of(l, users, "default");
}

static void check_archive(const struct loaded *l, const yaml_node_t *list)
{
    const yaml_node_t *item, *last = list; /* an alias isn't checked again */

    for (int i = 0; (item = item_of(l, list, i)); i++) {
        const yaml_node_t *content = value_of(l, item, "content");
        const char *type = text_of(value_of(l, item, "type"));
        struct user_data part = *l->u;

        if (!content || content <= last)
            continue;
        last = content;
        part.lines_above += (unsigned)content->start_mark.line + 1;
        if (type[0] ? !strcmp(type, "text/cloud-config")
                    : !strncmp(text_of(content), "#cloud-config\n", strlen("#cloud-config\n")))
            cloud_config_check(&part, text_of(content), false);
    }
}

static void check_document(const struct loaded *l, bool archive)
{
    const yaml_node_t *root = l->doc.nodes.start;
    const yaml_node_pair_t *p;

    if (root == l->doc.nodes.top || (root->type == YAML_SCALAR_NODE && !text_of(root)[0])) {
        objections_warn(l->u->objections, "%s has only comments, and does nothing", l->u->where);
        return;
    }
    if (root->type != (archive ? YAML_SEQUENCE_NODE : YAML_MAPPING_NODE))
        say(l->u, true, root->start_mark,
            archive ? "cloud-init would ignore all of it: an archive must be a list"
                    : "cloud-init would ignore all of it: it must have lines like `key: value`");

    const yaml_node_t *users = value_of(l, root, "users");
    if (users && l->u->has_keys && !value_of(l, root, "user") && !keeps_default_user(l, users))
        say(l->u, false, users->start_mark,
            "`users` lacks `- default`, so `ssh-key` opens no account: add that item");

    for (const yaml_node_t *n = root; n < l->doc.nodes.top; n++)
        check_node(l, n);
    if (archive)
        check_archive(l, root);
    for (int i = 0; l->u->objections->n < OBJECTIONS_WARNINGS && (p = pair_of(root, i)); i++)
        check_setting(l, node_at(l, p->key), node_at(l, p->value));
}

static bool open_parser(const struct user_data *u, yaml_parser_t *p, const char *text)
{
    if (!yaml_parser_initialize(p)) {
        objections_refuse(u->objections, "out of memory");
        return false;
    }
    yaml_parser_set_input_string(p, (const unsigned char *)text, strlen(text));
    return true;
}

void cloud_config_check(const struct user_data *u, const char *text, bool archive)
{
    struct loaded l = {.u = u};
    yaml_parser_t p;

    if (!open_parser(u, &p, text))
        return;
    bool loads = check_syntax(u, &p, text);
    yaml_parser_delete(&p);
    if (!loads || !open_parser(u, &p, text))
        return;

    if (yaml_parser_load(&p, &l.doc)) {
        check_document(&l, archive);
        yaml_document_delete(&l.doc);
    } else {
        say_problem(u, &p, text);
    }
    yaml_parser_delete(&p);
}
