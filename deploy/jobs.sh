#!/bin/sh
# jobs.sh: prints how many jobs a build may run at once: one for each core, as far as the free memory allows.
job_kb=$((512 * 1024)) # a link of a test program takes the most

cores=$(nproc 2>/dev/null || echo 1)
free_kb=$(awk '$1 == "MemAvailable:" { print $2 }' /proc/meminfo 2>/dev/null)

# A container or a service sees the host's memory there, and has its own limit in a cgroup or in one above that.
cgroup=$(sed -n 's/^0:://p' /proc/self/cgroup 2>/dev/null)
while [ -n "$free_kb" ]; do
    limit=$(cat "/sys/fs/cgroup$cgroup/memory.max" 2>/dev/null)
    if [ -n "$limit" ] && [ "$limit" != max ] && [ $((limit / 1024)) -lt "$free_kb" ]; then
        free_kb=$((limit / 1024))
    fi
    [ -n "$cgroup" ] || break
    cgroup=${cgroup%/*}
done

fitting=$((${free_kb:-0} / job_kb))
[ "$fitting" -ge 1 ] || fitting=1
echo $((fitting < cores ? fitting : cores))
