/* A request of another host's nbd, the kernel's word on a mirror, a table or its statistics, a
 * disk's record, a wish, a line of thin_delta or LVM. */
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "xen/disks/copy/keep.h"
#include "xen/disks/snap.h"
#include "xen/disks/pool/delta.h"
#include "xen/disks/pool/lvm_parse.h"
#include "xen/disks/store/record.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const uint64_t disk = 1 << 30;
    struct disk_mirror_status s;
    struct disk_request q;
    char text[256] = "";
    uint64_t handle;
    unsigned major_is, minor_is;
    if (size >= DISK_REPLY_SIZE)
        (void)disk_reply_decode(data, &handle);
    if (size >= DISK_REQUEST_SIZE && !disk_request_decode(&q, data, disk) && q.length &&
        q.command != DISK_SECTOR_SIZE &&
        (q.offset >= disk || disk_request_brings(&q) > DISK_IO_MAX || q.length > DISK_ZEROS_MAX ||
         q.offset + q.length > disk))
        abort();
    memcpy(text, data, size < sizeof text - 1 ? size : sizeof text - 1);
    if (!disk_mirror_status_parse(&s, text) && s.own_write_failed && !s.own_failed)
        abort();
    (void)disk_table_below("mirror", text, &major_is, &minor_is);
    (void)disk_table_below("delay", text, &major_is, &minor_is);
    (void)disk_area_parse(text, &handle, &handle);
    struct disk_counts c;
    if (!disk_counts_parse(&c, text) &&
        (c.id < 0 || !c.sectors || !c.step || !strstr(text, DISK_COUNTER)))
        abort();
    struct disk_range range;
    (void)delta_parse(&(struct delta_parser){0}, text, &range);
    if (delta_parse(&(struct delta_parser){128, .in_list = true}, text, &range) >= DELTA_SAME &&
        (!range.sectors || range.first + range.sectors > DISK_SECTORS_MAX))
        abort();
    struct lvm_listing listing = {0};
    lvm_parse_volume(&listing, text, "p");
    if (listing.group.area_used > listing.group.area_size ||
        lvm_parse_settings(text).threshold >= 100)
        abort();
    char pool[POOL_NAME];
    if (pool_name_parse(pool, text) && (pool[0] == '-' || strchr(pool, '/') != strrchr(pool, '/')))
        abort();
    struct home_wish wish;
    if (home_wish_decode(&wish, text) &&
        (wish.home.path[0] != '/' || strstr(wish.home.path, "/../")))
        abort();
    if (wish.demand.needs & ~wish.demand.has ||
        (disk_properties_of_target("raid", text) | disk_properties_of_target("mirror", text)) &
            ~DISK_RAID)
        abort();
    if (home_of_spelling(&wish.home, text, false))
        home_aside(&wish.home, &(struct vi_id){0}, text);
    struct disk_snap snap;
    if (snap_decode(&snap, (const char *)data, size) && (!snap.sectors || strchr(snap.name, '/')))
        abort();
    struct keep_question asked;
    if (keep_decode(&asked, data, size) && !keep_encode(&asked, (uint8_t[KEEP_SIZE]){0}))
        abort();
    struct disk_record r, again;
    if (!disk_record_decode(&r, (const char *)data, size)) {
        char record[DISK_RECORD_MAX];
        int n = disk_record_encode(&r, record, sizeof record);
        if (n < 0 || disk_record_decode(&again, record, (size_t)n) ||
            !vi_id_equal(&r.id, &again.id) || r.sector_size != again.sector_size)
            abort();
    }
    return 0;
}
