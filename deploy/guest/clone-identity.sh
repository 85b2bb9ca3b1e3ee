# shellcheck shell=sh
# A boothook in the seed of a copy, which sets ORIGINALS to the instances that the copy descends from. cloud-init runs it
# in each boot, before its modules and before sshd starts, from the directory INSTANCES/INSTANCE_ID/boothooks.
instance=${0%/*/*}
instances=${instance%/*}

# cloud-init runs a module only if the instance has no semaphore for it. So the copy does just the part of a first boot
# that its originals haven't done. Other instances don't count, because they may be those of the image's maker.
inherit_set_up() {
    for original in $ORIGINALS; do
        for semaphore in "$instances/$original"/sem/*; do
            case ${semaphore##*/} in
            config_set_hostname | config_keys_to_console) ;; # These set the new name, and print the new host keys.
            *) [ ! -f "$semaphore" ] || cp "$semaphore" "$instance/sem/" ;;
            esac
        done

        # One module writes this script, and a later one runs it. The copy may have been made between the two.
        commands=$instances/$original/scripts/runcmd
        [ ! -f "$commands" ] || cp -p "$commands" "$instance/scripts/"
    done
}

# The module for host keys would also put the seed's keys back into authorized_keys, so it can't be used for this.
renew_host_key() {
    key=$1
    new=$instance/new-host-key
    # An example: 3072 SHA256:... root@mail (RSA)
    description=$(ssh-keygen -l -f "$key") || return 0
    bits=${description%% *}
    kind=$(echo "${description##* }" | tr -d '()' | tr '[:upper:]' '[:lower:]')

    rm -f "$new" "$new.pub" "$key-cert.pub"
    if ssh-keygen -q -t "$kind" -b "$bits" -N '' -f "$new"; then
        # Writing into the files keeps their owners, modes and SELinux labels.
        cat "$new" >"$key"
        cat "$new.pub" >"$key.pub"
        rm "$new" "$new.pub"
    else
        rm -f "$key" "$key.pub"
    fi
}

renew_machine_id() {
    [ -s /etc/machine-id ] || return 0
    # systemd mounts an id there if it has made that in this boot.
    ! grep -qs ' /etc/machine-id ' /proc/mounts || return 0

    old=$(cat /etc/machine-id)
    new=$(echo "$INSTANCE_ID" | tr -d -)
    [ "$old" != "$new" ] || return 0
    for file in /etc/machine-id /var/lib/dbus/machine-id; do
        [ ! -f "$file" ] || echo "$new" >"$file"
    done

    # journalctl shows only the directory that is named after the present id.
    for journal in /var/log/journal /run/log/journal; do
        [ ! -d "$journal/$old" ] || mv "$journal/$old" "$journal/$new"
    done
    # These have read the former id already.
    for service in systemd-journald systemd-networkd; do
        [ ! -d /run/systemd/system ] || systemctl try-restart "$service" || :
    done
}

[ ! -e "$instance/violin-clone" ] || exit 0
inherit_set_up
for file in /etc/ssh/ssh_host_*_key; do
    [ ! -f "$file" ] || renew_host_key "$file"
done
renew_machine_id
sync
: >"$instance/violin-clone"
