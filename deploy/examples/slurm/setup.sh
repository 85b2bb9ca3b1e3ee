#!/bin/sh
# The user data of slurm.env. At a guest's first boot, it makes the head a Slurm controller with an NFS home,
# and any other guest a node. `sh setup.sh files FOLDER` only writes Slurm's files.
set -eu

HOST=${HOST:-host1.example.org} # a Violin host that serves owners, as the head reaches it
NODES=${NODES:-8}
CPUS=${CPUS:-4}
MEMORY=${MEMORY:-3500} # MiB that a node's kernel leaves to jobs
CLUSTER=${CLUSTER:-$(hostname -s | sed 's/-[^-]*$//')}

write_files() {
    cat >"$1/slurm.conf" <<END
ClusterName=$CLUSTER
SlurmctldHost=$CLUSTER-head
SlurmUser=slurm
StateSaveLocation=/var/lib/slurm/slurmctld
SlurmdSpoolDir=/var/lib/slurm/slurmd
SlurmctldPidFile=/run/slurmctld.pid
SlurmdPidFile=/run/slurmd.pid
ProctrackType=proctrack/linuxproc
SelectType=select/linear

# Nodes are off until a job needs them, and stop when they have been idle for a minute.
ResumeProgram=$1/resume
ResumeFailProgram=$1/give-up
SuspendProgram=$1/suspend
SuspendTime=60
SuspendTimeout=90
ResumeRate=0
SuspendRate=0
PrivateData=cloud
SlurmctldParameters=idle_on_node_suspend

# A node may wait for hours, stand still while it migrates, or be slow while it is parked. None of that is a fault.
ResumeTimeout=65000
SlurmdTimeout=0
MessageTimeout=100
BatchStartTimeout=3600
UnkillableStepTimeout=3600
ReturnToService=2
TreeWidth=65533
# Slurm can't tell for how long a job was parked.
OverTimeLimit=UNLIMITED

NodeName=$CLUSTER-[1-$NODES] CPUs=$CPUS RealMemory=$MEMORY State=CLOUD
PartitionName=all Nodes=ALL Default=YES DefaultTime=60 MaxTime=7-0
END

    cat >"$1/ssh_config" <<END
HostName $HOST
User violin-user
IdentityFile $1/start.key
UserKnownHostsFile $1/known_hosts
StrictHostKeyChecking accept-new
BatchMode yes
ServerAliveInterval 30
END

    cat >"$1/resume" <<'END'
#!/bin/sh
# Slurm calls this as resume, suspend or give-up, with a list of nodes.
PATH=/usr/bin:/bin

violin() {
    ssh -n -F "$(dirname "$0")/ssh_config" violin "$@"
}

# The connection may break while the nodes wait, and the hosts may be busy.
start() {
    until violin start "$@" || ! sinfo -h -n "$1" -o %t | grep -q '#'; do
        sleep 5
    done
}

stop() {
    for _ in 1 2 3 4 5; do
        violin stop --force "$1" && return
        sleep 5
    done
}

case $(basename "$0") in
resume)
    # Each job's nodes start by themselves, since all of them together might never fit.
    squeue -h -t CONFIGURING -w "$1" -o '%N %l' | {
        while read -r nodes limit; do
            start "$nodes" --run-time "$limit" &
        done
        wait
    }
    # These were powered up by hand.
    nodes=$(sinfo -h -n "$1" -o '%t %N' | awk '$1 == "idle#" { print $2 }')
    [ -z "$nodes" ] || start "$nodes"
    ;;
suspend) stop "$1" ;;
give-up) stop "$1" && scontrol update NodeName="$1" State=RESUME ;;
esac
END
    chmod 755 "$1/resume"
    ln -sf resume "$1/suspend"
    ln -sf resume "$1/give-up"
    [ -e "$1/start.key" ] || ssh-keygen -q -t ed25519 -N '' -C "$CLUSTER-head" -f "$1/start.key"
}

install_packages() {
    export DEBIAN_FRONTEND=noninteractive
    until apt-get update -q && apt-get install -y -q --no-install-recommends munge openmpi-bin "$@"; do
        sleep 10
    done
}

set_up_head() {
    install_packages slurmctld slurm-client nfs-kernel-server libopenmpi-dev gcc
    write_files /etc/slurm
    install -o slurm -m 644 /dev/null /etc/slurm/known_hosts
    chown slurm /etc/slurm/start.key

    mkdir -p /srv/cluster
    cp -p /etc/slurm/slurm.conf /etc/munge/munge.key /srv/cluster
    network=$(ip -4 route show dev eth0 scope link | cut -d ' ' -f 1)
    printf '%s\n' "/home $network(rw,no_subtree_check)" "/srv/cluster $network(ro,no_subtree_check,no_root_squash)" >>/etc/exports
    systemctl restart nfs-server slurmctld
}

set_up_node() {
    # This comes first, since Debian 13's package starts slurmd even without a slurm.conf.
    mkdir -p /etc/systemd/system/slurmd.service.d
    cat >/etc/systemd/system/slurmd.service.d/cluster.conf <<END
[Unit]
RequiresMountsFor=/home /srv/cluster
ConditionPathExists=/etc/slurm/slurm.conf

[Service]
Restart=on-failure
RestartSec=5
END
    install_packages slurmd slurm-client nfs-common

    mkdir -p /srv/cluster
    printf '%s\n' "$CLUSTER-head:/srv/cluster /srv/cluster nfs4 ro,_netdev 0 0" "$CLUSTER-head:/home /home nfs4 _netdev 0 0" >>/etc/fstab
    until mount /srv/cluster; do
        sleep 10
    done
    install -o munge -g munge -m 600 /srv/cluster/munge.key /etc/munge/munge.key
    ln -s /srv/cluster/slurm.conf /etc/slurm/slurm.conf
    systemctl enable slurmd
    shutdown -h +1 # Slurm expects it to be off
}

case ${1:-$(hostname -s)} in
files) write_files "$2" ;;
*-head) set_up_head ;;
*) set_up_node ;;
esac
