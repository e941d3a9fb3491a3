/** What happens to the process of a standalone server, and the commands that are left to its owner. */

import { commandLine } from '../../../../base/commandLine.ts';
import type { LocalServer } from '../../../../protocol/standalone.ts';
import { needsChown } from '../../core/activity/standalone.ts';

function systemctl({ manager }: LocalServer, verb: 'enable' | 'disable'): string | null {
  if (manager?.kind !== 'systemd') return null;
  const program = manager.isUserUnit ? ['systemctl', '--user'] : ['sudo', 'systemctl'];
  return commandLine(...program, verb, '--now', manager.unit);
}

const chown = ({ dataPath }: LocalServer, user: number): string =>
  commandLine('sudo', 'chown', '-R', String(user), dataPath);

/** How the user stops the server, and lets the agent use its files. Null if the agent does all that itself. */
export function handOver(server: LocalServer): string | null {
  const { pid, manager, users } = server;
  const grant = users && needsChown(server) ? chown(server, users.agent) : null;
  if (manager?.kind === 'other')
    return `stop it in ${manager.name}, and remove it from that configuration${grant ? `; then run ${grant}` : ''}`;
  const stop =
    systemctl(server, 'disable') ?? (grant && `sudo kill ${pid} && tail --pid=${pid} -f /dev/null`);
  return stop && `run ${[stop, grant].filter(Boolean).join(' && ')}`;
}

/** Why the agent leaves that to the user. */
export const handOverReason = ({ manager }: LocalServer): string =>
  manager === undefined
    ? 'it belongs to another user'
    : `${manager.kind === 'systemd' ? 'systemd' : manager.name} would start it again`;

/** How the user starts the server again after an abort. */
export function wayBack(server: LocalServer): string {
  const start = systemctl(server, 'enable');
  const commands = [server.users && chown(server, server.users.server), start].filter(Boolean).join(' && ');
  return start ? `run ${commands}` : `${commands && `run ${commands}, and `}start it as before`;
}

/** What Belay does to the server, for the report and the plan. */
export function processText(server: LocalServer): string {
  const { pid, dataPath } = server;
  const [start, task] = [`starts its member on the same port and the files in ${dataPath}`, handOver(server)];
  return task === null
    ? `Belay shuts down process ${pid} with SIGTERM, and ${start}`
    : `Belay does not stop process ${pid}, because ${handOverReason(server)}; when Belay asks for it, ${task}; Belay then ${start}`;
}
