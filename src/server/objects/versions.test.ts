import { expect, onTestFinished, test } from 'vitest';
import { makeApi, ORDERS, orders } from '../../../test/support/server/rig.ts';
import { chooseBuild } from '../../model/index.ts';
import { withExactVersion } from './versions.ts';

const host = (installed: string[], installable: string[] | null = []) => ({ installed, installable });

test.each([
  ['the Percona pin first', [host(['8.0.40', '8.0.35-17'], ['8.0.38-16'])], '8.0.38-16'],
  ['then any Percona build', [host(['8.0.40', '8.0.29-13'])], '8.0.29-13'],
  ['then an installed build', [host(['8.0.9'], ['8.0.23'])], '8.0.9'],
  ['then the newest', [host(['8.0.9', '8.0.23', '7.0.99', '8.0.99-rc1'])], '8.0.23'],
  ['a build of all hosts before a better one', [host(['8.0.38-16', '8.0.9']), host([], ['8.0.9'])], '8.0.9'],
  ['the installed pin without waiting for a probe', [host(['8.0.38-16'], null)], '8.0.38-16'],
])('A1.6 a series resolves to %s', (_, hosts, version) => {
  expect(chooseBuild({ series: '8.0' }, hosts)).toEqual({ kind: 'chosen', version });
});

test('A1.6 the choice waits for a host that may be able to install a better build', () => {
  expect(chooseBuild({ series: '8.0' }, [host(['8.0.23'], null)])).toEqual({ kind: 'probing' });
});

/** An API whose hosts have the builds that are in `mongod` at the time of each request. */
async function withBuilds(mongod: string[]) {
  const api = await makeApi(({ agents }) => ({
    agents: Object.assign(Object.create(agents), {
      hosts: () => agents.hosts().map((h) => ({ ...h, facts: { ...h.facts, executables: { mongod } } })),
    }),
  }));
  onTestFinished(() => api.close());
  const apply = async (version: string | undefined, apiVersion = 'belay.dev/v1') => {
    const answer = await api.call('POST', '/api/v1/apply', { body: { ...orders({ version }), apiVersion } });
    return { ...answer.body, text: answer.text, stored: (await api.call('GET', ORDERS)).body.spec.version };
  };
  return apply;
}

test('A1.6 the resolved build is recorded, and re-applying keeps it when a better one appears', async () => {
  const builds = ['7.0.34', '8.0.23'];
  const apply = await withBuilds(builds);
  expect((await apply('7.0')).stored).toBe('7.0.34');
  builds.push('7.0.43-23', '8.0.38-16');
  for (const version of ['7.0', undefined])
    expect(await apply(version)).toMatchObject({ outcome: 'unchanged', stored: '7.0.34' });
  expect((await apply('8.0')).stored).toBe('8.0.23');
});

test('A1.6 an upgrade to a series that no host offers is refused', async () => {
  const apply = await withBuilds(['7.0.34']);
  await apply('7.0');
  expect(await apply('8.0')).toMatchObject({
    stored: '7.0.34',
    text: expect.stringContaining('belay install 8.0'),
  });
});

test('A1.6 B1.3 a mongodb.com/v1 document runs its release, also if the hosts do not have it yet', async () => {
  const apply = await withBuilds(['8.0.23']);
  expect((await apply('8.0', 'mongodb.com/v1')).stored).toBe('8.0.23');
  for (const version of ['8.0.25-ent', '8.0.26', '8.0.38-16', '8.0.39-17'])
    expect((await apply(version, 'mongodb.com/v1')).stored).toBe(version.replace('-ent', ''));
});

test('A1.6 a mongodb.com/v1 document that was stored with the Percona pin keeps it', async () => {
  const apply = await withBuilds(['8.0.23', '8.0.38-16']);
  await apply('8.0.38-16');
  for (const _ of [1, 2])
    expect(await apply('8.0.23', 'mongodb.com/v1')).toMatchObject({
      stored: '8.0.38-16',
      text: expect.stringContaining('8.0.23 is not in effect'),
    });
  expect((await apply('8.0.40', 'mongodb.com/v1')).stored).toBe('8.0.40');
});

test('A15.1 the version and the disk warning come from the hosts that the selector matches', async () => {
  const api = await makeApi(({ agents }) => ({
    agents: Object.assign(Object.create(agents), {
      hosts: () =>
        agents.hosts().map((h) => ({
          ...h,
          facts: { ...h.facts, executables: { mongod: [h.facts.name === 'db2' ? '8.0.9' : '8.0.23'] } },
        })),
    }),
  }));
  onTestFinished(() => api.close());
  const apply = async (body: object, query = '') =>
    (await api.call('POST', `/api/v1/apply${query}`, { body })).body;
  const labels = { disk: 'ssd' };
  await apply({ apiVersion: 'belay.dev/v1', kind: 'Host', metadata: { name: 'db2', labels }, spec: {} });
  const document = orders({
    version: '8.0',
    storage: { size: '200Gi' },
    placement: { hostSelector: { matchLabels: labels } },
  });
  await expect
    .poll(() => apply(document, '?dryRun=validate'))
    .toMatchObject({
      objects: [{ spec: { version: '8.0.9' } }],
      warnings: [{ message: '200 GiB exceeds the disk size of host db2 (100 GiB)' }],
    });
});

test('B2.15 an exact version replaces a substitute, and a later preference is a change again', async () => {
  const host = { connected: true, facts: { name: 'db1', executables: { mongod: ['8.0.23'] } } };
  const deps = { agents: { hosts: () => [host] }, informer: { get: () => null }, clock: { now: () => 0 } };
  const after = async (version: string, running: string, annotations: unknown, isExact: boolean) => {
    const stored = { kind: 'MongoDB', metadata: { annotations }, spec: { version: running } };
    const document = { ...orders({ version }), apiVersion: 'mongodb.com/v1' };
    return withExactVersion(deps as never, document, stored as never, isExact);
  };
  const exact = await after('8.0.5', '8.0.23', { 'belay.dev/requested-version': '8.0.5' }, true);
  expect(exact.document).toMatchObject({ spec: { version: '8.0.5' } });
  expect((await after('8.0.23', '8.0.5', exact.annotations, false)).document).toMatchObject({
    spec: { version: '8.0.23' },
  });
});
