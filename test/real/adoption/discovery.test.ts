/** Deployments that cannot be adopted as they are. In namespaces, so that a failing name lookup stays on this machine. */
import { spawn } from 'node:child_process';
import { mkdirSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { parse } from 'yaml';
import { makeCertificate, type TestCertificate } from '../../support/certificates.ts';
import { freePort } from '../../support/engine/freePort.ts';
import { adopt, blockersOf, type Run } from '../../support/external/adopt.ts';
import { ExternalSet, type ExternalSetOptions, MONITOR } from '../../support/external/replicaSet.ts';
import { crashControlPlane, killChild } from '../../support/hosts.ts';
import { MONGODB, MONGODB_6, MONGODB_DIR } from '../../support/mongodb.ts';
import { createNetwork, isolated } from '../../support/namespaces.ts';
import { lineOf, Stack } from '../../support/stack.ts';
import { secretOf } from '../../support/suppliedCertificates.ts';

isolated('discovery explains what blocks an adoption', import.meta.filename, () => {
  let stack: Stack;
  beforeAll(async () => {
    createNetwork();
    stack = await Stack.start();
  });
  afterAll(() => stack?.stop());

  async function start(options: ExternalSetOptions): Promise<ExternalSet> {
    const set = await ExternalSet.start({ members: [{}], ...options });
    onTestFinished(() => set.stop());
    return set;
  }
  const blockers = async (uri: string, ...args: string[]): Promise<readonly string[]> =>
    blockersOf(await adopt(stack, uri, 'orders', '--dry-run', ...args));

  test.each([
    ['a standalone server without a login', 'LoginFailed', []],
    ['a member before the initiation', 'NotInitiated', ['--replSet', 'rs0']],
  ])('%s', async (_, code, args) => {
    const [port, data] = [await freePort(), path.join(stack.dir, code)];
    mkdirSync(data);
    const mongod = path.join(MONGODB_DIR, MONGODB, 'bin', 'mongod');
    const child = spawn(mongod, ['--port', String(port), '--dbpath', data, '--nounixsocket', ...args]);
    onTestFinished(() => killChild(child));
    await lineOf(child, 'Waiting for connections');
    expect(await blockers(`mongodb://localhost:${port}`)).toEqual([code]);
  });

  test('addresses that lead nowhere, and invalid input', async () => {
    expect(await blockers(`mongodb://nowhere:27017,localhost:${await freePort()}`)).toEqual([
      'NameNotResolved',
      'MemberUnreachable',
    ]);
    const invalid = await adopt(stack, 'mongodb://app:un@escaped@localhost', 'orders');
    expect(invalid).toMatchObject({ code: 4, err: expect.stringContaining('percent-encode') });
    expect(invalid.err).not.toContain('escaped');
    expect((await adopt(stack, '', 'orders')).code).toBe(2);
  });

  test('a set without authentication can only be watched', async () => {
    const set = await start({ auth: false });
    expect(await blockers(set.uri(null))).toEqual(['NoAuthentication']);
    expect(await blockers(set.uri(null), '--keyfile', set.keyFile)).toEqual(['NoAuthentication']);
    expect(await blockers(set.uri(null), '--watch')).toEqual([]);
  });

  test('config servers', async () => {
    const set = await start({ args: ['--configsvr'] });
    expect(await blockers(set.uri(MONITOR), '--watch')).toEqual(['Sharded']);
  });

  test('two sets of one name, and a delayed member that lacks the new user', async () => {
    const [set, namesake] = await Promise.all([
      start({ members: [{}, { config: { hidden: true, priority: 0, votes: 0 } }] }),
      start({}),
    ]);
    // A majority write does not wait for a member without a vote, which may still lack the users.
    await expect.poll(() => blockers(set.uri(MONITOR), '--watch'), { timeout: stack.patience }).toEqual([]);
    const both = set.uri(MONITOR).replace(set.member(1).host, namesake.member(0).host);
    const mixed = await adopt(stack, both, 'delayed', '--watch');
    expect([blockersOf(mixed), mixed.out]).toEqual([['WrongReplicaSet'], '']);

    await set.reconfigure(({ members: [first, second], ...config }) => ({
      ...config,
      members: [first, { ...second, secondaryDelaySecs: 3600 }],
    }));
    const lagMillis = async (): Promise<number> => {
      await set.command({ appendOplogNote: 1, data: {}, writeConcern: { w: 1 } });
      const [primary, delayed] = (await set.command({ replSetGetStatus: 1 }))['members'];
      return primary.optimeDate - delayed.optimeDate;
    };
    // The member applies the delay only from its next batch on.
    await expect.poll(lagMillis, { timeout: stack.patience, interval: 1000 }).toBeGreaterThan(5000);
    const watcher = { ...MONITOR, user: 'watcher' };
    await set.command({ createUser: watcher.user, pwd: watcher.pwd, roles: watcher.roles });
    const { code, out, err } = await adopt(stack, set.uri(watcher), 'delayed', '--watch');
    expect([code, err]).toEqual([0, expect.stringContaining('warning LoginDelayed')]);
    const applied = await stack.belay(['apply', '-f', '-', '--wait', '--timeout', '30s'], out);
    expect(applied.code, applied.out + applied.err).toBe(0);
    await stack.run('delete', 'mongodb', 'delayed');
  });

  test("a certificate without the host's name is refused before the apply, and can be corrected after it", async () => {
    const set = await start({ tlsMode: 'requireTLS' });
    const file = path.join(set.dir, 'new.pem');
    const discover = async (name: string): Promise<Run & TestCertificate> => {
      const certificate = await makeCertificate('new', { issuer: set.ca!, names: [name] });
      writeFileSync(file, certificate.key + certificate.cert);
      const files = ['--keyfile', set.keyFile, '--certificate', file];
      return { ...certificate, ...(await adopt(stack, set.uri(null), 'secure', ...files)) };
    };
    const wrong = await discover('elsewhere');
    expect(blockersOf(wrong)).toEqual(['CertificateNames']);
    const { out: document } = await discover('localhost');
    const values = { 'tls.crt': wrong.cert, 'tls.key': wrong.key, 'ca.crt': set.ca?.cert };
    await stack.apply(secretOf('adopted-secure-cert', values));
    const plan = await stack.belay(['plan', '-f', '-'], document);
    expect([plan.code, plan.out]).toEqual([4, expect.stringContaining('alternative name localhost')]);

    await stack.apply(parse(document));
    const status = async (): Promise<string> => JSON.stringify(await stack.status('secure'));
    await expect.poll(status, { timeout: stack.patience }).toContain('alternative name localhost');
    expect(blockersOf(await discover('localhost'))).toEqual([]);
    await expect.poll(status, { timeout: stack.patience }).toMatch(/"stage":"(Moving|AwaitingFinish)"/);
    await stack.run('adopt', 'abort', 'secure');
  });

  test('6.0 with a hidden, delayed member, which then dies', async () => {
    const delayed = { hidden: true, priority: 0, votes: 0, secondaryDelaySecs: 1 };
    const restricted = { authenticationRestrictions: [{ serverAddress: ['127.0.0.1'] }] };
    const set = await start({
      version: MONGODB_6,
      members: [{}, { config: delayed }],
      args: ['--oplogSize', '100'],
    });
    await set.command({ createUser: 'pinned', pwd: 'pinned-secret', roles: [], ...restricted });
    await set.command({ createRole: 'inner', privileges: [], roles: [], ...restricted });
    await set.command({ createRole: 'outer', privileges: [], roles: ['inner'] });
    await set.command({ createUser: 'nested', pwd: 'nested-secret', roles: ['outer'] });
    const { code, out, err } = await adopt(stack, set.uri(null), 'orders', '--keyfile', set.keyFile);
    expect(code, err).toBe(0);
    expect(parse(out).spec).toMatchObject({
      version: '6.0',
      members: 2,
      memberConfig: [{}, { hidden: true, votes: 0, secondaryDelaySecs: 1 }],
      security: { tls: { mode: 'disabled' }, authentication: { modes: ['SCRAM-SHA-256', 'SCRAM-SHA-1'] } },
      additionalMongodConfig: { 'replication.oplogSizeMB': 100 },
    });
    for (const text of ['DelayRestarts', 'SingleVoter', 'admin.pinned', 'admin.nested'])
      expect(err).toContain(text);
    expect(await blockers(set.uri(MONITOR))).toEqual(['KeyfileMissing']);
    expect(await blockers(set.uri(MONITOR).replace('=rs0', '=other'), '--watch')).toEqual([
      'WrongReplicaSet',
    ]);

    const second = set.member(1);
    await set.kill(second);
    await expect
      .poll(async () => (await set.states())[second.host], { timeout: stack.patience })
      .not.toBe('SECONDARY');
    expect(await blockers(set.uri(null), '--keyfile', set.keyFile)).toEqual([]);
    const watched = await adopt(stack, set.uri(MONITOR), 'orders', '--watch');
    await stack.apply(parse(watched.out));
    await stack.untilPhase('orders', 'Degraded');
    await set.startMember(second);
    await stack.untilReady('orders');

    // The Host with the members' address keeps them while its agent is away.
    await killChild(stack.agents.get('local'));
    await crashControlPlane(stack);
    await set.kill(second);
    await stack.untilPhase('orders', 'Degraded');
    expect((await stack.status('orders')).members).toMatchObject([
      { hostName: 'local' },
      { hostName: 'local' },
    ]);
  });
});
