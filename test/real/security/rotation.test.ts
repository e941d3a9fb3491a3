// @module-tag real-periods
/** Certificates, CAs and system passwords are rotated under majority writes, and no member restarts. */
import { X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { globSync, readFileSync } from 'node:fs';
import path from 'node:path';
import { setTimeout } from 'node:timers/promises';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { SYSTEM_USERNAMES } from '../../../src/model/index.ts';
import { certificateSerials } from '../../support/clients.ts';
import { Database } from '../../support/database.ts';
import { commandOf, Stack } from '../../support/stack.ts';

let stack: Stack;
let live: Database;
let other: Database;

beforeAll(async () => {
  stack = await Stack.start();
  live = await Database.create(stack, 'live', { type: 'ReplicaSet', members: 3 });
  other = await Database.create(stack, 'other', { type: 'Standalone' });
});
afterAll(() => stack?.stop());

async function online(work: () => Promise<unknown>): Promise<void> {
  const pids = stack.mongods();
  await live.underWrites(work);
  expect(stack.mongods()).toEqual(pids);
}

const controlPlaneCa = async (): Promise<string> =>
  (await stack.server.api.get<{ controlPlaneCaPem: string }>('/api/v1/ca')).controlPlaneCaPem;
const caOf = async (db: Database): Promise<string> => (await db.login()).caPem;

const filesEndingIn = (suffix: string): readonly string[] =>
  globSync(`**/*${suffix}`, { cwd: stack.dir }).map((name) =>
    readFileSync(path.join(stack.dir, name), 'utf8'),
  );

async function connect(options: Parameters<Stack['connect']>[2], user = 'live-app'): Promise<void> {
  await (await stack.connect('live', user, options)).close();
}
const FAIL_FAST = { serverSelectionTimeoutMS: 5_000 };

test('a member certificate is valid in its own database only', async () => {
  const pemOf = (member: string): string =>
    filesEndingIn('member.pem').find((pem) => new X509Certificate(pem).checkHost(member)) ?? '';
  const [own, foreign] = [pemOf('live-0'), pemOf('other-0')];
  const cas = [await caOf(live), await caOf(other), await controlPlaneCa()];
  const signers = (pem: string): boolean[] =>
    cas.map((ca) => new X509Certificate(pem).verify(new X509Certificate(ca).publicKey));
  expect(signers(own)).toEqual([true, false, false]);
  expect(signers(foreign)).toEqual([false, true, false]);
  await connect({ cert: own, key: own });
  await expect(connect({ cert: foreign, key: foreign, ...FAIL_FAST })).rejects.toThrow();
  expect(filesEndingIn('.log').some((log) => log.includes('SSL peer certificate validation failed'))).toBe(
    true,
  );
});

test('A13.5 A9.4 every member presents a new certificate', async () => {
  const before = await certificateSerials(live);
  await online(async () =>
    expect(await stack.run('rotate', 'tls', 'live')).toContain('3 members have new certificates'),
  );
  expect(new Set([...before, ...(await certificateSerials(live))]).size).toBe(6);
  expect((await live.journal()).filter(({ step }) => step === 'stepDown')).toEqual([]);
});

test('A13.4 S8 CRD-11 system passwords change, agents keep monitoring, and no password is disclosed', async () => {
  const passwords = (): Promise<string[]> =>
    Promise.all(
      SYSTEM_USERNAMES.map(
        async (name) => /:([^:@]+)@/.exec((await live.login(name)).connectionString)?.[1] ?? '',
      ),
    );
  const before = await passwords();
  await live.ready();
  await online(async () => {
    let running = true;
    const operation = live.operate({ type: 'RotateUsers' }).finally(() => {
      running = false;
    });
    while (running) {
      expect((await live.members()).filter(({ health }) => health !== 'healthy')).toEqual([]);
      await setTimeout(100);
    }
    expect((await operation).message).toBe('5 passwords were changed');
  });
  for (const [index, username] of SYSTEM_USERNAMES.entries()) {
    await connect({}, username);
    await expect(connect({ auth: { username, password: before[index] ?? '' } }, username)).rejects.toThrow(
      /Authentication failed/,
    );
  }
  const responses = await Promise.all(
    ['mongodb/live', 'mongodb/live/operations', 'events', 'operations'].map((at) =>
      stack.server.api.get(`/api/v1/namespaces/default/${at}`),
    ),
  );
  const visible = JSON.stringify([responses, filesEndingIn('.log'), stack.mongods().map(commandOf)]);
  expect([...before, ...(await passwords())].filter((password) => visible.includes(password))).toEqual([]);
});

test('S12 TLS-02 the CAs of a database and of the control plane are replaced, and other databases are untouched', async () => {
  const rotateBoth = (...flags: string[]): Promise<string[]> =>
    Promise.all(
      [['live'], []].map((name) => stack.run('rotate', 'ca', ...name, '--timeout', '4m', ...flags)),
    );
  const [old, oldControlPlane, untouched] = [
    await caOf(live),
    await controlPlaneCa(),
    await certificateSerials(other),
  ];
  await online(async () =>
    expect(await rotateBoth()).toEqual([
      expect.stringContaining('belay rotate ca live --clients-updated -n default'),
      expect.stringContaining('belay rotate ca --clients-updated'),
    ]),
  );
  const both = await caOf(live);
  await connect({ ca: old });
  await online(async () => {
    for (const out of await rotateBoth('--clients-updated')) expect(out).toContain('one CA is trusted');
  });
  expect(old + (await caOf(live))).toBe(both);
  await connect({});
  await expect(connect({ ca: old, ...FAIL_FAST })).rejects.toThrow(/certificate/);
  expect(await controlPlaneCa()).not.toContain(oldControlPlane);
  expect(await certificateSerials(other)).toEqual(untouched);

  const agent = stack.agents.get('local');
  if (agent?.kill('SIGTERM')) await once(agent, 'exit');
  await stack.startAgent('local');
  await live.operate({ type: 'RotateTLS' });
});

test('rotate ca names the databases that it skips, and --all replaces every CA in ca.pem', async () => {
  const bundle = (): string => readFileSync(path.join(stack.dir, 'server/ca.pem'), 'utf8');
  const old = [await controlPlaneCa(), await caOf(live), await caOf(other)];
  expect((await stack.belay(['rotate', 'ca', '--no-wait'])).err).toContain(
    'own CA: default/live, default/other',
  );
  await stack.run('rotate', 'ca', '--all', '--timeout', '4m');
  const updated = bundle();
  await online(() => stack.run('rotate', 'ca', '--all', '--clients-updated', '--timeout', '4m'));
  await connect({ ca: updated });
  await expect.poll(() => old.filter((ca) => bundle().includes(ca))).toEqual([]);
});
