/** The shortest Restore and clone, through the API and the command line. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname } from 'node:path';
import { afterEach, beforeEach, expect, onTestFinished, test } from 'vitest';
import { type CliRig, makeCli } from '../../../test/support/cli/rig.ts';
import { drillInput } from '../../../test/support/plan/drills.ts';
import { orders } from '../../../test/support/server/rig.ts';
import { SECOND } from '../../base/units.ts';
import { keyOf } from '../../engine/informer.ts';

const MUTUAL = { security: { authentication: { requireClientTLSAuthentication: true } } };
const LATEST = { backup: 'base', pointInTime: '1970-01-01T01:00:00.000Z' };
const RESTORE = { mongodbResourceRef: { name: 'orders' } };

let cli: CliRig;
const run = (line: string) => cli.belay(line.split(' '));
const stored = <Kind extends string>(kind: Kind, name: string) =>
  cli.api.store.get({ kind, namespace: 'default', name });
const apply = (kind: string, name: string, spec: object) =>
  cli.api.call('POST', '/api/v1/apply', {
    body: { apiVersion: 'belay.dev/v1', kind, metadata: { name }, spec },
  });
const clone = (name: string, dataSource: object, spec: object = MUTUAL) =>
  apply('MongoDB', name, { type: 'ReplicaSet', members: 3, version: '8.0', dataSource, ...spec });

async function changeBackup(fields: object): Promise<void> {
  const backup = (await stored('Backup', 'base'))!;
  const value = { ...backup.status, ...fields };
  await cli.api.store.commit({ status: [{ key: keyOf(backup), uid: backup.metadata.uid, value }] });
}

beforeEach(async () => {
  cli = await makeCli();
  await cli.api.call('POST', '/api/v1/apply', { body: orders(MUTUAL) });
  await cli.api.clock.advance(30 * SECOND);
  await cli.api.control.engine.close();
  const { uid } = (await stored('MongoDB', 'orders'))!.metadata;
  const { status } = drillInput().backups[0]!;
  await cli.api.store.create({
    kind: 'Backup',
    namespace: 'default',
    name: 'base',
    spec: { ...RESTORE, type: 'logical' },
    status: { ...status, prefix: `default/orders-${uid.slice(0, 8)}`, source: { ...status.source, uid } },
  });
});
afterEach(() => cli.close());

test('without a target, a restore and a clone have the saved oplog, and keep their choice', async () => {
  await run('restore create orders --name typed --yes --no-wait');
  await run('restore clone orders typed --no-wait');
  for (const expected of ['created', 'unchanged']) {
    expect((await apply('Restore', 'applied', RESTORE)).text).toContain(expected);
    expect((await clone('applied', { database: 'orders' })).text).toContain(expected);
    await changeBackup({ restorableUntil: '1970-01-01T02:00:00.000Z' });
  }
  for (const name of ['typed', 'applied']) {
    expect((await stored('Restore', name))?.spec).toMatchObject(LATEST);
    expect((await stored('MongoDB', name))?.spec.dataSource).toMatchObject(LATEST);
  }
});

test('a refresh has the latest data of the other database, and no backup of a third', async () => {
  await cli.api.call('POST', '/api/v1/apply', { body: orders(MUTUAL, { name: 'staging' }) });
  const staging = { mongodbResourceRef: { name: 'staging' } };
  await run('restore create staging --from orders --name typed --yes --no-wait');
  await apply('Restore', 'applied', { ...staging, from: 'orders' });
  for (const name of ['typed', 'applied'])
    expect((await stored('Restore', name))?.spec).toMatchObject(LATEST);
  const other = await apply('Restore', 'other', { ...RESTORE, from: 'staging', backup: 'base' });
  expect(other.text).toContain('backup base is of orders');
  expect((await run('restore create staging --from oders --yes')).err).toContain('oders has no successful');
});

test.each([
  ['- {collection: shop.a, drop: true}', 4, 'spec.dataSource.transform  backup base is not a snapshot'],
  [
    '- {collection: shop.a, drop: true}\n- {collection: shop.b, updat: {}}',
    4,
    ':2:24  [1].updat  unknown field',
  ],
  ['collection: shop.a', 2, 'must have one list of steps'],
  ['', 2, 'must have one list of steps'],
])('the transform %j is refused', async (text, code, message) => {
  const file = `${mkdtempSync(`${tmpdir()}/belay-transform-`)}/mask.yaml`;
  onTestFinished(() => rmSync(dirname(file), { recursive: true }));
  writeFileSync(file, text);
  const result = await run(`restore clone orders copy --no-wait --transform ${file}`);
  expect(result).toMatchObject({ code, err: expect.stringContaining(message) });
});

test('a named backup keeps its own time, and a time needs no backup', async () => {
  await apply('Restore', 'named', { ...RESTORE, backup: 'base' });
  await run('restore clone orders named --backup base --no-wait');
  expect((await stored('Restore', 'named'))?.spec).not.toHaveProperty('pointInTime');
  expect((await stored('MongoDB', 'named'))?.spec.dataSource).toEqual({ backup: 'base' });
  const time = { pointInTime: '1970-01-01T00:30:00Z' };
  await apply('Restore', 'timed', { ...RESTORE, ...time });
  expect((await stored('Restore', 'timed'))?.spec).toMatchObject({ backup: 'base', ...time });
});

test.each([
  [{ rangeEndCode: 'Restored', rangeEndReason: 'the database was restored' }, 'has no backup yet'],
  [{ state: 'Failed' }, 'no successful backup'],
])('the default is refused for a backup with %j', async (fields, message) => {
  await changeBackup(fields);
  expect((await apply('Restore', 'applied', RESTORE)).text).toContain(message);
  expect(await run('restore clone orders typed --no-wait')).toMatchObject({
    code: 4,
    err: expect.stringContaining(message),
  });
});

test('just after a restore, the command line waits for the continuation', async () => {
  await changeBackup({ continuous: true, rangeEndCode: 'Restored' });
  const sleep = () => changeBackup({ rangeEndCode: undefined });
  const ran = await cli.belay('restore clone orders typed --no-wait'.split(' '), { sleep });
  expect(ran).toMatchObject({ code: 0, err: expect.stringContaining('waiting: the current data') });
});

test("the default waits for a deleted database's last writes", async () => {
  await changeBackup({ lastWritesPending: true });
  expect((await clone('early', { database: 'orders' })).text).toContain('the last writes to orders');
  expect(await stored('MongoDB', 'early')).toBeNull();
});

test('a clone inherits the client certificates, also from the record in an imported backup', async () => {
  await run('restore clone orders live --no-wait');
  const protection = { tlsMode: 'requireTLS', clientCertificates: true, publicCidrs: [] };
  const { source } = (await stored('Backup', 'base'))!.status!;
  await changeBackup({ source: { ...source, name: 'lost', uid: 'imported/main/p', protection } });
  await run('restore clone lost imported --no-wait');
  for (const name of ['live', 'imported'])
    expect((await stored('MongoDB', name))?.spec).toMatchObject(MUTUAL);
  expect((await clone('open', { backup: 'base' }, {})).text).toContain('requireClientTLSAuthentication');
});

test.each([
  [{}, 'requireClientTLSAuthentication to true'],
  [{ security: { tls: { mode: 'preferTLS' } } }, 'spec.security.tls.mode to requireTLS'],
  [{ ...MUTUAL, exposure: { cidrs: ['203.0.113.0/24'] } }, 'remove 203.0.113.0/24'],
])('a clone with %j needs allowLessProtection', async (spec, advice) => {
  const { text } = await clone('copy', { backup: 'base' }, spec);
  expect(text).toContain('spec.dataSource.allowLessProtection');
  expect(text).toContain(advice);
  expect((await clone('copy', { backup: 'base', allowLessProtection: true }, spec)).text).toContain(
    'created',
  );
});

test('a restore into a less protected database needs the same choice', async () => {
  await apply('MongoDB', 'staging', { type: 'ReplicaSet', members: 3, version: '8.0' });
  const line = 'restore create staging --backup base --yes --no-wait';
  expect(await run(line)).toMatchObject({ code: 4, err: expect.stringContaining('--allow-less-protection') });
  expect((await run(`${line} --allow-less-protection`)).code).toBe(0);
});
