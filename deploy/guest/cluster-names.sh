# shellcheck shell=sh
# A part of a seed, which sets CLUSTER and NAMES. cloud-init may write /etc/hosts anew from its templates.
for file in /etc/hosts /etc/cloud/templates/hosts.*.tmpl; do
    [ ! -f "$file" ] || grep -q " $CLUSTER-1\$" "$file" || printf '\n%s' "$NAMES" >>"$file"
done
