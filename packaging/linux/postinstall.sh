#!/bin/sh
# dpkg passes "configure" and any earlier version; rpm passes the number of installed versions.
set -e
case "$1:${2:-}" in
  configure: | 1:) upgrade=no ;;
  configure:* | [2-9]:) upgrade=yes ;;
  *) exit 0 ;;
esac
[ -d /run/systemd/system ] || exit 0
systemctl daemon-reload
if [ "$upgrade" = no ]; then
  echo 'Start Belay with "belay setup server" or "belay setup agent".'
  exit 0
fi
# A running service would load parts of the new release. The agent's members keep running, and a stopped service stays stopped.
for unit in belay-server.service belay-agent.service; do
  systemctl try-restart "$unit" || echo "$unit did not restart; see: journalctl --unit $unit" >&2
done
