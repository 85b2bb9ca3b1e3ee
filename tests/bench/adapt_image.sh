#!/bin/bash
# adapt_image.sh FOLDER: makes the Debian guest of bench_adapt.py, unless FOLDER has it: kernel, ramdisk and root.img.
# It has systemd, a heartbeat, and PostgreSQL with 1 GiB of pgbench's data. A service runs each line that comes on the
# second serial port.
# This needs root, and takes about three minutes.
set -euo pipefail

here=$(dirname "$(realpath "$0")")
mkdir -p "${1:?usage: $0 FOLDER}"
cd "$1"
[ ! -e has-systemd ] || exit 0
echo "making the guests' image in $PWD"

rm -rf tree
/usr/bin/python3 -B "$here/../xen/images_debian.py" tree linux-image-cloud-amd64 zstd procps postgresql systemd-sysv dbus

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
units=tree/etc/systemd/system
cat >$units/shell.service <<'END'
[Unit]
After=multi-user.target
[Service]
ExecStart=/serve
OOMPolicy=continue
IgnoreSIGPIPE=no
[Install]
WantedBy=graphical.target
END
mkdir $units/postgresql@.service.d
printf '[Service]\nCPUAffinity=0\n' >$units/postgresql@.service.d/one-cpu.conf
cc -O2 -o tree/usr/bin/heartbeat "$here/heartbeat.c"
cp "$here/heartbeat.service" $units
systemctl -q --root tree enable shell heartbeat
systemctl -q --root tree mask timers.target getty.target
rm $units/multi-user.target.wants/postgresql.service

cp tree/boot/vmlinuz-* kernel
cp tree/boot/initrd.img-* ramdisk
mke2fs -q -F -t ext4 -b 4096 -d tree root.new 5G
mv root.new root.img
touch has-systemd
rm -rf tree
