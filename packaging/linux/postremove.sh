#!/bin/sh
# Neither a removal nor a purge deletes data, settings, the master key or the user belay.
set -e
case "$1" in remove | 0) ;; *) exit 0 ;; esac
if [ -d /run/systemd/system ]; then systemctl daemon-reload; fi
if [ -d /var/lib/belay ]; then
  echo 'The data in /var/lib/belay and the settings in /etc/belay are kept.'
  echo 'Any members on this host keep running, but nothing starts them after a crash or a reboot.'
fi
