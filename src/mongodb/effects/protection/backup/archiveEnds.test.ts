import { afterEach, beforeEach, expect, test } from 'vitest';
import { STORAGE, Windows, windowOf } from '../../../../../bench/fleetWindows.part.ts';
import { documentOf } from '../../../../../test/support/backups.ts';
import { clusterKey, conditionOf, statusOf } from '../../../../../test/support/effects/rig.ts';
import { type ApiRig, makeApi, orders } from '../../../../../test/support/server/rig.ts';
import { MINUTE, SECOND } from '../../../../base/units.ts';
import type { MemberRef } from '../../../../channel/agents.ts';
import { RESYNC_PERIOD } from '../../../../engine/limits.ts';
import type { MemberFacts } from '../../../../protocol/facts.ts';
import type { OplogRange } from '../../../../protocol/oplogRanges.ts';
import { laterWriteNotes, laterWriteProblems } from '../../../../server/objects/latestWrites.ts';
import { ArchiveEnds } from './archiveEnds.ts';
import { keySecretsOf, passwordSecretOf } from './storage/storages.ts';

const DATABASE = '/api/v1/namespaces/default/mongodb/c0';
const BACKUPS = '/api/v1/namespaces/default/backups';

let rig: ApiRig;
let windows: Windows;
let archiver: MemberRef;

const get = async (path: string) => (await rig.call('GET', path)).body;
const stored = async () => (await statusOf(rig.store, 'c0'))?.backup;
const factsOf = (ref: MemberRef) => rig.fleet.member(ref)?.facts as MemberFacts;

/** Reports an upload after ten seconds, and returns its time. */
async function upload(change: Partial<OplogRange> = {}) {
  await rig.clock.advance(10 * SECOND);
  const backup = windows.next('c0-0', factsOf(archiver).backup);
  const ranges = backup.archive!.ranges!.map((range) => ({ ...range, ...change }));
  rig.fleet.addFacts(archiver, { backup: { ...backup, archive: { ...backup.archive!, ranges } } });
  await rig.clock.advance(0);
  return new Date(ranges[0]!.end).toISOString();
}

beforeEach(async () => {
  rig = await makeApi();
  const { fleet, clock, store } = rig;
  await rig.call('PUT', DATABASE, { body: orders({}, { name: 'c0' }) });
  await clock.advance(MINUTE);
  const { uid } = (await store.get(clusterKey('c0')))!.metadata;
  windows = new Windows(clock.now(), [{ uid, name: 'c0', version: '8.0.32-14' }], () => clock.now());
  const members = fleet.runtimes.map(({ machine, id, owner }) => ({
    host: machine.name,
    serviceId: id,
    ...owner,
  }));
  archiver = members.find(({ member }) => member === 'c0-0')!;
  Object.assign(fleet, { storage: async (_: string, command: never) => windows.answer(command) });
  fleet.run = async (ref, command) => {
    const { member } = members.find(({ serviceId }) => serviceId === ref.serviceId)!;
    fleet.addFacts(ref, { backup: windows.next(member, factsOf(ref).backup, command) });
    return { kind: 'done', result: {} };
  };
  const apply = async (body: unknown) => {
    const answer = await rig.call('POST', '/api/v1/apply', { body });
    expect(answer.status, answer.text).toBe(200);
    return answer.body.objects[0];
  };
  const storage = await apply(documentOf('BackupStorage', 'storage-0', STORAGE));
  for (const name of [...keySecretsOf(storage), passwordSecretOf(storage) ?? ''])
    await rig.control.secrets.ensure(name, () => 'the keys of the test');
  rig.control.provider.secretChanged('');
  await apply(orders({ ...windowOf(0) }, { name: 'c0' }));
  await clock.advance(MINUTE);
  for (let i = 0; i < 12; i++) await upload();
  expect(conditionOf(await statusOf(store, 'c0'), 'BackupReady')).toMatchObject({ status: 'True' });
});
afterEach(() => rig.close());

test('an advance causes no reconcile and no write, and every read shows it', async () => {
  const { metrics } = rig.control.engine;
  const before = { ...metrics, backup: await stored() };
  let time = '';
  for (let i = 0; i < 12; i++) time = await upload();
  expect([metrics.passWrites, await stored()]).toEqual([before.passWrites, before.backup]);
  expect(metrics.passes - before.passes).toBeLessThan(12);
  const { metadata, status } = await get(DATABASE);
  expect(status.backup).toMatchObject({ archive: { savedUntil: time }, restorable: [{ to: time }] });
  const headers = { 'if-none-match': metadata.resourceVersion };
  expect((await rig.call('GET', DATABASE, { headers })).status).toBe(200);
  expect((await get(BACKUPS)).items[0].status).toMatchObject({ restorableUntil: time, latest: { time } });
  expect((await get('/api/v1/fleet')).items[0].protection.until).toBe(time);
  expect((await rig.call('GET', '/api/v1/metrics')).text).toContain(`} ${Date.parse(time) / SECOND}\n`);
});

test.each([
  ['users/default/other/password', false],
  ['clusters/other/keyfile', false],
  ['users/default/main/password', true],
  ['users/default/main/', true],
])('a change of the secret %s causes a plan: %s', async (name, isPlanned) => {
  const before = await stored();
  await upload();
  rig.control.provider.secretChanged(name);
  for (let i = 0; i < 4; i++) await upload();
  expect((await stored())?.archive?.savedUntil !== before?.archive?.savedUntil).toBe(isPlanned);
});

test('the next plan stores exactly what the reads have shown', async () => {
  await upload();
  const shown = [(await get(DATABASE)).status, (await get(BACKUPS)).items[0].status];
  await rig.store.update(clusterKey('c0'), { labels: { any: 'change' } });
  await rig.clock.advance(SECOND);
  const { items } = await rig.store.list({ kind: 'Backup' });
  expect([await statusOf(rig.store, 'c0'), items[0]?.status]).toEqual(shown);
});

test('the stored end is at most one resync behind', async () => {
  for (let i = 0; i < 70; i++) {
    const time = Date.parse(await upload());
    expect(time - Date.parse((await stored())!.archive!.savedUntil!)).toBeLessThanOrEqual(RESYNC_PERIOD);
  }
});

test('the last heartbeat is stored when all hosts are lost', async () => {
  const time = await upload();
  for (const { facts } of rig.fleet.hosts()) rig.fleet.connect(facts.name, false);
  await rig.clock.advance(SECOND);
  expect(await stored()).toMatchObject({ archive: { savedUntil: time }, restorable: [{ to: time }] });
});

test('after a crash, a restore to the stored latest position is compared with the storage', async () => {
  const time = await upload();
  const archiveEnds = new ArchiveEnds({
    ...rig.deps,
    ...rig.control.provider,
    informer: rig.control.engine.informer,
  });
  const deps = { ...rig.deps, archiveEnds };
  const [backup = null] = (await rig.store.list({ kind: 'Backup' })).items;
  const target = { oplogPosition: backup!.status!.latest!.position };
  expect(laterWriteNotes(deps, backup, target)).toHaveLength(1);
  expect(await laterWriteProblems(deps, backup, target)).toMatchObject([
    { message: expect.stringContaining(time) },
  ]);
  expect(archiveEnds.current(backup)?.status?.latest?.time).toBe(time);
  expect([await laterWriteProblems(deps, backup, target), laterWriteNotes(deps, backup, target)]).toEqual([
    [],
    [],
  ]);
});

test('an archive without heartbeats is late as soon as its limit has passed', async () => {
  const isReady = async () => conditionOf(await statusOf(rig.store, 'c0'), 'BackupReady')?.status;
  await upload();
  await rig.clock.advance(2 * MINUTE - 2 * SECOND);
  expect(await isReady()).toBe('True');
  await rig.clock.advance(4 * SECOND);
  expect(await isReady()).toBe('False');
  await upload();
  expect(await isReady()).toBe('True');
});

test('the end of a range is planned at once', async () => {
  const to = await upload({ endCode: 'SegmentLost', endReason: 'a segment is missing' });
  expect((await stored())?.restorable).toMatchObject([{ to, endCode: 'SegmentLost' }]);
});

test('an end in the future is not offered, and the times before it stay exact', async () => {
  const to = await upload();
  const seconds = Date.parse(to) / SECOND + 86_400;
  await upload({ end: seconds * SECOND, limit: { seconds, increment: 1, term: 1 } });
  expect((await get(DATABASE)).status.backup).toMatchObject({
    restorable: [{ to }],
    clockSkew: { from: to },
  });
});

test('an end that moves back is no longer offered', async () => {
  const to = await upload();
  const [range] = factsOf(archiver).backup!.archive!.ranges!;
  await upload();
  await upload(range);
  expect((await get(DATABASE)).status.backup.restorable).toMatchObject([{ to }]);
});

test.each(['mongodb', 'backups'])(
  'a watch of %s gets each advance, and keeps its position',
  async (plural) => {
    const url = await rig.app.listen({ host: '127.0.0.1', port: 0 });
    const headers = { authorization: `Bearer ${rig.token.viewer}` };
    const open = async (namespace: string) => {
      const { body } = await fetch(`${url}/api/v1/namespaces/${namespace}/${plural}?watch=true`, { headers });
      const reader = body!.pipeThrough(new TextDecoderStream()).getReader();
      const until = async (part: string) => {
        let text = '';
        while (!text.includes(part)) text += (await reader.read()).value;
        return text;
      };
      const id = /BOOKMARK\nid: (\d+)/.exec(await until('BOOKMARK'))?.[1];
      return { id, until, close: () => reader.cancel() };
    };
    const [own, other] = [await open('default'), await open('other')];
    expect(await own.until(await upload())).toContain(`event: MODIFIED\nid: ${own.id}\n`);
    const [{ kind, spec }] = (await get(`/api/v1/namespaces/default/${plural}`)).items;
    await rig.store.create({ kind, namespace: 'other', name: 'marker', spec });
    expect(await other.until('marker')).toMatch(/^event: ADDED/);
    await Promise.all([own.close(), other.close()]);
  },
);
