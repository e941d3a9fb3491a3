import { copyFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { ManualClock } from '../../../../test/support/engine/clock.ts';
import { PodSite } from '../../../../test/support/pods.ts';
import { tasksOn } from '../../../../test/support/server/repeatedTasks.ts';
import { MINUTE } from '../../../base/units.ts';
import { podHostName } from '../../../channel/dedicatedHosts.ts';
import { validate } from '../../../model/index.ts';
import { mapAt, textAt } from '../../../model/schema/paths.ts';
import { UserSecrets } from '../../../mongodb/effects/changes/users/userObjects.ts';
import { Storages } from '../../../mongodb/effects/protection/backup/storage/storages.ts';
import { Pods } from './pods.ts';

const site = new PodSite();
const plane = () => site.server.controlPlane;
beforeAll(() => site.start());
afterAll(() => site.close());

async function connectedPod(name: string) {
  const project = await site.addProject(name);
  const pod = await site.startPod(project, 'db-0.db-svc');
  await expect
    .poll(() => plane().pods.agentsOf(project))
    .toMatchObject([{ hostname: 'db-0.db-svc', connected: true }]);
  return { project, pod, host: podHostName(project, pod.hostname) };
}

test('B4.5 the key of another project is refused with the reason, and a corrected key is picked up', async () => {
  const [project, other] = [await site.addProject('one'), await site.addProject('two')];
  const pod = await site.startPod(project, 'db-0.db-svc', other);
  await expect.poll(() => pod.probe('/readyz')).toContain('the agent key is wrong');
  expect(await pod.probe('/healthz')).toBe('ok');
  expect(plane().pods.agentsOf(project)).toEqual([]);
  copyFileSync(join(site.directory, project), join(site.directory, other));
  await expect.poll(() => pod.probe('/readyz')).toBe('ok');
  expect(JSON.parse(await pod.probe('/status'))).toEqual({ statuses: {}, mmsStatus: {} });
  await expect.poll(() => plane().pods.agentsOf(project)).toHaveLength(1);
  await plane().pods.forgetProject(project);
  await expect.poll(() => pod.probe('/readyz')).toContain('not connected');
});

test('B2.2 certificate files are read only below their directory', async () => {
  const { host, project } = await connectedPod('files');
  const read = async (name: string) =>
    (await plane().agents.certificateFile!(host, `${site.tlsDir}/${name}`)).reveal();
  writeFileSync(join(site.tlsDir, 'data'), 'pem');
  symlinkSync('data', join(site.tlsDir, 'inside'));
  symlinkSync(`../${project}`, join(site.tlsDir, 'outside'));
  expect(await read('inside')).toBe('pem');
  await expect(read('outside')).rejects.toThrow('is not below');
  await expect(read(`../${project}`)).rejects.toThrow('is not below');
  await expect(read('absent')).rejects.toThrow('is not mounted');
});

test('S8 a pod reaches only the backup storages of its own database', async () => {
  const { host } = await connectedPod('storage');
  const { store, secrets, agents } = plane();
  Object.assign(agents.host(host)!.facts, { simulated: false });
  const storages = new Storages(store, new UserSecrets(secrets), agents);
  const check = { kind: 'check', storage: { type: 'filesystem', path: site.tlsDir } } as const;
  await expect(storages.run(check, [])).rejects.toMatchObject({ code: 'AgentNotConnected' });
  expect(await storages.run(check, [host])).toMatchObject({ ok: true });
});

test('B2.10 the Host of an unlisted pod is deleted once the pod is gone', async () => {
  const clock = new ManualClock();
  const pods = new Pods({ ...plane(), informer: plane().engine.informer, clock });
  pods.addTasks(tasksOn(clock));
  const [gone, running] = [await connectedPod('gone'), await connectedPod('running')];
  await gone.pod.stop();
  await expect.poll(() => clock.advance(MINUTE).then(() => pods.agentsOf(gone.project))).toEqual([]);
  expect(pods.agentsOf(running.project)).toHaveLength(1);
  pods.close();
});

test('a registration is audited as a sign-in of its project', async () => {
  const { project } = await connectedPod('audited');
  expect(await plane().store.audit({ target: `Project/${project}`, limit: 1 })).toMatchObject([
    { type: 'sign-in', namespace: 'default', detail: 'db-0.db-svc' },
  ]);
});

test('A1.6 a database gets a build of its own pods while another project has none', async () => {
  const { store, agents } = plane();
  const { project, host } = await connectedPod('versions');
  Object.assign(agents.host(host)!.facts, { executables: { mongod: ['8.0.9'] } });
  const key = (name: string) => ({ kind: 'MongoDB', namespace: 'default', name });
  for (const [name, id] of [
    ['absent', 'b'.repeat(24)],
    ['present', project],
  ] as const) {
    const kubernetes = {
      project: id,
      groups: [{ replicaSet: name, processes: [{ hostname: 'db-0.db-svc', port: 27017 }] }],
    };
    const spec = { type: 'Standalone', version: '8.0', paused: true, platform: 'kubernetes', kubernetes };
    const { object } = validate({ apiVersion: 'belay.dev/v1', kind: 'MongoDB', metadata: { name }, spec });
    await store.create({ ...key(name), spec: { ...mapAt(object, 'spec'), version: '8.0' } });
  }
  const version = async (name: string) => textAt(await store.get(key(name)), 'spec', 'version');
  await expect.poll(() => version('present'), { timeout: 20_000 }).toMatch(/^8\.0\.\d/);
  expect(await version('absent')).toBe('8.0');
});
