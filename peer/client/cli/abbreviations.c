/* A script may abbreviate an option, and a later option must not make that ambiguous. */
#include <string.h>

#include "peer/base/array.h"
#include "peer/client/cli/command.h"

/* The released options of the commands with this first word. A `|` precedes those that a later
 * release has added. Add each release's here. */
static const struct {
    const char *word, *options;
} released[] = {
    {"authority", "force host overlap passphrase-file"},
    {"backup", "passphrase-file"},
    {"clear", "within"},
    {"delegate", "ttl"},
    {"disk", "copy force | yes"},
    {"drain", "deadline wait within-domain | empty"},
    {"env", "append check copy disk force guests head image kernel max-memory memory network "
            "on-crash on-poweroff on-reboot priority ramdisk remove shares spread strict vcpus "
            "weight | disks type wait witnesses yes | bridge cdrom cloud dns firmware gateway "
            "max-pause packing sharing spare ssh-key user-data | lost max-disk max-guests "
            "max-vcpus min-memory owner until | add-ssh-key before choose delete every include "
            "keep max-snapshots now only quota rebuild recover replicas stop timeout verify"},
    {"events", "after follow limit | since"},
    {"explain", "host on"},
    {"federate", "card cpu guests memory | by-name"},
    {"guest", "check disks env follow force here max-memory memory name on-crash port room vcpus "
              "yes | min-memory remove replace storage without | address append autostart bridge "
              "cdrom cloud copy disk dns drop-snapshots file firmware gateway image kernel "
              "max-pause off print ramdisk salvage ssh-key standalone start-delay start-order "
              "timeout type user-data"},
    {"guests", "all off unmanaged"},
    {"history", "kind limit since"},
    {"image", "name | all"},
    {"init", "domain host"},
    {"invite", "ttl uses | operate"},
    {"join", "host | new"},
    {"members", "state why"},
    {"migrate", "force | max-pause salvage"},
    {"mode", "domain"},
    {"monitor", "kind subject"},
    {"pause", "for"},
    {"plan", "cpu env guest memory to without"},
    {"restore", "passphrase-file"},
    {"revoke", "why | yes"},
    {"status", "check"},
    {"top", "interval times"},
    {"trace", "limit"},
    {"usage", "by csv since until"},
    {"wake", "wait"},
    {"web", "listen"}};

/* The first release in which the letters began an option decides. */
bool cli_abbreviated(const char *word, const char *letters, size_t len, const char *option)
{
    unsigned begun = !strncmp("help", letters, len);
    const char *p = "";
    bool is_among = false;

    for (unsigned i = 0; i < ARRAY_SIZE(released); i++)
        if (!strcmp(released[i].word, word))
            p = released[i].options;

    for (size_t n; (n = strcspn(p, " ")) && !(*p == '|' && begun); p += n + (p[n] == ' '))
        if (n >= len && !strncmp(p, letters, len)) {
            begun++;
            is_among |= n == strlen(option) && !strncmp(p, option, n);
        }
    return is_among && begun == 1;
}
