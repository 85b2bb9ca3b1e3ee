/* `violin disk` against a server that answers what a test wants; and what hosts say to each other
 * of their copies. */
#include "tests/unit/peer/client/cli/cli_server.h"

#include "peer/daemon/disks/copy_wire.h"

static unsigned shown;

static void a_disk(struct vi_writer *w, const char *name, const char *state, const char *guest)
{
    vi_write_map(w, guest ? 6 : 5);
    text(w, "name", name);
    number(w, "size", 10737418240.0);
    text(w, "state", state);
    text(w, "kind", "true");
    text(w, "device", "/dev/mapper/violin-data");
    if (guest)
        text(w, "guest", guest);
}

static void disk_list(const char *method, uint64_t id, struct vi_writer *w)
{
    (void)method;
    response(w, id);
    vi_write_map(w, 2);
    number(w, "room", 536870912);
    vi_write_str(w, "disks");
    vi_write_array(w, 3);
    a_disk(w, "data", "true copy, being moved to host2, 41 %", "web-1");
    a_disk(w, "web-2-xvda", "arriving from host2, 41 %", NULL);
    a_disk(w, "logs", "old copy, of 10:12, kept as a base until its room is needed", NULL);
}

static const char nothing_there[] = "{'room': 0,"
                                    " 'disks': []}";

static const char disk_show[] =
    "{'name': 'data',"
    " 'id': '0123',"
    " 'state': 'true copy',"
    " 'copies':"
    "   [{'host': 'host2',"
    "     'state': 'old copy, of 10:12, kept as a base until its room is needed',"
    "     'generation': 3}],"
    " 'silent': ['host3'],"
    " 'unasked': 2}";

static const char lost_disk[] = "{'name': 'data', 'id': '0123', 'kind': 'true', 'missing': true,"
                                " 'copies': [{'host': 'host2', 'state': 'old copy'}]}";
static const char twin_disk[] = "{'name': 'data', 'id': '0123', 'kind': 'true',"
                                " 'copies': [{'host': 'host2', 'state': 'true copy'}]}";
static const char standby_disk[] = "{'name': 'data', 'id': '0123', 'kind': 'standby',"
                                   " 'copies': [{'host': 'host2', 'state': 'old copy'}]}";

/* Copied in three looks. */
static void creating(const char *method, uint64_t id, struct vi_writer *w)
{
    bool over = shown > 1;
    response(w, id);
    if (!strcmp(method, "disk.create")) {
        shown = 0;
        value(w, "{'id': '0123'}");
        return;
    }
    shown++;
    vi_write_map(w, over ? 7 : 6);
    text(w, "name", "data");
    number(w, "size", 10737418240.0);
    number(w, "done_bytes", over ? 1048576 : 524288);
    number(w, "of_bytes", 1048576);
    flag(w, "over", over);
    text(w, "why", "");
    if (over)
        text(w, "device", "/dev/mapper/violin-data");
}

static void creating_fails(const char *method, uint64_t id, struct vi_writer *w)
{
    response(w, id);
    vi_write_map(w, strcmp(method, "disk.create") ? 2 : 1);
    text(w, strcmp(method, "disk.create") ? "why" : "id", "disk data: there is no room for it");
    if (strcmp(method, "disk.create"))
        flag(w, "over", true);
}

static void adopting(const char *method, uint64_t id, struct vi_writer *w)
{
    (void)method;
    response(w, id);
    a_disk(w, "data", "true copy", NULL);
}

static const char attaching[] = "{'disk': 'data',"
                                " 'guest': 'web-1',"
                                " 'vdev': 'xvdb',"
                                " 'why': ''}";

static const char nothing[] = "{}";

static void test_list(void **unused)
{
    (void)unused;
    assert_int_equal(run("disk list", disk_list), CLI_OK);
    assert_string_equal(asked, "disk.list {}\n");
    says(out, "NAME");
    says(out, "10 GiB");
    says(out, "web-1");
    says(out, "arriving from host2, 41 %");
    says(out, "stale copy, of 10:12, kept as a base until its room is needed");
    says(out, "room for more: 512 MiB\n");
    assert_int_equal(run("disk list --json", disk_list), CLI_OK);
    says(out, "\"room\":536870912");
    assert_int_equal(run("disk list", always(nothing_there)), CLI_OK);
    says(out, "violin disk create NAME SIZE");
}

static void test_show(void **unused)
{
    (void)unused;
    assert_int_equal(run("disk show data", always(disk_show)), CLI_OK);
    assert_string_equal(asked, "disk.show {disk data}\n");
    says(out, "host2");
    says(out, "stale copy, of 10:12");
    says(out, "host3 did not answer whether it has a copy\n");
    says(out, "2 more hosts were not asked\n");
}

/* A host's old copy of a disk that may be in another domain: nobody here says that it is gone. */
static const char moved_out[] =
    "{'name': 'data',"
    " 'kind': 'old',"
    " 'state': 'old copy, of 10:12; it went to host3.venus.example.org',"
    " 'copies': [],"
    " 'silent': [],"
    " 'unasked': 0}";

static void test_show_moved_out(void **unused)
{
    (void)unused;
    assert_int_equal(run("disk show data", always(moved_out)), CLI_OK);
    says(out, "it went to host3.venus.example.org\n");
    says(out,
         "no other host of this domain has a copy of it; the primary copy is where its guest went "
         "(violin history)\n");
}

static void test_create(void **unused)
{
    (void)unused;
    assert_int_equal(run("disk create data 10G", creating), CLI_OK);
    assert_string_equal(
        asked,
        "disk.create {name data size 10737418240}\ndisk.making {id 0123}\ndisk.making {id 0123}\n"
        "disk.making {id 0123}\n");
    says(out, "disk data of 10 GiB is made\n");
    says(out, "violin disk attach data GUEST\n");
    says(out, "disk = [ 'phy:/dev/mapper/violin-data,xvda,w' ]\n");
    assert_int_equal(run("disk create data --copy root.img:512M --json", creating), CLI_OK);
    says(asked, "disk.create {name data size 536870912 image root.img}\n");
    says(out, "\"device\":\"/dev/mapper/violin-data\"");
    assert_string_equal(err, "");
    assert_int_equal(run("disk create data --copy root.img", creating), CLI_OK);
    says(asked, "disk.create {name data image root.img}\n");
    assert_int_equal(run("disk create data 10G", creating_fails), CLI_FAILED);
    says(err, "violin: disk data was not made: there is no room for it\n");
    assert_string_equal(out, "");
}

static void test_adopt(void **unused)
{
    (void)unused;
    assert_int_equal(run("disk adopt data /dev/vg0/data", adopting), CLI_OK);
    assert_string_equal(asked, "disk.adopt {name data path /dev/vg0/data}\n");
    assert_string_equal(
        out, "disk = [ 'phy:/dev/mapper/violin-data,xvda,w' ]\n"); /* alone: for a script */
    says(err, "put that line into the place of");
    assert_int_equal(run("disk adopt data Makefile", adopting), CLI_OK);
    says(asked, "/Makefile}\n"); /* a whole path */
    says(asked, "path /");
}

static const char grown[] = "{'name': 'data',"
                            " 'guest': 'web-1',"
                            " 'size': 2147483648,"
                            " 'former_size': 1073741824,"
                            " 'standby_renewed': true}";

static void test_grow(void **unused)
{
    (void)unused;
    assert_int_equal(run("disk grow data 2G", always(grown)), CLI_OK);
    assert_string_equal(asked, "disk.grow {disk data size 2147483648}\n");
    says(out, "disk data has grown to 2");
    says(out, "file system in web-1\n");
    says(out, "isn't protected until");
    assert_int_equal(run("disk grow data 2G", refuse), CLI_FAILED);
}

static void test_others(void **unused)
{
    static const struct {
        const char *words, *asks;
    } t[] = {
        {"disk remove data --yes", "disk.show {disk data}\ndisk.remove {disk data}\n"},
        {"disk remove data --force", "disk.show {disk data}\ndisk.remove {disk data force 1}\n"},
    };
    (void)unused;
    for (unsigned i = 0; i < sizeof t / sizeof *t; i++) {
        assert_int_equal(run(t[i].words, always(nothing)), CLI_OK);
        assert_string_equal(asked, t[i].asks);
        assert_string_equal(out, "");
        assert_int_equal(run(t[i].words, refuse), CLI_FAILED);
    }
    assert_int_equal(run("disk attach data web-1", always(attaching)), CLI_OK);
    assert_string_equal(asked, "disk.attach {disk data guest web-1}\n");
    assert_string_equal(out, "web-1 has data as xvdb\n");
    assert_int_equal(run("disk detach data", always(attaching)), CLI_OK);
    assert_string_equal(asked, "disk.detach {disk data}\n");
    assert_string_equal(out,
                        "data is taken from web-1; it stays here, even if the guest is removed "
                        "(violin disk remove data)\n");
    assert_int_equal(run("disk detach data", refuse), CLI_FAILED);
    assert_int_equal(run("disk remove data --force", always(disk_show)), CLI_OK);
    says(out, "stale copies stay on host2: to remove them, use `violin disk remove 0123` there\n");
    assert_int_equal(run("disk remove data --force", always(lost_disk)), CLI_OK);
    says(out, "`violin disk revive 0123`");
    assert_null(strstr(out, "remove"));
    assert_int_equal(run("disk remove data --force", always(twin_disk)), CLI_OK);
    assert_string_equal(out, "");
    assert_int_equal(run("disk remove data --force", always(standby_disk)), CLI_OK);
    assert_string_equal(out, "");
    assert_int_equal(run("disk attach data web-1 xvdb --json", always(attaching)), CLI_OK);
    assert_string_equal(asked, "disk.attach {disk data guest web-1 vdev xvdb}\n");
    says(out, "\"guest\":\"web-1\"");
}

static void test_wrong_use(void **unused)
{
    static const char *const bad[] = {"disk",
                                      "disk paint data",
                                      "disk create",
                                      "disk create data",
                                      "disk create data 10",
                                      "disk create data 10G --copy a",
                                      "disk create data --copy a --copy b",
                                      "disk create data --copy a:b",
                                      "disk create data 65T",
                                      "disk create data 0M",
                                      "disk grow data",
                                      "disk grow data 10",
                                      "disk grow data +1G",
                                      "disk show",
                                      "disk attach data",
                                      "disk attach a b c d",
                                      "disk adopt data",
                                      "disk remove",
                                      "disk detach",
                                      "disk list x"};
    (void)unused;
    for (unsigned i = 0; i < sizeof bad / sizeof *bad; i++) {
        assert_int_equal(run(bad[i], always(nothing)), CLI_USAGE);
        assert_string_equal(asked, "");
        assert_string_not_equal(err, "");
    }
}

/* What is missing is said, not that the command isn't known. */
static void test_missing(void **unused)
{
    static const struct {
        const char *words, *says;
    } t[] = {{"disk show", "violin: which disk? Use `violin disk show DISK`\n"},
             {"disk remove", "violin: which disk? Use `violin disk remove DISK`"},
             {"disk detach", "violin: which disk? Use `violin disk detach DISK`"},
             {"disk create", "violin: which name? Use `violin disk create NAME [SIZE]`"},
             {"disk create x", "violin: how large should it be?"},
             {"disk create x 1M more", "violin: `more` is one argument too many"},
             {"disk list x", "violin: `x` is one argument too many: use `violin disk list`\n"},
             {"disk paint data", "`disk paint` is not a command"}};
    (void)unused;
    for (unsigned i = 0; i < sizeof t / sizeof *t; i++) {
        assert_int_equal(run(t[i].words, always(nothing)), CLI_USAGE);
        says(err, t[i].says);
    }
}

static void test_copies(void **unused)
{
    struct diskcopy a = {.here = true, .kind = DISK_OLD, .generation = 7, .since = 1700000000}, b;
    struct vi_id id = {.b = {1, 2, 3}};
    struct diskcopy_question got;
    uint8_t buf[DISKCOPY_MAX + 1];
    int n = diskcopy_ask(&id, buf);
    (void)unused;
    assert_int_equal(n, 20); /* [1, disk] */
    assert_int_equal(decode_as(diskcopy_question, &got, buf, (size_t)n), 0);
    assert_true(vi_id_equal(&id, &got.disk) && !got.restored);
    for (int cut = 0; cut < n; cut++)
        assert_int_equal(decode_as(diskcopy_question, &got, buf, (size_t)cut), VI_EPROTO);
    n = diskcopy_encode(&a, buf);
    assert_true(n > 0);
    assert_int_equal(decode_as(diskcopy, &b, buf, (size_t)n), 0);
    assert_true(b.here && b.kind == DISK_OLD && b.generation == 7 && b.since == 1700000000);
    for (int cut = 0; cut < n; cut++)
        assert_int_equal(decode_as(diskcopy, &b, buf, (size_t)cut), VI_EPROTO);
    buf[n] = 0;
    assert_int_equal(decode_as(diskcopy, &b, buf, (size_t)n + 1), VI_EPROTO);
    a.partial = true;
    n = diskcopy_encode(&a, buf);
    assert_int_equal(decode_as(diskcopy, &b, buf, (size_t)n), 0);
    assert_true(b.partial && !b.displaced);
    a.here = false;
    n = diskcopy_encode(&a, buf);
    assert_int_equal(decode_as(diskcopy, &b, buf, (size_t)n), 0);
    assert_false(b.here);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_list),           cmocka_unit_test(test_show),
        cmocka_unit_test(test_show_moved_out), cmocka_unit_test(test_create),
        cmocka_unit_test(test_adopt),          cmocka_unit_test(test_others),
        cmocka_unit_test(test_grow),           cmocka_unit_test(test_wrong_use),
        cmocka_unit_test(test_missing),        cmocka_unit_test(test_copies),
    };
    return cmocka_run_group_tests(tests, set_up, tear_down);
}
