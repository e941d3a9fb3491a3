/** Discovery of a primary-secondary-arbiter set with its own CA, then watching it. The tests build on each other. */

import { writeFileSync } from 'node:fs';
import path from 'node:path';
import type { Document } from 'mongodb';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { parse } from 'yaml';
import type { MongoDBStatus } from '../../../src/model/index.ts';
import { seriesOf } from '../../../src/model/mongodb/series.ts';
import { makeCertificate } from '../../support/certificates.ts';
import { user } from '../../support/documents.ts';
import { adopt, blockersOf } from '../../support/external/adopt.ts';
import { ExternalSet, MONITOR } from '../../support/external/replicaSet.ts';
import { MONGODB } from '../../support/mongodb.ts';
import { PATIENCE, Stack } from '../../support/stack.ts';

const WAIT = { timeout: PATIENCE, interval: 200 };
/** The first member has the address of the Host `local`. */
const HOSTS = ['local', '127.0.0.32', '127.0.0.33'] as const;
const READS =
  /^(hello|is[mM]aster|sasl\w+|buildInfo|whatsmyuri|endSessions|get(Parameter|DefaultRWConcern|Log|CmdLineOpts)|listDatabases|collStats|replSetGet\w+|currentOp|serverStatus|find|aggregate)$/;
let stack: Stack;
let set: ExternalSet;

beforeAll(async () => {
  [stack, set] = await Promise.all([
    Stack.start(),
    ExternalSet.start({
      setName: 'Prod_0',
      tlsMode: 'requireTLS',
      args: ['--slowms', '250', '--setParameter', 'oplogFetcherUsesExhaust=false'],
      members: [
        { config: { _id: 7, priority: 2 } },
        { hostname: HOSTS[1], config: { _id: 3, tags: { zone: 'b' } } },
        { hostname: HOSTS[2], config: { _id: 9, arbiterOnly: true } },
      ],
    }),
  ]);
});
afterAll(() => Promise.all([stack?.stop(), set?.stop()]));

const status = async (): Promise<MongoDBStatus> => (await stack.status('orders')) as MongoDBStatus;

/** Null if the lock is granted, otherwise the reply. Only a task with a name takes it. */
async function refusal(hosts: readonly string[], fields: Document = {}): Promise<string | null> {
  const route = `/api/v1/maintenance/${fields['name'] === undefined ? 'explain' : 'tasks'}`;
  const task = JSON.stringify(await stack.server.api.request('POST', route, { body: { hosts, ...fields } }));
  return task.includes('"state":"pending"') ? task : null;
}

test('discovery reports every blocker with its fix, and stores nothing', async () => {
  const wrongKey = path.join(set.dir, 'wrong');
  writeFileSync(wrongKey, 'c29tZSBvdGhlciBrZXk=');
  const wrong = await adopt(stack, set.uri(MONITOR), 'orders', '--keyfile', wrongKey);
  expect(wrong.code).toBe(4);
  expect(blockersOf(wrong)).toEqual(['WrongKey', 'CertificateMissing']);
  expect(wrong.err).toContain('fix: use the file that security.keyFile names');
  const plaintext = await adopt(stack, `mongodb://${set.member(0).host}`, 'orders');
  expect(blockersOf(plaintext)).toEqual(['TlsFailed']);
  const password = await adopt(stack, set.uri({ ...MONITOR, pwd: 'mistyped-secret' }), 'orders', '--watch');
  expect(blockersOf(password)).toEqual(['LoginFailed', 'LoginFailed']);
  expect(password.err).not.toContain('mistyped-secret');
  expect(await stack.server.api.get('/api/v1/namespaces/default/secrets')).toMatchObject({ items: [] });
});

test('a set is watched with a clusterMonitor login', async () => {
  for (const member of set.members.slice(0, 2))
    await set.commandOn(member, { setParameter: 1, logComponentVerbosity: { command: { verbosity: 1 } } });
  const { code, out, err } = await adopt(stack, set.uri(MONITOR), 'orders', '--watch');
  expect(code, err).toBe(0);
  expect(out + err).not.toContain(MONITOR.pwd);
  expect(await stack.belay(['apply', '-f', '-', '--wait'], out)).toMatchObject({ code: 0 });
  expect(await status()).toMatchObject({
    phase: 'Ready',
    primary: 'orders-ext-7',
    warnings: [],
    members: HOSTS.map((hostName, i) => ({ hostName, state: ['PRIMARY', 'SECONDARY', 'ARBITER'][i] })),
  });
  const response = await fetch(`${stack.server.url}/api/v1/metrics`, {
    headers: { authorization: `Bearer ${stack.server.token}` },
  });
  const metrics = await response.text();
  expect(metrics).toMatch(/^belay_database_writable\{.*"orders"\} 1$/m);
  expect(metrics.match(/^belay_member_healthy\{.*\} 1$/gm)).toHaveLength(3);
  expect(metrics.match(/^belay_member_oplog_window_seconds\{/gm)).toHaveLength(2);
  expect(blockersOf(await adopt(stack, set.uri(MONITOR), 'again', '--watch'))).toEqual(['AlreadyKnown']);
});

test('its hosts are locked under the availability rules', async () => {
  expect(await refusal([HOSTS[1]])).toContain('w:majority needs 2');
  expect(await refusal([HOSTS[2]], { name: 'kernel' })).toBeNull();
  expect(await refusal([HOSTS[1]], { mode: 'weak' })).toContain('kernel');
  await set.kill(set.member(2));
  await expect
    .poll(status, WAIT)
    .toMatchObject({ phase: 'Reconciling', members: [{}, {}, { state: 'DOWN' }] });
  await stack.run('maintenance', 'drop', 'kernel');
  await expect.poll(status, WAIT).toMatchObject({ phase: 'Degraded' });
  await set.startMember(set.member(2));
  await stack.untilReady('orders');
  // The status cannot show this yet, so only the observation before a grant finds it.
  await set.commandOn(set.member(1), { fsync: 1, lock: true });
  const refused = await refusal([HOSTS[2]]);
  await set.commandOn(set.member(1), { fsyncUnlock: 1 });
  expect(refused).toContain('fsyncLock');
});

test('everything that would change it is refused, and Belay has only read', async () => {
  for (const words of [['restart'], ['rotate', 'keyfile'], ['rotate', 'ca'], ['connect']])
    expect((await stack.belay([...words, 'orders'])).err, words.join(' ')).toContain('only watched');
  await expect(stack.apply(user('orders'))).rejects.toThrow('only watched');
  const commands = set.members
    .flatMap((member) => set.log(member).match(/^\{.*\}$/gm) ?? [])
    .map((line) => JSON.parse(line).attr)
    .filter((entry) => entry?.appName === 'belay-watch' && entry.command !== undefined)
    .map(({ command }) => Object.keys(command)[0] ?? '');
  expect(commands).toContain('replSetGetStatus');
  expect([...new Set(commands)].filter((name) => !READS.test(name))).toEqual([]);
  expect(await set.config()).toMatchObject({ version: 2 });
  expect((await set.command({ usersInfo: { forAllDBs: true } }))['users']).toHaveLength(3);
  expect(stack.mongods()).toEqual([]);
});

test('the keyfile alone yields a document that can replace the watched one', async () => {
  const { key, cert } = await makeCertificate('new', { issuer: set.ca!, names: ['localhost'] });
  const certificate = path.join(set.dir, 'new.pem');
  writeFileSync(certificate, key + cert);
  const files = ['--keyfile', set.keyFile, '--certificate', certificate];
  const { code, out, err } = await adopt(stack, set.uri(null), 'orders', ...files);
  expect(code, err).toBe(0);
  expect(parse(out).spec).toMatchObject({
    version: seriesOf(MONGODB),
    replicaSetName: 'Prod_0',
    members: 3,
    memberConfig: [{ priority: 2 }, { tags: { zone: 'b' } }],
    adoption: { seeds: [set.member(0).host, set.member(1).host] },
    security: { tls: { mode: 'requireTLS' } },
    additionalMongodConfig: { 'operationProfiling.slowOpThresholdMs': 250 },
  });
  for (const text of [
    'ArbiterRetired',
    'WriteConcernImplicit',
    'oplogFetcherUsesExhaust: false is not carried over',
  ])
    expect(err).toContain(text);
  expect(out + err).not.toContain(set.key.slice(0, 40));
  const checked = await stack.belay(['plan', '-f', '-'], out);
  expect(checked.code, checked.out + checked.err).toBe(10);
  expect(checked.out).toContain(set.member(2).host);
});

test('an unreachable set keeps its hosts from being locked, and deleting it needs no member', async () => {
  await Promise.all(set.members.map((member) => set.kill(member)));
  await expect.poll(async () => (await status()).message, WAIT).toContain('cannot be observed');
  expect(await refusal([HOSTS[2]])).not.toBeNull();
  await stack.run('delete', 'mongodb', 'orders');
  await stack.untilGone('orders');
});
