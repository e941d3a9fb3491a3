import { join } from 'node:path';
import SqliteDatabase from 'better-sqlite3';
import { expect, onTestFinished, test } from 'vitest';
import { scratch } from '../../../../test/support/agent/scratch.ts';
import { hostFacts, quiet } from '../../../../test/support/channel/facts.ts';
import { noHandlers } from '../../../../test/support/channel/rig.ts';
import type { Clock } from '../../../base/clock.ts';
import { HOUR } from '../../../base/units.ts';
import { dedicatedHostName } from '../../../channel/dedicatedHosts.ts';
import { type AgentIdentity, connectAgent, FenceGate, joinHost } from '../../../channel/index.ts';
import { generateMasterKeyText, parseMasterKey } from '../../../security/seal.ts';
import { openStore } from '../../../store/open.ts';
import { openControlPlane } from '../../controlplane.ts';
import { systemClock } from '../../core/clock.ts';
import { checkAgents } from './gate.ts';
import { oldAgentsError } from './oldAgents.ts';
import { refuseUnfinishedWork } from './unfinishedWork.ts';

/** Its timers fire a hundred times sooner. */
const hurried: Clock = {
  now: () => Date.now(),
  at: (time, call) => systemClock.at(Date.now() + (time - Date.now()) / 100, call),
};

/** A stopped installation, by default of schema 6, that the hosts have joined. */
async function earlierInstallation(hosts: readonly string[], lost: readonly string[] = [], schema = 6) {
  const directory = scratch();
  onTestFinished(() => directory.remove());
  const storeUrl = join(directory.path, 'belay.db');
  const masterKey = parseMasterKey(generateMasterKeyText().reveal());
  const common = { storeUrl, dataDir: directory.path, masterKey, log: quiet };
  const plane = await openControlPlane({ ...common, agentListen: { host: '127.0.0.1', port: 0 } });
  const [url = ''] = plane.agentUrls;
  const identities = new Map<string, AgentIdentity>();
  for (const hostName of hosts) {
    const { token } = await plane.tokens.createJoinToken({ host: hostName, validFor: HOUR });
    const joined = await joinHost({ url, token, caFingerprint: plane.caFingerprint, hostName });
    identities.set(hostName, joined.identity);
  }
  for (const name of lost)
    await plane.store.update({ kind: 'Host', namespace: 'default', name }, { spec: { lost: true } });
  await plane.close();
  const file = new SqliteDatabase(storeUrl);
  onTestFinished(() => void file.close());
  file.exec(`update belay_schema set version = ${schema}`);
  if (schema === 6) {
    file.exec('alter table objects drop column results');
    file.exec('alter table audit drop column regarding');
  }
  return {
    options: { ...common, agentListen: { host: '127.0.0.1', port: Number(new URL(url).port) } },
    schema: (): unknown => file.prepare('select version from belay_schema').pluck().get(),
    content: (): string => file.serialize().toString('base64'),
    /** Stores the database `orders` with this state. */
    setState(state: object): void {
      file.exec(`insert or ignore into objects (kind, namespace, name, uid, generation, version, labels, annotations, finalizers, created_at, spec, status)
        values ('MongoDB', 'default', 'orders', 'u', 1, 1, '{}', '{}', '[]', '2026-01-01T00:00:00Z', '{}', 'null')`);
      file.prepare("replace into states (uid, version, value) values ('u', 1, ?)").run(JSON.stringify(state));
    },
    startAgent(name: string, agentVersion: string) {
      const agent = connectAgent({
        urls: [url],
        identity: () => identities.get(name)!,
        handlers: noHandlers,
        state: { host: () => ({ ...hostFacts(name), agentVersion }), members: () => [], member: () => null },
        fences: new FenceGate({ load: () => ({}), save: () => {} }),
        clock: systemClock,
        log: quiet,
      });
      onTestFinished(() => agent.close());
      return agent;
    },
  };
}

test.each([6, 7])(
  'an old agent stops the upgrade of schema %i before the store changes, until that agent is upgraded',
  async (version) => {
    const { options, schema, content, startAgent } = await earlierInstallation(['db1', 'db2'], [], version);
    const before = content();
    startAgent('db1', '0.8.0');
    const old = startAgent('db2', '0.7.0');
    await expect(openControlPlane(options)).rejects.toMatchObject({
      code: 'AgentsTooOld',
      message: expect.stringContaining('1 agent older than 0.8.0 without a control plane: db2 (0.7.0).'),
      fix: expect.stringContaining('belay setup agent'),
    });
    expect(content() === before).toBe(true);
    old.close();
    startAgent('db2', '0.9.0');
    await (await openControlPlane(options)).close();
    expect(schema()).toBe(8);
  },
  30_000,
);

test("the upgrade waits neither for the control plane's own agent nor for a lost host", async () => {
  const { options, schema, startAgent } = await earlierInstallation(['local', 'gone', 'db1'], ['gone']);
  startAgent('gone', '0.5.0');
  startAgent('db1', '0.8.0');
  await (await openControlPlane({ ...options, ownHost: 'local' })).close();
  expect(schema()).toBe(8);
}, 30_000);

test('a silent host passes after the wait, with a warning', async () => {
  const { options } = await earlierInstallation(['dead']);
  const store = await openStore(options.storeUrl, { clock: systemClock, migrate: false });
  onTestFinished(() => store.close());
  const warnings: unknown[] = [];
  await checkAgents(store, hurried, {
    ...options,
    log: { ...quiet, warn: (_, fields) => warnings.push(fields) },
  });
  expect(warnings).toEqual([{ hosts: ['dead'] }]);
});

test('a wrong master key leaves the store to the previous release', async () => {
  const { options, schema } = await earlierInstallation([]);
  const masterKey = parseMasterKey(generateMasterKeyText().reveal());
  await expect(openControlPlane({ ...options, masterKey })).rejects.toMatchObject({ code: 'MasterKeyWrong' });
  expect(schema()).toBe(6);
});

const RESTORE_OF_0_2 = { uid: 'r', name: 'back', stage: 'restoreData', touched: true };
const RESTORE = { ...RESTORE_OF_0_2, switches: true, keeps: 'directories', blocked: false };
const SWAP = { collectionRestore: { active: { uid: 'r', swapping: true }, ended: [] } };

test.each([
  ['a restore of 0.2.0', 6, { restore: { active: RESTORE_OF_0_2 } }, 'Restore back'],
  [
    'one that 0.8.0 has continued',
    7,
    { restore: { active: { ...RESTORE_OF_0_2, blocked: true } } },
    'Restore back',
  ],
  ['a swap', 6, SWAP, 'a restore of collections'],
  ['a swap', 7, SWAP, 'a restore of collections'],
])(
  '%s stops the upgrade of schema %i before the agents are asked',
  async (_, version, state, work) => {
    const { options, content, setState } = await earlierInstallation(['silent'], [], version);
    setState(state);
    const before = content();
    await expect(openControlPlane(options)).rejects.toMatchObject({
      code: 'UnfinishedWork',
      message: expect.stringContaining(`default/orders (${work}).`),
      fix: expect.stringContaining('start that release again'),
    });
    expect(content() === before).toBe(true);
  },
  30_000,
);

test.each([
  ['a later restore', 6, { restore: { active: RESTORE } }],
  ['a restore of 0.2.0 that has ended', 6, { restore: { ended: [RESTORE_OF_0_2] } }],
  ['a swap', 8, SWAP],
])('%s does not stop the start on schema %i', async (_, version, state) => {
  const { options, setState } = await earlierInstallation([], [], version);
  setState(state);
  const store = await openStore(options.storeUrl, { clock: systemClock, migrate: false });
  onTestFinished(() => store.close());
  await expect(refuseUnfinishedWork(store)).resolves.toBeUndefined();
});

test('the refusal has the remedy of each platform with an old agent, and fits a termination message', () => {
  const pods = Array.from({ length: 500 }, (_, i) =>
    dedicatedHostName('kubernetes', 'p', `${'x'.repeat(40)}-${i}`),
  );
  const versions = new Map(pods.map((pod) => [pod, '0.2.0'])).set('db1', '0.8.0');
  expect(oldAgentsError(versions)?.fix).toMatch(/^for pods, [^;]*database\.image=[^;]*$/);
  const error = oldAgentsError(versions.set(dedicatedHostName('zerops', 'uid', 'orders0'), '0.7.0'));
  expect(error?.fix).toContain('for Zerops');
  expect(`${error?.message}${error?.fix}`.length).toBeLessThan(2000);
});
