import { afterEach, beforeEach, expect, test } from 'vitest';
import {
  type CliRig,
  makeCli,
  ORDERS_YAML,
  type Ran,
  type RunOptions,
} from '../../../../test/support/cli/rig.ts';
import { drillInput } from '../../../../test/support/plan/drills.ts';
import { SECOND } from '../../../base/units.ts';
import { podHostName } from '../../../channel/dedicatedHosts.ts';
import { keyOf } from '../../../engine/informer.ts';
import type { StoredObject } from '../../../engine/store.ts';
import { BACKUP_FINALIZER } from '../../../mongodb/effects/core/names.ts';
import { KEEP_BACKUPS_ANNOTATION } from '../../../mongodb/plan/protection/backup/desired.ts';

/** A database without a recovery window does not promise them. */
const WITHOUT_LATER_WRITES = expect.stringMatching(
  /^warning: this loses any writes to orders after \S+ because no backup has them\n$/,
);

let cli: CliRig;
const run = (line: string, options?: RunOptions): Promise<Ran> => cli.belay(line.split(' '), options);
const stored = <Kind extends string>(kind: Kind, name: string): Promise<StoredObject<Kind> | null> =>
  cli.api.store.get({ kind, namespace: 'default', name });
const answers = (...replies: boolean[]): RunOptions => ({ ask: async () => replies.shift() === true });
const documentOf = (kind: string, name: string, spec = {}): string =>
  JSON.stringify({
    apiVersion: 'belay.dev/v1',
    kind,
    metadata: { name },
    spec: { mongodbResourceRef: { name: 'orders' }, ...spec },
  });

beforeEach(async () => {
  cli = await makeCli();
  await run('apply -f -', { stdin: ORDERS_YAML });
  await cli.api.clock.advance(30 * SECOND);
  // Without the engine, objects stay as the commands leave them.
  await cli.api.control.engine.close();
  const uid = (await stored('MongoDB', 'orders'))?.metadata.uid;
  const status = drillInput().backups[0]?.status;
  const backup = {
    kind: 'Backup',
    namespace: 'default',
    finalizers: [BACKUP_FINALIZER],
    spec: { mongodbResourceRef: { name: 'orders' }, type: 'logical' },
  };
  await cli.api.store.create({
    ...backup,
    name: 'good',
    status: { ...status, source: { ...status?.source, uid } },
  });
  await cli.api.store.create({ ...backup, name: 'bad', status: { state: 'Failed', message: 'disk full' } });
});
afterEach(() => cli.close());

test.each(['restore create orders --backup good --name undo --no-wait', 'apply -f -'])(
  '%s asks before it restores',
  async (line) => {
    const stdin = documentOf('Restore', 'undo', { backup: 'good' });
    expect(await run(line, { stdin })).toMatchObject({
      code: 2,
      err: expect.stringMatching(/replaces the contents of all databases.*--yes/s),
    });
    expect((await run(line, { stdin, ...answers(false) })).code).toBe(1);
    expect(await stored('Restore', 'undo')).toBeNull();
    expect(await run(line, { stdin, ...answers(true) })).toMatchObject({
      code: 0,
      out: 'restores/undo created\n',
    });
    expect(await run('apply -f -', { stdin })).toMatchObject({ code: 0, out: 'restores/undo unchanged\n' });
  },
);

test('--time picks the backup, and --plan shows what is destroyed', async () => {
  const line =
    'restore create orders --time 1970-01-01T00:30:00Z --collection shop.a --name undo --previous-data discard';
  expect(await run(`${line} --plan`)).toMatchObject({
    code: 10,
    out: expect.stringContaining('destroys the contents of shop.a'),
  });
  expect(await run(`${line} --yes --timeout 100ms`)).toMatchObject({
    code: 3,
    err: expect.stringContaining('continues in the background'),
  });
  expect((await stored('Restore', 'undo'))?.spec).toMatchObject({ backup: 'good', namespaces: ['shop.a'] });
});

async function addBackup(name: string, restoreTo: string, spec = {}): Promise<void> {
  const good = await stored('Backup', 'good');
  const prefix = `default/orders-${good?.status?.source?.uid.slice(0, 8)}`;
  const status = { ...good?.status, prefix, restoreTo, restorableUntil: undefined };
  await cli.api.store.create({
    kind: 'Backup',
    namespace: 'default',
    name,
    spec: { ...good?.spec, ...spec },
    status,
  });
}

test.each([
  ['1970-01-01T00:30:00Z', { backup: 'good', pointInTime: '1970-01-01T01:00:00.000Z' }],
  ['1970-01-01T02:00:00Z', { backup: 'newer' }],
])('with a newer backup from %s that has no oplog, --time latest restores %o', async (time, expected) => {
  await addBackup('newer', time);
  await run('restore create orders --time latest --name last --yes --no-wait');
  expect((await stored('Restore', 'last'))?.spec).toMatchObject(expected);
  expect(await run('restore clone orders copy --time latest --no-wait')).toMatchObject({
    code: 0,
    err: WITHOUT_LATER_WRITES,
  });
  expect((await stored('MongoDB', 'copy'))?.spec.dataSource).toEqual({ ...expected, pauseExpiry: false });
  expect((await run('restore clone orders early --backup good --no-wait')).err).toContain(
    `clone with --backup ${expected.backup} --time latest`,
  );
});

test("--time latest waits for a deleted database's last writes, and names a way without them", async () => {
  const good = (await stored('Backup', 'good'))!;
  const setEnd = (position: string, lastWritesPending: boolean) => {
    const value = { ...good.status, latest: { position, time: '1970-01-01T01:00:00Z' }, lastWritesPending };
    return cli.api.store.commit({ status: [{ key: keyOf(good), uid: good.metadata.uid, value }] });
  };
  const line = 'restore create orders --time latest --plan';
  await setEnd('3600:1', true);
  expect(await run(line, { sleep: async () => {} })).toMatchObject({
    code: 4,
    err: expect.stringContaining('position 3600:1'),
  });
  let sent = '';
  await run(line, {
    sleep: async () => void (await setEnd('3602:7', false)),
    fetch: (url, init) => {
      sent = String(init?.body);
      return fetch(url, init);
    },
  });
  expect(JSON.parse(sent).spec).toMatchObject({ backup: 'good', oplogPosition: '3602:7' });
});

test('a clone waits for an upload as long as it makes progress, and for no later write', async () => {
  const clone = (name: string, positionAt: (request: number) => number): Promise<Ran> => {
    let requests = 0;
    return run(`restore clone orders ${name} --time latest --no-wait`, {
      sleep: async () => {},
      fetch: async (url, init) => {
        if (!String(url).includes('/restore-targets')) return fetch(url, init);
        expect(JSON.parse(String(init?.body)).until).toBe(requests === 0 ? undefined : '3600:50');
        const increment = positionAt(++requests);
        const waiting = {
          message: 'late',
          fix: 'accept it',
          attempts: 8,
          until: '3600:50',
          progress: `3600:${increment}`,
        };
        return increment > 50 ? fetch(url, init) : Response.json({ waiting });
      },
    });
  };
  expect(await clone('slow', (request) => Math.ceil(request / 7))).toMatchObject({ code: 0 });
  expect(await clone('stuck', (request) => Math.min(request, 9))).toMatchObject({
    code: 4,
    err: expect.stringMatching(/no progress.*accept it/s),
  });
});

test.each([
  ['default/lost-0123abcd', 'created from backup'],
  ['default/lost-4567abcd', 'several databases named lost'],
])('a clone with imports from a second storage in %s: %s', async (second, expected) => {
  const { spec, status } = (await stored('Backup', 'good'))!;
  for (const [name, prefix] of Object.entries({ first: 'default/lost-0123abcd', second })) {
    const source = { ...status?.source, name: 'lost', uid: `imported/${name}/${prefix}` };
    await cli.api.store.create({
      kind: 'Backup',
      namespace: 'default',
      name,
      spec,
      status: { ...status, prefix, source },
    });
  }
  const { out, err } = await run('restore clone lost lost --time latest --no-wait');
  expect(out + err).toContain(expected);
});

test('a change that deletes backups needs a confirmation, also in a script', async () => {
  const keeping = (keep: number) => ({
    stdin: `${ORDERS_YAML}  backup: {storage: main, schedules: [{name: daily, cron: '0 2 * * *', keep: ${keep}}]}\n`,
  });
  await addBackup('monday', '1970-01-05T02:00:00Z', { schedule: 'daily' });
  await addBackup('tuesday', '1970-01-06T02:00:00Z', { schedule: 'daily' });
  for (const backup of (await cli.api.store.list({ kind: 'Backup' })).items)
    cli.api.control.engine.informer.upsert(backup);
  expect((await run('apply -f -', { ...keeping(14), ...answers(false) })).code).toBe(0);
  const loss = expect.stringContaining('1 backup (monday)');
  expect((await run('apply -f -', { ...keeping(1), ...answers(false) })).code).toBe(1);
  expect(await run('plan -q -f -', keeping(1))).toMatchObject({ out: loss });
  expect(await run('apply -f -', keeping(1))).toMatchObject({ code: 4, err: loss });
  expect(await run('apply -y -f -', keeping(1))).toMatchObject({ code: 4, err: loss });
  expect((await run('apply -f -', keeping(7))).err).toContain('all but the newest 7 backups');
  const env = { BELAY_EDITOR: "sed -i 's/keep: 14/keep: 1/'" };
  expect(await run('edit mongodb orders', { env })).toMatchObject({ code: 4, err: loss });
  const patch = (keep: number, fields = {}) => ({
    spec: { backup: { schedules: [{ name: 'daily', cron: '@daily', type: 'logical', keep }], ...fields } },
  });
  expect((await run(`patch mongodb orders -p ${JSON.stringify(patch(1))}`)).code).toBe(4);
  const send = (body: object, query = '') =>
    cli.api.call('PATCH', `/api/v1/namespaces/default/mongodb/orders${query}`, {
      body,
      headers: { 'content-type': 'application/merge-patch+json' },
    });
  expect((await send(patch(1))).text).toContain('set confirmRetention to \\"14d,daily=1\\"');
  expect((await send(patch(9, { confirmRetention: '14d,daily=9' }))).status).toBe(200);
  expect((await send(patch(8))).status).toBe(422);
  expect((await send(patch(8), '?deleteBackups=true')).status).toBe(200);
  expect((await run(`patch mongodb orders --accept-loss backups -p ${JSON.stringify(patch(7))}`)).code).toBe(
    0,
  );
  expect((await run('apply -f -', { ...keeping(6), ...answers(true) })).code).toBe(0);
  expect(
    (
      await run('edit mongodb orders --accept-loss backups', {
        env: { BELAY_EDITOR: "sed -i 's/keep: 6/keep: 5/'" },
      })
    ).code,
  ).toBe(0);
  expect(await run('apply --accept-loss backups -f -', keeping(1))).toMatchObject({ code: 0, err: loss });
});

test.each([
  ['--yes', /kept 1 backup of orders.*a new CA.*belay backup delete --of-deleted orders/s, 'true'],
  ['--yes --delete-backups', /also deletes 1 backup .*\ngood +orders +Succeeded/s, undefined],
])('a deletion with %s says what becomes of the backups', async (flags, text, kept) => {
  expect((await run(`delete mongodb orders --no-wait ${flags}`)).err).toMatch(text);
  const metadata = (await stored('MongoDB', 'orders'))?.metadata;
  expect(metadata?.deletionTimestamp).toEqual(expect.any(String));
  expect(metadata?.annotations[KEEP_BACKUPS_ANNOTATION]).toBe(kept);
});

test('deleting a Restore that can still be undone needs a confirmation', async () => {
  await cli.api.store.create({
    kind: 'Restore',
    namespace: 'default',
    name: 'rewind',
    spec: { mongodbResourceRef: { name: 'orders' }, backup: 'good', namespaces: [] },
    status: { state: 'Succeeded', undoUntil: '2999-01-01T00:00:00Z' },
  });
  expect((await cli.api.call('DELETE', '/api/v1/namespaces/default/restores/rewind')).status).toBe(409);
  expect(await run('delete restore rewind')).toMatchObject({
    code: 4,
    err: expect.stringContaining('--yes'),
  });
  expect((await run('delete restore rewind --yes')).code).toBe(0);
});

test('commands report results and mistakes with their exit codes', async () => {
  for (const [line, code, text] of [
    ['restore create orders --backup good --collection shop.a --plan', 10, 'from a safety backup'],
    ['restore create orders --backup good --previous-data discard --keep-for 1h --yes', 4, 'has no effect'],
    ['restore create orders --backup good --start-within 1s --yes', 4, 'from 10s to 7d'],
    ['restore clone orders copy -f examples/backup.yaml', 2, 'exactly one MongoDB default/copy'],
    ['wait backup good', 0, 'backups/good Succeeded'],
    ['wait backup bad --for Ready', 1, 'Failed: disk full'],
    ['wait backup bad --for Done', 2, 'states:'],
    ['apply -f - --wait', 1, 'Failed: disk full'],
    ['backup describe backups/good', 0, '1970-01-01T00:00:01Z to 1970-01-01T01:00:00Z'],
    ['backup list other', 0, 'no backups of other'],
    ['backup create ordrs', 1, 'does not exist'],
    ['backup create orders', 4, 'spec.backup'],
    ['backup create orders --expire-after 0d', 4, 'must be from 1s'],
    ['delete mongodb orders --accept-loss everything', 2, 'restorable-times'],
    ['backup cancel good', 4, 'Succeeded'],
    ['backup delete good', 2, '--yes'],
    ['backup drill orders --backup bad', 4, 'no successful backup named bad'],
    ['backup drill orders --filter {}', 2, '--collection'],
    ['backup drill orders --collection a.b --min-count x', 4, 'minCount'],
    ['restore create orders', 2, 'add --yes'],
    ['restore create orders --time yesterday', 2, '--time'],
    ['restore create orders --time 2001-01-01T00:00:00Z', 4, 'restorable: 1970'],
    ['restore clone orders copy --no-wait', 0, 'mongodb/copy created from backup good'],
    ['restore clone orders copy --no-wait', 4, 'already exists'],
  ] as const) {
    const ran = await run(line, { stdin: documentOf('Backup', 'bad') });
    expect.soft([ran.code, ran.out + ran.err], line).toEqual([code, expect.stringContaining(text)]);
  }
});

test('without spec.backup or a writable storage, a selective restore needs Discard', async () => {
  const name = drillInput().backups[0]?.status.storage ?? '';
  await cli.api.store.create({
    kind: 'BackupStorage',
    namespace: 'default',
    name,
    spec: { type: 'Filesystem', path: '/backups' },
    status: {
      conditions: [{ type: 'Ready', status: 'False', reason: 'StorageAccessDenied', message: 'EROFS' }],
    },
  });
  const line = 'restore create orders --backup good --collection shop.a --plan';
  expect((await run(`${line} --previous-data discard`)).out).toContain('it cannot be undone');
  expect(await run(line)).toMatchObject({
    code: 4,
    err: expect.stringContaining('--previous-data discard'),
  });
});

test('a clone of a database in pods is refused unless a host has joined', async () => {
  const { status, spec } = (await stored('Backup', 'good')) as StoredObject & { status: { source: object } };
  const source = { ...status.source, hosts: [podHostName('project', 'orders-0')] };
  await cli.api.store.create({
    kind: 'Backup',
    namespace: 'default',
    name: 'pods',
    spec,
    status: { ...status, source },
  });
  expect(await run('restore clone orders copy --backup pods --no-wait')).toMatchObject({
    code: 4,
    err: expect.stringContaining('spec.dataSource: {backup: pods}'),
  });
  await cli.api.store.create({ kind: 'Host', namespace: 'default', name: 'db1', spec: {} });
  expect(await run('restore clone orders copy --backup pods --time latest --no-wait')).toMatchObject({
    code: 0,
    err: WITHOUT_LATER_WRITES,
  });
});

test('a document without encryption at rest is refused, unless the storage allows it', async () => {
  const good = await stored('Backup', 'good');
  const sets = [
    { name: 'orders', options: { 'security.enableEncryption': true }, settings: {}, members: [] },
  ];
  const settings = { replicaSets: sets, cluster: {}, users: [], authenticationMechanisms: [] };
  const { store } = cli.api;
  await store.create({
    kind: 'Backup',
    namespace: 'default',
    name: 'secret',
    spec: good?.spec,
    status: { ...good?.status, settings },
  });
  const stdin = documentOf('MongoDB', 'copy', {
    mongodbResourceRef: undefined,
    type: 'ReplicaSet',
    members: 3,
    version: '8.0',
    dataSource: { backup: 'secret' },
  });
  const refusal = { code: 4, err: expect.stringContaining('was encrypted at rest') };
  expect(await run('restore clone orders copy --backup secret -f -', { stdin })).toMatchObject(refusal);
  expect(await run('apply -f -', { stdin })).toMatchObject(refusal);
  const spec = { type: 'Filesystem', path: '/b', requireEncryptedClones: false };
  await store.create({ kind: 'BackupStorage', namespace: 'default', name: 'main', spec });
  expect(await run('apply -f -', { stdin })).toMatchObject({
    code: 0,
    err: expect.stringContaining('is not encrypted at rest'),
  });
});

test('restore find shows each result once while it reads, and lists the newest first except in JSON', async () => {
  const [since, until] = ['2026-11-29T09:00:00Z', '2026-11-29T10:00:00Z'];
  const [older, newer] = [since, until].map((time, index) => ({
    kind: 'drop',
    namespace: `shop.c${index}`,
    count: 1,
    position: `${Date.parse(time) / 1000}:1`,
    recurring: false,
    copyable: true,
    time,
  }));
  const find = (words: string, ...answers: readonly (readonly unknown[])[]) => {
    const rest = [...answers];
    const report = () => ({ since, until, items: rest.shift(), done: rest.length === 0, percent: 50 });
    return run(`restore find orders${words}`, {
      fetch: async (url, init) =>
        String(url).includes('destructive-writes')
          ? Response.json({ ...report(), runs: [], omitted: 0, warnings: [] })
          : fetch(url, init),
    });
  };
  const { out, err } = await find('', [newer], [older, newer], [older, newer]);
  expect(err.match(/found so far: drop of \S+/g)).toEqual([
    'found so far: drop of shop.c1',
    'found so far: drop of shop.c0',
  ]);
  expect(out.match(/shop\.c\d/g)).toEqual(['shop.c1', 'shop.c0', 'shop.c1', 'shop.c0']);
  expect(JSON.parse((await find(' -o json', [older, newer])).out).items).toMatchObject([older, newer]);
});

test.each([
  ['acme', 'acme_5_1.*', 'acme.*'],
  ['a*', 'a__5_1.*', '*.*'],
])(
  'restore find offers the dropped database %s under a new name and its own',
  async (namespace, ...names) => {
    const time = '2026-11-29T10:00:00Z';
    const items = [{ kind: 'dropDatabase', namespace, count: 1, position: '5:1', backup: 'base', time }];
    const report = {
      since: time,
      until: time,
      done: true,
      percent: 100,
      items,
      runs: [],
      omitted: 0,
      warnings: [],
    };
    const { out } = await run('restore find orders', {
      fetch: async (url, init) =>
        String(url).includes('destructive-writes') ? Response.json(report) : fetch(url, init),
    });
    expect(out.match(/(?<=--as ')[^']+/g)).toEqual(names);
    expect(out).toContain('The second command with --as keeps its name');
  },
);

test('restore find prints a run as one row, with a restore for each 1,000 of its collections', async () => {
  const time = '2026-11-29T10:00:00Z';
  const collections = Array.from({ length: 1001 }, (_, i) => ({
    namespace: `t${i}.invoices`,
    count: 20,
    time,
  }));
  const first = { kind: 'update', ...collections[0], position: '5:1', copyable: true, backup: 'base' };
  const report = {
    ...{ since: time, until: time, done: true, omitted: 1003, recurring: 0, warnings: [] },
    items: [{ ...first, inRun: true }],
    runs: [{ ...first, count: 20_020, collections, complete: false }],
    swaps: [{ restore: 'rewind', namespaces: ['t0.*', 't1.*'], time, position: '9:1' }],
    cut: { rows: 3, earliest: '2026-11-29T09:00:00Z' },
  };
  const { out } = await run('restore find orders', {
    fetch: async (url, init) =>
      String(url).includes('destructive-writes') ? Response.json(report) : fetch(url, init),
  });
  expect(
    out
      .replace(/,t2,.*,t999/, ',…')
      .split('\n')
      .slice(2, -1),
  ).toEqual([
    `${time}  swap    t0.*         -          9:1       and 1 more, by restore rewind`,
    `${time}  update  t0.invoices  20020      5:1       and 1000 more`,
    expect.stringContaining(
      '3 rows beyond the limit, including the earliest of all, at 2026-11-29T09:00:00Z',
    ),
    '',
    `Before the update of t0.invoices and 1000 more at ${time}:`,
    expect.stringContaining('--collection t0.invoices --as t0.invoices_5_1'),
    "  belay restore create orders --collection '*.invoices' --databases t0,t1,… --replace --backup base --position 5:1 -n default",
    '  belay restore create orders --collection t1000.invoices --replace --backup base --position 5:1 -n default',
    '  belay restore create orders --backup base --position 5:1 -n default',
    expect.stringContaining('run each command with --replace'),
    expect.stringContaining('reached t1000.invoices last'),
    expect.stringContaining('may be missing'),
  ]);
});

test.each([
  ['orders', true],
  ['orders --until 1h', false],
  ['deleted', false],
])('an empty result of restore find %s says where the saved oplog ends: %s', async (words, advised) => {
  const [since, until] = ['2026-11-29T09:00:00Z', '2026-11-29T10:00:00Z'];
  const report = { since, until, done: true, percent: 100, items: [], runs: [], omitted: 0, warnings: [] };
  const { out } = await run(`restore find ${words}`, {
    fetch: async (url, init) =>
      String(url).includes('destructive-writes') ? Response.json(report) : fetch(url, init),
  });
  expect(out).toContain('No drops');
  expect(out.includes(`The saved oplog ends at ${until}`)).toBe(advised);
});
