/** The entries of `status.problems` for a database's health. */
import { formatList } from '../../../../base/units.ts';
import {
  type Health,
  type HealthProblem,
  isMemberProblem,
  isOutage,
} from '../../../../model/kinds/health.ts';
import { codeFor, type HealthCode } from '../../../../model/kinds/problemTable.ts';
import type { CrashStatus } from '../../../../model/kinds/statusProblem.ts';
import { isLimitName } from '../../../../model/mongodb/limits.ts';
import { manual, type Remedy } from '../../../../model/remedies/remedy.ts';
import { type MemberView, primaryReportOf } from '../interpret.ts';
import { crashOf, failureOf, readLog } from '../memberFailure.ts';
import { membersIn } from '../memberIndex.ts';
import type { ProblemDraft } from '../problems.ts';
import { mayLead } from '../sickMember.ts';
import type { Desired } from '../types.ts';
import { limitRemedies } from './limits.ts';
import { measuredWrites } from './measured.ts';
import { exhaustionRemedy } from './memory.ts';

const CRASH_CAUSES: readonly HealthProblem['cause'][] = [
  'OutOfMemory',
  'DataDamaged',
  'DiskFull',
  'ProcessExited',
];
const MAX_CRASHES = 3;
/** No other advice mentions these causes, and the members would fail again after it. */
const ALWAYS_ADVISED: readonly HealthProblem['cause'][] = ['MemoryExhausted', 'MemberNameLost'];

interface Managed {
  readonly desired: Desired;
  readonly all: readonly MemberView[];
}

/**
 * Only the most urgent fault gets a remedy, and only while no other problem has better advice. `cluster` is null for a
 * replica set that Belay only watches.
 */
export function healthProblems(
  { problems }: Health,
  cluster: Managed | null,
  hasBetterAdvice: boolean,
): readonly ProblemDraft[] {
  const faults = problems.filter(({ expected }) => !expected);
  const mostUrgent = hasBetterAdvice ? undefined : (faults.find(isMemberProblem) ?? faults[0]);
  const isAdvised = (fault: HealthProblem): boolean =>
    (fault === mostUrgent && fault.cause !== 'RestoreFailed') || ALWAYS_ADVISED.includes(fault.cause);
  return problems.map((fault) => {
    const { cause, message, ...details } = fault;
    const crashes = crashesOf(fault, cluster?.all ?? []);
    const writes = isOutage(fault)
      ? measuredWrites(membersIn(cluster?.all ?? [], fault.replicaSet ?? ''))
      : undefined;
    const stall = writes?.kind === 'stalled' ? writes : undefined;
    return {
      code: codeFor('Health', cause) as HealthCode,
      subject: details.replicaSet ?? details.members.join(', '),
      message,
      remedies: isAdvised(fault) ? remediesOf(fault, cluster) : [],
      ...(stall && { ageMillis: stall.forMillis }),
      details: { ...details, ...(crashes.length > 0 && { crashes }), ...(stall && { measured: true }) },
    };
  });
}

function crashesOf(
  { cause, members }: HealthProblem,
  managed: readonly MemberView[],
): readonly CrashStatus[] {
  if (!CRASH_CAUSES.includes(cause)) return [];
  return managed
    .filter(({ member }) => members.includes(member.name))
    .flatMap((view) => crashOf(view) ?? [])
    .slice(0, MAX_CRASHES);
}

function remediesOf({ cause, members: [member] }: HealthProblem, cluster: Managed | null): readonly Remedy[] {
  if (cause === 'WriteConcernUnsatisfiable')
    return [manual('release any fsyncLock, or set a default write concern that the members can satisfy')];
  if (cause === 'WritesSlow')
    return [
      manual(
        "compare the members' disk, CPU and network use with the time before, and reduce the write load if it has risen",
      ),
    ];
  if (member === undefined) return [manual('if it lasts, check that the members can connect to each other')];
  const view = cluster?.all.find((each) => each.member.name === member);
  if (cluster === null || view === undefined)
    return [manual(`check ${member} on its host; Belay does not manage it`)];
  // InitialSyncFailed, or the block about the later data, has the remedies.
  if (view.database?.syncFailures || cause === 'DataWithheld') return [];
  if (cause === 'MemoryExhausted') return [exhaustionRemedy(cluster.desired, view)];
  if (cause === 'MemberNameLost') return lostNameRemedies(cluster.all, view);
  if (cause === 'DiskHanging') return hangingDiskRemedies(cluster.all, view);
  if (cause === 'AgentStarved')
    return [manual(`reduce the load on the host of ${member}, or give its agent more CPU time and memory`)];
  const crash = CRASH_CAUSES.includes(cause) ? view.facts?.crash : undefined;
  const limit =
    view.facts?.refusing?.limit ?? crash?.limit ?? (cause === 'OutOfMemory' ? 'Memory' : undefined);
  return [
    ...(isLimitName(limit) ? limitRemedies(cluster.desired, view, limit) : []),
    readLog(member, `read the log of ${member} for the cause`, failureOf(view)?.crashedAt ?? crash?.at),
  ];
}

function lostNameRemedies(all: readonly MemberView[], { member, facts }: MemberView): readonly Remedy[] {
  const { name, address, host, replicaSet } = member;
  const { resolvesTo = [] } = facts?.unrecognized ?? {};
  const result = resolvesTo.length === 0 ? 'does not resolve' : `leads to ${formatList(resolvesTo)}`;
  const correct = manual(
    `correct the DNS or /etc/hosts, because ${address} ${result} on host ${host}; ${name} has its data, and then recovers by itself`,
  );
  if (primaryReportOf(membersIn(all, replicaSet)) === null) return [correct];
  const description = `if the name ${address} is gone permanently, replace ${name}`;
  return [correct, { action: 'ReplaceMember', member: name, description }];
}

function hangingDiskRemedies(all: readonly MemberView[], view: MemberView): readonly Remedy[] {
  const { name: member } = view.member;
  const check = manual(
    `check the disk of ${member} and its connection; the member recovers when the disk responds`,
  );
  if (view.database === null || !mayLead({ all }, view)) return [check];
  const description = `kill ${member}, so that another member is elected; this loses the writes with w: 1 that only ${member} has`;
  return [check, { action: 'RestartMembers', member, description, losesData: true }];
}
