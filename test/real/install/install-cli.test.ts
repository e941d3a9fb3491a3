// @module-tag downloads
/** `belay install`, `demo` and `up` for a user without a writable home directory. */
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { readdirSync } from 'node:fs';
import path from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { listens } from '../../../src/agent/core/database/mongo.ts';
import { scratch } from '../../support/agent/scratch.ts';
import { MONGODB_7, MONGODB_DIR } from '../../support/mongodb.ts';
import { BELAY, freePorts, has, lineOf } from '../../support/stack.ts';

const folder = scratch();
afterAll(() => folder.remove());

interface Result {
  readonly code: unknown;
  readonly output: string;
}

const HOMELESS = {
  ...process.env,
  HOME: '/dev/null/home',
  XDG_CACHE_HOME: undefined,
  XDG_CONFIG_HOME: undefined,
  BELAY_INSTALL_SOURCES: 'none',
  BELAY_INSTALL_DIR: MONGODB_DIR,
};

function belay(args: readonly string[], extra: NodeJS.ProcessEnv = {}, input = ''): Promise<Result> {
  const env = { ...HOMELESS, ...extra };
  return new Promise((resolve) => {
    execFile(BELAY, args, { env, timeout: 300_000 }, (error, out, err) =>
      resolve({ code: error === null ? 0 : error.code, output: out + err }),
    ).stdin?.end(input);
  });
}

function databaseOn(port: number | undefined, fields: object): string {
  const spec = { type: 'ReplicaSet', members: 1, port, ...fields };
  return JSON.stringify({ apiVersion: 'belay.dev/v1', kind: 'MongoDB', metadata: { name: 'one' }, spec });
}

async function demo(fields: object, env: NodeJS.ProcessEnv = {}): Promise<Result> {
  const [port] = await freePorts(1);
  return belay(['demo', '--once', '-f', '-'], env, databaseOn(port, fields));
}

test.skipIf(!has('micromamba', '--version'))(
  'A1.7 two processes install one working build from conda-forge',
  async () => {
    const env = { BELAY_INSTALL_DIR: path.join(folder.path, 'cache') };
    const install = (): Promise<Result> => belay(['install', '7.0', '--install-sources', 'conda'], env);
    for (const { code, output } of await Promise.all([install(), install()])) expect(code, output).toBe(0);
    expect(readdirSync(path.join(env.BELAY_INSTALL_DIR, '.builds'))).toHaveLength(1);
    const { code, output } = await demo({ version: '7.0' }, env);
    expect(code, output).toBe(0);
    expect(output).toContain('wrote and read');
    expect(output).not.toContain('simulator');
  },
);

test('the demo falls back to the simulator and says why', async () => {
  const { code, output } = await demo({ version: '7.0.1' });
  expect(output).toMatch(
    /Falling back to the simulator: .*7\.0\.1.*installation is turned off.*wrote and read/s,
  );
  expect(code).toBe(0);
});

test('demo --once ends on a blocked database with its reason', async () => {
  const { code, output } = await demo({
    version: MONGODB_7,
    additionalMongodConfig: { setParameter: { noSuchParameter: 1 } },
  });
  expect(output).toMatch(/all processes stopped.*one is blocked.*noSuchParameter/s);
  expect(code).toBe(1);
});

test('the demo stops its members, however often Ctrl-C is pressed', async () => {
  const [port = 0] = await freePorts(1);
  const child = spawn(BELAY, ['demo', '-f', '-'], { env: HOMELESS });
  const exited = once(child, 'exit');
  child.stdin.end(databaseOn(port, { version: MONGODB_7 }));
  await lineOf(child, 'Ctrl-C stops and cleans up');
  expect(await listens(port)).toBe(true);

  const pressing = setInterval(() => child.kill('SIGINT'), 50);
  await exited.finally(() => clearInterval(pressing));
  expect(await listens(port)).toBe(false);
});

test('up does not start MongoDB on simulator data', async () => {
  folder.script('data/simulator/mongod', '');
  folder.script('data/agent/volumes/vol-1/data/sim-data.wal.000001', '');
  const { code, output } = await belay(['up', '--data', path.join(folder.path, 'data')]);
  expect(output).toMatch(/contains simulated databases.*--simulate/s);
  expect(code).toBe(1);
});
