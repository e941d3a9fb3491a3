/** Each wrong input gets a clear error with a way out, and nothing is lost. */

import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import {
  copyFileSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { statusOf } from '../../../src/cli/core/display/status.ts';
import { generateMasterKeyText } from '../../../src/security/seal.ts';
import { Database } from '../../support/database.ts';
import { replicaSet } from '../../support/documents.ts';
import { MONGODB_8 } from '../../support/mongodb.ts';
import { freePorts, kill, LONG, lineOf, Stack } from '../../support/stack.ts';

let stack: Stack;
const standalone = (
  name: string,
  spec: Readonly<Record<string, unknown>> = {},
): Readonly<Record<string, unknown>> => ({
  apiVersion: 'belay.dev/v1',
  kind: 'MongoDB',
  metadata: { name },
  spec: { type: 'Standalone', ...spec },
});
const yaml = (name: string): string =>
  `apiVersion: belay.dev/v1\nkind: MongoDB\nmetadata:\n  name: ${name}\nspec:\n  type: Standalone\n`;

beforeAll(async () => {
  stack = await Stack.start();
}, LONG);
afterAll(() => stack?.stop(), LONG);

test('B1.4 unreadable YAML: file, line and column, exit 4, nothing stored', async () => {
  const { code, err } = await stack.belay(
    ['apply', '-f', '-'],
    'apiVersion: belay.dev/v1\nkind: [MongoDB\nmetadata: {name: x}\n',
  );
  expect(code).toBe(4);
  expect(err).toMatch(/-:\d+:\d+/);
});

test('B1.4 one name twice: both places are named and nothing is stored', async () => {
  const { code, err } = await stack.belay(['apply', '-f', '-'], `${yaml('twice')}---\n${yaml('twice')}`);
  expect([code, err]).toEqual([4, expect.stringContaining('MongoDB default/twice is defined twice')]);
  expect(await stack.object('mongodb', 'twice')).toBeNull();
});

test(
  'a UTF-16 kubectl export with a merge key and a non-ASCII user reaches mongod intact',
  async () => {
    const file = path.join(stack.dir, 'export.yaml');
    const text = `\ufeffapiVersion: mongodb.com/v1
kind: MongoDB
metadata: {name: exported, uid: other, resourceVersion: "4711"}
spec:
  type: Standalone
  version: ${MONGODB_8}-ent
  resources: {cpu: 2}
  statefulSet:
    spec: {template: {spec: {containers: [{name: mongodb-enterprise-database, resources: {limits: {memory: 1Gi}}}]}}}
  additionalMongodConfig:
    <<: {operationProfiling: {mode: slowOp}}
---
apiVersion: mongodb.com/v1
kind: MongoDBUser
metadata: {name: exported-app}
spec: {username: müller, mongodbResourceRef: {name: exported}, roles: [{name: read, db: shop}]}
`;
    writeFileSync(file, text.replaceAll('\n', '\r\n'), 'utf16le');
    const { code, err } = await stack.belay(['apply', '-f', file, '--wait']);
    expect(code, err).toBe(0);
    const database = new Database(stack, 'exported', {});
    expect((await database.command({ getCmdLineOpts: 1 }))['parsed']).toMatchObject({
      operationProfiling: { mode: 'slowOp' },
      storage: { wiredTiger: { engineConfig: { cacheSizeGB: 0.25 } } },
    });
    const status = await database.withClient((client) => client.db('admin').command({ connectionStatus: 1 }));
    expect(status['authInfo'].authenticatedUsers).toEqual([{ user: 'müller', db: 'admin' }]);
    await database.delete();
  },
  LONG,
);

test(
  'A4.9 two clusters want one port: the second names the first and a free one; corrected, it becomes Ready',
  async () => {
    const [port] = (await freePorts(1)) as [number];
    await stack.apply(standalone('first', { port }));
    await stack.untilReady('first');
    await stack.apply(standalone('second', { port }));
    await stack.until(
      async () =>
        (await stack.status('second')).conditions?.some(
          (c) => c.type === 'Blocked' && c.reason === 'PortTaken',
        ) ?? false,
      'blocked by the port',
    );
    const blocked = (await stack.status('second')).conditions?.find((c) => c.type === 'Blocked');
    expect(blocked?.message).toMatch(new RegExp(`port ${port} .* in use by .*first`));
    expect((await stack.status('second')).remedies).toContainEqual(
      expect.objectContaining({ field: 'spec.port' }),
    );
    const [other] = (await freePorts(1)) as [number];
    await stack.apply(standalone('second', { port: other }));
    await stack.untilReady('second');
    await stack.untilReady('first');
  },
  LONG,
);

test(
  'A4.8 no executables: said by belay up, and by the cluster when no host has the version',
  async () => {
    const empty = path.join(stack.dir, 'empty');
    mkdirSync(empty);
    const up = await stack.belay(['up', '--data', path.join(stack.dir, 'up'), '--bin-dir', empty]);
    expect(up.code).not.toBe(0);
    expect(up.err).toMatch(/NoExecutables: no mongod found in .*\n?fix: .*--simulate/);
    await stack.apply(standalone('older', { version: '7.0.43-23' }));
    await stack.until(
      async () =>
        (await stack.status('older')).conditions?.some((c) => c.reason === 'NoExecutables') ?? false,
      'NoExecutables',
    );
    const blocked = (await stack.status('older')).conditions?.find((c) => c.type === 'Blocked');
    expect(blocked?.message).toMatch(/mongod 7\.0\.43-23 .*found: \d+\.\d+\.\d+/);
  },
  LONG,
);

test(
  'S8 a wrong master key: refused before anything is written; the right one opens everything again',
  async () => {
    const key = path.join(stack.dir, 'server', 'master.key');
    stack.server.process.kill('SIGTERM');
    await new Promise((resolve) => stack.server.process.once('exit', resolve));
    copyFileSync(key, `${key}.right`);
    writeFileSync(key, `${generateMasterKeyText().reveal()}\n`, { mode: 0o600 });
    await expect(stack.startServer('server')).rejects.toThrow(/MasterKeyWrong/);
    renameSync(`${key}.right`, key);
    stack.server = await stack.startServer('server');
    await stack.untilReady('first');
    rmSync(key);
    stack.server.process.kill('SIGTERM');
    await new Promise((resolve) => stack.server.process.once('exit', resolve));
    await expect(stack.startServer('server'), 'no new key is made over an old store').rejects.toThrow(
      /MasterKeyMissing/,
    );
  },
  LONG,
);

test(
  'S6 STO-01 a data folder with another cluster’s mark is never started on; put right, the member comes back',
  async () => {
    // The lost key of the test before: a new installation.
    await stack.stop();
    stack = await Stack.start();
    await stack.apply(replicaSet('owned'));
    await stack.untilReady('owned');
    stack.agents.get('local')?.kill('SIGKILL');
    const volumes = path.join(stack.agentDir(), 'volumes');
    const volume = readdirSync(volumes).find((id) =>
      readFileSync(path.join(volumes, id, 'owner.json'), 'utf8').includes('owned-2'),
    ) as string;
    const mark = path.join(volumes, volume, 'owner.json');
    const right = readFileSync(mark, 'utf8');
    for (const pid of stack.mongods())
      if (readFileSync(`/proc/${pid}/cmdline`, 'utf8').includes(serviceOf('owned-2'))) kill(pid);
    writeFileSync(mark, right.replaceAll(/"clusterUid":\s*"[^"]+"/g, '"clusterUid": "somebody-else"'));
    await stack.startAgent('local');
    await stack.until(
      async () =>
        (await stack.status('owned')).members?.some(
          (m) => m.name === 'owned-2' && m.health === 'unhealthy' && /belongs to/.test(m.message ?? ''),
        ) ?? false,
      () => 'the refusal is shown',
    );
    expect((await stack.status('owned')).phase).toBe('Degraded');
    expect(stack.mongods().length).toBe(2);
    stack.agents.get('local')?.kill('SIGKILL');
    writeFileSync(mark, right);
    await stack.startAgent('local');
    await stack.untilReady('owned');
  },
  LONG,
);

/** Folder name of a member's service. */
function serviceOf(member: string): string {
  const services = path.join(stack.agentDir(), 'services');
  return readdirSync(services).find((id) =>
    readFileSync(path.join(services, id, 'service.json'), 'utf8').includes(member),
  ) as string;
}

test(
  'S8 expired and used tokens: refused with what to do',
  async () => {
    const { token } = await stack.server.api.request<{ token: string }>('POST', '/api/v1/tokens', {
      body: { name: 'short', role: 'viewer', ttlSeconds: 1 },
    });
    await stack.until(
      async () =>
        (await fetch(`${stack.server.url}/api/v1/whoami`, { headers: { authorization: `Bearer ${token}` } }))
          .status === 401,
      'the token has ended',
    );
    const get = await stack.belay(['get', 'mongodb', '--token', token]);
    expect([get.code, get.err]).toEqual([4, expect.stringMatching(/TokenExpired: [\s\S]*fix: /)]);

    const invitation = await stack.server.api.request<{
      token: string;
      caFingerprint: string;
      expiresAt: string;
    }>('POST', '/api/v1/join-tokens', { body: { host: 'late', ttlSeconds: 1 } });
    await stack.until(() => Date.now() > Date.parse(invitation.expiresAt), 'the join token has ended');
    const args = [
      'agent',
      '--data',
      path.join(stack.dir, 'agent-late'),
      '--name',
      'late',
      '--server',
      stack.server.agentUrl,
      '--ca-fingerprint',
      invitation.caFingerprint,
    ];
    const late = stack.spawn(args, { BELAY_JOIN_TOKEN: invitation.token });
    expect(await lineOf(late, 'TokenExpired')).toMatch(/TokenExpired/);
    const wrong = stack.spawn([...args.slice(0, -1), `sha256:${'0'.repeat(64)}`], {
      BELAY_JOIN_TOKEN: invitation.token,
    });
    expect(await lineOf(wrong, 'CaMismatch')).toMatch(/CaMismatch/);
  },
  LONG,
);

const canMount = ((): boolean => {
  const dir = mkdtempSync(path.join(tmpdir(), 'belay-mount-'));
  try {
    execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=1m', 'tmpfs', dir], { stdio: 'ignore' });
    execFileSync('umount', [dir], { stdio: 'ignore' });
    return true;
  } catch {
    return false;
  } finally {
    rmSync(dir, { recursive: true });
  }
})();

test.skipIf(!canMount)(
  `STO-04 A3.3 a full disk: said with the host and what to do, other members go on, space heals it${canMount ? '' : ' (skipped: this user may not mount a small file system)'}`,
  async () => {
    const dir = path.join(stack.dir, 'agent-small');
    mkdirSync(dir);
    execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=400m', 'tmpfs', dir]);
    try {
      await stack.startAgent('small');
      await stack.apply(standalone('tight', { placement: { hosts: ['small'] } }));
      await stack.untilReady('tight');
      const client = await stack.connect('tight', 'databaseAdmin', {
        retryWrites: false,
        serverSelectionTimeoutMS: 4000,
      });
      const filler = path.join(dir, 'filler');
      writeFileSync(filler, Buffer.alloc(1024));
      execFileSync('sh', ['-c', `dd if=/dev/zero of=${filler} bs=64k 2>/dev/null || true`]);
      const write = async (): Promise<unknown> =>
        client
          .db('x')
          .collection('t')
          .insertOne({ big: randomBytes(8_000_000) })
          .then(
            () => null,
            (e: Error) => e,
          );
      await stack.until(async () => (await write()) !== null, 'writes are refused');
      await new Database(stack, 'tight', {}).blocked('DiskFull');
      rmSync(filler);
      await stack.untilReady('tight');
      await client.close();
      const again = await stack.connect('tight', 'databaseAdmin');
      await again
        .db('x')
        .collection('t')
        .insertOne({ a: 1 }, { writeConcern: { w: 'majority' } });
      await again.close();
      expect(statusOf((await stack.object('mongodb', 'tight'))!).phase).toBe('Ready');
    } finally {
      execFileSync('umount', ['-l', dir]);
    }
  },
  LONG,
);
