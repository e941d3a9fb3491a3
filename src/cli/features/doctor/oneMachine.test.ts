/** The production check of an installation with one host. The tests build on each other. */
import { afterAll, beforeAll, expect, test } from 'vitest';
import { type CliRig, makeCli } from '../../../../test/support/cli/rig.ts';
import { host, orders } from '../../../../test/support/server/rig.ts';
import type { ProductionCheck, ProductionReport } from '../../../api/production.ts';
import { GIB, MINUTE } from '../../../base/units.ts';

let cli: CliRig;

const setFacts = (facts: object): unknown => Object.assign(cli.api.fleet.host('db1')?.facts ?? {}, facts);

async function apply(body: unknown): Promise<void> {
  const { status, text } = await cli.api.call('POST', '/api/v1/apply', { body });
  expect(status, text).toBeLessThan(300);
}

async function check(wanted: string): Promise<ProductionCheck> {
  const { checks }: ProductionReport = (
    await cli.api.call('GET', '/api/v1/production-checks?allowOneMachine=true')
  ).body;
  return checks.find(({ id }) => id === wanted)!;
}

const commands = async (id: string): Promise<string> =>
  (await check(id)).findings.map(({ command }) => command).join('\n');

const storage = (name: string, spec: object): object => ({
  apiVersion: 'belay.dev/v1',
  kind: 'BackupStorage',
  metadata: { name },
  spec: { ...spec, encryption: { passwordSecretKeyRef: { name: 'password' } } },
});

beforeAll(async () => {
  cli = await makeCli(undefined, ['db1']);
  Object.assign(cli.api.fleet, { monitor: async () => cli.api.clock.now() });
  setFacts({ memoryBytes: 8 * GIB, startedBy: 'command' });
  await apply(host('db1'));
  await apply(orders());
  await cli.api.clock.advance(2 * MINUTE);
});
afterAll(() => cli.close());

test('the only machine is one warning, and no fix needs another host', async () => {
  expect(await check('one-host')).toMatchObject({ result: 'warning', findings: [{}] });
  expect(await check('restarts')).toMatchObject({ result: 'passed' });
  expect(await check('backup-location')).toMatchObject({ result: 'passed' });
  setFacts({ memoryBytes: GIB });
  const { out } = await cli.belay(['doctor', '--production', '--allow-one-machine']);
  expect(out).toContain('no size fits');
  expect(out).not.toMatch(/belay move|host token|rack or zone|systemctl|maintenance lock/);
});

test('without the flag, the check requires redundancy and names the flag', async () => {
  const run = async (...flags: readonly string[]) => {
    const { code, out, err } = await cli.belay(['doctor', '--production', '-o', 'json', ...flags]);
    const { checklist, checks }: ProductionReport = JSON.parse(out);
    return { code, err, checklist, checks: new Map(checks.map((one) => [one.id, one])) };
  };
  const [strict, allowed] = [await run(), await run('--allow-one-machine')];
  expect(strict).toMatchObject({ code: 1, checklist: 'redundant' });
  expect(strict.err).toContain('pass --allow-one-machine');
  expect(allowed).toMatchObject({ checklist: 'one-machine', err: '' });
  for (const id of ['hosts', 'failure-domains']) expect(strict.checks.get(id)?.result).toBe('failed');
  expect([...strict.checks.keys()].filter((id) => !allowed.checks.has(id))).toEqual([
    'hosts',
    'members',
    'failure-domains',
  ]);
  for (const [id, one] of allowed.checks)
    expect(strict.checks.get(id), id).toEqual(['one-host', 'restarts'].includes(id) ? undefined : one);
});

test("a cache that follows a container's limit needs no declared memory", async () => {
  const document = orders({ members: 1, maintenance: { interruption: 'Allowed' } }, { name: 'sized' });
  const path = '/api/v1/namespaces/default/mongodb/sized';
  setFacts({ memoryBytes: 8 * GIB, sizedPort: 1 });
  const applied = await cli.api.call('POST', '/api/v1/apply', { body: document });
  expect(applied.text).not.toContain('0.25 GB');
  await cli.api.clock.advance(2 * MINUTE);
  const complaints = async (): Promise<boolean[]> => [
    (await cli.api.call('GET', path)).text.includes('0.25 GB'),
    (await commands('memory')).includes('mongodb sized'),
  ];
  expect(await complaints()).toEqual([true, true]);
  setFacts({ sizedPort: (await cli.api.call('GET', path)).body.status.members[0].port });
  await cli.api.clock.advance(6 * MINUTE);
  expect(await complaints()).toEqual([false, false]);
});

test('a disconnected machine fails', async () => {
  cli.api.fleet.connect('db1', false);
  expect(await check('one-host')).toMatchObject({
    result: 'failed',
    findings: [{ command: 'belay describe host db1' }],
  });
  cli.api.fleet.connect('db1', true);
});

test.each([
  ['service', /--tune-kernel.*LimitNOFILE/s],
  ['command', /^printf \S+ vm.swappiness=1 net.ipv4.tcp_keepalive_time=120 \| sudo tee.*limits\.d/s],
  ['container', /^printf \S+ vm.swappiness=1 \| sudo tee.*\ndocker compose up -d\ndocker compose up -d$/],
])('the kernel fixes for an agent in a %s', async (startedBy, expected) => {
  setFacts({
    startedBy,
    wantedSysctls: ['vm.swappiness=1', 'net.ipv4.tcp_keepalive_time=120'],
    warnings: ['KernelSetting', 'ProcessLimit'].map((code) => ({ code, message: code, fix: '' })),
  });
  expect(await commands('kernel')).toMatch(expected);
});

test('a second host ends the exception, and members on localhost are not told to move', async () => {
  setFacts({ address: 'localhost' });
  cli.api.fleet.addHost('db2');
  await apply(host('db2'));
  expect(await check('hosts')).toMatchObject({ result: 'failed' });
  expect(await commands('failure-domains')).toBe('belay init orders-rs -n default');
  cli.api.fleet.connect('db2', false);
  await apply(host('db2', { lost: true }));
  expect(await check('one-host')).toMatchObject({ result: 'warning' });
});

test('one member must be allowed to restart', async () => {
  await cli.api.control.close();
  await apply(orders({ members: 1 }, { name: 'solo' }));
  expect(await commands('restarts')).toMatch(/^belay patch mongodb solo .*"interruption":"Allowed"/);
});

const s3 = (endpointUrl: string): object => ({
  type: 'S3',
  bucket: 'shop',
  endpointUrl,
  credentialsSecretRef: { name: 'keys' },
});

test.each([
  ['disk', { type: 'Filesystem', path: '/var/backups' }, 'failed'],
  ['beside-nfs', { type: 'Filesystem', path: '/mnt/nas2' }, 'failed'],
  ['loopback', s3('http://127.0.0.1:1'), 'failed'],
  ['own-name', s3('https://DB1.example.com'), 'failed'],
  ['nfs', { type: 'Filesystem', path: '/mnt/nas/belay' }, 'passed'],
  ['remote', s3('https://s3.example.com'), 'passed'],
])('backups on the storage %s', async (name, spec, result) => {
  setFacts({ address: 'db1.example.com', networkMounts: ['/mnt/nas'] });
  await apply(storage(name, spec));
  await apply(orders({ backup: { storage: name, recoveryWindow: '7d' } }));
  expect((await check('backup-location')).result).toBe(result);
  if (result === 'failed') expect(await commands('backup-location')).toContain('--storage-only');
});

test('a local storage is replaced by one that exists elsewhere', async () => {
  await apply(orders({ backup: { storage: 'disk', recoveryWindow: '7d' } }));
  expect(await commands('backup-location')).toMatch(/^belay patch .*"storage":"(nfs|remote)"/);
});

test('state backups must leave the machine too', async () => {
  const stringData = { accessKeyId: 'id', secretAccessKey: 'key' };
  await apply({ apiVersion: 'v1', kind: 'Secret', metadata: { name: 'keys' }, stringData });
  await cli.belay(['state', 'schedule', 'loopback', '--timeout', '0']);
  expect((await check('state-backup')).findings[0]?.message).toContain('is on this machine');
  expect(await commands('state-backup')).toBe('belay state schedule remote -n default');
});
