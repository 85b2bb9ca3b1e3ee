#!/bin/sh
# setup.sh head|node CLUSTER: installs Slurm at a guest's first boot. The head also serves the homes and the accounts.
set -eu
role=$1 cluster=$2 here=/opt/violin-slurm

install_packages() {
    export DEBIAN_FRONTEND=noninteractive
    # Debian 12's plugin for MPI opens libpmix.so, which only libpmix-dev has.
    until apt-get update -q &&
        apt-get install -y -q --no-install-recommends munge slurm-client openmpi-bin libpmix-dev "$@"; do
        sleep 10
    done
}

# Writes the standard input to a file, and makes its directory.
write() {
    install -D -m 644 /dev/stdin "$1"
}

set_up_logins() {
    cat >>/etc/environment <<END
SQUEUE_FORMAT="%.10i %.10j %.8u %.2t %.10M %.5D %16R %k"
SACCT_FORMAT=JobID,JobName,User,State,ExitCode,Elapsed,TotalCPU,MaxRSS
END
    # A node gets a new host key when it is made anew.
    write /etc/ssh/ssh_config.d/cluster.conf <<END
Host $cluster-? $cluster-??
    IdentityFile ~/.ssh/id_cluster
    StrictHostKeyChecking no
    UserKnownHostsFile /dev/null
    LogLevel ERROR
END
}

serve_files() {
    install -D -m 400 /etc/munge/munge.key /srv/cluster/munge.key
    network=$(ip -4 route show dev eth0 scope link | cut -d ' ' -f 1)
    cat >>/etc/exports <<END
/home $network(rw,no_subtree_check)
/srv/cluster $network(ro,subtree_check,no_root_squash)
END
    # A saved node couldn't return an NFS delegation, and others would wait for that file.
    echo 'fs.leases-enable = 0' | write /etc/sysctl.d/cluster.conf
    systemctl restart systemd-sysctl nfs-server
}

start_accounting() {
    # On Debian 13, slurmdbd's first query fails if it has had to create the database itself.
    mariadb <<END
CREATE DATABASE slurm_acct_db;
CREATE USER slurm@localhost IDENTIFIED VIA unix_socket;
GRANT ALL ON slurm_acct_db.* TO slurm@localhost;
END
    install -o slurm -g slurm -m 600 /dev/stdin /etc/slurm/slurmdbd.conf <<END
DbdHost=localhost
SlurmUser=slurm
PidFile=/var/lib/slurm/slurmctld/slurmdbd.pid
LogFile=/var/log/slurm/slurmdbd.log
StorageType=accounting_storage/mysql
StorageUser=slurm
END
    systemctl restart slurmdbd
}

set_up_head() {
    # slurmctld can't start for the first time until slurmdbd has made its tables.
    write /etc/systemd/system/slurmctld.service.d/cluster.conf <<END
[Unit]
After=slurmdbd.service

[Service]
Restart=on-failure
RestartSec=2
END
    install_packages slurmctld slurmdbd mariadb-server nfs-kernel-server libopenmpi-dev gcc
    serve_files
    start_accounting
    ln -s $here/job_submit.lua /srv/cluster/slurm.conf /etc/slurm

    write /etc/systemd/system/violin-slurm.service <<END
[Unit]
Description=Turns of Slurm's jobs in Violin's queue
After=network-online.target munge.service

[Service]
ExecStart=/usr/bin/python3 -B $here/service.py $cluster
RuntimeDirectory=violin-slurm
StateDirectory=violin-slurm
Restart=always
RestartSec=2

[Install]
WantedBy=multi-user.target
END
    systemctl daemon-reload
    systemctl enable --now violin-slurm
}

set_up_node() {
    # This comes first, since Debian 13's package starts slurmd even without a slurm.conf.
    write /etc/systemd/system/slurmd.service.d/cluster.conf <<END
[Unit]
RequiresMountsFor=/home /srv/cluster
ConditionPathExists=/etc/slurm/slurm.conf

[Service]
ExecStartPre=/bin/sh $here/setup.sh booted $cluster
Restart=on-failure
RestartSec=5
END
    install_packages slurmd nfs-common libnss-extrausers

    mkdir -p /srv/cluster
    cat >>/etc/fstab <<END
$cluster-head:/srv/cluster /srv/cluster nfs4 ro,actimeo=1,_netdev 0 0
$cluster-head:/home /home nfs4 _netdev 0 0
END
    until mount /srv/cluster; do
        sleep 10
    done
    until [ -e /srv/cluster/slurm.conf ]; do
        sleep 1
    done
    mount /home

    ln -sf /srv/cluster/passwd /srv/cluster/group /var/lib/extrausers
    sed -i -E '/extrausers/!s/^(passwd|group):.*/& extrausers/' /etc/nsswitch.conf
    install -o munge -g munge -m 600 /srv/cluster/munge.key /etc/munge/munge.key
    ln -s /srv/cluster/slurm.conf /etc/slurm
    touch /run/violin-slurm-booted
    systemctl restart munge
    systemctl enable slurmd
    systemctl restart slurmd
}

# Lets Slurm requeue the jobs that ran on this node before it rebooted. It comes back as soon as its slurmd registers.
report_boot() {
    [ ! -e /run/violin-slurm-booted ] || return 0
    # If such a job came here again, its MPI step would fail on the files that it has left.
    find /var/lib/slurm/slurmd -mindepth 1 -delete
    jobs=$(squeue -h -t RUNNING,COMPLETING -w "$(hostname -s)" -o %A)
    [ -z "$jobs" ] || scontrol update NodeName="$(hostname -s)" State=DOWN Reason="it has rebooted"
    touch /run/violin-slurm-booted
}

case $role in
head) set_up_logins; set_up_head ;;
node) set_up_logins; set_up_node ;;
booted) report_boot ;;
esac
