/** The production checks of hosts, users and the control plane. */

import type { ProductionFinding } from '../../../api/production.ts';
import { belay } from '../../../base/commandLine.ts';
import { formatCount, formatDuration, formatList, type Millis, SECOND } from '../../../base/units.ts';
import { catalogAgeWarning } from '../../../model/mongodb/catalog.ts';
import { managerOf } from '../../objects/managed.ts';
import { isTested } from '../notifications/destinations.ts';
import { needsIdentity } from '../state/folder.ts';
import { scheduleCommand, scheduleProblem } from '../state/schedule.ts';
import { withNewStorage } from './fixes.ts';
import type { Installation } from './observe.ts';

type Findings = readonly ProductionFinding[];

const MAX_CLOCK_OFFSET: Millis = 2 * SECOND;
const KERNEL_CODES = ['KernelSetting', 'ProcessLimit'];

const when = (applies: boolean, finding: ProductionFinding): Findings => (applies ? [finding] : []);

export function hosts({ hosts: all, databases }: Installation): Findings {
  const needed = databases.length === 0 || databases.some(({ spec }) => spec.platform === 'hosts');
  return [
    ...when(needed && all.length < 3, {
      message: `the installation has ${formatCount(all.length, 'host')}`,
      fix: 'on each new host, run the command that this prints',
      command: belay(null, 'host', 'token', '--setup'),
    }),
    ...all.flatMap(({ metadata: { name }, facts }) =>
      when(facts === null, {
        message: `${name} is not connected`,
        fix: 'start its agent on that host',
        command: 'sudo systemctl restart belay-agent',
      }),
    ),
  ];
}

export const clocks = (installation: Installation): Findings =>
  installation.hosts.flatMap(({ metadata: { name }, clockOffset }) =>
    clockOffset === null
      ? { message: `${name} did not report its time`, fix: 'run an agent of Belay 0.4.0 or later there' }
      : when(Math.abs(clockOffset) > MAX_CLOCK_OFFSET, {
          message: `${name} is ${formatDuration(Math.abs(clockOffset))} ${clockOffset > 0 ? 'ahead' : 'behind'}`,
          fix: "turn on NTP on that host and on the control plane's machine",
          command: 'sudo timedatectl set-ntp true',
        }),
  );

/** One finding for each distinct warning of the agents. */
function hostWarnings(installation: Installation, selects: (code: string) => boolean): Findings {
  const warnings = installation.hosts.flatMap(({ metadata, facts }) =>
    (facts?.warnings ?? [])
      .filter(({ code }) => selects(code))
      .map((one) => ({ ...one, host: metadata.name })),
  );
  return [...Map.groupBy(warnings, ({ message }) => message)].map(([message, same]) => ({
    message: `${formatList(same.map(({ host }) => host))}: ${message}`,
    ...(same[0]?.code === 'KernelSetting'
      ? { fix: 'run this on those hosts', command: 'sudo belay setup agent --tune-kernel' }
      : { fix: same[0]?.fix ?? '' }),
  }));
}

export const kernel = (installation: Installation): Findings =>
  hostWarnings(installation, (code) => KERNEL_CODES.includes(code));

export const anyDatabase = ({ databases }: Installation): Findings =>
  when(databases.length === 0, {
    message: 'there is no database to check',
    fix: 'write its file, and apply it',
    command: belay('default', 'init', 'NAME'),
  });

export const userPasswords = ({ placeholderUsers }: Installation): Findings =>
  placeholderUsers.map((user) => {
    const { namespace, name } = user.metadata;
    const message = `the password of MongoDBUser ${namespace}/${name} is a placeholder`;
    if (managerOf(user) !== undefined) return { message, fix: 'change its Secret in Kubernetes' };
    return {
      message,
      fix: 'remove the Secret from your file, and give the application a generated password',
      command: belay(namespace, 'reset-password', name),
    };
  });

/** A destination for some namespaces gets no alert about hosts or the control plane. */
export function alerts({ destinations }: Installation): Findings {
  const general = destinations.filter(
    ({ spec }) => spec.format !== 'heartbeat' && spec.namespaces === undefined,
  );
  if (general.some((one) => isTested(one) && !one.status?.failure)) return [];
  const test = (name: string): string => belay(null, 'notifications', 'test', name);
  const free = destinations.some(({ metadata }) => metadata.name === 'oncall') ? 'all-alerts' : 'oncall';
  return [
    ...when(general.length === 0, {
      message: 'no destination covers the whole installation',
      fix: "put a webhook's URL into the file webhook.url, and run",
      command: `${belay(null, 'notifications', 'set', free, '--url-file', 'webhook.url', '--group-alerts')} && ${test(free)}`,
    }),
    ...general.map(({ metadata: { name }, status }) => ({
      message: status?.failure
        ? `${name} is failing: ${status.failure.message}`
        : `${name} has not passed a test`,
      fix: 'check that this message arrives',
      command: test(name),
    })),
  ];
}

export function stateBackup(installation: Installation): Findings {
  const { stateSchedule: schedule, storages, databases, now } = installation;
  if (schedule === null) {
    const bucket = storages.find(({ spec }) => spec.type !== 'Filesystem' && !needsIdentity(spec))?.metadata;
    const use = (storage: string): string =>
      scheduleCommand({ namespace: bucket?.namespace ?? 'default', storage });
    const command = bucket ? use(bucket.name) : withNewStorage(installation, undefined, use);
    return [{ message: 'state backups are not scheduled', fix: 'schedule them', command }];
  }
  const takenAt = Date.parse(schedule.status?.last?.at ?? '');
  const newer = [...databases, ...installation.hosts]
    .filter(({ metadata }) => Date.parse(metadata.creationTimestamp) > takenAt)
    .map(({ metadata }) => metadata.name);
  const problem = scheduleProblem(schedule, now);
  return when(problem !== null || newer.length > 0, {
    message: problem ?? `the last state backup lacks the credentials of ${formatList(newer)}`,
    fix: 'take one now',
    command: scheduleCommand(schedule.spec),
  });
}

export function advice(installation: Installation): Findings {
  const outdated = catalogAgeWarning(installation.now);
  const unplaced = installation.hosts
    .filter(({ spec }) => Object.keys(spec.failureDomains ?? {}).length === 0)
    .map(({ metadata }) => metadata.name);
  return [
    ...hostWarnings(installation, (code) => !KERNEL_CODES.includes(code)),
    ...when(unplaced.length > 0, {
      message: `${formatList(unplaced)}: the rack or zone is unknown`,
      fix: 'declare it for each host',
      command: belay(
        null,
        'patch',
        'host',
        unplaced[0] ?? '',
        '-p',
        '{"spec":{"failureDomains":{"zone":"ZONE"}}}',
      ),
    }),
    ...when(!installation.destinations.some(({ spec }) => spec.format === 'heartbeat'), {
      message: 'no heartbeat shows that Belay itself is running',
      fix: "put a monitor's URL into the file heartbeat.url, and run",
      command: belay(
        null,
        'notifications',
        'set',
        'alive',
        '--format',
        'heartbeat',
        '--url-file',
        'heartbeat.url',
      ),
    }),
    ...(outdated === null ? [] : [{ message: outdated, fix: 'upgrade Belay' }]),
  ];
}
