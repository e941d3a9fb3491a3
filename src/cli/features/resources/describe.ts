import type { ApiObject } from '../../../api/objects.ts';
import { hostPort } from '../../../base/address.ts';
import { belay } from '../../../base/commandLine.ts';
import { usage } from '../../../base/error.ts';
import { formatBytes, formatCount, formatLimit, formatList, SECOND } from '../../../base/units.ts';
import { advisoriesText } from '../../../model/display/advisories.ts';
import { migrationText, writerText } from '../../../model/display/migration.ts';
import {
  activityOf,
  isShown,
  isSummarized,
  labelOf,
  labelText,
  memberNote,
  needsAttention,
  nextSteps,
  nextStepText,
  type Summary,
  summarize,
} from '../../../model/display/summary.ts';
import { isBackupsOnlySpec } from '../../../model/kinds/backupsOnly.ts';
import type { MemberStatus, MongoDBStatus } from '../../../model/kinds/mongodbStatus.ts';
import { isWatched } from '../../../model/kinds/watch.ts';
import { manualUpdate, patchedVersion } from '../../../model/mongodb/patchVersions.ts';
import { seriesOf } from '../../../model/mongodb/series.ts';
import { AGENT_TOO_OLD } from '../../../protocol/agentVersion.ts';
import { hasKind, locate } from '../../core/connection/client.ts';
import { type Context, namespaceFor, printData, structured, targetOf } from '../../core/context.ts';
import { type AnyStatus, lag, statusOf } from '../../core/display/status.ts';
import { age, asText, inBlock, inLine, painter, table } from '../../core/output.ts';
import { incidentFields } from '../incidents/commands.ts';
import { inMaintenance } from '../maintenance/display.ts';
import { rehearsalLines } from '../rehearsals/display.ts';
import { backupFields } from './backupDisplay.ts';
import { type Field, fieldLine, fieldLines, repeated } from './fields.ts';
import { rowsOf } from './rows.ts';
import { writeLatencyFields } from './writeLatency.ts';

/** Events shown with a description. */
const EVENTS = '15';

/** `belay describe KIND NAME`: the object's details, next steps and events. */
export async function describe(context: Context, words: readonly string[]): Promise<void> {
  const { kind, name } = await targetOf(words);
  if (kind.kind === 'Event')
    throw usage('events cannot be described', 'use belay events, or belay describe KIND NAME');
  const { object: path, params } = locate(kind.plural, namespaceFor(context, kind), name);
  const object = await context.client.call(`GET ${path}`, { params });
  if (context.output === 'name') return context.terminal.out(`${kind.plural}/${name}`);
  // Secrets have no events.
  const events =
    kind.kind === 'Secret'
      ? []
      : (await context.client.call(`GET ${path}/events`, { params, query: { limit: EVENTS } })).items;
  if (structured(context)) return printData(context, { object, events });
  context.terminal.outRaw(
    await describeText(kind.kind, object, events, context.now(), {
      memberLocks: await memberLocksOf(context, kind.kind, object),
      hostLock: await hostLockOf(context, kind.kind, object),
      incidents: kind.kind === 'MongoDB' ? await incidentFields(context, name) : [],
      latency: kind.kind === 'MongoDB' ? await writeLatencyFields(context, object) : [],
      expiry: hasKind(object, 'Backup')
        ? await (await import('./backupExpiry.ts')).expiryFields(context, object)
        : [],
      paint: await painter(context.terminal),
    }),
  );
}

/** The maintenance lock of each member that has one. */
async function memberLocksOf(
  context: Context,
  kind: string,
  { metadata }: ApiObject,
): Promise<ReadonlyMap<string, string>> {
  if (kind !== 'MongoDB' && kind !== 'Host') return new Map();
  const cluster = kind === 'MongoDB' ? `${metadata.namespace ?? 'default'}/${metadata.name}` : undefined;
  const { items } = await context.client.call('GET maintenance/nodes', { query: { cluster } });
  const held = items.filter((n) => n.holders.length > 0 && (kind === 'MongoDB' || n.host === metadata.name));
  return new Map(held.map(({ name, holders }) => [name, inMaintenance(holders[0]!)]));
}

/** The maintenance lock on a whole host. */
async function hostLockOf(context: Context, kind: string, { metadata }: ApiObject): Promise<string | null> {
  if (kind !== 'Host') return null;
  const { items } = await context.client.call('GET maintenance/hosts');
  const held = items.find(({ host }) => host === metadata.name)?.held ?? null;
  return held === null ? null : inMaintenance(held);
}

interface DescribeOptions {
  readonly memberLocks?: ReadonlyMap<string, string>;
  readonly hostLock?: string | null;
  readonly incidents?: readonly Field[];
  readonly latency?: readonly Field[];
  readonly expiry?: readonly Field[];
  readonly paint?: (label: string) => string;
}

/** Control characters in the object are escaped. */
export async function describeText(
  kind: string,
  object: ApiObject,
  events: readonly ApiObject[],
  now: number,
  options: DescribeOptions = {},
): Promise<string> {
  const { memberLocks = new Map(), hostLock = null, incidents = [], paint = (label) => label } = options;
  const { expiry = [], latency = [] } = options;
  const status = statusOf(object);
  const summary = kind === 'MongoDB' ? summarize(object) : null;
  const advice = adviceLines(kind, object, status, events, hostLock !== null);
  const urgent = summary !== null && needsAttention(summary.label);
  const rest = [
    ...fieldLines(phaseFields(kind, object, summary, now)),
    ...(urgent ? advice : []),
    ...fieldLines([
      ...latency,
      ...detailFields(status, summary, now),
      ...backupFields(object, now),
      ...expiry,
    ]),
    ...(hasKind(object, 'Rehearsal') ? [...rehearsalLines(object), ''] : []),
    ...(await specLines(kind, object)),
    ...(summary === null ? [] : problemLines(status, summary, now)),
    ...conditionLines(status, summary),
    ...(summary === null ? [] : [...setLines(status), ...memberLines(object, summary, now, memberLocks)]),
    ...hostLines(object),
    ...fieldLines([
      ...repeated('Maintenance', kind === 'Host' ? [...memberLocks].map((lock) => lock.join(': ')) : []),
      ['Maintenance', hostLock],
      ...incidents,
    ]),
    ...(urgent ? [] : advice),
    ...section('Events', rowsOf('Event', events, false, false, now).rows),
  ];
  return [
    ...fieldLines(headFields(kind, object, status, now)),
    ...(summary === null ? [] : [statusLine(object, summary, paint)]),
    ...rest.map(inBlock),
  ].join('\n');
}

const withAge = (time: string | undefined, now: number): string | undefined =>
  time && `${time} (${age(time, now)} ago)`;

/** A heading with an indented table, or nothing without rows. */
function section(heading: string, rows: readonly (readonly string[])[]): readonly string[] {
  const indented = rows.map(([first, ...rest]) => [`  ${first}`, ...rest]);
  return rows.length === 0 ? [] : [heading, table(null, indented)];
}

function headFields(kind: string, object: ApiObject, status: AnyStatus, now: number): readonly Field[] {
  const { name, namespace, labels = {}, generation, creationTimestamp, deletionTimestamp } = object.metadata;
  const identity: readonly Field[] = [
    ['Name', name],
    ['Namespace', namespace],
    ['Kind', kind],
  ];
  if (creationTimestamp === undefined) return identity;
  const { observedGeneration = 'none' } = status;
  const isObserved = observedGeneration === generation || kind === 'Host' || kind === 'Restore';
  return [
    ...identity,
    [
      'Labels',
      Object.entries(labels)
        .map((label) => label.join('='))
        .join(', '),
    ],
    ['Created', withAge(creationTimestamp, now)],
    ['Generation', `${generation}${isObserved ? '' : ` (observed ${observedGeneration})`}`],
    ['Deleting', deletionTimestamp && `since ${withAge(deletionTimestamp, now)}`],
    ['Type', hasKind(object, 'MongoDB') && typeText(object)],
  ];
}

function statusLine({ status }: ApiObject, summary: Summary, paint: (label: string) => string): string {
  const { health }: Partial<MongoDBStatus> = status ?? {};
  const service =
    health === undefined || health.state === 'Inactive' || summary.label === 'Ready'
      ? ''
      : inLine(`; reads ${health.reads}, writes ${health.writes}`.toLowerCase());
  return `${fieldLine('Status', '')}${paint(inLine(labelText(summary)))}${service}`;
}

function phaseFields(
  kind: string,
  object: ApiObject,
  summary: Summary | null,
  now: number,
): readonly Field[] {
  const status = statusOf(object);
  if (object.metadata.creationTimestamp === undefined) return [];
  if (kind === 'Operation') return operationFields(object, status, now);
  const message = summary?.message ?? status.message;
  return [
    ['Phase', `${status.phase ?? 'Pending'}${message ? `: ${message}` : ''}`],
    ...repeated('Problem', summary?.details),
    ['Now', activityOf(object)],
  ];
}

function adoptionText({ stage, externalMembers, dataPath }: NonNullable<AnyStatus['adoption']>): string {
  if (dataPath !== undefined && stage !== 'Finished')
    return `${stage}; files of the standalone server: ${dataPath}`;
  const label = stage === 'BackupsOnly' ? "the owner's members" : 'old members';
  return externalMembers.length === 0 ? stage : `${stage}; ${label}: ${externalMembers.join(', ')}`;
}

function migrationFields({ migration }: AnyStatus): readonly Field[] {
  if (migration === undefined) return [];
  const { writers, lateWrites, cutoverAt } = migration;
  return [
    ['Migration', cutoverAt === undefined ? migrationText(migration) : `${migration.stage} at ${cutoverAt}`],
    ...repeated('Writer', writers?.map(writerText)),
    ...(lateWrites?.samples ?? []).map(({ namespace, id }): Field => ['Late write', `${namespace} ${id}`]),
  ];
}

const detailFields = (status: AnyStatus, summary: Summary | null, now: number): readonly Field[] => [
  ['Adoption', status.adoption && adoptionText(status.adoption)],
  ...migrationFields(status),
  ['Connect', status.connectionString],
  ['Public', status.publicConnectionString],
  ['Undeclared', status.undeclaredUsers && `users ${formatList(status.undeclaredUsers)}; see: belay access`],
  [
    'Update',
    manualUpdate(status) && `MongoDB ${status.newerVersion} can be installed; set spec.version to upgrade`,
  ],
  ['Advisories', unmentionedAdvisories(status)],
  ['Support', status.endOfSupport && `until ${status.endOfSupport}`],
  ['Patch', status.patch?.message],
  ...repeated('Operation', runningOperations(status)),
  ['Override', status.windowOverride && overrideText(status.windowOverride)],
  ...repeated(
    'Warning',
    (summary?.warnings ?? status.warnings)?.map((text) => withCodes(text, status, now)),
  ),
];

/** Leaves out the critical advisories if a problem already names them all. */
function unmentionedAdvisories({ advisories, problems = [] }: AnyStatus): string | undefined {
  if (advisories === undefined) return undefined;
  const { count, critical } = advisories;
  const isMentioned = problems.some(({ message }) => critical.every((id) => message.includes(id)));
  return advisoriesText(
    isMentioned ? { ...advisories, count: count - critical.length, critical: [] } : advisories,
  );
}

/** Adds the code and the age of each problem that a warning reports. */
function withCodes(warning: string, { problems = [] }: AnyStatus, now: number): string {
  const codes = problems
    .filter(({ message }) => warning.includes(message))
    .map(({ code, since }) => `[${code}, for ${age(since, now)}]`);
  return [warning, ...new Set(codes)].join(' ');
}

const runningOperations = ({ operations = [] }: AnyStatus): readonly string[] =>
  operations
    .filter(({ state }) => state === 'Running')
    .map(
      ({ name, type, requestedBy }) => `${type} ${name}${requestedBy ? `, requested by ${requestedBy}` : ''}`,
    );

function overrideText({
  until,
  operation,
  reason,
  requestedBy,
}: NonNullable<AnyStatus['windowOverride']>): string {
  const who = requestedBy === undefined ? operation : `${requestedBy}, ${operation}`;
  const why = reason === undefined ? '' : `: ${reason}`;
  return `maintenance windows are overridden until ${until} (${who})${why}`;
}

function operationFields(object: ApiObject, status: AnyStatus, now: number): readonly Field[] {
  const { state = 'Waiting', message, progressPercent, attempts = 1, nextTryAt } = status;
  const percent = progressPercent === undefined ? '' : `, ${Math.round(progressPercent)} %`;
  return [
    ['State', `${state}${percent}${message ? `: ${message}` : ''}`],
    ['Current', status.currentMember],
    ['Completed', status.completedMembers?.join(', ')],
    ['Next retry', nextTryAt && `${nextTryAt} (failed attempts: ${attempts})`],
    ['Cancel', status.cancelRequested && `requested by ${canceller(object)}`],
    ['Requester', status.requestedBy],
    ['Started', withAge(status.startedAt, now)],
    ['Finished', withAge(status.finishedAt, now)],
  ];
}

const canceller = ({ metadata }: ApiObject): string =>
  metadata.annotations?.['belay.dev/cancel-requested'] ?? 'deletion of the operation';

function typeText({ spec, status }: ApiObject<'MongoDB'>): string {
  const detail = isWatched({ spec }) ? 'watched only' : `TLS ${spec.security.tls.mode}`;
  const mode = isBackupsOnlySpec(spec) ? ', backups only' : '';
  return `${spec.type}, ${patchedVersion(spec.version, status?.patch?.version)}, ${detail}${mode}`;
}

/** A database's spec is too long; `belay get -o yaml` shows it. */
async function specLines(kind: string, object: ApiObject): Promise<readonly string[]> {
  if (kind === 'MongoDB' || Object.keys(object.spec).length === 0) return [];
  const text = await asText(object.spec, 'yaml');
  return ['Spec', ...text.split('\n').map((line) => `  ${line}`)];
}

/** The problems that no warning reports. A message that the summary has is left out. */
function problemLines({ problems = [] }: AnyStatus, summary: Summary, now: number): readonly string[] {
  const rows = problems
    .filter(({ message }) => !summary.warnings.some((warning) => warning.includes(message)))
    .map((problem) => [
      problem.code,
      `for ${age(problem.since, now)}`,
      isShown(summary, problem) ? '' : problem.message,
    ]);
  return section('Problems', rows);
}

/** The states of a database's conditions that only repeat the lines above them. */
const UNREMARKABLE: readonly string[] = [
  'Ready True',
  'Progressing False',
  'Blocked False',
  'BackupReady True',
];

function conditionLines(status: AnyStatus, summary: Summary | null): readonly string[] {
  const rows = (status.conditions ?? [])
    .filter((c) => summary === null || !UNREMARKABLE.includes(`${c.type} ${c.status}`))
    .map((c) => [
      c.type,
      c.status,
      c.reason,
      summary !== null && isSummarized(status, summary, c) ? '' : c.message,
    ]);
  return section('Conditions', rows);
}

/** The replica sets, routers and balancer of a sharded cluster. */
function setLines(status: AnyStatus): readonly string[] {
  const sets = status.replicaSets ?? [];
  if (sets.length < 2) return [];
  const rows = sets.map((s) => [
    s.name,
    s.role ?? '–',
    s.role !== 'shard' ? '' : s.registered === true ? 'registered' : 'not registered',
    s.primary === undefined ? 'no primary' : `primary ${s.primary}`,
    `${s.healthyVoters ?? 0} of ${s.voters ?? 0} voters, majority ${s.majority ?? '–'}`,
    s.featureCompatibilityVersion === undefined ? '' : `FCV ${s.featureCompatibilityVersion}`,
  ]);
  const routers = (status.members ?? []).filter((m) => m.role === 'router');
  const healthy = routers.filter((m) => m.health === 'healthy').length;
  return [
    ...section('Sets', rows),
    ...fieldLines([
      ['Routers', `${healthy} of ${routers.length} can reach the config servers`],
      ['Balancer', balancerText(status)],
      ['Rollout', rolloutText(status)],
      ['Removal', status.shardRemoval?.message],
    ]),
  ];
}

function rolloutText({ parallelRollout }: AnyStatus): string | undefined {
  if (parallelRollout === undefined) return undefined;
  const { maxShards, canary, currentShards, remainingShards, waitingFor } = parallelRollout;
  const current = currentShards.includes(canary) ? `the canary ${canary}` : formatList(currentShards);
  return [
    `${formatCount(remainingShards, 'shard')} left, up to ${maxShards} at a time`,
    ...(currentShards.length === 0 ? [] : [`now ${current}`]),
    ...(waitingFor.length === 0 ? [] : [`waiting for ${formatList(waitingFor)} to be healthy`]),
  ].join('; ');
}

/** Distinguishes a balancer that Belay stopped from one that a user stopped. */
function balancerText({ balancer: state, balancerBefore }: AnyStatus): string {
  const balancer = state ?? 'unknown';
  if (balancer === 'on' || balancerBefore === undefined) return balancer;
  const then = balancerBefore === 'on' ? 'will be re-enabled afterwards' : 'was already off and stays off';
  return `${balancer}: stopped by Belay during a rolling change; it ${then}`;
}

function memberLines(
  object: ApiObject,
  summary: Summary,
  now: number,
  locks: ReadonlyMap<string, string>,
): readonly string[] {
  const members = statusOf(object).members ?? [];
  const rows = members.map((m) => [
    m.name,
    m.state ?? '–',
    m.health ?? 'unknown',
    m.version ?? '–',
    m.configVersion === undefined ? '–' : `config ${m.configVersion}`,
    m.hostName === undefined ? '–' : `host ${m.hostName}${m.site === undefined ? '' : ` in ${m.site}`}`,
    m.host === undefined || m.port === undefined ? '–' : hostPort(m.host, m.port),
    ...(m.votes === undefined ? ['', ''] : [`priority ${m.priority}`, votesText(m)]),
    m.lagMillis === undefined || m.state !== 'SECONDARY' ? '' : `lag ${lag(m.lagMillis)}`,
    locks.get(m.name) ??
      (m.lastSeen === undefined
        ? (memberNote(object, summary, m) ?? '')
        : `agent last seen ${m.lastSeen.slice(11, 19)} (${age(m.lastSeen, now)} ago)`),
  ]);
  return section('Members', rows);
}

/** The member's votes and non-default settings. */
function votesText({ votes, hidden, secondaryDelaySecs = 0, tags = {} }: MemberStatus): string {
  const tagged = Object.entries(tags).map(([name, value]) => `${name}=${value}`);
  return [
    `votes ${votes}`,
    ...(hidden === true ? ['hidden'] : []),
    ...(secondaryDelaySecs > 0 ? [`delay ${formatLimit(secondaryDelaySecs * SECOND)}`] : []),
    ...(tagged.length > 0 ? [`tags ${tagged.join(' ')}`] : []),
  ].join(', ');
}

function hostLines(object: ApiObject): readonly string[] {
  if (!hasKind(object, 'Host')) return [];
  const s = object.status ?? {};
  const size = (bytes: number | undefined): string => (bytes === undefined ? '–' : formatBytes(bytes));
  const executables = Object.entries(s.executables ?? {}).map(
    ([name, versions]) => `${name} ${versions.join(', ')}`,
  );
  return [
    'Machine',
    fieldLine('  Address', s.address ?? '–'),
    fieldLine(
      '  Agent',
      `${s.connected ? 'connected' : 'not connected'}${s.agentVersion ? `, version ${s.agentVersion}` : ''}${s.lastSeen ? `, last seen ${s.lastSeen}` : ''}`,
    ),
    fieldLine('  System', `${s.os ?? '–'}, ${s.cpus ?? '–'} CPUs, memory ${size(s.memoryBytes)}`),
    fieldLine('  Disk', `${size(s.diskFreeBytes)} of ${size(s.diskTotalBytes)} free`),
    fieldLine('  Binaries', executables.join('; ') || 'none'),
    fieldLine('  Members', s.members?.join(', ') || 'none'),
  ];
}

function adviceLines(
  kind: string,
  object: ApiObject,
  status: AnyStatus,
  events: readonly ApiObject[],
  isHostLocked: boolean,
): readonly string[] {
  const { namespace, name } = object.metadata;
  const advice = kind === 'MongoDB' ? [...remedyLines(object)] : [];
  const refusal =
    hasKind(object, 'Host') && object.status?.findings?.find(({ code }) => code === AGENT_TOO_OLD);
  if (refusal) advice.push(`  ${refusal.fix}`);
  else if (hasKind(object, 'Host') && !isHostLocked && object.status?.connected !== true)
    advice.push(`  start the agent on the host, or create a join token:   belay host token ${name}`);
  if (kind === 'Operation' && status.finishedAt === undefined) {
    advice.push(`  wait:   ${belay(namespace, 'wait', 'operation', name)}`);
    if (status.cancellable !== false && status.cancelRequested !== true)
      advice.push(`  cancel:   ${belay(namespace, 'cancel', name)}`);
  }
  if (status.windowOverride !== undefined)
    advice.push(
      `  end the maintenance window override:   ${belay(namespace, 'override-windows', name, '--end')}`,
    );
  if (status.migration?.stage === 'Following')
    advice.push(`  stop the writes on the source, and finish:   ${belay(namespace, 'cutover', name)}`);
  if (isWatched(object))
    advice.push(`  take it over:   ${belay(namespace, 'adopt', name, '--keyfile', 'FILE')}`);
  else if (isBackupsOnlySpec(object.spec)) advice.push(...backupsOnlyAdvice(object, status));
  else if (kind === 'MongoDB' && status.phase === 'Ready')
    advice.push(
      `  connect:   ${belay(namespace, 'connect', name, '--user', 'databaseAdmin')}`,
      ...fcvAdvice(object, status),
    );
  if (hasKind(object, 'MongoDB') && status.phase === 'Suspended')
    advice.push(
      object.spec.kubernetes === undefined
        ? `  resume:   ${belay(namespace, 'resume', name)}`
        : `  resume: apply its Kubernetes resource without spec.suspend, or after belay suspend: ${belay(namespace, 'resume', name)}`,
    );
  const again = belay(namespace ?? null, 'events', kind.toLowerCase(), name);
  if (events.length >= Number(EVENTS)) advice.push(`  all events:   ${again}`);
  return advice.length === 0 ? [] : ['Next steps', ...advice];
}

function remedyLines(database: ApiObject): readonly string[] {
  // A lock stays pending during an outage, and while the other members cannot satisfy the default write concern.
  const { replicaSets = [] } = statusOf(database);
  const lockable =
    !['Down', 'Unknown'].includes(labelOf(database)) &&
    replicaSets.every(({ defaultWriteConcern: w = 1 }) => w === 1);
  return nextSteps(database).flatMap((step) => [
    `  ${inLine(nextStepText(step, ':   '))}`,
    ...(lockable && step.action === 'StartAgent' && step.host !== undefined && step.command === undefined
      ? [
          `    if the host is being repaired:   ${belay(null, 'maintenance', 'create', '--host', step.host, '--duration', '2h')}`,
        ]
      : []),
  ]);
}

function backupsOnlyAdvice(
  { metadata: { namespace, name } }: ApiObject,
  status: AnyStatus,
): readonly string[] {
  if (status.phase !== 'Ready') return [];
  return [
    `  restore a copy:   ${belay(namespace, 'restore', 'clone', name, `${name}-copy`, '--time', 'latest', '--members', '1')}`,
    `  take it over:   ${belay(namespace, 'adopt', name, '--keyfile', 'FILE')}`,
  ];
}

/** An upgrade to another series leaves the feature compatibility version as it was. */
function fcvAdvice({ metadata: { namespace, name } }: ApiObject, status: AnyStatus): readonly string[] {
  const [series, fcv] = [seriesOf(status.version ?? ''), status.featureCompatibilityVersion];
  if (series === undefined || fcv === undefined || fcv === series) return [];
  return [
    `  finish the upgrade by raising the feature compatibility version from ${fcv} to ${series} (irreversible):   ${belay(namespace, 'raise-fcv', name)}`,
  ];
}
