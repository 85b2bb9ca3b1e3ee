#!/bin/bash
# memory_samples.sh FOLDER [GUEST...]: makes dumps of real guests' memory and disks, for bench_migrate.py.
#
# Four Debian guests (512 MiB, one CPU, no network card) boot from copies of one image in plain QEMU,
# one after the other. They do the same kind of work on different data (memory_samples_guest.py).
# Between two steps a guest waits, and its memory is copied. What FOLDER has already isn't made again.
#
#   root.img     the image from which all begin
#   N.disk       guest N's disk at the step "warm"; N is 1 to 4
#   N.warm       /usr was read; redis has 100,000 records, and sqlite 40,000
#   1.idle       3 s later
#   1.redis      after 10,000 requests, half of which write
#   1.sqlite     after 2,000 updates and 500 inserts in 25 transactions
#   1.floats0    a Python program has made 500,000 doubles
#   1.floats     it has changed them all, as a step of a simulation does
#
# The guest "postgres" has an image of its own:
#
#   postgres.img, postgres.disk
#   postgres.warm  pgbench has made a database of 150 MB, and run 2,000 transactions
#   postgres.idle  3 s later
#
# It needs root, 10 GB of room and about fifteen minutes of CPU.
# SUITE=bookworm says which Debian it is. MIRROR is where its packages are; by default, where apt gets them.
set -euo pipefail

[ $# -ge 1 ] || { echo "usage: $0 FOLDER [GUEST...]" >&2; exit 2; }
here=$(realpath "$(dirname "$0")")
suite=${SUITE:-bookworm}
mkdir -p "$1"
cd "$1"
shift
[ $# != 0 ] || set -- 1 2 3 4 postgres
qemu=
trap '[ -z "$qemu" ] || kill -KILL "$qemu" 2>/dev/null' EXIT

make_image() {
    local image=$1 server=$2
    echo "making the samples' image in $PWD"
    rm -rf tree
    SUITE=$suite nice /usr/bin/python3 -B "$here/../xen/images_debian.py" tree \
        systemd-sysv udev dbus linux-image-cloud-amd64 zstd python3 "$server"
    cp "$here/memory_samples_guest.py" tree/usr/local/bin/samples.py
    cat >tree/etc/systemd/system/samples.service <<'END'
[Unit]
After=multi-user.target redis-server.service
[Service]
ExecStart=/usr/bin/python3 /usr/local/bin/samples.py
StandardError=journal+console
END
    mkdir -p tree/etc/systemd/system/graphical.target.wants
    ln -s ../samples.service tree/etc/systemd/system/graphical.target.wants/
    cp tree/boot/vmlinuz-* "$image.kernel"
    cp tree/boot/initrd.img-* "$image.ramdisk"
    mke2fs -q -F -t ext4 -b 4096 -d tree image.new "$3"
    mv image.new "$image.img"
    rm -rf tree
}

run_guest() {
    local n=$1 image=$2 step=
    rm -f memory line.in line.out
    mkfifo line.in line.out
    cp --sparse=always "$image.img" disk
    nice qemu-system-x86_64 -nodefaults -display none -nic none -no-reboot -smp 1 -m 512 \
        -object memory-backend-file,id=ram,size=512M,mem-path=memory,share=on \
        -machine pc,memory-backend=ram -drive file=disk,format=raw,if=virtio,cache=unsafe \
        -kernel "$image.kernel" -initrd "$image.ramdisk" -serial "file:$n.console" -serial pipe:line \
        -append "root=/dev/vda rw console=ttyS0 quiet panic=-1 guest=$n" &
    qemu=$!
    exec 3<>line.out 4<>line.in
    while read -r -t 1800 -u 3 step && [ "$step" != end ]; do
        kill -STOP "$qemu"
        [ "$step" = booted ] || cp --sparse=always memory "$n.$step"
        [ "$step" != warm ] || cp --sparse=always disk disk.warm
        kill -CONT "$qemu"
        echo "guest $n: $step after $SECONDS s"
        echo >&4
    done
    [ "$step" = end ] || { echo "guest $n hangs: see $PWD/$n.console" >&2; exit 1; }
    kill "$qemu"
    wait "$qemu" || true
    qemu=
    exec 3>&- 4>&-
    rm -f memory disk line.in line.out
    mv disk.warm "$n.disk" # last, since it says that this guest is done
}

for n; do
    image=root server=redis-server size=1G
    [ "$n" != postgres ] || image=postgres server=postgresql size=2G
    [ -f "$image.img" ] || make_image $image $server $size
    [ -f "$n.disk" ] || run_guest "$n" $image
done
