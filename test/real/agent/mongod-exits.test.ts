/** The agent's reading of real mongod exits. */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { LOG_TAIL } from '../../../src/agent/core/limits.ts';
import { type ExitVerdict, judgeExit } from '../../../src/agent/core/process/exits.ts';
import { readTail } from '../../../src/system/files.ts';
import { freePort } from '../../support/engine/freePort.ts';
import { MONGODB_6, MONGODB_7, MONGODB_8, MONGODB_DIR } from '../../support/mongodb.ts';
import { LONG, PATIENCE } from '../../support/stack.ts';

type Ended = ExitVerdict & { readonly code: number | null };

describe.each([
  [MONGODB_6, MONGODB_8],
  [MONGODB_7, null],
  [MONGODB_8, null],
])('mongod %s', { timeout: LONG }, (version, tooNew) => {
  const children: ChildProcess[] = [];
  let dir: string;
  let port: number;
  let first: Promise<Ended>;

  /** Runs mongod until it exits. All runs append to one log, as under the agent. */
  async function run(options: Readonly<Record<string, string | null>>, binary = version): Promise<Ended> {
    const all = {
      port: String(port),
      dbpath: `${dir}/data`,
      logpath: `${dir}/log`,
      logappend: null,
      nounixsocket: null,
      ...options,
    };
    const args = Object.entries(all).map(([key, value]) =>
      value === null ? `--${key}` : `--${key}=${value}`,
    );
    const child = spawn(path.join(MONGODB_DIR, binary, 'bin/mongod'), args);
    children.push(child);
    const chunks: Buffer[] = [];
    for (const stream of [child.stdout, child.stderr]) stream.on('data', (chunk) => chunks.push(chunk));
    const [code, signal] = await once(child, 'close');
    const tail = { log: readTail(all.logpath, LOG_TAIL), output: chunks.join('') };
    return { code, ...judgeExit({ code, signal }, tail, false) };
  }

  const ended = (code: number, rejectsConfig: boolean, message: RegExp): object => ({
    code,
    rejectsConfig,
    message: expect.stringMatching(message),
  });

  beforeAll(async () => {
    dir = mkdtempSync(path.join(os.tmpdir(), 'belay-test-'));
    for (const name of ['data', 'empty']) mkdirSync(path.join(dir, name));
    port = await freePort();
    first = run({});
  });

  afterAll(() => {
    for (const child of children) child.kill('SIGKILL');
    rmSync(dir, { recursive: true, force: true, maxRetries: 5 });
  });

  test('a taken port, a locked directory and a shutdown are not blamed on the configuration', async () => {
    await expect
      .poll(() => readTail(`${dir}/log`, LOG_TAIL), { timeout: PATIENCE })
      .toContain('Waiting for connections');
    const logpath = `${dir}/other-log`;
    expect(await run({ logpath, dbpath: `${dir}/empty` })).toMatchObject(ended(48, false, /already in use/));
    expect(await run({ logpath, port: String(await freePort()) })).toMatchObject(
      ended(100, false, /DBPathInUse/),
    );
    children[0]?.kill('SIGTERM');
    expect(await first).toMatchObject(ended(0, false, /shut down/));
  });

  test.each<[Record<string, string | null>, number, RegExp]>([
    [{ directoryperdb: null }, 100, /invalid configuration options.*directoryPerDB/],
    [{ storageEngine: 'nosuch' }, 100, /invalid configuration options.*unknown storage engine/],
    [
      { wiredTigerEngineConfigString: 'nosuch=1' },
      14,
      /invalid configuration options.*unknown configuration key/,
    ],
    [{ wiredTigerEngineConfigString: 'cache_size=1' }, 14, /invalid configuration options.*cache_size/],
    [{ setParameter: 'nosuch=1' }, 1, /Unknown --setParameter/],
    [{ nosuch: null }, 2, /unrecognised option/],
  ])('%o rejects the configuration with exit code %i', async (options, code, message) => {
    expect(await run(options)).toMatchObject(ended(code, true, message));
  });

  if (tooNew !== null)
    test(`${tooNew} refuses the data`, async () => {
      expect(await run({}, tooNew)).toMatchObject(ended(62, false, /feature ?compatibility/i));
    });

  test('a damaged file is named', async () => {
    writeFileSync(`${dir}/data/WiredTiger.wt`, Buffer.alloc(8192, 'damage'));
    expect(await run({})).toMatchObject({
      ...ended(14, false, /^the data files are damaged \(WiredTiger\.wt\)$/),
      cause: 'dataDamaged',
    });
  });
});
