#!/bin/bash
# container.sh ROOT CGROUP: boots systemd in a container, in the network namespace that has the name of ROOT.
set -euo pipefail

# A plain file takes the place of a setting of the machine's kernel.
substitute() {
  mkdir -p "/run/kernel${1%/*}"
  echo "$2" >"/run/kernel$1"
  mount --bind "/run/kernel$1" "$1"
}

case $1 in
  nspawn)
    mount -t cgroup2 cgroup2 /sys/fs/cgroup
    exec systemd-nspawn --directory="$2" --network-namespace-path="/run/netns/${2##*/}" --register=no --keep-unit \
      --link-journal=no --resolv-conf=off --console=pipe --drop-capability=CAP_SYS_RESOURCE --system-call-filter=@memlock \
      --bind-ro="${2%/*}/mirror:/srv/mirror" --bind-ro="$0:/opt/container.sh" bash /opt/container.sh init
    ;;
  init)
    for tree in /proc/sys/{vm,kernel,fs} /sys/kernel; do
      [[ $(findmnt -n -o OPTIONS -T "$tree" | tail -1) == ro,* ]] || exit 1
    done
    substitute /proc/sys/vm/swappiness 60
    substitute /proc/sys/net/ipv4/tcp_keepalive_time 7200
    substitute /proc/sys/vm/max_map_count 65530
    [ ! -e /proc/sys/vm/zone_reclaim_mode ] || substitute /proc/sys/vm/zone_reclaim_mode 0
    # The container sees a kernel without transparent huge pages.
    mount -t tmpfs -o ro tmpfs /sys/kernel/mm
    exec /lib/systemd/systemd
    ;;
  *)
    mkdir "$2"
    echo $$ >"$2/cgroup.procs"
    exec unshare --cgroup --pid --mount-proc --kill-child bash "$0" nspawn "$1"
    ;;
esac
