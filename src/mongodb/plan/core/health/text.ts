/** The wording of health problems. Messages contain no commands, and no figures that change while a problem lasts. */
import { formatDuration, formatList } from '../../../../base/units.ts';
import {
  type Health,
  type HealthProblem,
  isMemberProblem,
  isOutage,
  type LockStatus,
  type MemberCause,
  type OutageCause,
} from '../../../../model/kinds/health.ts';
import { primaryOf } from '../interpret.ts';
import type { Service } from './service.ts';
import type { ServingSet } from './types.ts';

const MOST_CAUSES = 2;

/** Each cause in words: for one member, and for several if that differs. */
const PREDICATES: Readonly<Record<MemberCause, readonly [string, string?]>> = {
  VolumeLost: ['has lost its volume', 'have lost their volumes'],
  OutOfMemory: ['ran out of memory and was killed', 'ran out of memory and were killed'],
  MemoryExhausted: ['has run out of memory', 'have run out of memory'],
  DataDamaged: ['has damaged data files', 'have damaged data files'],
  DiskFull: ['has a full disk', 'have full disks'],
  DiskHanging: ['has a disk that does not complete writes', 'have disks that do not complete writes'],
  DataWithheld: ['is stopped because later data exists', 'are stopped because later data exists'],
  ProcessExited: ['stopped unexpectedly'],
  RefusingClients: ['refuses new clients', 'refuse new clients'],
  HostUnreachable: ['is unreachable', 'are unreachable'],
  Unresponsive: ['does not respond', 'do not respond'],
  Partitioned: ['has lost contact with other members', 'have lost contact with other members'],
  ConfigServersUnreachable: ['cannot reach the config servers'],
  MemberNameLost: ['has a hostname that no longer leads to it', 'have hostnames that no longer lead to them'],
  NotReplicating: ['is not replicating', 'are not replicating'],
  Lagging: ['has not caught up with the primary', 'have not caught up with the primary'],
  AgentNotConnected: ['has no connected agent', 'have no connected agents'],
  AgentStarved: ['has an overloaded agent', 'have overloaded agents'],
  InitialSync: ['is in initial sync', 'are in initial sync'],
  Starting: ['is starting', 'are starting'],
  Restarting: ['is restarting', 'are restarting'],
  Snapshot: ['is locked for a snapshot', 'are locked for a snapshot'],
  Maintenance: ['is in maintenance', 'are in maintenance'],
};

export function faultText(cause: MemberCause, members: readonly string[], lock?: LockStatus): string {
  const [one, several = one] = PREDICATES[cause];
  const holder = lock === undefined ? '' : ` (locked by ${lock.owner})`;
  return `${formatList(members)} ${members.length === 1 ? one : several}${holder}`;
}

export function slowText({ name, views }: ServingSet): string {
  const { millis = 0, usualMillis } = primaryOf(views)?.facts?.slowness?.writes ?? {};
  const usual = usualMillis === undefined ? '' : `, and usually ${formatDuration(usualMillis)}`;
  return `majority writes to ${name} take about ${formatDuration(millis)}${usual}`;
}

function stallText(name: string, { waitsFor, missing = [] }: Service): string {
  if (waitsFor === 'secondaries') return `too few secondaries of ${name} confirm the primary's writes`;
  const primary = `the primary ${missing[0] ?? `of ${name}`}`;
  return waitsFor === 'journal'
    ? `${primary} does not flush its journal to disk`
    : `${primary} completes no write`;
}

export function outageText(
  cause: OutageCause,
  { name, model, electing, unseen = [] }: ServingSet,
  service: Service,
): string {
  if (cause === 'WritesStalled') return stallText(name, service);
  if (cause === 'MajorityLost') return `${name} has no majority`;
  if (cause === 'NotObserved')
    return unseen.length > 0
      ? `Belay cannot see the majority of ${name}, which may still serve clients`
      : `no member of ${name} reports its state`;
  if (cause === 'ClientsRefused') return `the primary of ${name} refuses new clients`;
  if (cause === 'NoPrimary') return `${name} ${electing ? 'is electing a primary' : 'has no primary'}`;
  const locked = model.members.filter(({ fsyncLocked }) => fsyncLocked).map((member) => member.name);
  if (locked.length > 0) return `fsyncLock blocks writes on ${formatList(locked)}`;
  return `too few members of ${name} can acknowledge w:${model.writeConcern}`;
}

type NamedService = Service & { readonly name?: string };

function effectOf({ reads, writes }: Health, services: readonly NamedService[], sharded: boolean): string {
  const worst = services.filter((service) => service.writes === writes);
  const names = worst.flatMap(({ name }) => name ?? []);
  const where = sharded && names.length === worst.length ? ` on ${formatList(names)}` : '';
  switch (writes) {
    case 'Available':
      if (services.some(({ inferred }) => inferred)) return 'reads and writes appear to work';
      return services.every(({ tolerant }) => tolerant)
        ? 'reads and writes work'
        : 'writes work, but one more failure can stop them';
    case 'Delayed':
      return `writes ${worst.some(({ slow }) => slow) ? 'are' : 'may be'} slow${where}`;
    case 'Unknown':
      return `it is unknown whether ${reads === 'Available' ? '' : 'reads and '}writes work${where}`;
    case 'Stalled':
      return `${worst.every(({ hasArbiter }) => hasArbiter) ? 'majority ' : ''}writes ${worst.every(({ inferred }) => inferred) ? 'appear not to be' : 'are not'} acknowledged${where}`;
    case 'Unavailable': {
      if (worst.every(({ outage }) => outage === 'ClientsRefused')) return 'new clients cannot write';
      const what = reads === 'Available' ? 'writes and primary reads' : 'reads and writes';
      return `${what} ${worst.every(({ inferred }) => inferred) ? 'appear to be' : 'are'} stopped${where}`;
    }
  }
}

/** The members' faults say more than the outage that follows from them, and than planned work beside it. */
function causesOf({ problems }: Health): readonly HealthProblem[] {
  // A missing agent causes no outage.
  const faulty = problems
    .filter((problem) => isMemberProblem(problem) && problem.cause !== 'AgentNotConnected')
    .flatMap(({ members }) => members);
  const followsFromFaults = (problem: HealthProblem): boolean =>
    isOutage(problem) && problem.members.length > 0 && problem.members.every((name) => faulty.includes(name));
  const missing = problems.filter(isOutage).flatMap(({ members }) => members);
  const isBeside = (problem: HealthProblem): boolean =>
    problem.expected &&
    isMemberProblem(problem) &&
    problem.lock === undefined &&
    problems.some(({ expected }) => !expected) &&
    !problem.members.some((name) => missing.includes(name));
  return problems.filter((problem) => !followsFromFaults(problem) && !isBeside(problem));
}

export function summaryOf(
  health: Health,
  services: readonly NamedService[],
  sharded: boolean,
): string | null {
  const causes = causesOf(health);
  const [first] = causes;
  if (first === undefined) return null;
  if (first.cause === 'RestoreFailed') return first.message;
  const restoring = causes.some(({ cause }) => cause === 'Restoring') && health.state !== 'Down';
  if (restoring && health.state === 'Interrupted') return `service is interrupted: ${first.message}`;
  const shown = causes.slice(0, MOST_CAUSES).map(({ message }) => message);
  const more = causes.length > MOST_CAUSES ? ` (and ${causes.length - MOST_CAUSES} more)` : '';
  const effect =
    restoring && health.state === 'Degraded' ? 'service is interrupted' : effectOf(health, services, sharded);
  return `${effect}: ${shown.join('; ')}${more}`;
}
