/** Adopts the long-lived replica set with its own PBM, aborts, and adopts it again. Everything that its servers expose is compared. */
import { appendFileSync, globSync, readFileSync, writeFileSync } from 'node:fs';
import type { Document } from 'mongodb';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { parse } from 'yaml';
import type { RecordedState } from '../../../src/selftest/state.ts';
import { Backups } from '../../support/backups.ts';
import { type Announced, unexplained } from '../../support/comparison/compare.ts';
import { dump } from '../../support/comparison/dump.ts';
import type { Fields } from '../../support/database.ts';
import { adopt } from '../../support/external/adopt.ts';
import { Adoption } from '../../support/external/adoption.ts';
import { OwnPbm } from '../../support/external/ownPbm.ts';
import type { ExternalSet } from '../../support/external/replicaSet.ts';
import { dumpOf, startStack } from '../../support/longLived/database.ts';
import { DBA, startLongLivedSet, withExternalDeployment } from '../../support/longLived/external.ts';
import { AT_RUN_TIME } from '../../support/longLived/options.ts';
import { PBM_SCHEDULES } from '../../support/pbmSchedules.ts';
import type { Stack } from '../../support/stack.ts';

const CANARY = 'storage-key-canary';
const POLICY = { storage: 'disk', schedules: PBM_SCHEDULES, pitr: { enabled: true, oplogSpan: '3s' } };
const TIMEOUT = { timeout: 600_000 };

let stack: Stack;
let set: ExternalSet;
let pbm: OwnPbm;
let ownBackup: string;
let before: RecordedState;

/** Changes that the fixture lacks, made with commands on the running members. */
async function tune(): Promise<void> {
  await withExternalDeployment(set, async ({ client, sets }) => {
    for (const { client: member } of sets[0]?.members ?? []) {
      const admin = member.db('admin');
      await admin.command({ setParameter: 1, syncdelay: 45, internalQueryMaxPushBytes: 50_000_000 });
      await admin.command({ setParameter: 1, logComponentVerbosity: { ftdc: { verbosity: 1 } } });
      await admin.command({ setParameter: 1, wiredTigerEngineRuntimeConfig: 'cache_size=512M' });
      await member.db('queue').command({ profile: 1, slowms: 4000, sampleRate: 0.5 });
    }
    await client.db('local').command({ create: 'notes', writeConcern: { w: 1 } });
    // No command reads this profile's storage.
    const credentials = { 'access-key-id': CANARY, 'secret-access-key': CANARY };
    const s3 = { endpointUrl: 'http://127.0.0.1:1', region: 'us-east-1', bucket: 'archive', credentials };
    const profile = { name: 'archive', profile: true, storage: { type: 's3', s3 } };
    await client.db('admin').collection('pbmConfig').insertOne(profile);
  });
}

beforeAll(async () => {
  set = await startLongLivedSet();
  stack = await startStack('ReplicaSet', 'logical');
  pbm = new OwnPbm(set, DBA);
  ownBackup = await pbm.install();
  await tune();
  before = await withExternalDeployment(set, dump);
}, TIMEOUT.timeout);
afterAll(() => Promise.all([pbm?.stopAgents(), stack?.stop(), set?.stop()]));

const pbmConfig = (): Promise<readonly Document[]> =>
  withExternalDeployment(set, ({ client }) =>
    client.db('admin').collection('pbmConfig').find().sort({ _id: 1 }).toArray(),
  );

/** What Belay prints. BELAY_KEEP preserves it in reports.log. */
async function output(args: readonly string[], input?: Fields): Promise<string> {
  const { out, err } = await stack.belay(args, input && JSON.stringify(input));
  appendFileSync(`${stack.dir}/reports.log`, `$ belay ${args.join(' ')}\n${err}${out}\n`);
  return out + err;
}

async function takeOver(fields: Fields): Promise<{ orders: Adoption; discovery: string; plan: string }> {
  const { code, out, err } = await adopt(stack, set.uri(null), 'orders', '--keyfile', set.keyFile);
  appendFileSync(`${stack.dir}/reports.log`, `$ belay adopt orders\n${err}${out}\n`);
  expect(code, err).toBe(0);
  const { spec } = parse(out);
  const orders = new Adoption(stack, set, {
    storage: {},
    ...spec,
    adoption: { ...spec.adoption, minOplogWindow: '0s', ...(fields['adoption'] as Fields) },
    maintenance: { interruption: 'Allowed' },
    timing: { commandRetryMaxDelay: '5s', convergedInterval: '5s' },
    backup: fields['backup'],
  });
  const plan = await output(['plan', '-f', '-'], orders.document());
  await orders.apply({});
  await orders.takenOver();
  return { orders, discovery: out + err, plan };
}

test('an abort gives back everything, also a PBM that Belay had replaced', TIMEOUT, async () => {
  await pbm.savesOplog();
  const config = await pbmConfig();
  const { orders, discovery, plan } = await takeOver({
    adoption: { defaultWriteConcern: 'majority' },
    backup: POLICY,
  });
  for (const text of [discovery, plan])
    expect.soft(text).toContain(`its own PBM, with the storage ${pbm.storage}`);
  const backups = new Backups(orders);
  expect(await backups.condition('PbmConfigExists')).toContain(pbm.storage);
  expect.soft(await output(['describe', 'mongodb', 'orders'])).toContain('have stopped unless');
  expect.soft(await set.command({ getDefaultRWConcern: 1 })).toMatchObject({
    defaultWriteConcern: { w: 'majority', wtimeout: 50_000 },
  });

  await orders.change({ backup: { ...POLICY, replacePbmConfig: true }, dataAccess: {} });
  expect(await backups.condition('PbmAgentsForeign')).toMatch(/connected from \d/);
  expect([await pbmConfig(), await backups.agents()]).toEqual([config, []]);
  await pbm.stopAgents();
  await backups.untilSummary(({ lastSuccessful }) => lastSuccessful !== undefined);
  expect.soft(await pbm.backups()).not.toContain(ownBackup);

  await output(['adopt', 'abort', 'orders', '--plan']);
  expect.soft(await output(['adopt', 'abort', 'orders'])).toContain('PBM gets back its own configuration');
  expect.soft(await pbmConfig()).toEqual(config);
  expect.soft(await pbm.backups()).toEqual([ownBackup]);
  expect.soft((await set.config())['members']).toMatchObject(set.members.map(({ host }) => ({ host })));
  await pbm.startAgents();
  expect.soft(unexplained(before, await withExternalDeployment(set, dump), { kinds: ['abort'] })).toEqual([]);
  expect.soft(await pbm.savesOplog()).toBe(1);
  const written = globSync(`${stack.dir}/**/*.{log,db,db-wal,sqlite,json}`);
  expect(written.filter((file) => !file.includes('dump-') && readFileSync(file).includes(CANARY))).toEqual(
    [],
  );
});

/** The new members start with the values that were in effect. */
const carried = (option: string, become: unknown): Announced => ({
  keys: new RegExp(` option ${option}$`),
  become: JSON.stringify(become),
  namedAs: /./,
});

const NAMED: readonly Announced[] = [
  carried('replication.oplogSizeMB', AT_RUN_TIME.sizeMB),
  carried('storage.oplogMinRetentionHours', AT_RUN_TIME.minRetentionHours),
  carried(
    'setParameter.transactionLifetimeLimitSeconds',
    String(AT_RUN_TIME.transactionLifetimeLimitSeconds),
  ),
  carried('storage.syncPeriodSecs', 45),
  carried('storage.wiredTiger.engineConfig.cacheSizeGB', 0.5),
  carried('systemLog.component.ftdc.verbosity', 1),
  carried('operationProfiling.slowOpThresholdMs', 4000),
  carried('operationProfiling.slowOpSampleRate', 0.5),
  { keys: / parameter wiredTigerEngineRuntimeConfig$/, become: '""', namedAs: /./ },
  {
    keys: / parameter internalQueryMaxPushBytes$/,
    become: '104857600',
    namedAs: /internalQueryMaxPushBytes: 50000000/,
  },
  ...['engineConfig', 'collectionConfig', 'indexConfig'].map((section) => ({
    keys: new RegExp(` option storage.wiredTiger.${section}.configString$`),
    become: {},
    namedAs: new RegExp(`${section}.configString is not carried over`),
  })),
  {
    keys: / storage .* split_pct$/,
    become: '90',
    namedAs: /collectionConfig.configString is not carried over/,
  },
  { keys: / local\.notes$/, become: {}, namedAs: /local\.notes/ },
  { keys: / config\.system\.preimages document /, become: {}, namedAs: /pre-images/ },
];

test('after a finish, only what the plan has named differs', TIMEOUT, async () => {
  const config = await pbmConfig();
  const { orders, discovery, plan } = await takeOver({ adoption: { withoutBackups: true } });
  const { adoption } = await new Backups(orders).untilDatabase(
    (status) => status.adoption?.differences !== undefined,
  );
  expect
    .soft(adoption?.differences?.map((line) => line.split(' ')[0]))
    .toEqual([
      'setParameter.internalQueryMaxPushBytes',
      ...['collectionConfig', 'engineConfig', 'indexConfig'].map(
        (name) => `storage.wiredTiger.${name}.configString`,
      ),
    ]);
  for (const text of [discovery, plan])
    expect.soft(text).toContain('the profiler settings of queue (level 1)');
  for (const flag of ['--plan', '--yes']) {
    const text = await output(['adopt', 'finish', 'orders', flag]);
    expect.soft(text).toContain('internalQueryMaxPushBytes was 50000000, and is now the default');
    expect.soft(text).toContain('its own PBM');
  }
  await orders.ready();
  const after = await dumpOf(orders);
  writeFileSync(`${stack.dir}/dump-before.json`, JSON.stringify(before, null, 1));
  const comparison = { kinds: ['adoption'], announced: NAMED, reports: { discovery, plan } } as const;
  expect.soft(unexplained(before, after, comparison)).toEqual([]);
  const read = orders.withClient(
    (client) => client.db('admin').collection('pbmConfig').find().sort({ _id: 1 }).toArray(),
    'backup',
  );
  expect.soft(await read).toEqual(config);
  expect.soft((await orders.status()).warnings?.join()).toContain('its own PBM');
});
