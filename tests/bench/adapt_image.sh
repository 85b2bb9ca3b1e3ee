#!/bin/bash
# adapt_image.sh FOLDER: makes the Debian guest of bench_adapt.py, unless FOLDER has it: kernel, ramdisk and root.img.
# It has PostgreSQL with 1 GiB of pgbench's data. Its first process runs each line that comes on the second serial port.
# This needs root, and takes about three minutes.
set -euo pipefail

mkdir -p "${1:?usage: $0 FOLDER}"
cd "$1"
[ ! -e root.img ] || exit 0
echo "making the guests' image in $PWD"

suite=$(sed -n 's/^VERSION_CODENAME=//p' /etc/os-release)
# shellcheck disable=SC2016 # apt expands it
from=$(apt-get indextargets --format '$(REPO_URI)' "Codename: $suite" | sed -n 1p)
rm -rf tree
mmdebstrap --quiet --variant=minbase --include=linux-image-cloud-amd64,zstd,procps,postgresql "$suite" tree ${from:+"$from"}

unshare --net --mount --ipc --pid --fork chroot tree env LC_ALL=C sh -e <<'END'
mount -t proc proc /proc
mount -t tmpfs shm /dev/shm
pg_conftool set listen_addresses ''
pg_conftool set max_wal_size 128MB
for setting in autovacuum fsync ssl; do pg_conftool set $setting off; done
service postgresql start
runuser -u postgres -- pgbench --initialize --init-steps=dtGvp --scale=68
runuser -u postgres -- psql -qc 'create extension pg_prewarm'
service postgresql stop
END

install /dev/stdin tree/serve <<'END'
#!/bin/bash
export PATH=/usr/sbin:/usr/bin
stty -F /dev/ttyS1 raw -echo
exec 3<>/dev/ttyS1
echo "ended 0" >&3
while read -r line <&3; do
    (eval "$line") </dev/null >&3 2>&1
    printf '\nended %s\n' $? >&3
done
END
cp tree/boot/vmlinuz-* kernel
cp tree/boot/initrd.img-* ramdisk
mke2fs -q -F -t ext4 -b 4096 -d tree root.new 3G
mv root.new root.img
rm -rf tree
