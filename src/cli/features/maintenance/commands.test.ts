import { afterEach, beforeEach, expect, test } from 'vitest';
import type { CliRig } from '../../../../test/support/cli/rig.ts';
import { makeTopologyCli, TOPOLOGY } from '../../../../test/support/cli/topology.ts';
import { mongodbSpecSchema } from '../../../model/index.ts';

let cli: CliRig;
beforeEach(async () => {
  cli = await makeTopologyCli();
});
afterEach(() => cli.close());

const lines = (text: string): readonly string[] => text.trimEnd().split('\n');

test('C6.1 create lists each host’s members, the granted locks and the reasons for pending ones', async () => {
  const made = await cli.belay([
    'maintenance',
    'create',
    '--hosts',
    'y1,y2',
    '--name',
    'kernel',
    '--duration',
    '30m',
  ]);
  expect([made.code, made.err]).toEqual([0, '']);
  const [head, first, granted, second, waits, when] = lines(made.out);
  expect([head, first, second]).toEqual([
    'task kernel   2 actions, 1 granted',
    '  y1    node 1 of ydb',
    '  y2    node 2 of ydb',
  ]);
  expect(granted).toMatch(/^ {8}granted until \S+Z as the-admin-p-1$/);
  expect(waits).toMatch(
    /^ {8}pending: too many .* strong allows 1; unavailable: node 1 of ydb \(locked by the-admin-p-1 of task kernel \(owner the admin\) until \S+Z\)$/,
  );
  // Force mode is not suggested for an action that waits for its own task.
  expect(when).toMatch(/^ {8}retry at \S+Z$/);
  const list = await cli.belay(['maintenance', 'list']);
  expect(list.out).toMatch(
    /^NAME +OWNER +MODE +PRIORITY +GRANTED +UNTIL +REASON +ABOUT\nkernel +the admin +strong +0 +1\/2 +\S+Z +– +y1, y2\n$/,
  );
  expect((await cli.belay(['maintenance', 'list', '--owner', 'eve'])).out).toBe(
    'No maintenance tasks owned by eve\n',
  );
});

test('C1.2 an unknown retry time is shown as no estimate, with a time to check again', async () => {
  const down = TOPOLOGY.replace('id: 8, host: y8, state: Up', 'id: 8, host: y8, state: Down');
  expect(down).not.toBe(TOPOLOGY);
  await cli.belay(['apply', '-f', cli.file('ydb.yaml', down)]);
  await cli.api.clock.advance(1);
  const made = await cli.belay(['maintenance', 'create', '--host', 'y1', '--name', 't']);
  expect(lines(made.out).at(-1)).toMatch(
    /^ +no estimate; check again at \S+Z, or use --mode force \(skips availability checks\)$/,
  );
});

test('C6.1 C6.4 list --all includes Belay’s own locks; get shows the owner and reason', async () => {
  const { belay, api } = cli;
  await api.deps.maintenance.acquire({
    id: 'uid-of-orders/orders-1',
    node: 'ydb/2',
    holder: 'MongoDB default/orders',
    why: 'restart: with the new configuration',
    priority: 100,
    mode: 'strong',
    duration: 60_000,
  });
  const asked = ['--priority', '5', '--reason', 'kernel update', '--step-down', '--mode', 'weak'];
  await belay(['maintenance', 'create', '--hosts', 'y1', '--name', 't', ...asked]);
  const all = lines((await belay(['maintenance', 'list', '--all'])).out);
  expect(all.slice(1).sort()).toEqual([
    expect.stringMatching(/^t +the admin +weak +5 +1\/1 +\S+Z +kernel update +y1$/),
    expect.stringMatching(
      /^– +MongoDB default\/orders +strong +100 +1\/1 +\S+Z +restart: with the new configuration +node 2$/,
    ),
  ]);
  expect(lines((await belay(['maintenance', 'list'])).out)).toHaveLength(2);
  expect((await belay(['maintenance', 'list', '--all', '-o', 'name'])).out).toBe('t\n');
  const json = JSON.parse((await belay(['maintenance', 'list', '--all', '-o', 'json'])).out) as {
    name: string;
  }[];
  const [own = ''] = json.flatMap(({ name }) => (name === 't' ? [] : [name]));
  // Only Belay can release its own lock.
  const dropped = await belay(['maintenance', 'drop', own]);
  expect([dropped.code, dropped.err]).toEqual([1, expect.stringContaining('Task not found')]);
  expect(lines((await belay(['maintenance', 'get', 't'])).out)[1]).toBe(
    '  owner the admin   mode weak   priority 5   primaries step down first   reason: kernel update',
  );
});

test('C6.1 refresh, complete and drop work, and their errors give a fix and exit with 4', async () => {
  const { belay } = cli;
  await belay(['maintenance', 'create', '--host', 'y1', '--host', 'y2', '--name', 't']);
  expect((await belay(['maintenance', 'complete', 't', '--host', 'y1'])).out).toBe(
    'completed the-admin-p-1\n',
  );
  expect(lines((await belay(['maintenance', 'refresh', 't'])).out)[0]).toBe('task t   1 action, granted');
  expect((await belay(['maintenance', 'complete', 't'])).out).toBe(
    'completed the-admin-p-2\ntask t is done\n',
  );
  const gone = await belay(['maintenance', 'get', 't']);
  expect([gone.code, gone.err]).toEqual([1, expect.stringContaining('Task not found: t')]);
  await belay(['maintenance', 'create', '--node', '3', '--topology', 'ydb', '--name', 'u']);
  expect((await belay(['maintenance', 'drop', 'u'])).out).toBe('task u dropped\n');
  expect(await belay(['maintenance', 'create'])).toMatchObject({ code: 2 });
  const unknown = await belay(['maintenance', 'create', '--host', 'nowhere']);
  expect([unknown.code, unknown.err]).toEqual([4, expect.stringContaining('host nowhere does not exist')]);
});

test('C1.3 C6.1 the owner or an admin can extend all or some locks', async () => {
  const { belay, api } = cli;
  const env = { BELAY_TOKEN: api.token.operator };
  await belay(
    ['maintenance', 'create', '--host', 'y1,y2', '--mode', 'force', '--duration', '5m', '--name', 't'],
    { env },
  );
  const until = async (): Promise<readonly number[]> => {
    const { out } = await belay(['maintenance', 'get', 't', '-o', 'json']);
    const groups = JSON.parse(out).groups as { deadline: string }[][];
    return groups.flat().map((a) => Math.round((Date.parse(a.deadline) - api.clock.now()) / 60_000));
  };
  expect(await until()).toEqual([5, 5]);
  const extend = ['maintenance', 'extend', 't', '--duration'];
  const one = await belay([...extend, '2h', '--host', 'y1'], { env });
  expect([one.code, lines(one.out)[2]]).toEqual([0, expect.stringContaining('granted until')]);
  expect(await until()).toEqual([120, 5]);
  expect((await belay([...extend, '1h'])).code).toBe(0);
  expect(await until()).toEqual([120, 60]);
  await api.tokens
    .createApiToken({ name: 'eve', role: 'operator', validFor: null })
    .then(async ({ token }) => {
      const other = await belay([...extend, '3h'], { env: { BELAY_TOKEN: token.reveal() } });
      expect([other.code, other.err]).toEqual([4, expect.stringContaining('task t belongs to the operator')]);
    });
  expect(await until()).toEqual([120, 60]);
  expect((await belay([...extend, 'long'])).code).toBe(4);
  expect((await belay(['maintenance', 'extend', 't'])).code).toBe(2);
  expect((await belay([...extend, '1h', '--host', 'y3'])).err).toContain('task t holds no host y3');
  await belay(['maintenance', 'create', '--host', 'y1', '--name', 'u'], { env });
  const none = await belay(['maintenance', 'extend', 'u', '--duration', '1h'], { env });
  expect([none.code, none.err]).toEqual([4, expect.stringContaining('belay maintenance get u')]);
});

test('C1.3 C6.1 an extension shorter than the lock reports the unchanged deadline', async () => {
  const { belay } = cli;
  await belay(['maintenance', 'create', '--host', 'y1', '--duration', '2h', '--name', 't']);
  const [, , granted = ''] = lines((await belay(['maintenance', 'get', 't'])).out).slice(1);
  const until = /until (\S+)/.exec(granted)?.[1] ?? 'never';
  const shorter = await belay(['maintenance', 'extend', 't', '--duration', '1h']);
  expect([shorter.code, shorter.err]).toEqual([
    0,
    `y1 unchanged: already locked until ${until}, which is longer (to release early: belay maintenance complete t)\n`,
  ]);
  expect((await belay(['maintenance', 'extend', 't', '--duration', '3h'])).err).toBe('');
  const never = await belay(['maintenance', 'extend', 't', '--duration', '1h', '--action', 'foo']);
  expect([never.code, never.err]).toEqual([
    1,
    'error NotFound: task t holds no action foo\nfix: list its locks: belay maintenance get t\n',
  ]);
});

test('C6.1 the error for an ended task says how and when it ended', async () => {
  const { belay, api } = cli;
  const errorOf = async (...words: string[]) => {
    const { code, err } = await belay(['maintenance', ...words]);
    return [code, ...lines(err)];
  };
  const fix = (name: string) =>
    `fix: its locks are released; to request them again: belay maintenance create; history: belay events maintenancetask ${name}`;
  const gone = (name: string, how: string) => [
    1,
    expect.stringMatching(`^error NotFound: Task not found: ${name} has ended at \\S+Z: ${how}$`),
    fix(name),
  ];
  await belay(['maintenance', 'create', '--host', 'y1', '--duration', '5s', '--name', 'short']);
  await api.clock.advance(6000);
  expect(await errorOf('extend', 'short', '--duration', '1h')).toEqual(
    gone('short', 'locks expired: host y1'),
  );
  await belay(['maintenance', 'create', '--host', 'y1', '--name', 'done']);
  await belay(['maintenance', 'complete', 'done']);
  expect(await errorOf('complete', 'done')).toEqual(gone('done', 'released by the admin: host y1'));
  expect(await errorOf('get', 'done')).toEqual(gone('done', 'released by the admin: host y1'));
  await belay(['maintenance', 'create', '--host', 'y1', '--name', 'away']);
  await belay(['maintenance', 'drop', 'away']);
  expect(await errorOf('drop', 'away')).toEqual(gone('away', 'released by the admin: host y1'));
  expect(await errorOf('drop', 'never')).toEqual([
    1,
    'error NotFound: Task not found: never',
    'fix: list tasks: belay maintenance list',
  ]);
});

test('C6.1 --timeout without --wait is refused and creates no task', async () => {
  const { belay } = cli;
  const asked = await belay(['maintenance', 'create', '--host', 'y1', '--timeout', '5m']);
  expect([asked.code, asked.err]).toEqual([2, expect.stringContaining('--timeout requires --wait')]);
  expect((await belay(['maintenance', 'list'])).out).toBe('No maintenance tasks\n');
});

test('C6.1 a mistyped subcommand points to the help, which lists exit codes', async () => {
  const { belay } = cli;
  for (const words of [['bogus'], ['create', '--host', 'y1', '--mode', 'bad']]) {
    const typo = await belay(['maintenance', ...words]);
    expect([typo.code, typo.err]).toEqual([
      2,
      expect.stringContaining('belay maintenance --help lists the commands'),
    ]);
  }
  expect((await belay(['bogus'])).err).toContain('(belay --help lists the commands)');
  for (const subcommand of ['create', 'explain', 'run', 'extend', 'complete'])
    expect((await belay(['maintenance', subcommand, '--help'])).out).toMatch(/\nExit codes: 0 /);
});

test('C6.1 explain changes nothing and exits with 4 if a lock would be pending', async () => {
  const fine = await cli.belay(['maintenance', 'explain', '--hosts', 'y1']);
  expect([fine.code, lines(fine.out)[1]]).toEqual([0, '        would be granted']);
  const waits = await cli.belay(['maintenance', 'explain', '--hosts', 'y1,y2', '-o', 'json']);
  expect(waits.code).toBe(4);
  expect(JSON.parse(waits.out).groups[1][0]).toMatchObject({
    state: 'pending',
    reason: 'TooManyUnavailableVDisks',
  });
  expect((await cli.belay(['maintenance', 'list'])).out).toBe('No maintenance tasks\n');
});

test('C6.4 nodes lists nodes, or hosts with their locks and pending tasks', async () => {
  const { belay } = cli;
  await belay(['maintenance', 'create', '--host', 'y1', '--name', 't']);
  await belay(['maintenance', 'create', '--host', 'y1', '--name', 'u']);
  const nodes = lines((await belay(['maintenance', 'nodes', '--cluster', 'ydb'])).out);
  expect(nodes[0]).toMatch(/^HOST +NODE +CLUSTER +ROLE +STATE +VERSION +HELD BY$/);
  expect(nodes[1]).toMatch(/^y1 +node 1 of ydb +ydb +storage +Up +– +t \(the admin\) until /);
  const hosts = lines((await belay(['maintenance', 'nodes', '--by-host'])).out);
  expect(hosts.find((line) => line.startsWith('y1'))).toMatch(
    /^y1 +Maintenance +1 +t \(the admin\) until \S+ +u$/,
  );
});

test('C6.1 run executes the command for each host in turn and removes its task', async () => {
  const script = cli.file('work.sh', 'echo "on $1 as $BELAY_MAINTENANCE_HOST"\n');
  const ran = await cli.belay([
    'maintenance',
    'run',
    '--hosts',
    'y1,y2,y3',
    '--settle',
    '0s',
    '--',
    'sh',
    script,
    '{host}',
  ]);
  expect([ran.code, ran.out]).toEqual([0, '3 of 3 done\n']);
  for (const host of ['y1', 'y2', 'y3']) expect(ran.err).toContain(`${host} | on ${host} as ${host}\n`);
  expect((await cli.belay(['maintenance', 'list'])).out).toBe('No maintenance tasks\n');
});

test('C6.1 run stops at a failed command, lists the skipped hosts and releases its locks', async () => {
  const script = cli.file('work.sh', 'test "$1" != y2 || exit 3\n');
  const ran = await cli.belay([
    'maintenance',
    'run',
    '--hosts',
    'y1,y2,y3',
    '--settle',
    '0s',
    '--',
    'sh',
    script,
    '{host}',
  ]);
  expect([ran.code, ran.out]).toEqual([1, '1 of 3 done, failed: y2 (exit 3); not started: y3\n']);
  expect((await cli.belay(['maintenance', 'list'])).out).toBe('No maintenance tasks\n');
  const on = await cli.belay([
    'maintenance',
    'run',
    '--hosts',
    'y1,y2,y3',
    '--settle',
    '0s',
    '--keep-going',
    '--',
    'sh',
    script,
    '{host}',
  ]);
  expect([on.code, on.out]).toEqual([1, '2 of 3 done, failed: y2 (exit 3)\n']);
});

test('C6.1 members default to the current namespace, and errors name the options', async () => {
  const other = await cli.belay(['maintenance', 'create', '--node', 'orders-0', '-n', 'other']);
  expect([other.code, other.err]).toEqual([4, expect.stringContaining('node other/orders-0 does not exist')]);
  const twice = await cli.belay(['maintenance', 'explain', '--hosts', 'y1,y1', '--hosts', 'y1']);
  expect([twice.code, twice.err]).toEqual([0, 'y1 is specified more than once; duplicates are ignored\n']);
  const create = ['maintenance', 'create', '--host', 'y1,y2', '--node', '1', '--topology'];
  const bad = await cli.belay([...create, 'ydb', '--duration', 'long']);
  expect(bad.code).toBe(4);
  expect(bad.err.match(/--duration {2}must be a duration/g)).toHaveLength(1);
  expect((await cli.belay([...create, 'ydb'])).err).toContain('--node  node ydb/1 is on host y1, which');
  expect((await cli.belay([...create, 'nope'])).err).toContain('--topology  topology nope does not exist');
});

test('C6.4 nodes fails for an unknown cluster; an ended task keeps its events', async () => {
  const { belay } = cli;
  const unknown = await belay(['maintenance', 'nodes', '--cluster', 'nosuch']);
  expect([unknown.code, unknown.out]).toEqual([1, '']);
  expect(unknown.err).toContain('topology or database nosuch not found');
  await belay(['maintenance', 'create', '--host', 'y1', '--name', 't']);
  const until = (await belay(['get', 'maintenancetasks'])).out;
  expect(until).toMatch(
    /^NAME +OWNER +MODE +GRANTED +UNTIL +PHASE +AGE\nt +the admin +strong +1\/1 +\S+Z +Ready /,
  );
  expect((await belay(['get', 'maintenancetask', 't', '-o', 'yaml'])).out).toContain('duration: 30m\n');
  await belay(['maintenance', 'drop', 't']);
  const events = await belay(['events', 'maintenancetask', 't']);
  expect([events.code, events.out]).toEqual([0, expect.stringContaining('MaintenanceCompleted')]);
  expect((await belay(['events', 'maintenancetask', 'never'])).code).toBe(1);
});

test('C1.5 complete without locks gives a fix; doctor reports the maintenance switch', async () => {
  const { belay } = cli;
  await belay(['maintenance', 'create', '--host', 'y1', '--name', 't']);
  await belay(['maintenance', 'create', '--host', 'y1', '--name', 'u']);
  const none = await belay(['maintenance', 'complete', 'u']);
  expect([none.code, none.err]).toEqual([
    4,
    'error Invalid: task u has no locks to release\nfix: to delete it: belay maintenance drop u\n',
  ]);
  expect((await belay(['maintenance', 'switch', 'off'])).out).toBe(
    'no new locks are granted; existing locks are kept\n',
  );
  expect((await belay(['maintenance', 'create', '--host', 'y3'])).err).toContain(
    'belay maintenance switch on',
  );
  expect((await belay(['doctor'])).out).toContain('fix: belay maintenance switch on');
  expect((await belay(['maintenance', 'switch', 'on'])).code).toBe(0);
  expect((await belay(['maintenance', 'create', '--host', 'y3'])).code).toBe(0);
  expect((await belay(['doctor'])).out).not.toContain('belay maintenance switch on');
  expect((await belay(['maintenance', 'switch', 'maybe'])).code).toBe(2);
});

test('help shows readable durations', async () => {
  for (const subcommand of [
    ['maintenance', 'create'],
    ['maintenance', 'run'],
    ['wait'],
    ['restart'],
    ['cancel'],
    ['rotate', 'ca'],
    ['delete'],
    ['host', 'token'],
  ]) {
    const { out } = await cli.belay([...subcommand, '--help']);
    expect([subcommand, out]).toEqual([subcommand, expect.stringMatching(/default: "?\d+[smh]"?\)/)]);
    expect(out).not.toMatch(/default: \d{4}/);
    expect(out.match(/--timeout.*\n.*default: 6h.*default/)).toBeNull();
  }
});

test('C6.4 describe shows a locked member as in maintenance, not as failed', async () => {
  const { describeText } = await import('../resources/describe.ts');
  const member = (name: string, health: string) => ({
    name,
    health,
    hostName: 'db7',
    serviceId: `svc-of-${name}`,
    stage: 'active',
    state: 'DOWN',
  });
  const object = {
    apiVersion: 'belay.dev/v1',
    kind: 'MongoDB',
    metadata: { name: 'audit', namespace: 'default' },
    spec: { type: 'ReplicaSet', version: '8.0.32-14' },
    status: { phase: 'Degraded', members: [member('audit-1', 'unknown'), member('audit-2', 'unhealthy')] },
  };
  const text = (held: ReadonlyMap<string, string>): Promise<string> =>
    describeText('MongoDB', object as unknown as Parameters<typeof describeText>[1], [], 0, {
      memberLocks: held,
    });
  const fault = await text(new Map());
  // A host that was declared lost has no remedy.
  expect(fault).not.toContain('maintenance create');
  const remedies = [{ action: 'StartAgent', host: 'db7', description: 'start host db7 and its agent' }];
  const silent = (replicaSets: object[]) =>
    describeText(
      'MongoDB',
      { ...object, status: { ...object.status, remedies, replicaSets } } as never,
      [],
      0,
    );
  expect(await silent([])).toContain('belay maintenance create --host db7 --duration 2h');
  expect(await silent([{ name: 'audit', defaultWriteConcern: 3 }])).not.toContain('maintenance create');
  expect(fault).toContain('if audit-2 does not recover, read its log:   belay logs audit audit-2 -n default');
  const words = 'in maintenance: kernel (eve) until 2026-11-30T10:00:00Z';
  const held = await text(new Map(['audit-1', 'audit-2'].map((name) => [name, words])));
  expect(lines(held).filter((line) => line.endsWith(words))).toHaveLength(2);
});

test('A14.1 describe shows the remedies of the status in their order', async () => {
  const { describeText } = await import('../resources/describe.ts');
  const remedies = [
    { description: 'start db3' },
    { description: 'give it up', command: 'belay host lost db3' },
  ];
  const object = {
    kind: 'MongoDB',
    metadata: { name: 'events', namespace: 'default', creationTimestamp: '1970-01-01T00:00:00Z' },
    spec: mongodbSpecSchema.parse({ type: 'ReplicaSet', members: 3 }),
    status: { phase: 'Degraded', remedies },
  };
  expect(await describeText('MongoDB', object as never, [], 0)).toContain(
    'Next steps\n  start db3\n  give it up:   belay host lost db3',
  );
});

test('C6.4 S16 releasing another user’s task names its owner in the output and in an event', async () => {
  const { belay, api } = cli;
  const env = { BELAY_TOKEN: api.token.operator };
  await belay(['maintenance', 'create', '--host', 'y1,y2', '--name', 't'], { env });
  await belay(['maintenance', 'create', '--host', 'y1', '--name', 'u'], { env });
  const done = await belay(['maintenance', 'complete', 't']);
  expect([done.code, done.err]).toEqual([
    0,
    'task t belongs to the operator, whose work may still be in progress\n',
  ]);
  const dropped = await belay(['maintenance', 'drop', 'u']);
  expect(dropped.err).toBe('task u belonged to the operator, whose work may still be in progress\n');
  expect((await belay(['events', 'maintenancetask', 't'])).out).toContain(
    'released by the admin: host y1 (owner the operator)',
  );
  expect((await belay(['events', 'maintenancetask', 'u'])).out).toContain(
    'dropped by the admin: host y1 (owner the operator)',
  );
  await belay(['maintenance', 'create', '--host', 'y4', '--name', 'own'], { env });
  expect((await belay(['maintenance', 'drop', 'own'], { env })).err).toBe('');
});

test('C6.4 S16 deleting a task object records the user; get hosts shows the lock', async () => {
  const { belay, api } = cli;
  const env = { BELAY_TOKEN: api.token.operator };
  const host = 'apiVersion: belay.dev/v1\nkind: Host\nmetadata: { name: db2 }\nspec: {}\n';
  await belay(['apply', '-f', cli.file('host.yaml', host)]);
  await api.clock.advance(1);
  await belay(['maintenance', 'create', '--host', 'db2', '--name', 't'], { env });
  await belay(['maintenance', 'create', '--host', 'y1', '--name', 'v'], { env });
  await belay(['maintenance', 'create', '--host', 'y1', '--name', 'u'], { env });
  const row = async () => lines((await belay(['get', 'hosts'])).out).find((line) => line.startsWith('db2'));
  expect(lines((await belay(['get', 'hosts'])).out)[0]).toMatch(/AGE +MAINTENANCE$/);
  expect(await row()).toMatch(/ t \(the operator\) until \S+Z$/);
  for (const name of ['t', 'u'])
    expect((await belay(['delete', 'maintenancetask', name, '--yes'])).code).toBe(0);
  expect(await row()).toMatch(/ –$/);
  expect((await belay(['events', 'maintenancetask', 't'])).out).toContain(
    'released by the admin: host db2 (owner the operator)',
  );
  expect((await belay(['events', 'maintenancetask', 'u'])).out).toContain(
    'dropped by the admin: host y1 (owner the operator)',
  );
});

test('C6.4 a disconnected agent on a locked host is not reported as a fault', async () => {
  const { belay, api } = cli;
  const host = 'apiVersion: belay.dev/v1\nkind: Host\nmetadata: { name: db2 }\nspec: {}\n';
  await belay(['apply', '-f', cli.file('host.yaml', host)]);
  await api.clock.advance(1);
  api.fleet.connect('db2', false);
  expect((await belay(['doctor'])).out).toContain('host db2 is not connected');
  await belay(['maintenance', 'create', '--host', 'db2', '--name', 't']);
  const words = /in maintenance: t \(the admin\) until \S+Z/;
  const doctor = await belay(['doctor']);
  expect([doctor.code, doctor.out]).toEqual([0, expect.stringMatching(words)]);
  expect(doctor.out).not.toContain('belay-agent');
  const described = (await belay(['describe', 'host', 'db2'])).out;
  expect(described).toMatch(words);
  expect(described).not.toContain('start the agent');
});

test('C1.5 an atomic group larger than --in-flight is refused', async () => {
  const args = ['maintenance', 'create', '--host', 'y1', '--host', 'y2', '--together', '--in-flight', '1'];
  const refused = await cli.belay(args);
  expect(refused.code).toBe(4);
  expect(refused.err).toMatch(/--in-flight +is 1, but a group of 2 actions must be granted together/);
});

test('C6.4 S16 explain works while maintenance is switched off, and says who did it and when', async () => {
  const { belay } = cli;
  await belay(['maintenance', 'switch', 'off']);
  const off = /switched off by the admin since \S+Z/;
  expect((await belay(['doctor'])).out).toMatch(off);
  expect((await belay(['maintenance', 'list'])).err).toMatch(off);
  expect((await belay(['maintenance', 'nodes', '--by-host'])).err).toMatch(off);
  const explained = await belay(['maintenance', 'explain', '--hosts', 'y1']);
  expect(explained.code).toBe(4);
  expect(lines(explained.out)[0]).toMatch(
    /^maintenance is switched off by the admin since \S+Z: no new locks are granted, .*; if it were on:$/,
  );
  expect(explained.out).toContain('would be granted');
  const json = await belay(['maintenance', 'explain', '--hosts', 'y1', '-o', 'json']);
  expect([json.code, JSON.parse(json.out).switch]).toMatchObject([4, { disabled: true, by: 'the admin' }]);
  const refused = await belay(['maintenance', 'create', '--host', 'y1']);
  expect([refused.code, refused.err]).toEqual([4, expect.stringContaining('MaintenanceDisabled')]);
  await belay(['maintenance', 'switch', 'on']);
  expect((await belay(['maintenance', 'explain', '--hosts', 'y1'])).code).toBe(0);
  const events = (await belay(['events'])).out;
  expect(events).toMatch(/MaintenanceSwitchedOff .*switched off by the admin/);
  expect(events).toMatch(/MaintenanceSwitchedOn .*switched on by the admin/);
  expect((await belay(['maintenance', 'list'])).err).toBe('');
});
