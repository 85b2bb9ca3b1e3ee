# shellcheck shell=sh
# A part of a seed, which sets CLUSTER, ADDRESS and KEY. It runs early in each boot.
if [ -n "$KEY" ] && [ ! -s /etc/violin/cluster.key ]; then
    mkdir -p /etc/violin
    (umask 77 && echo "$KEY" >/etc/violin/cluster.key)
fi
python=$(sed -n '1s/^#! *//p' "$(command -v cloud-init)")
program="${python:-/usr/bin/python3} /usr/local/share/violin/guest/violin-cluster.py $CLUSTER $ADDRESS"
if [ -e /etc/violin/no-cluster ]; then
    :
elif [ -d /run/systemd/system ]; then
    cat >/run/systemd/system/violin-cluster.service <<END
[Unit]
Description=Hostfile, keys and routing of a Violin cluster
After=cloud-config.target
Before=cloud-final.service

[Service]
Type=notify
ExecStart=$program
TimeoutStartSec=10min
Restart=on-failure
RestartSec=10
END
    systemctl start --no-block violin-cluster
else
    setsid sh -c "exec $program" </dev/null >/var/log/violin-cluster.log 2>&1 &
fi
