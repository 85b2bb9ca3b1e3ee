/* Keys, user data and raw images as people have them: what is accepted, doubted and refused. */
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#include "peer/base/array.h"
#include "peer/base/file.h"
#include "peer/base/rng.h"
#include "peer/base/text.h"
#include "peer/daemon/provision/input/input.h"
#include "tests/unit/unit.h"
#include "xen/disks/image/inspect.h"

#define BLOB "AAAAC3NzaC1lZDI1NTE5AAAAIFirstFirstFirstFirstFirstFirstFirstFirstKey"
#define KEY  "ssh-ed25519 " BLOB
#define YAML "#cloud-config\n"
#define MIME "Content-Type: multipart/mixed;\n boundary=\"B\"\nMIME-Version: 1.0\n\n"
#define PART "--B\nContent-Type: text/cloud-config\n"
#define MIB  (1 << 20)

/* `said` is a part of the refusal, or after "?" of the first warning. "": nothing is said. */
struct sample {
    const char *text, *said;
};

static const struct sample keys[] = {
    {"# team\r\n\r\n  " KEY " Jörg's \"old one\r\nssh-ed25519\t" BLOB, ""},
    {"No-Pty,command=\"echo \\\"a, b\\\"\" " KEY, ""},
    {KEY " a@b" KEY, "two keys"},
    {"# NO PRIVATE KEY HERE\n" KEY, ""},
    {KEY KEY, "two keys"},
    {KEY "\nsh-ed25519 " BLOB, "key 2 "},
    {BLOB, "no public key"},
    {"- " KEY, "no option"},
    {"host.example.org " KEY, "no option"},
    {"ssh-rsa AAAAB3NzaC1yc2EAAAABAwAAAAFB", "1024 bits"},
    {"ssh-dss AAAAB3NzaC1kc3M=", "?most images"},
    {"---- BEGIN SSH2 PUBLIC KEY ----\n", "ssh-keygen -i"},
    {"# nobody\n", "has no key"}};

static const struct sample user_data[] = {
    {"\n #Cloud-Config\r\n---\r\nruncmd:\r\n- 'ä\tb' #\tc\r\n- |\r\n  a\r\n  \tb\r\n", ""},
    {YAML "users: [default, {name: a, ssh_authorized_keys: [" KEY "]}]\n", ""},
    {YAML "write_files:\n- &a {path: a, content: !!binary YQ==}\n- <<: *a\n", ""},
    {"#!/bin/sh\r\necho MIME-Version: 1.0\r\n", ""},
    {"## template: jinja\n" YAML "hostname: {{ v1.instance_id }}\n", ""},
    {"#cloud-config-archive\n- content: a\n", ""},
    {"From nobody\n" MIME PART "Content-Transfer-Encoding: base64\n\ne30=\n--B--\n", ""},
    {"# cloud-config\n", "first line"},
    {"#cloud-init\n", "first line"},
    {"\n#!/bin/sh\n", "comes first"},
    {"## template: jinja\nhostname: a\n", "the line after"},
    {"\n" MIME PART, "before its MIME"},
    {"Content-Type: text/cloud-config\n\n{}\n", "add the header"},
    {"Content-Type: multipart/mixed; boundary=\"===1==\"\nMIME-Version: 1.0\n\n--===1==\n"
     "Content-Type: text/cloud-config\n\n{}\n--===1==--\n",
     ""},
    {"MIME-Version: 1.0\r\nContent-Type: multipart/mixed; boundary*0=a; "
     "boundary*1=b\r\n\r\n--ab\r\n"
     "\r\n#!/bin/sh\r\n--ab--\r\n",
     ""},
    {YAML "# MIME-Version: 1.0\npackages:\n\t- a\n", "not with a tab"},
    {YAML "packages:\n\t- a\n", "not with a tab"},
    {YAML "fqdn: ä\nhostname:\ta\n", "line 3 "},
    {YAML "fqdn: \xe4\n", "UTF-8"},
    {YAML "hostname:a\n", "`key: value`"},
    {YAML "fqdn: a\n---\nhostname: a\n", "second document"},
    {YAML "password: !secret\n", "begins with `!`"},
    {YAML "password: *secret\n", "alias"},
    {YAML "hostname: {{ name }}\n", "jinja"},
    {YAML "runcmd:\n- echo done: yes\n", "no command"},
    {YAML "write_files: [{content: !!binary YQ}]\n", "?base64"},
    {YAML "runcmd: reboot\n", "?a list"},
    {YAML "runcmd: [a]\nruncmd: [b]\n", "?twice"},
    {YAML "pakages: [a]\n", "?`packages`"},
    {YAML "users:\n- name: a\n", "?`- default`"},
    {YAML "ssh_authorized_keys: [ssh-rsa AAAAB3]\n", "?cut short"},
    {YAML "runcmd: [[test, a, '=', !!str =], 'true']\nfqdn: 2028-02-29\n", ""},
    {YAML "runcmd: [[test, a, =, b]]\n", "around `=`"},
    {YAML "runcmd: [true]\n", "no command"},
    {YAML "password: !!secret\n", "begins with `!`"},
    {YAML "user: {expiredate: 2027-02-29}\n", "no such date"},
    {YAML "write_files:\n- path: a\n- content: b\n", "?without `path`"},
    {YAML "users: [default, shell: sh]\n", "?no `name`"},
    {"#cloud-config-archive\n- content: |\n    " YAML "    a: b: c\n", "line 4 "},
    {"## template: jinja\n" YAML "packages:\n\t- {{ a }}\n", "?not with a tab"},
    {"#ps1_sysnative\n", "?Cloudbase-Init"},
    {YAML, "?does nothing"}};

static void expect(const struct objections *f, const char *what, const char *said)
{
    bool good = said[0] == '?' ? !f->refusal[0] && strstr(f->warning[0], said + 1)
                : said[0]      ? strstr(f->refusal, said) != NULL
                               : !f->refusal[0] && !f->n;
    if (!good)
        fail_msg("%s\nwanted: %s\nrefusal: %s\nwarning: %s", what, said, f->refusal, f->warning[0]);
}

static void samples(void **state)
{
    (void)state;
    for (size_t i = 0; i < ARRAY_SIZE(keys); i++) {
        struct objections f = {.n = 0};
        ssh_keys_check(keys[i].text, "keys", &f);
        expect(&f, keys[i].text, keys[i].said);
    }
    for (size_t i = 0; i < ARRAY_SIZE(user_data); i++) {
        struct objections f = {.n = 0};
        user_data_check(user_data[i].text, true, &f);
        expect(&f, user_data[i].text, user_data[i].said);
    }
}

static void a_key_that_loses_any_part_is_refused(void **state)
{
    (void)state;
    for (int from = 0; from < (int)strlen(KEY); from++)
        for (size_t to = (size_t)from + 1; to <= strlen(KEY); to++) {
            struct objections f = {.n = 0};
            char text[2 * sizeof KEY];
            snprintf(text, sizeof text, "%.*s%s", from, KEY, &KEY[to]);
            ssh_keys_check(text, "keys", &f);
            expect(&f, text, "key");
        }
}

/* cloud-init reads both kinds of line ends, so they never decide, however damaged a text is. */
static void line_ends_do_not_matter(void **state)
{
    static const char slips[] = " \t\n:-[{\"#!&*|";
    struct vi_rng rng;
    (void)state;
    vi_rng_seed(&rng, 1);

    for (unsigned i = 0; i < 3000; i++) {
        struct objections lf = {.n = 0}, crlf = {.n = 0};
        char text[300], windows[600] = "";
        strcpy(text, user_data[i % ARRAY_SIZE(user_data)].text);
        if (strchr(text, '\r'))
            continue;
        text[vi_rng_below(&rng, (uint32_t)strlen(text))] =
            slips[vi_rng_below(&rng, sizeof slips - 1)];
        for (const char *c = text; *c; c++)
            vi_text_add(windows, sizeof windows, "%s%c", *c == '\n' ? "\r" : "", *c);

        user_data_check(text, true, &lf);
        user_data_check(windows, true, &crlf);
        assert_string_equal(lf.refusal, crlf.refusal);
    }
}

/* clang-format off */
#define AT(at, bytes) {at, bytes, sizeof bytes - 1}
#define BOOTS AT(0, "\xeb\x63"), AT(510, "\x55\xaa")
#define GPT AT(512, "EFI PART"), AT(544, "\xff\x07"), AT(584, "\2\0\0\0\0\0\0\0\1\0\0\0\x80"), \
            AT(1024, "\x28\x73\x2a\xc1\x1f\xf8\xd2\x11"), AT(1064, "\xde\x07")
#define MBR BOOTS, AT(450, "\x83\0\0\0\1\0\0\0\xff\x07")
#define ISO AT(32768, "\1CD001"), AT(32848, "\0\2\0\0\0\0\2\0")

/* Each has 1 MiB. */
static const struct image {
    enum image_use use;
    const char *said;
    struct {
        uint64_t at;
        const char *bytes;
        size_t len;
    } part[5];
} images[] = {
    {IMAGE_FOR_BIOS, "", {MBR}},
    {IMAGE_FOR_UEFI, "", {GPT}},
    {IMAGE_FOR_CDROM, "", {ISO}},
    {IMAGE_FOR_GRUB, "", {AT(1028, "\0\4"), AT(1080, "\x53\xef")}},
    {IMAGE_FOR_KERNEL, "", {BOOTS, AT(500, "\xe0\xff"), AT(514, "HdrS")}},
    {IMAGE_FOR_UEFI, "?no EFI system", {MBR}},
    {IMAGE_FOR_BIOS, "?uefi", {GPT}},
    {IMAGE_FOR_BIOS, "?`cdrom`", {ISO}},
    {IMAGE_FOR_CDROM, "?no ISO", {MBR}},
    {IMAGE_FOR_BIOS, "?no partition table", {AT(0, "x")}},
    {IMAGE_FOR_BIOS, "unpack", {AT(257, "ustar")}},
    {IMAGE_FOR_DATA, "?unpack", {AT(257, "ustar")}},
    {IMAGE_FOR_CDROM, "another format", {AT(0, "QFI\xfb")}}};
/* clang-format on */

static void inspect(const struct image *image, off_t size, const char *said)
{
    struct objections f = {.n = 0};
    int fd = memfd_create("image", 0);
    char path[32];

    for (size_t i = 0; i < ARRAY_SIZE(image->part) && image->part[i].len; i++)
        assert_true(
            file_write_all_at(fd, image->part[i].bytes, image->part[i].len, image->part[i].at));
    assert_int_equal(ftruncate(fd, size), 0);
    snprintf(path, sizeof path, "/proc/self/fd/%d", fd);
    image_inspect(path, "image", image->use, &f);
    close(fd);
    expect(&f, "an image", said);
}

static void images_whole_and_cut(void **state)
{
    struct vi_rng rng;
    (void)state;
    vi_rng_seed(&rng, 2);

    for (size_t i = 0; i < ARRAY_SIZE(images); i++) {
        inspect(&images[i], MIB, images[i].said);
        for (unsigned n = 0; n < 50 && !images[i].said[0]; n++)
            inspect(&images[i], 40000 + (off_t)vi_rng_below(&rng, 700000), "is cut short");
    }
    inspect(&images[1], MIB - 512, "?may be cut short");
}

/* Of two partitions, one at 4 KiB or at 1 MiB has ext4. The larger one decides. */
static void images_for_grub(void **state)
{
    struct vi_rng rng;
    (void)state;
    vi_rng_seed(&rng, 3);

    for (unsigned n = 0; n < 64; n++) {
        bool has_grub = vi_rng_below(&rng, 2), is_second_ext = vi_rng_below(&rng, 2);
        uint8_t sector[512] = {
            0xeb, 0x63, [450] = 0x83, [454] = 8, [466] = 0x83, [471] = 8, [510] = 0x55, 0xaa};
        int fd = memfd_create("image", 0);
        char path[32];

        sector[459] = (uint8_t)(1 + 2 * vi_rng_below(&rng, 3));
        sector[475] = (uint8_t)(2 + 2 * vi_rng_below(&rng, 3));
        if (has_grub)
            memcpy(sector + 384, "GRUB ", 5);
        assert_int_equal(ftruncate(fd, 2 * MIB), 0);
        assert_true(file_write_all_at(fd, sector, sizeof sector, 0));
        assert_true(file_write_all_at(fd, "\x53\xef", 2, (is_second_ext ? MIB : 4096) + 1080));

        bool is_second_larger = sector[475] > sector[459];
        snprintf(path, sizeof path, "/proc/self/fd/%d", fd);
        assert_int_equal(image_needs_firmware(path),
                         !has_grub || is_second_larger != is_second_ext);
        close(fd);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(samples), cmocka_unit_test(a_key_that_loses_any_part_is_refused),
        cmocka_unit_test(line_ends_do_not_matter), cmocka_unit_test(images_whole_and_cut),
        cmocka_unit_test(images_for_grub)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
