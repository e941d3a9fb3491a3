/** The temporary mongod of a recovery job: its size, and that every wait for it ends. */
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { expect, onTestFinished, test } from 'vitest';
import type { RecoveryContext } from '../../../src/agent/snapshotRestore/context.ts';
import { withMongod } from '../../../src/agent/snapshotRestore/scratchMongod.ts';
import { GIB, MIB } from '../../../src/base/units.ts';
import { MONGODB_6, MONGODB_7, MONGODB_8, MONGODB_8_3, MONGODB_DIR } from '../../support/mongodb.ts';

const NEVER = new Promise<never>(() => {});

function contextOf(signal = new AbortController().signal): RecoveryContext {
  const directory = mkdtempSync(`${tmpdir()}/belay-scratch-`);
  mkdirSync(`${directory}/data`);
  onTestFinished(() => rmSync(directory, { recursive: true, force: true }));
  return {
    directory,
    restic: { executable: '', version: '' },
    mongod: `${MONGODB_DIR}/${MONGODB_8}/bin/mongod`,
    version: MONGODB_8,
    environment: {},
    options: {},
    memory: () => 100 * MIB,
    measures: new Set(),
    retrying() {},
    signal,
    progress() {},
    warn() {},
  };
}

test('a failure is reported although the event loop pauses just after mongod is killed', async () => {
  const failing = withMongod(contextOf(), {}, async (client) => {
    await client.db('local').collection('startup_log').findOne();
    setImmediate(() => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1000));
    throw new Error('the saved oplog has a gap');
  });
  await expect(failing).rejects.toThrow('gap');
});

test('work that never ends is given up when the job is aborted', async () => {
  const abort = new AbortController();
  const stuck = withMongod(contextOf(abort.signal), {}, () => {
    abort.abort(new Error('cancelled'));
    return NEVER;
  });
  await expect(stuck).rejects.toThrow('cancelled');
});

test('work that never ends is given up when mongod dies', async () => {
  const stuck = withMongod(contextOf(), {}, async (client) => {
    const { pid } = await client.db('admin').command({ serverStatus: 1 });
    process.kill(Number(pid), 'SIGKILL');
    return NEVER;
  });
  await expect(stuck).rejects.toThrow('SIGKILL');
});

test('spare memory goes to the cache, also on a build that lacks a parameter of its series', async () => {
  const context = {
    ...contextOf(),
    version: MONGODB_7,
    mongod: `${MONGODB_DIR}/${MONGODB_6}/bin/mongod`,
    memory: () => 4 * GIB,
  };
  const { wiredTiger } = await withMongod(context, {}, (client) =>
    client.db('admin').command({ serverStatus: 1 }),
  );
  expect(wiredTiger.cache['maximum bytes configured']).toBe(2 * GIB);
});

test.each([MONGODB_6, MONGODB_7, MONGODB_8, MONGODB_8_3])(
  'MongoDB %s accepts the small cache',
  async (version) => {
    const context = { ...contextOf(), version, mongod: `${MONGODB_DIR}/${version}/bin/mongod` };
    const { wiredTiger } = await withMongod(context, {}, (client) =>
      client.db('admin').command({ serverStatus: 1 }),
    );
    expect(wiredTiger.cache['maximum bytes configured']).toBe(48 * 2 ** 20);
  },
);
