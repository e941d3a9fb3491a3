import { expect, test } from 'vitest';
import { desired, host, sharded } from '../../../../test/support/plan/fixtures.ts';
import { Play } from '../../../../test/support/plan/play.ts';
import { made } from '../../../../test/support/plan/sharded.ts';
import { DAY, HOUR, MINUTE } from '../../../base/units.ts';
import { timingFrom } from '../../../model/kinds/timing.ts';
import { type BuildCatalog, EMPTY_CATALOG } from '../../../model/mongodb/buildCatalog.ts';
import { manualUpdate } from '../../../model/mongodb/patchVersions.ts';
import type { MemberFacts, OperationFacts } from '../../../protocol/facts.ts';
import { preflightsNeeded } from '../changes/rollout/preflight.ts';
import { withPatch } from '../core/activity/patch.ts';
import { type PlannerInput, withViews } from '../core/planner.ts';
import type { Desired, Observed, State } from '../core/types.ts';
import { detailedPreview, preview } from '../preview/preview.ts';
import { desiredBackup } from '../protection/backup/desired.ts';
import { crashLoopProblems } from '../status/crashLoops.ts';
import { advance } from '../updateState.ts';
import { withReleaseToCheck } from './preparation.ts';
import { nextRelease } from './release.ts';
import { patchProblems, patchStatus } from './status.ts';
import { decisiveTrials } from './trial.ts';
import type { FleetTrial } from './types.ts';

const [OLD, NEW, LATER] = ['8.0.20', '8.0.23', '8.0.25'];
const timing = timingFrom({ patchObservation: '3s', patchTimeout: '10s' });
/** The tests begin at midnight. */
const NOON = [{ cron: '0 12 * * *', timeZone: 'UTC', durationMillis: HOUR, text: 'noon' }];
const ROLLOUT = ['upgrade orders-2', 'upgrade orders-1', 'stepDown orders-0', 'upgrade orders-0'];

const exited = (fields: object = {}): Partial<MemberFacts> => ({
  process: {
    kind: 'exited',
    since: 1,
    exitCode: 14,
    signal: null,
    failures: 3,
    nextStartAt: 0,
    message: 'fatal assertion',
    ...fields,
  },
  database: null,
});

/** A replica set on `OLD`, whose hosts have offered `NEW` for a month. */
class Patched extends Play {
  spec: Desired;
  /** By version, when it was first offered. */
  offers: Record<string, number> = { [NEW]: -30 * DAY };
  conda: readonly string[] = [];
  catalog: BuildCatalog = EMPTY_CATALOG;
  /** The other databases. */
  trials: readonly FleetTrial[] = [];
  check: OperationFacts = { kind: 'succeeded', result: {} };
  /** What differs in the report of a member. */
  fault: (index: number, version: string | null) => Partial<MemberFacts> | false = () => false;

  constructor(change: Partial<Desired> = {}, members = 3) {
    super(desired({ version: OLD, automaticPatches: true, timing, ...change }, members));
    this.spec = this.desired;
  }

  edit(change: Partial<Desired>): void {
    this.spec = { ...this.spec, ...change, generation: this.spec.generation + 1 };
  }

  turnOff(): void {
    const { automaticPatches: _, ...manual } = this.spec;
    this.spec = manual;
  }

  request(type: 'RetryPatch' | 'SkipPatch' | 'RevertPatch'): void {
    const spec = { type, mongodbResourceRef: { name: 'orders' } };
    this.requests = [{ uid: `${type}${this.now}`, name: type, spec, createdAt: 0, cancelRequested: false }];
  }

  override reading(): Observed {
    const seen = super.reading();
    const installable = Object.keys(this.offers);
    const hosts = seen.hosts.map(({ name }) =>
      host(name, { executables: { mongod: [OLD] }, installable, connected: !this.lostHosts.has(name) }),
    );
    const sources = Object.fromEntries(hosts.map(({ name }) => [name, { conda: [...this.conda] }]));
    const checks = preflightsNeeded(this.state, withReleaseToCheck(this.desired, this.state));
    return {
      ...seen,
      hosts,
      members: seen.members.map((report, i) => ({
        ...report,
        facts: report.facts && { ...report.facts, ...this.fault(i, this.builds[i] ?? null) },
      })),
      releases: {
        catalog: this.catalog,
        firstSeen: this.offers,
        sources,
        fleet: { size: this.trials.length + 1, trials: decisiveTrials(this.trials) },
      },
      preflights: checks.map(({ inputs: { member, version }, ...rest }) => ({
        ...rest,
        member,
        version,
        facts: this.check,
      })),
    };
  }

  /** The member crashes, and is up again before the next reconcile. */
  crashBriefly(index: number, times: number): void {
    for (let i = 0; i < times; i++) {
      const crash = { at: this.now, exitCode: null, signal: 'SIGSEGV', logLines: ['Got signal: 11'] };
      this.fault = (each) => each === index && { crash };
      this.run('', 2);
    }
  }

  /** As the engine does, derives the desired build again after the state has changed. */
  override pass(): string {
    this.desired = withPatch(this.spec, this.state);
    this.state = advance(this.state, this.desired, this.reading(), this.now + 1000);
    this.desired = withPatch(this.spec, this.state);
    return super.pass();
  }

  /** The restarts and step-downs of the next reconciles, up to the step `last`. */
  run(last = '', passes = 30): readonly string[] {
    const steps: string[] = [];
    for (let i = 0; i < passes && steps.at(-1) !== last; i++) {
      const line = this.pass();
      if (/^(upgrade|reload|stepDown)/.test(line)) steps.push(line);
    }
    return steps;
  }

  get builds(): readonly (string | null)[] {
    return this.state.members.map(({ deployedVersion }) => deployedVersion);
  }

  get input(): PlannerInput {
    return withViews({ observed: this.reading(), desired: this.desired, state: this.state, now: this.now });
  }

  get status(): ReturnType<typeof patchStatus>['patch'] {
    return patchStatus(this.input).patch;
  }

  get problems(): string {
    return patchProblems(this.input)
      .map(({ code, message }) => `${code}: ${message}`)
      .join('\n');
  }
}

const all = (version: string): readonly string[] => Array(3).fill(version);

function failed(): Patched {
  const set = new Patched();
  set.fault = (_, version) => version === NEW && exited();
  expect(set.run()).toEqual(['upgrade orders-2', 'upgrade orders-2']);
  return set;
}

function patched(): Patched {
  const set = new Patched();
  expect(set.run()).toEqual(ROLLOUT);
  return set;
}

const withFault = (fixedIn: string): BuildCatalog => ({
  ...EMPTY_CATALOG,
  advisories: [
    { id: 'CVE-1', summary: '', kind: 'noLogin', affected: [{ from: '8.0.0', fixedIn }], source: '' },
  ],
});
const withdrawn = (version: string): BuildCatalog => ({
  ...EMPTY_CATALOG,
  withdrawn: [{ version, reason: 'it damages indexes', source: '' }],
});

test('one secondary goes first, and the others follow when it has stayed healthy', () => {
  const set = new Patched();
  expect(set.run('upgrade orders-2')).toEqual(['upgrade orders-2']);
  expect(set.pass()).toBe('wait PatchObservation');
  expect(set.status).toMatchObject({ state: 'Applying', version: NEW, previous: OLD });
  expect(preview(set.reading(), set.desired, set.state, set.now).converges).toBe(true);
  expect(set.run()).toEqual(ROLLOUT.slice(1));
  expect(set.status).toMatchObject({ state: 'Current', version: NEW });
  expect(set.pass()).toBe('converged');
});

test('a database without the field has no state, status or restart', () => {
  const set = new Patched();
  set.turnOff();
  expect([set.run(), set.state.patch, set.status]).toEqual([[], undefined, undefined]);
});

test.for<[string, Partial<Patched>, string | null]>([
  ['the newest that has waited', { offers: { [NEW]: -8 * DAY, [LATER]: -DAY } }, NEW],
  ['none that is young', { offers: { [NEW]: -DAY } }, null],
  [
    'a young one that fixes an alerted fault',
    { offers: { [NEW]: -8 * DAY, [LATER]: 0 }, catalog: withFault(LATER) },
    LATER,
  ],
  ['the oldest young one with the fix', { offers: { [NEW]: 0, [LATER]: 0 }, catalog: withFault(NEW) }, NEW],
  ['a young one after a withdrawn build', { offers: { [NEW]: 0 }, catalog: withdrawn(OLD) }, NEW],
  ['none that is withdrawn', { catalog: withdrawn(NEW) }, null],
  ['none of another source', { conda: [NEW] }, null],
  ['none of another distribution or series', { offers: { '8.0.32-14': -DAY * 9, '8.3.7': -DAY * 9 } }, null],
])('the release that is due is %s', ([, fields, version]) => {
  const release = nextRelease(Object.assign(new Patched(), fields).input);
  expect(release?.dueAt === undefined ? (release?.version ?? null) : null).toBe(version);
});

test('a release without a date waits, and the status names a clock that is behind the catalog', () => {
  const set = new Patched();
  set.offers = { [NEW]: undefined as never };
  expect(set.status?.state).toBe('Current');
  set.catalog = { ...EMPTY_CATALOG, date: '2026-12-01' };
  expect(set.run()).toEqual([]);
  expect(set.status).toMatchObject({ state: 'Waiting', release: NEW });
  expect(set.status?.message).toContain("control plane's clock");
});

test('nothing restarts outside a window, and the database is converged between two windows', () => {
  const set = new Patched({ windows: NOON });
  expect(set.run()).toEqual([]);
  expect(set.status?.message).toContain('opens at 1970-01-01 12:00 UTC');
  expect(preview(set.reading(), set.desired, set.state, set.now).steps).toEqual([]);
  set.now = 11.5 * HOUR;
  expect([set.run(), set.state.patch?.attempt?.stage]).toEqual([[], 'Installing']);
  set.now = 12 * HOUR;
  set.run('upgrade orders-2');
  set.now = 13 * HOUR;
  expect([set.run(), set.pass()]).toEqual([[], 'converged']);
  // A member that stops for another reason does not get the release either.
  set.fault = (index) => index === 1 && exited();
  expect(set.run()).toEqual([]);
  set.fault = () => false;
  set.now = DAY + 12 * HOUR;
  expect(set.run()).toEqual(ROLLOUT.slice(1));
});

test('nothing restarts until every host has installed the release', () => {
  const set = new Patched();
  set.check = { kind: 'failed', code: 'InstallFailed', message: 'the mirror is down' };
  expect([set.run(), set.pass()]).toEqual([[], 'converged']);
  expect(set.problems).toMatch(/^PatchHeld: .*the mirror is down/);
  set.check = { kind: 'succeeded', result: {} };
  expect(set.run()).toEqual(ROLLOUT);
});

test.for(['SnapshotRejected', 'InstallFailed'])(
  'a build that fails its check with %s is given up',
  (code) => {
    const set = new Patched();
    set.check = { kind: 'running', detail: '' };
    set.run();
    set.check = { kind: 'failed', code, message: 'no' };
    if (code === 'InstallFailed') set.offers = {};
    expect([set.run(), set.status?.state]).toEqual([[], 'Failed']);
  },
);

test('a patch needs a restorable backup if backups are configured', () => {
  const backup = { enabled: true, storage: 'main', schedules: [], pitr: {} };
  const set = new Patched(desiredBackup({ backup } as never, 'orders'));
  expect(set.run()).toEqual([]);
  expect(set.problems).toMatch(/^PatchHeld: .*needs a restorable backup/);
});

test('a single member is patched only if interruptions are allowed, and returns after a failure', () => {
  const set = new Patched({}, 1);
  expect([set.run(), set.pass()]).toEqual([[], 'converged']);
  expect(set.problems).toMatch(/^PatchHeld: .*the only member/);
  set.edit({ interruption: true });
  set.fault = (_, version) => version === NEW && exited();
  expect([set.run(), set.builds]).toEqual([['upgrade orders-0', 'upgrade orders-0'], [OLD]]);
});

test('a release that cannot start is not tried again, but a later one is', () => {
  const set = failed();
  set.offers['8.0.21'] = -30 * DAY;
  set.now += 100 * DAY;
  expect([set.run(), set.builds, set.pass()]).toEqual([[], all(OLD), 'converged']);
  expect(set.problems).toMatch(/^PatchFailed: .*orders-2 could not run it: fatal assertion/);
  set.offers[LATER] = 0;
  expect([set.run(), set.builds, set.problems]).toEqual([ROLLOUT, all(LATER), '']);
});

test('a failure can be dismissed, and the release can be retried', () => {
  const set = failed();
  set.fault = () => false;
  set.request('SkipPatch');
  expect([set.run(), set.problems]).toEqual([[], '']);
  set.request('RetryPatch');
  expect(set.run()).toEqual(ROLLOUT);
});

test('a release in progress can be skipped, and is given up if it is withdrawn', () => {
  for (const stop of [
    (set: Patched) => set.request('SkipPatch'),
    (set: Patched) => Object.assign(set, { catalog: withdrawn(NEW) }),
  ]) {
    const set = new Patched();
    set.run('upgrade orders-2');
    stop(set);
    expect([set.run(), set.builds]).toEqual([['upgrade orders-2'], all(OLD)]);
  }
});

test('a member that does not catch up returns outside the window, also after the clock was set back', () => {
  const set = new Patched({ windows: NOON });
  set.now = DAY + 12 * HOUR;
  set.fault = (_, version) => version === NEW && { database: { kind: 'unreachable', message: '' } };
  set.run('upgrade orders-2');
  set.pass();
  set.now = 0;
  expect([set.run(), set.builds]).toEqual([['upgrade orders-2'], all(OLD)]);
  expect(set.problems).toContain('did not catch up within 10 s');
});

test('a member that keeps crashing returns, although each start succeeds', () => {
  const set = new Patched();
  set.run('upgrade orders-2');
  const crash = { exitCode: null, signal: 'SIGSEGV', logLines: [] };
  set.fault = (_, version) => version === NEW && { crash: { ...crash, at: Math.floor(set.now / 2000) } };
  expect([set.run(), set.builds]).toEqual([['upgrade orders-2'], all(OLD)]);
  expect(set.problems).toContain('crashed 3 times');
});

test('after a later member fails, it returns at once and the healthy one in the next window', () => {
  const set = new Patched({ windows: NOON });
  set.now = 12 * HOUR;
  set.fault = (index, version) => index === 1 && version === NEW && exited();
  set.run('upgrade orders-1');
  set.now = 13 * HOUR;
  expect([set.run(), set.builds, set.pass()]).toEqual([['upgrade orders-1'], [OLD, OLD, NEW], 'converged']);
  set.now = DAY + 12 * HOUR;
  expect([set.run(), set.status?.state]).toEqual([['upgrade orders-2'], 'Failed']);
});

test('members that all crash on the release return without waiting for each other', () => {
  const set = new Patched();
  set.run('upgrade orders-0');
  set.states = ['SECONDARY', 'SECONDARY', 'SECONDARY'];
  set.fault = (_, version) =>
    version === NEW ? exited() : { database: { kind: 'unreachable', message: '' } };
  set.run();
  expect(set.builds).toEqual(all(OLD));
});

test('a full disk or a silent agent is not held against the release', () => {
  const set = new Patched();
  set.run('upgrade orders-2');
  set.fault = (index) => index === 2 && exited({ diskFull: true });
  expect(set.run()).toEqual([]);
  set.fault = () => false;
  set.lose('db3');
  set.now += HOUR;
  expect([set.run(), set.problems]).toEqual([[], '']);
  set.lose('db3', false);
  expect(set.run()).toEqual(ROLLOUT.slice(1));
});

test('the time limit does not run while the database is paused', () => {
  const set = new Patched();
  set.run('upgrade orders-2');
  set.edit({ paused: true });
  set.fault = (index) => index === 2 && { database: null };
  expect([set.run(), set.problems]).toEqual([[], '']);
  set.edit({ paused: false });
  expect(set.run()).toEqual(['upgrade orders-2']);
  expect(set.problems).toContain('did not catch up');
  expect(manualUpdate({ newerVersion: NEW, patch: set.status })).toBeUndefined();
});

test('turning the field off finishes a patch that has begun, and never goes back', () => {
  const set = new Patched();
  set.run('upgrade orders-2');
  set.turnOff();
  set.offers[LATER] = -30 * DAY;
  expect([set.run(), set.builds, set.status?.version]).toEqual([ROLLOUT.slice(1), all(NEW), NEW]);
});

test('no spec.version below the patch release restarts a member, even after a mistyped higher one', () => {
  const set = patched();
  set.check = { kind: 'failed', code: 'InstallFailed', message: 'no such release' };
  for (const version of ['8.0.21', '8.0.99', OLD]) {
    set.edit({ version });
    expect([set.run(), set.builds]).toEqual([[], all(NEW)]);
  }
  expect(set.state.patch?.skipped).toBeUndefined();
});

test('a user who goes back through spec.version is not patched to the same release again', () => {
  const set = patched();
  set.edit({ version: NEW });
  expect(set.run()).toEqual([]);
  set.edit({ version: OLD });
  expect(set.run('', 60).filter((step) => step.startsWith('upgrade'))).toHaveLength(3);
  expect(set.builds).toEqual(all(OLD));
});

test.for([LATER, '8.3.7'])('spec.version %s takes over from a patch in progress', (version) => {
  const set = new Patched();
  set.run('upgrade orders-2');
  set.edit({ version });
  set.run();
  expect([set.builds, set.state.patch]).toEqual([all(version), { specVersion: version }]);
});

test('a restored state that predates the patch keeps the newer build', () => {
  const set = patched();
  set.state = { ...set.state, patch: { specVersion: OLD } };
  set.offers = {};
  expect([set.run(), set.state.patch?.applied]).toEqual([[], NEW]);
});

test('a sharded cluster is patched in its usual order, and a failing shard member returns before the config servers', () => {
  const [from, to] = ['8.0.29-13', '8.0.32-14'];
  const spec = sharded({ version: from, automaticPatches: true, timing }, { shards: 1 });
  const cluster = made(spec);
  const applying: State = {
    ...cluster.state,
    patch: { specVersion: from, attempt: { version: to, stage: 'Applying' } },
  };
  const upgraded = ({ steps }: ReturnType<typeof preview>): readonly string[] =>
    steps.flatMap(({ verb, targets }) => (verb === 'upgrade' ? targets : []));
  const done = detailedPreview(cluster.observed, withPatch(spec, applying), applying, HOUR);
  const roles = upgraded(done).map((name) => done.state.members.find((m) => m.name === name)?.role);
  expect([...new Set(roles)]).toEqual(['configServer', 'shardServer', 'router']);
  const member = done.state.members.findLast(({ role }) => role === 'shardServer')?.name;
  const reverting: State = {
    ...done.state,
    patch: {
      specVersion: from,
      attempt: { version: to, stage: 'Reverting' },
      skipped: { version: to, failure: { member, message: '' } },
    },
  };
  const back = preview(done.observed, spec, reverting, HOUR + 30 * MINUTE);
  expect([upgraded(back)[0], upgraded(back).length, back.converges]).toEqual([member, roles.length, true]);
});

test('unknown sources are reported, except before the first observation of a host', () => {
  const set = new Patched({}, 1);
  const observed = set.reading();
  const problemsWith = (sources: Record<string, undefined>) =>
    patchProblems(
      withViews({ ...set, observed: { ...observed, releases: { ...observed.releases!, sources } } }),
    );
  expect(problemsWith({ db1: undefined })).toMatchObject([{ code: 'PatchHeld' }]);
  expect(problemsWith({})).toEqual([]);
});

test('with a dead host, the release waits and the status names the host', () => {
  const set = new Patched();
  set.lose('db3');
  expect([set.run(), set.status]).toEqual([
    [],
    {
      state: 'Waiting',
      version: OLD,
      release: NEW,
      message: `${NEW} waits, because no agent is connected for host db3`,
    },
  ]);
  set.lose('db3', false);
  expect(set.run()).toEqual(ROLLOUT);

  const single = new Patched({}, 1);
  single.lose('db1');
  expect(single.status).toMatchObject({
    state: 'Waiting',
    message: expect.stringMatching(/unknown.*host db1/),
  });
});

test.for<[string, Record<string, number>, RegExp]>([
  [OLD, { [OLD]: 0 }, /after 8.0.20$/],
  [OLD, { '7.0.34': 0 }, /cannot discover new releases.*host db1, host db2 and host db3/],
  ['8.0.32-14', { '8.0.32-14': 0 }, /cannot discover Percona's releases/],
])(
  'without a release after %s among %j, the status says whether Belay would find one',
  ([version, offers, text]) => {
    const set = Object.assign(new Patched({ version }), { offers });
    expect(set.status).toMatchObject({ state: 'Current', message: expect.stringMatching(text) });
  },
);

test('crashes after a completed patch name it, and the way back restores the previous build', () => {
  const set = patched();
  set.crashBriefly(1, 2);
  expect([crashLoopProblems(set.input), set.status?.trial?.state]).toEqual([[], 'Applied']);
  set.crashBriefly(1, 2);
  expect(crashLoopProblems(set.input)).toMatchObject([
    {
      message: expect.stringContaining(
        `orders-1 has crashed 4 times since its patch from MongoDB ${OLD} to ${NEW}`,
      ),
      remedies: [{ action: 'ReadLogs' }, { action: 'RevertPatch' }, { action: 'RestartMembers' }],
      details: { crashCount: 4, crashes: [{ logLines: ['Got signal: 11'] }] },
    },
  ]);
  expect(set.status).toMatchObject({ previous: OLD, trial: { release: NEW, state: 'Failed' } });

  set.edit({ windows: NOON });
  set.request('RevertPatch');
  expect([set.run(), crashLoopProblems(set.input)]).toEqual([['stepDown orders-1', 'upgrade orders-1'], []]);
  set.now = 12 * HOUR;
  set.run();
  expect([set.builds, set.status?.state, set.status?.trial?.state]).toEqual([all(OLD), 'Failed', 'Failed']);
});

test('after a change of spec.version, the way back is the previous value', () => {
  const set = new Patched();
  set.turnOff();
  set.edit({ version: NEW });
  set.run();
  set.crashBriefly(0, 3);
  expect(crashLoopProblems(set.input)[0]?.remedies?.[1]).toMatchObject({
    description: `if ${NEW} is the cause, set spec.version to ${OLD}`,
  });
});

test('crashes long after a patch do not name it, and are forgotten after an hour', () => {
  const set = patched();
  set.now += 8 * DAY;
  set.crashBriefly(2, 3);
  expect(crashLoopProblems(set.input)).toMatchObject([{ message: 'orders-2 has crashed 3 times' }]);
  set.now += HOUR;
  set.run();
  expect([crashLoopProblems(set.input), set.state.members[2]?.crashes?.count]).toEqual([[], 0]);
});

test('failed starts do not count as crashes', () => {
  const set = patched();
  for (let at = 1; at <= 5; at++) {
    const crash = { at, exitCode: 48, signal: null, logLines: [] };
    set.fault = (index) => index === 2 && { ...exited({ since: at, exitCode: 48 }), crash };
    set.pass();
  }
  expect(crashLoopProblems(set.input)).toEqual([]);
});

const trials = (
  count: number,
  state: FleetTrial['state'],
  since: number,
  namespace = 'default',
): readonly FleetTrial[] =>
  Array.from({ length: count }, (_, i) => ({ namespace, name: `${state}-${i}`, release: NEW, state, since }));

test.for<[string, boolean, readonly FleetTrial[]]>([
  ['two have begun', true, trials(2, 'Started', 0)],
  ['three have begun', false, trials(3, 'Started', 0)],
  ['three began long ago and are stuck', true, trials(3, 'Started', -HOUR)],
  ['three began at a time that a wrong clock gave them', true, trials(3, 'Started', 400 * DAY)],
  ['many are ahead in the queue', false, trials(500, 'Queued', -1)],
  ['many are behind in the queue', true, trials(500, 'Queued', 2000)],
  ['three have just applied it', false, trials(3, 'Applied', -MINUTE)],
  ['three have run it for long enough', true, [...trials(3, 'Applied', -HOUR), ...trials(500, 'Applied', 0)]],
  ['one has failed', false, [...trials(1, 'Failed', 0), ...trials(1, 'Applied', -HOUR)]],
  [
    'one has failed after three have passed',
    true,
    [...trials(1, 'Failed', 0), ...trials(3, 'Applied', -HOUR)],
  ],
  ['another release has failed', true, trials(1, 'Failed', 0).map((trial) => ({ ...trial, release: LATER }))],
])('in a fleet where %s, a database begins: %s', ([, begins, others]) => {
  const set = Object.assign(new Patched(), { trials: others });
  expect(set.run()).toEqual(begins ? ROLLOUT : []);
  expect(set.status?.trial?.state).toBe(begins ? 'Applied' : 'Queued');
});

test('a failure in another namespace holds the release without naming the database, until the trial is turned off', () => {
  const set = Object.assign(new Patched(), { trials: trials(1, 'Failed', 0, 'other') });
  expect([set.run(), set.pass()]).toEqual([[], 'converged']);
  expect(set.problems).toMatch(/^PatchHeld: .*it has failed on a database in another namespace$/);
  set.edit({ timing: { ...timing, patchTrial: 0 } });
  expect(set.run()).toEqual(ROLLOUT);
});
