/* The commands that ask a peer, against a server that answers what a test wants: what is asked,
 * what is printed, what the exit status is. Each command runs in a process of its own. */
#include <jansson.h>

#include "peer/client/cli/command.h"
#include "tests/unit/peer/client/cli/cli_server.h"

static void status(const char *method, uint64_t id, struct vi_writer *w)
{
    (void)method;
    response(w, id);
    vi_write_map(w, 6);
    text(w, "host", "north\xc3\xa9");
    text(w, "mode", "observe");
    number(w, "uptime_s", 7200);
    vi_write_str(w, "members");
    vi_write_map(w, 1);
    vi_write_str(w, "alive");
    vi_write_uint(w, 3);
    field(w, "warnings", "['one copy is suspended']");
    text(w, "of_a_later_version", "\"quoted\\\"\n\x01\xff");
}

/* A peer whose hypervisor doesn't answer. */
static void without_xen(const char *method, uint64_t id, struct vi_writer *w)
{
    response(w, id);
    if (!strcmp(method, "guests")) {
        vi_write_array(w, 0);
        return;
    }
    value(w, "{'placement': 'balance',"
             " 'hypervisor': {'state': 'not there'}}");
}

static void members(const char *method, uint64_t id, struct vi_writer *w)
{
    (void)method;
    response(w, id);
    value(w, "[{'name': 'north',"
             "  'id': '00112233445566778899aabbccddeeff',"
             "  'state': 'alive',"
             "  'memory_free_mib': 1024.4},"
             " {'name': 'a-much-longer-name',"
             "  'state': 'suspect'}]");
}

static unsigned shown;

static void moving(const char *method, uint64_t id, struct vi_writer *w)
{
    static const char *const states[] = {"offered", "streaming", "done"};
    response(w, id);
    if (!strcmp(method, "migrate")) {
        shown = 0;
        value(w, "{'handover': '0123'}");
        return;
    }
    vi_write_map(w, 4);
    text(w, "state", states[shown < 2 ? shown : 2]);
    shown++;
    number(w, "bytes", 20971520);
    number(w, "memory_mib", 96);
    number(w, "since_s", 2);
}

static void failing(const char *method, uint64_t id, struct vi_writer *w)
{
    response(w, id);
    vi_write_map(w, 2);
    text(w, !strcmp(method, "migrate") ? "handover" : "state",
         !strcmp(method, "migrate") ? "0123" : "refused");
    text(w, "why", "no room at south");
}

/* A job that makes many guests: two answers, then it is over. */
static void making(const char *method, uint64_t id, struct vi_writer *w)
{
    bool over = shown > 0;
    char name[32];
    response(w, id);
    if (!strcmp(method, "env.make")) {
        shown = 0;
        value(w, "{'job': '0123'}");
        return;
    }
    shown++;
    vi_write_map(w, 6);
    text(w, "phase", over ? "done" : "placing");
    number(w, "done", over ? 40 : 0);
    number(w, "total", 40);
    flag(w, "over", over);
    text(w, "why", "");
    vi_write_str(w, "guests");
    vi_write_array(w, 40);
    for (unsigned i = 0; i < 40; i++) {
        snprintf(name, sizeof name, "guest-of-many-%u", i);
        vi_write_map(w, 4);
        text(w, "name", name);
        text(w, "host", "a-host-with-a-name");
        text(w, "state", over ? "running" : "asked");
        flag(w, "done", over);
    }
}

static const char token[] = "{'token': 'violin1-abc',"
                            " 'expires_at': 1700000000}";

static void hang_up(const char *method, uint64_t id, struct vi_writer *w)
{
    (void)method;
    (void)id;
    (void)w;
}

static void garbage(const char *method, uint64_t id, struct vi_writer *w)
{
    (void)method;
    (void)id;
    w->data[0] = 0xc1;
    w->len = 1;
}

static void bomb(const char *method, uint64_t id, struct vi_writer *w)
{
    (void)method;
    (void)id;
    memcpy(w->data, "\xdd\x00\xff\xff\xff", 5);
    w->len = 5;
}

static void deep(const char *method, uint64_t id, struct vi_writer *w)
{
    (void)method;
    (void)id;
    memset(w->data, 0x91, 40);
    w->len = 40;
}

static const char cert[] = "{'host': 'north',"
                           " 'issued_by': 'the authority',"
                           " 'not_after': 1700000000,"
                           " 'capabilities': 'admit,renew',"
                           " 'authorities': [{'id': 'aa11',"
                           "                  'state': 'newest'},"
                           "                 {'id': 'bb22',"
                           "                  'state': 'trusted',"
                           "                  'until': 1700000000}]}";

static void revocations(const char *method, uint64_t id, struct vi_writer *w)
{
    (void)method;
    response(w, id);
    vi_write_array(w, 1);
    vi_write_map(w, 4);
    text(w, "peer", "00112233445566778899aabbccddeeff");
    text(w, "host", "south");
    text(w, "by", "the authority");
    text(w, "why", "lost\x1b[2J");
}

/* ---- tests ---- */

static void test_keys(void **unused)
{
    (void)unused;
    assert_int_equal(run("cert", always(cert)), CLI_OK);
    says(out, "issued by");
    says(out, "the authority");
    says(out, "admit,renew");
    says(out, "trusted");
    says(out, "2023-11-14");
    assert_int_equal(run("revocations", revocations), CLI_OK);
    says(out, "south");
    says(out, "00112233");
    assert_null(strchr(out, 0x1b));
    assert_int_equal(run("revocations", empty), CLI_OK);
    says(out, "no host was revoked");
    assert_int_equal(run("revoke x", refuse), CLI_FAILED);
    assert_string_equal(out, "");
}

/* What a command asks the peer. */
static const struct {
    const char *words, *asked;
} requests[] = {
    {"status", "status {}\n"},
    {"status\r", "status {}\n"},
    {"env limit web 1GiB/s\r", "env.limit {name web bandwidth_mib_s 1024}\n"},
    {"invite --ttl 2hours", "invite {uses 1 ttl_s 7200}\n"},
    {"members", "members {}\nprotection {}\n"},
    {"members --state dead", "members {state dead}\n"},
    {"members a b", "members {names [a b]}\n"},
    {"members --why", "members.why {}\n"},
    {"members --why --state left a b c --json", "members.why {state left names [a b c]}\n"},
    {"reachability", "reachability {}\n"},
    {"reachability host3 --json", "reachability {peer host3}\n"},
    {"guests --json", "guests {}\n"},
    {"env list", "env.list {}\nprotection {}\n"},
    {"env create web", "env.create {name web shares 100}\n"},
    {"env create web --shares 7", "env.create {name web shares 7}\n"},
    {"env create web --priority 9", "env.create {priority 9 name web shares 100}\n"},
    {"env limit web 1.5G", "env.limit {name web bandwidth_mib_s 1536}\n"},
    {"env limit web 10MiB/s", "env.limit {name web bandwidth_mib_s 10}\n"},
    {"env rule web", "env.rules {name web}\n"},
    {"env rule web spread a b c", "env.rule {name web kind spread guests [a b c]}\n"},
    {"env rule web together a b", "env.rule {name web kind together guests [a b]}\n"},
    {"env rule web pin a host3", "env.rule {name web kind pin guests [a] host host3}\n"},
    {"env rule web never a host3 --json", "env.rule {name web kind never guests [a] host host3}\n"},
    {"env rule web --remove 2", "env.rule.remove {name web number 2}\n"},
    {"env rule web -r 2", "env.rule.remove {name web number 2}\n"},
    {"env priority web --run-time 2h", "env.migration {name web run_time_s 7200}\n"},
    {"env priority web --run-time 1-12:00:00", "env.migration {name web run_time_s 129600}\n"},
    {"env priority web --run-time 0", "env.migration {name web run_time_s 0}\n"},
    {"env priority web 70", "env.priority {name web priority 70}\n"},
    {"env memory web", "env.show {name web}\n"},
    {"env memory web --min-memory 1G", "env.memory {name web min_mib 1024}\n"},
    {"env migration web", "env.show {name web}\n"},
    {"env migration web --max-pause 300ms", "env.migration {name web max_pause_ms 300}\n"},
    {"env migration web --packing off --sharing yes",
     "env.migration {name web packing 0 sharing 1}\n"},
    {"env protect web", "env.protect {name web disks 0}\n"},
    {"env protect web --disks --witnesses 5", "env.protect {name web disks 1 witnesses 5}\n"},
    {"env unprotect web --force --yes", "env.unprotect {name web force 1}\n"},
    {"env rehearse web host3 --yes",
     "env.snapshots {env web}\nenv.rehearse {name web host host3}\n"},
    {"env show web", "env.show {name web}\n"},
    {"env remove web --yes", "env.show {name web}\nenv.snapshots {env web}\nenv.show {name "
                             "web}\nenv.remove {name web}\n"},
    {"env remove web --force",
     "env.show {name web}\nenv.show {name web}\nenv.remove {name web force 1}\n"},
    {"env start web", "env.takeover {name web}\nenv.start {name web}\n"},
    {"env stop web --force", "env.stop {name web force 1}\n"},
    {"env jobs", "env.jobs {}\n"},
    {"env create web --guests 2 --head=h1 --kernel k --image a --image b --memory 64 --append "
     "x --network 10.9.0.0/24",
     "env.make {name web guests 2 first 1 head 1 head_host h1 add 0 shares 100 strict 0 "
     "memory_mib 64 max_mib 0 vcpus 1 "
     "weight 256 kernel k ramdisk  images a,b cmdline x network 10.9.0.0/24 on_poweroff  "
     "on_reboot  on_crash }\n"},
    {"env create web --guests 2 --head=h1 --kernel k --copy a:4G --image b --disk 512M --copy "
     "c --memory 64 --append x --network 10.9.0.0/24",
     "env.make {name web guests 2 first 1 head 1 head_host h1 add 0 shares 100 strict 0 "
     "memory_mib 64 max_mib 0 vcpus 1 "
     "weight 256 kernel k ramdisk  disks copy=a:4096,image=b,disk=512,copy=c cmdline x network "
     "10.9.0.0/24 on_poweroff  on_reboot  on_crash }\n"},
    {"env allow web b.example", "env.allow {name web domain b.example allow 1}\ndomains {}\n"},
    {"env allow web b.example --json", "env.allow {name web domain b.example allow 1}\n"},
    {"explain g1", "explain {guest g1}\nqueue {}\nprotection {}\n"},
    {"events", "events {after 0 limit 50}\n"},
    {"events --after 9 --limit 2", "events {after 9 limit 2}\n"},
    {"handover list", "handover.list {}\n"},
    {"handover resolve 0a keep-here --yes", "handover.resolve {id 0a action keep-here}\n"},
    {"mode", "mode.get {}\n"},
    {"mode auto", "mode.set {mode auto}\n"},
    {"mode own --domain", "mode.domain {mode own}\n"},
    {"guests --all --json", "guests.all {}\n"},
    {"invite --operate", "invite {uses 1 ttl_s 3600 operate 1}\n"},
    {"invite", "invite {uses 1 ttl_s 3600}\n"},
    {"invite --uses 3 --ttl 7d", "invite {uses 3 ttl_s 604800}\n"},
    {"invite --ttl 90", "invite {uses 1 ttl_s 90}\n"},
    {"invite --ttl 1h30m", "invite {uses 1 ttl_s 5400}\n"},
    {"cert", "cert {}\n"},
    {"cert renew", "cert.renew {}\n"},
    {"revoke host3", "members {}\ncert {}\nrevoke {host host3}\n"},
    {"revoke host3 --why stolen", "members {}\ncert {}\nrevoke {host host3 why stolen}\n"},
    {"revocations", "revocations {}\n"},
    {"delegate host2 admit,renew",
     "delegate {host host2 capabilities admit,renew ttl_s 31536000}\n"},
    {"delegate host2 none --ttl 2d", "delegate {host host2 capabilities none ttl_s 172800}\n"},
    {"authority rollover", "authority.rollover {overlap_s 2592000}\n"},
    {"authority rollover --overlap 12h", "authority.rollover {overlap_s 43200}\n"},
    {"authority retire", "authority.retire {force 0}\n"},
    {"authority retire --force", "authority.retire {force 1}\n"},
};

static void test_requests(void **unused)
{
    (void)unused;
    for (size_t i = 0; i < sizeof requests / sizeof *requests; i++) {
        assert_int_equal(run(requests[i].words, empty), CLI_OK);
        assert_string_equal(asked, requests[i].asked);
    }
}

/* Command lines that are wrong: nothing is asked. */
static const char *const wrong[] = {
    "env create a --guests 2",
    "env create a --guests 65 --kernel k",
    "env create a --guests x --kernel k",
    "env start",
    "env apply",
    "env create a --guests 1 --kernel k --on-crash what",
    "env create a --guests 1 --kernel k --memory 8",
    "env create a --guests 1 --kernel k --disk 10",
    "env create a --guests 1 --kernel k --copy a:b",
    "env create a --guests 1 --kernel k --disk 1G --disk 1G --disk 1G --disk 1G --disk 1G",
    "env remove a b",
    "status extra",
    "explain",
    "env",
    "env paint web",
    "env create",
    "env create a b",
    "env create a --priority 101",
    "env rule",
    "env rule a keep b c",
    "env rule a spread b",
    "env rule a pin b",
    "env rule a never b c d",
    "env rule a --remove 0",
    "env rule a spread --remove 1",
    "env priority a",
    "env priority a 101",
    "env priority a --run-time 366d",
    "env start a --run-time soon",
    "env start a --run-time 90",
    "env priority a --run-time 1440",
    "env create a --run-time 1.5",
    "env create a --guests 1 --kernel k --run-time 90",
    "migrate",
    "migrate a b c",
    "env list xx",
    "env jobs xx",
    "env show a --priority 5",
    "handover",
    "handover resolve 0a",
    "mode a b",
    "invite --uses 0",
    "invite --uses -1",
    "invite --uses 1x",
    "invite --ttl 0",
    "invite --ttl h",
    "invite --ttl 400d",
    "invite --ttl 99999999999999999999s",
    "events --after x",
    "events --limit 0",
    "monitor extra",
    "monitor --kind ,",
    "monitor --kind a,,b",
    "monitor --kind a,",
    "monitor --kind member,none",
    "monitor --kind members",
    "top --times 0",
    "federate",
    "env limit a",
    "migrate g --max-pause soon",
    "env migration a --max-pause soon",
    "env migration a --packing zstd",
    "members --state well",
    "members a b c d e f g h i j k l m n o p q",
    "env create a --shares 0",
    "status --nonsense",
    "cert forge",
    "cert renew now",
    "revoke",
    "revoke a b",
    "delegate a",
    "delegate a admit --ttl 0",
    "delegate a admit --ttl 4000d",
    "authority",
    "authority burn",
    "authority rollover --overlap 5s",
    "authority rollover --overlap x"};

static void test_usage(void **unused)
{
    (void)unused;
    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++) {
        if (run(wrong[i], empty) != CLI_USAGE)
            fail_msg("`%s` is no usage error", wrong[i]);
        assert_string_equal(out, "");
        says(err, "violin");
        assert_string_equal(asked, ""); /* nothing is asked by mistake */
    }
}

/* A slip is answered with the word that was probably meant, and with what to type. */
static void test_advice(void **unused)
{
    static const struct {
        const char *words, *says;
    } t[] = {
        {"stat", "violin: `stat` is not a command: did you mean `violin status`?\n"},
        {"xyzzy", "violin: `xyzzy` is not a command: `violin help` lists them\n"},
        {"env creat web", "`env creat` is not a command: did you mean `violin env create`?"},
        {"cert renw", "did you mean `violin cert renew`?"},
        {"env", "violin: which command? `violin help env` lists those of `violin env`\n"},
        {"env create web --memry 5", "did you mean `--memory`?"},
        {"env list --memory 5", "`violin env list` has no option `--memory`"},
        {"env create web --memory", "`--memory` needs a value: use `--memory MIB`"},
        {"env create web --strict=5", "`--strict` takes no value"},
        {"migrate", "violin: which guest? Use `violin migrate GUEST [HOST]`\n"},
        {"env show", "violin: which environment? Use `violin env show ENV`\n"},
        {"status extra", "`extra` is one argument too many: use `violin status`"},
        {"env delete web", "`env delete` is not a command: `violin help env` lists them"},
        {"guest remov web", "`violin help guest` lists them"},
        {"remove web", "`violin help` lists them"},
        {"destroy web", "did you mean `violin guest stop --force`?"},
        {"guest destroy web", "did you mean `violin guest stop --force`?"},
        {"console web", "did you mean `violin guest console`?"},
        {"guest mem-set web 1G", "did you mean `violin guest set --memory`?"},
        {"block-attach web", "did you mean `violin disk attach`?"},
        {"unpause web", "use `xl unpause`"},
        {"list", "did you mean `violin guests`?"},
        {"history --since someday", "use a time that is over, like 90m, 7d, 18:30, yesterday or"},
        {"env limit web lots",
         "`lots` is not allowed for a limit: use a number from 0 to 100000 MiB/s"},
        {"mode autom", "violin: `autom` is not a mode: use `observe` or `auto`\n"},
        {"handover resolve 0a", "keep-here or give-up?"},
        {"top --times 0", "`0` is not allowed for `--times`: use a number from 1 to 1000000"},
    };
    (void)unused;
    for (size_t i = 0; i < sizeof t / sizeof *t; i++) {
        assert_int_equal(run(t[i].words, empty), CLI_USAGE);
        says(err, t[i].says);
        assert_string_equal(asked, "");
    }
}

/* Options may stand anywhere and be abbreviated. */
static void test_options(void **unused)
{
    (void)unused;
    assert_int_equal(run("env --json -s 7 create web", empty), CLI_OK);
    assert_string_equal(asked, "env.create {name web shares 7}\n");
    assert_string_equal(out, "{}\n");
    assert_int_equal(run("env create --prio=9 web -x", empty), CLI_OK);
    assert_string_equal(asked, "env.create {priority 9 name web shares 100 strict 1}\n");
    assert_int_equal(run("drain -x -t 2h", empty), CLI_OK);
    assert_string_equal(asked, "drain {deadline_s 7200 within 1}\n");
}

/* Each command has a sentence, and its help, which names each of its options. */
static void test_help(void **unused)
{
    const struct cli_option *o;
    (void)unused;
    for (const struct cli_command *c = cli_next(NULL); c; c = cli_next(c)) {
        char words[80];
        assert_true(c->what && c->what[strlen(c->what) - 1] == '.');
        assert_true(strlen(c->args) == 0 || c->args[0] != ' ');
        assert_false(c->ask && c->here);
        snprintf(words, sizeof words, "%s --usage", c->name);
        assert_int_equal(run(words, empty), CLI_OK);
        says(out, "Usage: violin ");
        for (unsigned i = 0; (o = cli_option_at(c, i)); i++)
            says(out, o->name);

        snprintf(words, sizeof words, "help %s", c->name);
        assert_int_equal(run(words, empty), CLI_OK);
        says(out, c->name);
        for (unsigned i = 0; (o = cli_option_at(c, i)); i++) {
            snprintf(words, sizeof words, "--%s", o->name);
            says(out, words);
            assert_true(o->what[strlen(o->what) - 1] == '.' || o->what[strlen(o->what) - 1] == '?');
        }
        snprintf(words, sizeof words, "%s --help", c->name);
        assert_int_equal(run(words, empty), CLI_OK);
        for (char *line = strtok(out, "\n"); line; line = strtok(NULL, "\n"))
            assert_true(strncmp(line, "Usage", 5) == 0 || cli_width(line) <= 80);
    }
    assert_int_equal(run("help", empty), CLI_OK);
    says(out, "  migrate GUEST [HOST]        Migrate a guest live to another host.\n");
    assert_null(strstr(out, "manual"));
}

static void test_status(void **unused)
{
    json_t *j;
    (void)unused;
    assert_int_equal(run("status", status), CLI_OK);
    says(out, "host:          north\xc3\xa9\n");
    says(out, "running for:   2.0 h\n");
    says(out, "members alive: 3\n");
    says(out, "warning: one copy is suspended\n");
    assert_null(strstr(out, "hypervisor")); /* what isn't known isn't shown */
    assert_int_equal(run("status --json", status), CLI_OK);
    j = json_loads(out, 0, NULL);
    assert_non_null(j);
    assert_string_equal(json_string_value(json_object_get(j, "host")), "north\xc3\xa9");
    assert_string_equal(json_string_value(json_object_get(j, "of_a_later_version")),
                        "\"quoted\\\"\n\x01\xef\xbf\xbd");
    assert_int_equal(json_integer_value(json_object_get(json_object_get(j, "members"), "alive")),
                     3);
    json_decref(j);
}

static void test_without_xen(void **unused)
{
    (void)unused;
    assert_int_equal(run("status", without_xen), CLI_OK);
    assert_string_equal(out, "placement: balance\nhypervisor:\n  state:   cannot be reached\n");
    assert_int_equal(run("guests", without_xen), CLI_OK);
    says(out, "the hypervisor cannot be reached, so this host's guests aren't known");
    assert_int_equal(run("todo", without_xen), CLI_OK);
    says(out, "the hypervisor cannot be reached");
    assert_int_equal(run("guests --json", without_xen), CLI_OK);
    assert_string_equal(out, "[]\n");
}

static void test_table(void **unused)
{
    (void)unused;
    assert_int_equal(run("members", members), CLI_OK);
    says(out, "NAME                ID        STATE    ADDRESS");
    says(out, "north               00112233  alive    -");
    says(out, "1024 MiB");
    says(out, "a-much-longer-name  -         suspect  -");
    assert_int_equal(run("members --json", members), CLI_OK);
    says(out, "\"id\":\"00112233445566778899aabbccddeeff\"");
    assert_int_equal(run("guests", empty), CLI_OK);
    assert_string_equal(out, "no guests on this host\n");
}

static unsigned reach_asked;

/* Of one peer: at first a way is still looked for. */
static void reach(const char *method, uint64_t id, struct vi_writer *w)
{
    (void)method;
    response(w, id);
    vi_write_array(w, 1);
    if (reach_asked++ < 2) {
        value(w, "{'name': 'south',"
                 " 'path': 'none',"
                 " 'handshaking': true}");
        return;
    }
    value(w, "{'name': 'south',"
             " 'path': 'relayed',"
             " 'via': 'north',"
             " 'rtt_ms': 12.25,"
             " 'loss_pct': 25,"
             " 'since_s': 7,"
             " 'why': 'nothing passes directly, either way'}");
}

static void test_reachability(void **unused)
{
    (void)unused;
    reach_asked = 0;
    assert_int_equal(run("reachability south", reach), CLI_OK);
    assert_string_equal(
        asked, "reachability {peer south}\nreachability {peer south}\nreachability {peer south}\n");
    says(out, "PEER   STATE  PATH     VIA    ADDRESS  RTT ms  LOSS  SINCE  WHY");
    says(out, "south  -      relayed  north  -        12.25   25 %    7 s  nothing passes "
              "directly, either way");
    reach_asked = 0;
    assert_int_equal(run("reachability", reach), CLI_OK); /* of all: as it is now */
    assert_string_equal(asked, "reachability {}\n");
    says(out, "none");
    assert_int_equal(run("reachability", empty), CLI_OK);
    assert_string_equal(out, "no other peers\n");
    assert_int_equal(run("reachability nosuch", refuse), CLI_FAILED);
    assert_int_equal(run("reachability a b", reach), CLI_USAGE);
}

/* Whatever `top` asks for; a guest with nothing known of it, one with everything, one beyond its
 * bars. */
static void picture(const char *method, uint64_t id, struct vi_writer *w)
{
    if (!strcmp(method, "status")) {
        status(method, id, w);
        return;
    }
    if (!strcmp(method, "members")) {
        members(method, id, w);
        return;
    }
    response(w, id);
    vi_write_array(w, 3);
    value(w, "{'name': 'new'}");
    value(w, "{'name': 'web',"
             " 'state': 'running',"
             " 'vcpus': 2,"
             " 'cpu_pct': 50,"
             " 'entitlement_pct': 100,"
             " 'memory_mib': 200,"
             " 'used_mib': 150,"
             " 'weight': 256}");
    vi_write_map(w, 5);
    text(w, "name", "a\x1b[2Jliar");
    number(w, "vcpus", 1);
    number(w, "cpu_pct", 1e300);
    number(w, "memory_mib", 1);
    number(w, "used_mib", 1e9);
}

static void test_top(void **unused)
{
    (void)unused;
    assert_int_equal(run("top --times 1", picture), CLI_OK);
    says(out, "mode observe");
    says(out, "warning: one copy is suspended\n");
    says(out, "web              running  [#####-----..........]");
    says(out, "[###############.....]    150/200 M");
    says(out, "a?[2Jliar        -        [####################]");
    says(out, "?/0 M"); /* what isn't known isn't made up */
    assert_int_equal(run("top --times 2 --interval 1 --json", picture), CLI_OK);
    says(out, "{\"status\":{\"host\"");
    says(out, "],\"guests\":[{\"name\":\"new\"}");
    assert_int_equal(run("top --times 1", refuse), CLI_FAILED);
    assert_int_equal(run("top --interval 0", picture), CLI_USAGE);
    assert_int_equal(run("trace --limit 513", picture), CLI_USAGE);
    assert_int_equal(run("trace", empty), CLI_OK);
    assert_string_equal(out, "the peer has traced nothing yet\n");
}

static void test_refused(void **unused)
{
    (void)unused;
    assert_int_equal(run("explain x", refuse), CLI_FAILED);
    assert_string_equal(err, "violin: no guest `x?[2J?31m?`\n"); /* nothing that a terminal obeys */
    assert_string_equal(out, "");
    assert_int_equal(run("migrate x", refuse), CLI_FAILED);
    assert_string_equal(asked, "migrate {guest x}\n");
}

static void test_migrate(void **unused)
{
    (void)unused;
    assert_int_equal(run("migrate g south", moving), CLI_OK);
    assert_string_equal(
        asked, "guest.details {guest g}\n"
               "migrate {guest g host south}\nhandover.show {id 0123}\nhandover.show {id 0123}\n"
               "handover.show {id 0123}\nhandover.show {id 0123}\ndisk.list {}\n");
    says(err, "streaming    20 MiB sent, the guest has 96 MiB\n");
    assert_int_equal(run("migrate g --json", moving), CLI_OK);
    says(out, "\"state\":\"done\"");
    assert_int_equal(run("migrate g", failing), CLI_FAILED);
    says(err, "violin: the guest was not moved: no room at south\n");

    const char *exposed = "{'handover': '0123', 'state': 'done', 'no_second_copy': 'for a while'}";
    assert_int_equal(run("migrate g", always(exposed)), CLI_OK);
    says(err, "its disks have no second copy for a while\n");
}

/* However many guests: a line of progress fits a terminal's, and says how many it leaves out. */
static void test_making(void **unused)
{
    (void)unused;
    assert_int_equal(run("env create e --guests 40 --kernel k", making), CLI_OK);
    says(err, "0 of 40 guests have a host; guest-of-many-0 is waiting, and 39 more\n");
    assert_null(strstr(err, "done"));
    for (const char *at = err; *at; at += strcspn(at, "\n") + 1)
        assert_true(strcspn(at, "\n") <= 79);
    says(out, "guest-of-many-39  a-host-with-a-name  running  -\n"); /* no column is left empty */
    assert_int_equal(run("env create e --vcpus 2", making), CLI_USAGE);
    says(err, "the guests have no kernel");
    assert_string_equal(asked, "");
}

static void test_invite(void **unused)
{
    (void)unused;
    assert_int_equal(run("invite", always(token)), CLI_OK);
    assert_string_equal(out, "violin join violin1-abc\n"); /* alone on its way to a script */
    says(err, "22:13:20");
}

static void test_no_peer(void **unused)
{
    char other[128], long_path[200];
    struct sockaddr_un a = {.sun_family = AF_UNIX};
    int fd;
    (void)unused;
    snprintf(other, sizeof other, "%s/none", dir);
    assert_int_equal(run_at(other, "status"), CLI_NO_PEER);
    says(err, "start it");
    snprintf(a.sun_path, sizeof a.sun_path, "%s/none", dir);
    fd = socket(AF_UNIX, SOCK_STREAM, 0);
    assert_int_equal(bind(fd, (struct sockaddr *)&a, sizeof a),
                     0); /* a socket that nobody listens at */
    close(fd);
    assert_int_equal(run_at(other, "status"), CLI_NO_PEER);
    says(err, "start it");
    unlink(other);
    memset(long_path, 'x', sizeof long_path - 1);
    long_path[sizeof long_path - 1] = 0;
    assert_int_equal(run_at(long_path, "status"), CLI_USAGE);
    says(err, "the path of the socket `xxx");
}

/* A monitoring system gets "unknown" if the command can't find out how the peer is. */
static void test_check(void **unused)
{
    char long_path[200], file[] = "/tmp/violin-no-socket-XXXXXX";
    int fd = mkstemp(file);
    (void)unused;
    assert_true(fd >= 0);
    close(fd);
    memset(long_path, 'x', sizeof long_path - 1);
    long_path[sizeof long_path - 1] = 0;
    assert_int_equal(run_at(long_path, "status --check"), 3);
    says(out, "VIOLIN UNKNOWN - the path of the socket `xxx");
    assert_string_equal(err, "");
    assert_int_equal(run_at(file, "status --check"), 3);
    says(out, "is not a socket\n");
    unlink(file);
    assert_int_equal(run_at(file, "status --check"), 2);
    says(out, "VIOLIN CRITICAL - the peer doesn't run");
    assert_int_equal(run("status --check", refuse), 3);
    says(out, "VIOLIN UNKNOWN - no guest");
}

static void test_bad_server(void **unused)
{
    (void)unused;
    assert_int_equal(run("status", hang_up), CLI_NO_PEER);
    says(err, "closed the connection");
    assert_int_equal(run("status", garbage), CLI_NO_PEER);
    says(err, "not msgpack-RPC");
    assert_int_equal(run("status", bomb), CLI_NO_PEER);
    says(err, "not msgpack-RPC");
    assert_int_equal(run("status", deep), CLI_NO_PEER);
    says(err, "not msgpack-RPC");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_requests), cmocka_unit_test(test_usage),
        cmocka_unit_test(test_advice),   cmocka_unit_test(test_options),
        cmocka_unit_test(test_help),     cmocka_unit_test(test_keys),
        cmocka_unit_test(test_status),   cmocka_unit_test(test_without_xen),
        cmocka_unit_test(test_table),    cmocka_unit_test(test_refused),
        cmocka_unit_test(test_migrate),  cmocka_unit_test(test_making),
        cmocka_unit_test(test_invite),   cmocka_unit_test(test_no_peer),
        cmocka_unit_test(test_check),    cmocka_unit_test(test_bad_server),
        cmocka_unit_test(test_top),      cmocka_unit_test(test_reachability),
    };
    return cmocka_run_group_tests(tests, set_up, tear_down);
}
