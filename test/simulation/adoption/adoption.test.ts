import { expect, test } from 'vitest';
import { makeRng } from '../../../src/base/rng.ts';
import { MINUTE, SECOND } from '../../../src/base/units.ts';
import { CANARY } from '../secrets.ts';
import { AdoptionRun } from './run.ts';

const SEEDS = Array.from({ length: Number(process.env['BELAY_ADOPTION_SEEDS'] ?? 8) }, (_, seed) => seed);

const ARBITER = { arbiterOnly: true };
const plain = (count: number) => Array.from({ length: count }, () => ({}));

/** The old members, and the number of new ones. */
const TOPOLOGIES = {
  'three members': [plain(3), 3],
  'an arbiter': [[{}, {}, ARBITER], 3],
  'priorities and ids': [
    [
      { _id: 5, priority: 4 },
      { _id: 0, priority: 2 },
      { _id: 200, tags: { dc: 'b' } },
    ],
    3,
  ],
  'a hidden member': [[...plain(3), { hidden: true, priority: 0, votes: 0 }], 3],
  'five members to three': [[...plain(4), ARBITER], 3],
  'seven members': [plain(7), 7],
  'one member to three': [plain(1), 3],
  'one member': [plain(1), 1],
} as const;

const isChange = (step: string): boolean => /^(changeMembers|movePrimary|addSystemUsers|import)$/.test(step);

function expectSafe(run: AdoptionRun): void {
  expect({ violations: run.violations, lost: run.lostWrites }).toEqual({ violations: [], lost: [] });
  expect(run.primary?.data.users.get('admin.backup')?.password).toBe('own');
  expect(run.sim.trace.lines.filter((line) => line.includes(CANARY))).toEqual([]);
}

async function expectOriginalSet(run: AdoptionRun, original: AdoptionRun['members']): Promise<void> {
  await run.delete();
  await run.until(() => run.primary !== undefined);
  expect(run.members).toEqual(original);
  expect([...(run.primary?.data.users.keys() ?? [])]).toEqual(['admin.backup']);
  expect([...run.sim.listening.values()].filter((mongod) => !run.old.includes(mongod))).toEqual([]);
  expectSafe(run);
}

async function expectFinished(run: AdoptionRun, members: number): Promise<void> {
  await run.atStage('AwaitingFinish');
  await run.operate('FinishAdoption');
  // The member that a test has killed may still be down.
  if ((await run.result()).startsWith('Failed: MemberUnresponsive')) {
    await run.until(() => run.status?.phase === 'Ready');
    await run.operate('FinishAdoption');
  }
  await run.atStage('Finished');
  await run.until(() => run.status?.phase === 'Ready' && run.status.operation === undefined);
  expect(run.members.map(({ host, votes }) => [host.startsWith('h'), votes])).toEqual(
    Array(members).fill([true, 1]),
  );
  expect(run.primary?.options.keyFile).not.toContain('OldKey');
  expectSafe(run);
}

test.each(Object.entries(TOPOLOGIES))(
  '%s: one election, no lost vote, and an abort that restores the original members',
  async (_, [old, members]) => {
    const run = await new AdoptionRun(1).setUp(old);
    const [original, term = 0] = [run.members, run.primary?.machine.term];
    await run.adopt({ members });
    await run.atStage('AwaitingFinish');
    await run.until(() => run.status?.phase === 'Ready');
    await run.idle(2 * MINUTE);
    expect(run.primary?.machine.term).toBe(term + 1);
    expect(run.status?.adoption?.externalMembers).toEqual([run.old[0]?.host]);
    await run.operate('AbortAdoption');
    await run.atStage('Aborted');
    await expectOriginalSet(run, original);
    // An eighth vote is impossible, so one of seven leaves first.
    expect(run.fewestVotes).toBe(Math.min(old.filter((m) => !('votes' in m)).length, members, 6));
    expect(run.old.map(({ phase }) => phase)).not.toContain('gone');
  },
);

/** 36 resumes an abort that has dropped the system users. In 70 and 385, a reconfiguration takes effect after the abort began. */
test.each([...new Set([...SEEDS, 36, 70, 385])])(
  'crashes, lost messages and dying members at any step: seed %i',
  async (seed) => {
    const rng = makeRng(seed);
    const [old, members] = rng.pick(Object.values(TOPOLOGIES));
    const run = await new AdoptionRun(seed).setUp(old);
    const original = run.members;
    const ending = rng.pick(['finish', 'abort', 'delete', 'resume'] as const);
    const [dieAt, endAt] = [rng.below(20), rng.below(25)];
    const past = (count: number) => (): boolean =>
      run.steps.filter(isChange).length >= count || run.status?.adoption?.stage === 'AwaitingFinish';
    run.startFaults();
    await run.adopt({ members }, seed % 4 === 3 ? { minOplogWindow: '2m' } : {});
    await run.until(past(Math.min(dieAt, endAt)));
    const victim = rng.pick([...run.sim.listening.values()]);
    victim.kill();
    // Agents restart their own members. A replica set of three or more data members can do without an old one.
    const index = run.old.indexOf(victim);
    const redundant = old.filter((m) => !('arbiterOnly' in m)).length >= 3;
    const spare = redundant && rng.chance(0.5);
    if (index >= 0 && !spare) run.sim.timeline.after(rng.below(90 * SECOND), () => run.startOld(index));
    await run.until(past(endAt));
    // An abort is refused while the old members would have no majority.
    if (!redundant) await run.until(() => run.old.every(({ phase }) => phase === 'listening'));
    if (ending === 'abort' || ending === 'resume') await run.operate('AbortAdoption');
    if (ending === 'abort') await run.atStage('Aborted');
    if (ending === 'resume') {
      await run.until(() => /Abort/.test(run.status?.adoption?.stage ?? ''));
      await run.operate('ResumeAdoption');
      await run.until(() => /Aborted|AwaitingFinish/.test(run.status?.adoption?.stage ?? ''));
    }
    if (ending === 'delete' || run.status?.adoption?.stage === 'Aborted')
      await expectOriginalSet(run, original);
    else await expectFinished(run, members);
  },
);

test('the secondary beside an arbiter is dead from the start', async () => {
  const run = await new AdoptionRun(2).setUp([{ priority: 2 }, {}, ARBITER]);
  run.old[1]?.kill();
  await run.adopt({ members: 3 });
  await expectFinished(run, 3);
});

test('an abort waits for a majority of the original members, and can be resumed', async () => {
  const run = await new AdoptionRun(3).setUp(plain(3));
  await run.adopt({ members: 3 });
  await run.atStage('AwaitingFinish');
  for (const mongod of run.old.slice(1)) mongod.kill();
  await run.operate('AbortAdoption');
  await run.until(() => run.status?.conditions.some(({ reason }) => reason === 'CannotAbort') === true);
  expect(run.members.filter(({ votes }) => votes === 1).map(({ host }) => host[0])).toEqual(['h', 'h', 'h']);
  await run.operate('ResumeAdoption');
  await expectFinished(run, 3);
});

test.each([1, 4, 5, 7])('a new host is lost after %i changes of the configuration', async (count) => {
  const run = await new AdoptionRun(4).setUp(plain(3));
  await run.adopt({ members: 3 });
  await run.until(() => run.steps.filter((step) => step === 'changeMembers').length >= count);
  const name = run.status?.members[0]?.hostName ?? '';
  run.sim.machines.get(name)?.crash();
  await run.idle(2 * MINUTE);
  await run.declareLost(name);
  await expectFinished(run, 3);
});

/** Wipes the first new member's volume. It has a vote from the fourth change on. */
async function lostVolume(count: number, members = 3, adoption = {}) {
  const run = await new AdoptionRun(8).setUp(plain(3));
  const original = run.members;
  await run.adopt({ members }, adoption);
  await run.until(() => run.steps.filter((step) => step === 'changeMembers').length >= count);
  run.wipe('orders-0');
  await run.until(() => run.status?.remedies?.some(({ action }) => action === 'ResyncMember') === true);
  return { run, original };
}

test.each([
  [1, 3],
  [3, 3],
  [4, 3],
  [7, 3],
  [9, 3],
  [2, 1],
])(
  'a volume that is lost after %i changes is resynced as advised, with %i members',
  async (count, members) => {
    const { run } = await lostVolume(count, members);
    await run.operate('Resync', { member: 'orders-0' });
    expect(await run.result()).toBe('Succeeded: orders-0 was resynced');
    await expectFinished(run, members);
  },
);

test.each([1, 4, 7])('an abort needs no member whose volume is lost after %i changes', async (count) => {
  const { run, original } = await lostVolume(count);
  await run.operate('AbortAdoption');
  await run.atStage('Aborted');
  await expectOriginalSet(run, original);
});

test('the primary waits for the oplog window of a member that has synced again since the first vote', async () => {
  const { run } = await lostVolume(4, 3, { minOplogWindow: '10m' });
  await run.operate('Resync', { member: 'orders-0' });
  await run.result();
  await run.idle(8 * MINUTE);
  expect(run.primary?.host).toMatch(/^old/);
  expect(run.status?.conditions.map(({ reason }) => reason)).toContain('OplogWindow');
  await expectFinished(run, 3);
});

test('locks are judged by the votes of old and new members, and the takeover respects them', async () => {
  const run = await new AdoptionRun(5).setUp(plain(3));
  await run.adopt({ members: 3 });
  const newVotes = (): number =>
    run.members.filter(({ host, votes }) => host[0] === 'h' && votes === 1).length;
  await run.until(() => newVotes() === 1);
  await run.change({ paused: true });
  await run.idle(MINUTE);
  const hostOf = (votes: number): string =>
    run.members.find((m) => m.host[0] === 'h' && m.votes === votes)?.host.slice(0, 2) ?? '';
  const old = run.members.find(
    ({ host, votes }) => host[0] === 'o' && votes === 1 && host !== run.primary?.host,
  );
  const oldHost = old?.host.split(':')[0] ?? '';
  expect(await run.lock(hostOf(1))).toBe(true);
  expect(await run.lock(oldHost)).toBe(false);
  await run.unlock(hostOf(1));
  expect(await run.lock(oldHost)).toBe(true);
  expect(await run.lock(hostOf(1))).toBe(false);
  run.old.find(({ host }) => host === old?.host)?.kill();
  await run.change({ paused: false });
  await expectFinished(run, 3);
});

test('no vote moves until every new member has the oplog window, also after one is replaced', async () => {
  const run = await new AdoptionRun(6).setUp(plain(3));
  const voters = (): string => run.members.flatMap(({ host, votes }) => (votes ? host[0] : [])).join('');
  const waits = (): boolean => run.status?.conditions.some(({ reason }) => reason === 'OplogWindow') === true;
  await run.adopt({ members: 3 }, { minOplogWindow: '10m' });
  await run.until(waits);
  await run.idle(4 * MINUTE);
  const name = run.status?.members[0]?.hostName ?? '';
  run.sim.machines.get(name)?.crash();
  await run.idle(2 * MINUTE);
  await run.declareLost(name);
  await run.until(waits);
  await run.idle(9 * MINUTE);
  expect([voters(), waits()]).toEqual(['ooo', true]);
  await run.idle(3 * MINUTE);
  expect(voters()).toBe('hhh');
  await expectFinished(run, 3);
});

test.each([
  ['one member', { members: 1, maintenance: {} }, 'is the only member'],
  [
    'one electable member',
    { members: 3, memberConfig: [{}, { priority: 0 }, { priority: 0 }], maintenance: {} },
    'only electable member',
  ],
  ['a dead member', { members: 3 }, 'MemberUnresponsive'],
])('a finish is refused before the seed leaves, and an abort still works: %s', async (what, spec, cause) => {
  const run = await new AdoptionRun(7).setUp(plain(3));
  const original = run.members;
  await run.adopt(spec);
  await run.until(() => run.status?.phase === 'Ready');
  const secondary = run.status?.members.find(({ state }) => state === 'SECONDARY');
  if (what === 'a dead member') run.sim.machines.get(secondary?.hostName ?? '')?.crash();
  await run.idle(MINUTE);
  await run.operate('FinishAdoption');
  expect(await run.result()).toMatch(new RegExp(`^Failed: .*${cause}`));
  expect(run.status?.adoption).toMatchObject({
    stage: 'AwaitingFinish',
    externalMembers: [run.old[0]?.host],
  });
  await run.operate('AbortAdoption');
  await run.atStage('Aborted');
  expect(run.members).toEqual(original);
  expectSafe(run);
});
