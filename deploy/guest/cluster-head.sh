# shellcheck shell=sh
# A part of a seed, which sets CLUSTER, ADDRESS and NAMES. It runs early in each boot.
#
# The head runs on while the queue has saved its nodes, and must not give their connections up.
if [ "${ADDRESS%/*} $CLUSTER-head" = "$(echo "$NAMES" | head -n 1)" ]; then
    # Linux repeats unanswered data every two minutes, so this lasts for over eight hours.
    echo 255 >/proc/sys/net/ipv4/tcp_retries2 || :
    # An idle connection with keepalive, such as that of ssh, lasts as long.
    echo 127 >/proc/sys/net/ipv4/tcp_keepalive_probes || :
    echo 240 >/proc/sys/net/ipv4/tcp_keepalive_intvl || :
    # Open MPI sets a keepalive of its own, and gives up after eight minutes. 0 switches that off.
    for name in OMPI_MCA_oob_tcp_keepalive_time PRTE_MCA_oob_tcp_keepalive_time \
        PRTE_MCA_prte_keepalive_time; do
        grep -qs "^$name=" /etc/environment || echo "$name=0" >>/etc/environment || :
    done
fi
