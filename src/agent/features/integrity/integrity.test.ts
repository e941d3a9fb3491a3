import { appendFileSync, existsSync, globSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { quiet } from '../../../../test/support/channel/facts.ts';
import { systemClock } from '../../../system/clock.ts';
import { Inventory } from '../../core/host/inventory.ts';
import { listPreserved, prepareVolumeDeletion } from '../../core/host/preserved.ts';
import { type Layout, openLayout } from '../../core/layout.ts';
import { IntegrityWatch } from './integrityWatch.ts';
import { evidenceIn } from './logEvidence.ts';

const OWNER = { installation: 'i', clusterUid: 'uid', member: 'orders-0', hostname: 'orders-0', proof: 'p' };
const UUID = '48002701-b154-466c-a6d4-62bf39412b22';

const line = (id: number, attr: object): string =>
  `{"t":{"$date":"2026-03-02T09:14:05.000+00:00"},"s":"E",  "c":"WT",       "id":${id},   "ctx":"conn2","msg":"m","attr":${JSON.stringify(attr)}}`;
const storageError = (file: string, msg: string, error_str?: string): string =>
  line(22435, { message: { session_dhandle_name: `file:${file}`, msg, error_str } });
const checksumError = (file: string): string =>
  storageError(
    file,
    `${file}: potential hardware corruption, read checksum error for 16384B block at offset 20480`,
  );
const summary = (...affectedNamespaces: string[]): string =>
  line(21612, { rbid: 3, affectedNamespaces, rollbackCommandCounts: { insert: 4, delete: 1 } });

test.each([
  [checksumError('shop/index-9-16.wt'), 'shop/index-9-16.wt'],
  [
    storageError(
      'collection-7.wt',
      'pread: failed to read 4096 bytes at offset 8192',
      'WT_ERROR: non-specific',
    ),
    'collection-7.wt',
  ],
  [storageError('collection-7.wt', 'handle-open: open', 'Too many open files'), undefined],
  [
    storageError('collection-7.wt', 'pwrite: failed to write 4096 bytes', 'No space left on device'),
    undefined,
  ],
  [storageError('collection-7.wt', 'the process must exit and restart', 'WT_PANIC'), undefined],
  [checksumError('WiredTiger.wt'), undefined],
  [
    line(22436, { error: 22, message: "unknown configuration key: 'file:index-1.wt checksum error'" }),
    undefined,
  ],
  [line(22435, { error: -31802, message: 'file:index-1.wt, fatal read error' }), 'index-1.wt'],
  [
    line(51803, { command: { t: {}, s: 'E', c: 'WT', id: 22435, find: 'file:index-1.wt checksum error' } }),
    undefined,
  ],
])('the damaged file of %s is %s', (text, file) => {
  expect(evidenceIn(text)).toEqual(file ? { kind: 'damage', file } : null);
});

test('a rollback that failed before it changed anything is none', () => {
  expect(evidenceIn(line(21612, { affectedNamespaces: ['shop.orders'] }))).toBeNull();
});

let layout: Layout;
let inventory: Inventory;

beforeEach(() => {
  layout = openLayout(mkdtempSync(join(tmpdir(), 'belay-integrity-')));
  inventory = new Inventory(layout, 'db1');
  inventory.createVolume('vol', OWNER, 0);
  const resources = { cpus: null, memoryBytes: null };
  const place = { hostname: 'orders-0', address: 'db1', port: 1, volumeId: 'vol' };
  inventory.putService({ id: 'svc', owner: OWNER, ...place, version: null, resources, environment: {} });
  startAgent();
});
afterEach(() => rmSync(layout.root, { recursive: true }));

function startAgent(pid: number | null = null): IntegrityWatch {
  const watch = new IntegrityWatch({
    ...{ serviceId: 'svc', paths: layout.service('svc'), inventory, clock: systemClock, log: quiet },
    ...{ pid: () => pid, database: () => null, client: () => null, changed() {}, preserved() {} },
  });
  watch.open();
  return watch;
}

const log = (...lines: string[]): void => appendFileSync(layout.service('svc').log, `${lines.join('\n')}\n`);
const dataFile = (name: string): string => join(layout.volume('vol').data, name);
const preserved = () => listPreserved(layout);

function write(name: string): void {
  mkdirSync(dirname(dataFile(name)), { recursive: true });
  writeFileSync(dataFile(name), 'data');
}

test('S22 damage that was logged while the agent was down is known until the data is replaced', () => {
  write('index-9.wt');
  log(checksumError('index-9.wt'));
  expect(startAgent().facts).toEqual({ damagedFiles: [{ file: 'index-9.wt' }] });
  expect(startAgent().facts).toEqual({ damagedFiles: [{ file: 'index-9.wt' }] });
  rmSync(dataFile(''), { recursive: true });
  // A seeded member's files have the same names.
  write('index-9.wt');
  expect(startAgent().facts).toEqual({});
});

test('S22 a rollback is preserved once, after mongod has finished with it, and a database named rollback stays', () => {
  for (const name of [`${UUID}/removed.0.bson`, 'local.oplog.rs/removed.1.bson', 'collection-3.wt'])
    write(`rollback/${name}`);
  log(line(21609, { namespace: 'shop.a/b', uuid: UUID }), summary('shop.a/b', 'config.system.sessions'));
  startAgent(4711);
  expect(preserved()).toEqual([]);
  startAgent();
  startAgent();
  expect(preserved()).toMatchObject([
    { kind: 'rollback', member: 'orders-0', namespaces: ['shop.a/b'], operations: 5 },
  ]);
  expect(globSync('*/*', { cwd: preserved()[0]!.path }).sort()).toEqual([
    'local.oplog.rs/removed.1.bson',
    'shop.a%2Fb/removed.0.bson',
  ]);
  expect(existsSync(dataFile('rollback/collection-3.wt'))).toBe(true);
});

test('a rollback is reported without files or without a log, but not if it touched only sessions', () => {
  log(summary('config.system.sessions'));
  startAgent();
  expect(preserved()).toEqual([]);
  log(summary('shop.deleted'));
  startAgent();
  write(`rollback/${UUID}/removed.0.bson`);
  startAgent();
  expect(preserved().map(({ namespaces }) => namespaces)).toEqual([['shop.deleted'], []]);
});

test("S22 preserved files outlast the volume, and end with their own database's deletion", async () => {
  write('collection-3.wt');
  const paths = layout.volume('vol');
  await prepareVolumeDeletion(paths, OWNER, 'keepData', 0);
  await inventory.removeVolume('vol');
  await prepareVolumeDeletion(paths, { ...OWNER, clusterUid: 'other' }, 'deleteAll', 0);
  expect(preserved().map(({ path }) => existsSync(join(path, 'collection-3.wt')))).toEqual([true]);
  await prepareVolumeDeletion(paths, OWNER, 'deleteAll', 0);
  expect(preserved()).toEqual([]);
});
