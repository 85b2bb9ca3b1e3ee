/* udev_probe FOLDER MIB COMMAND: runs COMMAND while a disk that has a partition with a file system
 * is mirrored to a standby. For tests/disks/check_faults.py. */
#include "peer/base/file.h"
#include "tests/unit/xen/disks/agents_world.h"

#define FIRST_SECTOR 2048

static void partition(const char *path)
{
    const uint32_t extent[2] = {htole32(FIRST_SECTOR), htole32((uint32_t)sectors - FIRST_SECTOR)};
    uint8_t mbr[DISK_SECTOR] = {[450] = 0x83, [510] = 0x55, [511] = 0xaa};
    char command[256];
    int fd = open(path, O_RDWR | O_CLOEXEC);
    memcpy(mbr + 454, extent, sizeof extent);
    snprintf(command, sizeof command, "mke2fs -q -F -E offset=%d %s 1M", FIRST_SECTOR * DISK_SECTOR,
             path);
    must(system(command) || !file_write_all(fd, mbr, sizeof mbr) || fsync(fd) || close(fd), path,
         "");
}

int main(int argc, char **argv)
{
    const struct vi_id copy = {.b = {0xc0}};
    struct result r, served;
    struct line data, signs;
    char path[DISK_PATH];
    begin_world(argc, argv);
    open_hosts();
    must(ASK(r, hosts[0]->ops->create(hosts[0], &disk, names[0], sectors, NULL, NULL, on_done, &r)),
         "create", r.why);
    device(0, false, path);
    partition(path);
    must(disk_below("violin-host-a", path, r.why, sizeof r.why), "below", r.why);
    disk_drop_cache(path);

    line_open(&data, false);
    line_open(&signs, false);
    make_whole(0, &copy, &disk, sectors, (int[]){data.here, data.there},
               (int[]){signs.here, signs.there}, &served);
    must(argc < 4 || system(argv[3]), "the command", "");
    puts("the probe has ended");
    fflush(stdout);
    _exit(0);
}
