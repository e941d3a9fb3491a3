/** Changes and operations on a replica set across three hosts, under a majority writer. Each test builds on the one before. */
import { afterAll, beforeAll, expect, test } from 'vitest';
import { Database } from '../../support/database.ts';
import { crashControlPlane, startHost, storedOn } from '../../support/hosts.ts';
import { MONGODB_6, MONGODB_7, MONGODB_8 } from '../../support/mongodb.ts';
import { changeAsPlanned, operateAsPlanned } from '../../support/plan.ts';
import { Stack } from '../../support/stack.ts';

const HOSTS = ['db1', 'db2', 'db3'];
const VOTER = { votes: 1, priority: 1 };
const NEEDS_RESTART = { net: { maxIncomingConnections: 5000 } };
let stack: Stack;
let db: Database;

beforeAll(async () => {
  stack = await Stack.start({ agents: [] });
  for (const host of HOSTS) await startHost(stack, host);
  db = await Database.create(stack, 'live', {
    type: 'ReplicaSet',
    members: 3,
    version: MONGODB_7,
    security: { tls: { mode: 'disabled' } },
  });
});
afterAll(() => stack?.stop());

const survivorsOf = (pids: readonly number[]): readonly number[] =>
  stack.mongods().filter((pid) => pids.includes(pid));
const volumes = (): readonly string[] => HOSTS.flatMap((host) => storedOn(stack, host, 'volumes'));

test('A5.1 each host gets one member', async () => {
  expect((await db.members()).map((m) => m.hostName).sort()).toEqual(HOSTS);
  expect((await db.replicaSetConfig()).members).toMatchObject([VOTER, VOTER, VOTER]);
});

test('A6.3 S5 scaling from 3 to 5 adds one vote at a time', () =>
  db.underWrites(async () => {
    const { plan } = await changeAsPlanned(db, { members: 5 });
    expect(plan.steps.flatMap((step) => step.votes?.after.voters ?? [])).toEqual([4, 5]);
    expect((await db.replicaSetConfig()).members).toMatchObject(Array(5).fill(VOTER));
    expect(stack.mongods()).toHaveLength(5);
  }));

test('hidden, delayed, tagged and preferred members reach the replica set configuration and survive a restart', () =>
  db.underWrites(async () => {
    const memberConfig = [
      { tags: { zone: 'a' } },
      { priority: 2 },
      {},
      { hidden: true, priority: 0, votes: 0 },
      { hidden: true, priority: 0, votes: 0, secondaryDelaySecs: 3600 },
    ];
    await db.change({ memberConfig });
    await db.member({ name: 'live-1', state: 'PRIMARY' });
    const before = stack.mongods();
    const restart = await stack.belay(['restart', 'live']);
    expect(restart.code, restart.err).toBe(0);
    expect(survivorsOf(before)).toEqual([]);
    const { members } = await db.replicaSetConfig();
    for (const [i, expected] of memberConfig.entries()) {
      const { name, host, port } = await db.member({ name: `live-${i}` });
      expect(members.find((m) => m['host'] === `${host}:${port}`)).toMatchObject(expected);
      expect(restart.err, 'progress').toContain(name);
    }
    await db.change({ memberConfig: undefined });
  }));

test('A6.4 S5 scaling from 5 to 3 removes the processes and volumes', () =>
  db.underWrites(async () => {
    await changeAsPlanned(db, { members: 3 });
    expect((await db.replicaSetConfig()).members).toMatchObject([VOTER, VOTER, VOTER]);
    expect([stack.mongods().length, volumes().length]).toEqual([3, 3]);
  }));

test('A13.3 S3 S5 the primary is replaced as planned', () =>
  db.underWrites(async () => {
    const { name } = await db.member({ state: 'PRIMARY' });
    await operateAsPlanned(db, { type: 'Replace', member: name });
    expect((await db.ready()).members?.map((m) => m.name)).not.toContain(name);
    expect((await db.replicaSetConfig()).members).toMatchObject([VOTER, VOTER, VOTER]);
    expect([stack.mongods().length, volumes().length]).toEqual([3, 3]);
  }));

test('A13.2 S10 a restart continues where it was after the control plane is killed, and later plans estimate its duration', () =>
  db.underWrites(async () => {
    const before = stack.mongods();
    const name = await stack.operate({ type: 'Restart' }, 'live');
    const { completedMembers = [] } = await db.untilOperation(
      name,
      (s) => (s.completedMembers?.length ?? 0) > 0,
    );
    const restarted = db.pidOf(await db.member({ name: completedMembers[0] as string }));
    await crashControlPlane(stack);
    await db.succeeded(name);
    await db.ready();
    expect(survivorsOf(before)).toEqual([]);
    expect(stack.mongods()).toContain(restarted);
    const plan = await stack.belay(['restart', 'live', '--plan']);
    expect(plan).toMatchObject({ code: 10, out: expect.stringMatching(/~\d/) });
  }));

test('A9.3 S12 TLS-08 TLS becomes required, one mode at a time on all members', () =>
  db.underWrites(async () => {
    const { steps } = await changeAsPlanned(db, { security: { tls: { mode: 'requireTLS' } } });
    const restarts = steps.filter((step) => step.startsWith('reload '));
    expect([0, 3, 6, 9].map((at) => new Set(restarts.slice(at, at + 3)).size)).toEqual([3, 3, 3, 0]);
    expect(await db.commandOnEach({ getParameter: 1, tlsMode: 1 })).toMatchObject(
      Array(3).fill({ tlsMode: 'requireTLS' }),
    );
  }));

test('A14.2 suspend and resume follow their plans and keep the data', async () => {
  const written = await db.countWrites();
  await operateAsPlanned(db, { type: 'Suspend' });
  expect(stack.mongods()).toEqual([]);
  const restart = await stack.belay(['restart', 'live', '--plan']);
  expect(restart).toMatchObject({ code: 10, out: expect.stringContaining('OperationInProgress') });
  await operateAsPlanned(db, { type: 'Resume' });
  expect(await db.countWrites()).toBe(written);
});

// The build of 8.0 is slower, so the upgrade follows the other restarts.
test('A8.1 A8.4 A9.1 an upgrade to 8.0 with a configuration change stops each member once and keeps the FCV', () =>
  db.underWrites(async () => {
    expect((await stack.belay(['raise-fcv', 'live', '--to', '8.0'])).code).toBe(4);
    const { plan } = await changeAsPlanned(db, { version: MONGODB_8, additionalMongodConfig: NEEDS_RESTART });
    const stops = plan.steps.filter(
      ({ votes }) => votes && votes.after.healthyVoters < votes.before.healthyVoters,
    );
    expect(stops.map((step) => step.verb)).toEqual(['upgrade', 'upgrade', 'upgrade']);
    expect(await db.commandOnEach({ buildInfo: 1 })).toMatchObject(Array(3).fill({ version: MONGODB_8 }));
    expect(await db.commandOnEach({ getCmdLineOpts: 1 })).toMatchObject(
      Array(3).fill({ parsed: NEEDS_RESTART }),
    );
    expect(await db.fcvs()).toEqual(['7.0']);
  }));

test('A8.5 the FCV is raised on request and cannot be lowered', () =>
  db.underWrites(async () => {
    expect((await operateAsPlanned(db, { type: 'RaiseFCV' })).steps).toEqual(['setFcv live']);
    expect(await db.fcvs()).toEqual(['8.0']);
    expect((await stack.belay(['raise-fcv', 'live', '--to', '7.0'])).code).toBe(4);
  }));

test('A14.1 A6.3 a database recreated under the same name is empty, and grows from 1 member to 3', async () => {
  await db.delete();
  expect([...stack.mongods(), ...volumes()]).toEqual([]);
  db = await Database.create(stack, 'live', { type: 'ReplicaSet', members: 1 });
  expect(await db.countWrites()).toBe(0);
  await db.underWrites(() => db.change({ members: 3 }));
  expect((await db.replicaSetConfig()).members).toMatchObject([VOTER, VOTER, VOTER]);
  await db.delete();
});

test('a Standalone on 6.0 keeps its data through rotations and a restart', async () => {
  const spec = { type: 'Standalone', version: MONGODB_6, maintenance: { interruption: 'Allowed' } };
  const single = await Database.create(stack, 'single', spec);
  await single.underWrites(async () => {
    for (const type of ['RotateTLS', 'RotateUsers', 'Restart']) await single.operate({ type });
  });
  expect(await single.command({ buildInfo: 1 })).toMatchObject({ version: MONGODB_6 });
});
