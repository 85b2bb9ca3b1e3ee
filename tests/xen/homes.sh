#!/bin/bash
# homes.sh PROBE [FACT...]: runs in the machine of check_homes.py. Each fact prints "ok NAME" or "FAIL NAME".
probe=$1
shift

# Storage whose writes take 200 ms. Volumes are made before it is slowed.
slow() { dmsetup reload slow --table "0 600000 delay /dev/loop0 0 0 /dev/loop0 0 $1" && dmsetup resume slow; }

storage() {
    truncate -s 300M /tmp/a.pv /tmp/b.pv
    losetup /dev/loop0 /tmp/a.pv
    losetup /dev/loop1 /tmp/b.pv
    dmsetup create slow --table "0 600000 linear /dev/loop0 0"
    vgcreate -q a /dev/mapper/slow
    vgcreate -q -s 8m b /dev/loop1
    lvcreate -qy -T a/pool -L 96M
    lvcreate -qy -T b/pool -L 96M
    mkdir -p /tmp/one /tmp/two
    slow 200
}

fill() { head -c 2M /dev/urandom | dd of="$1" bs=1M iflag=fullblock conv=notrunc,fsync status=none; }
moves() { "$probe" "$@" | tee /tmp/said; grep -q '^moved' /tmp/said; }
stays() { "$probe" "${@:2}" | tee /tmp/said; grep -q "^stays: .*$1" /tmp/said; }
arrived() { sed -n 's/^moved to //p' /tmp/said; }
aside() { echo "$1"/violin.*."$2".copy; }
sum() { dd if="$1" iflag=direct bs=1M count=12 status=none | md5sum; }
same() { [ -e "$1" ] && [ -e "$2" ] && [ "$(sum "$1")" = "$(sum "$2")" ]; }

# qemu FORMAT FILE DRIVE: an emulated disk has a named drive, and one of Xen's driver hasn't.
qemu() {
    local drive=(-blockdev "driver=$1,node-name=d,file.driver=file,file.filename=$2,file.locking=off")
    [ "$3" = emulated ] && drive=(-drive "if=none,id=d,format=$1,file=$2")
    qemu-system-x86_64 -S -m 16 -nodefaults -display none -daemonize -pidfile /tmp/qemu.pid "${drive[@]}" \
        -device ide-hd,id=disk,drive=d -qmp unix:/tmp/qmp,server=on,wait=off -qmp unix:/tmp/qmp.guest,server=on,wait=off
}
quit() {
    kill "$(cat /tmp/qemu.pid)"
    while [ -e /tmp/qemu.pid ]; do sleep 0.1; done
}

a_volume_arrives_as_a_volume() {
    lvcreate -qy -n web-disk -L 12M a && fill /dev/a/web-disk &&
        moves /dev/a /dev/b /dev/a/web-disk device=/dev/a/web-disk &&
        [ ! -e /dev/a/web-disk ] && same "$(aside /dev/a web-disk)" /dev/b/web-disk
}

it_returns_to_its_own_volume() {
    local was
    was=$(lvs --noheadings -o lv_uuid "$(aside /dev/a web-disk)")
    moves /dev/b /dev/a /dev/b/web-disk started=web-disk-at-b && [ ! -e /dev/b/web-disk ] &&
        [ "$was" = "$(lvs --noheadings -o lv_uuid a/web-disk)" ] && same "$(aside /dev/b web-disk)" /dev/a/web-disk
}

a_thin_volume_stays_thin() {
    lvcreate -qy -n thin -V 12M --thinpool pool a && moves /dev/a /dev/b /dev/a/thin device=/dev/a/thin &&
        same "$(aside /dev/a thin)" /dev/b/thin && [ "$(dmsetup status b-thin | cut -d' ' -f4)" -lt 14000 ]
}

without_waiting_for_writes_a_copy_is_wrong() {
    lvcreate -qy -n hasty -L 12M a && moves /dev/a /dev/b /dev/a/hasty device=/dev/a/hasty hasty &&
        [ -e /dev/b/hasty ] && ! same "$(aside /dev/a hasty)" /dev/b/hasty
}

a_raw_file_arrives_as_a_file() {
    local loop
    truncate -s 12M "/tmp/one/my disk.img" && fill "/tmp/one/my disk.img" &&
        loop=$(losetup -f --show "/tmp/one/my disk.img") && moves /tmp/one /tmp/two "/tmp/one/my disk.img" "device=$loop" &&
        [ ! -e "/tmp/one/my disk.img" ] && cmp /tmp/one/violin.*."my disk.img.copy" "/tmp/two/my disk.img" &&
        [ "$(stat -c %b "/tmp/two/my disk.img")" -lt 14000 ]
}

a_partition_arrives_in_the_folder() {
    local loop
    truncate -s 20M /tmp/whole && loop=$(losetup -f --show /tmp/whole) && addpart "$loop" 1 2056 24576 &&
        fill "${loop}p1" && moves "${loop}p1" /dev/b "${loop}p1" "device=${loop}p1" && same "${loop}p1" "$(arrived)"
}

a_namesake_is_never_touched() {
    lvcreate -qy -n twin -L 12M a && lvcreate -qy -n twin -L 12M b && fill /dev/b/twin && sum /dev/b/twin >/tmp/was &&
        stays "/dev/b/twin exists" /dev/a /dev/b /dev/a/twin device=/dev/a/twin && sum /dev/b/twin | cmp - /tmp/was
}

a_cut_copy_leaves_nothing() {
    lvremove -qf b/twin && stays "" /dev/a /dev/b /dev/a/twin device=/dev/a/twin cut && [ -e /dev/a/twin ] &&
        ! lvs b | grep twin
}

qcow2_outlives_a_cut_copy() {
    truncate -s 12M /tmp/base && fill /tmp/base && qemu-img create -q -f qcow2 -F raw -b /tmp/base /tmp/one/q.qcow2 &&
        qemu qcow2 /tmp/one/q.qcow2 && stays "" /tmp/one /tmp/two /tmp/one/q.qcow2 qcow2 qemu=/tmp/qmp cut &&
        ! compgen -G '/tmp/two/*q.qcow2*'
}

qcow2_arrives_as_qcow2() {
    moves /tmp/one /tmp/two /tmp/one/q.qcow2 qcow2 qemu=/tmp/qmp && quit &&
        qemu-img compare -U -f qcow2 -F qcow2 "$(aside /tmp/one q.qcow2)" /tmp/two/q.qcow2 &&
        qemu-img check -U -f qcow2 /tmp/two/q.qcow2 && [ "$(stat -c %s /tmp/two/q.qcow2)" -lt 9000000 ]
}

qcow2_returns() {
    moves /tmp/two /tmp/one /tmp/two/q.qcow2 qcow2 started=q-at-two &&
        qemu-img compare -U -f qcow2 -F qcow2 "$(aside /tmp/two q.qcow2)" /tmp/one/q.qcow2
}

an_emulated_disk_is_copied_by_its_qemu() {
    truncate -s 12M /tmp/one/hvm.img && qemu raw /tmp/one/hvm.img emulated &&
        moves /tmp/one /tmp/two /tmp/one/hvm.img qemu=/tmp/qmp device=/dev/null && quit &&
        cmp "$(aside /tmp/one hvm.img)" /tmp/two/hvm.img
}

qemu_copies_onto_an_old_copy() {
    fill /tmp/two/hvm.img && qemu raw /tmp/two/hvm.img emulated &&
        moves /tmp/two /tmp/one /tmp/two/hvm.img qemu=/tmp/qmp device=/dev/null && quit &&
        cmp "$(aside /tmp/two hvm.img)" /tmp/one/hvm.img
}

an_emulated_disk_on_a_volume_is_heard() {
    lvcreate -qy -n hvm -L 12M a && qemu raw /dev/a/hvm emulated &&
        moves /dev/a /dev/b /dev/a/hvm qemu=/tmp/qmp device=/dev/a/hvm && quit && same "$(aside /dev/a hvm)" /dev/b/hvm
}

storage
for fact; do
    if $fact; then echo "ok $fact"; else echo "FAIL $fact"; fi
done
