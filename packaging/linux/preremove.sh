#!/bin/sh
# For a removal, dpkg passes "remove" and rpm passes 0. Anything else is an upgrade.
set -e
case "$1" in remove | 0) ;; *) exit 0 ;; esac
[ -d /run/systemd/system ] || exit 0
# Stopping the agent leaves its members running.
systemctl disable --now belay-agent.service belay-server.service || echo 'Stop belay-agent and belay-server by hand.' >&2
