/** Deployments that cannot be adopted as they are. In namespaces, so that a failing name lookup stays on this machine. */
import { spawn } from 'node:child_process';
import { mkdirSync } from 'node:fs';
import path from 'node:path';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { parse } from 'yaml';
import { freePort } from '../../support/engine/freePort.ts';
import { adopt, blockersOf } from '../../support/external/adopt.ts';
import { ExternalSet, type ExternalSetOptions, MONITOR } from '../../support/external/replicaSet.ts';
import { crashControlPlane, killChild } from '../../support/hosts.ts';
import { MONGODB_6, MONGODB_8, MONGODB_DIR } from '../../support/mongodb.ts';
import { createNetwork, isolated } from '../../support/namespaces.ts';
import { lineOf, Stack } from '../../support/stack.ts';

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
    ['Standalone', []],
    ['NotInitiated', ['--replSet', 'rs0']],
  ])('%s', async (code, args) => {
    const [port, data] = [await freePort(), path.join(stack.dir, code)];
    mkdirSync(data);
    const mongod = path.join(MONGODB_DIR, MONGODB_8, 'bin', 'mongod');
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

  test('6.0 with a hidden, delayed member, which then dies', async () => {
    const delayed = { hidden: true, priority: 0, votes: 0, secondaryDelaySecs: 1 };
    const restricted = { authenticationRestrictions: [{ serverAddress: ['127.0.0.1'] }] };
    const set = await start({
      version: MONGODB_6,
      members: [{}, { config: delayed }],
      args: ['--oplogSize', '100'],
    });
    await set.command({ createUser: 'pinned', pwd: 'pinned-secret', roles: [], ...restricted });
    const { code, out, err } = await adopt(stack, set.uri(null), 'orders', '--keyfile', set.keyFile);
    expect(code, err).toBe(0);
    expect(parse(out).spec).toMatchObject({
      version: '6.0',
      members: 2,
      memberConfig: [{}, { hidden: true, votes: 0, secondaryDelaySecs: 1 }],
      security: { tls: { mode: 'disabled' }, authentication: { modes: ['SCRAM-SHA-256', 'SCRAM-SHA-1'] } },
      additionalMongodConfig: { 'replication.oplogSizeMB': 100 },
    });
    for (const text of ['DelayRestarts', 'SingleVoter', 'admin.pinned']) expect(err).toContain(text);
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
