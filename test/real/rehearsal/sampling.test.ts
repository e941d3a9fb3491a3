// @builds 7.0 8.3
/** What sampling changes on the members, and that nothing of it remains. */
import { spawnSync } from 'node:child_process';
import { mkdtempSync, readFileSync } from 'node:fs';
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { type Document, MongoClient } from 'mongodb';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { leaseOf } from '../../../src/agent/features/profiler/lease.ts';
import { endSampling, purgeResidue } from '../../../src/agent/features/profiler/profiler.ts';
import { withoutSamples } from '../../../src/agent/features/profiler/sampledEntries.ts';
import {
  type SamplingOptions,
  sampleWorkload,
} from '../../../src/agent/features/rehearsal/sampling/sample.ts';
import { setProfilingMode } from '../../../src/agent/features/settings/serverSettings.ts';
import { APP, ExternalSet } from '../../support/external/replicaSet.ts';
import { MONGODB } from '../../support/mongodb.ts';
import { SamplerProcess } from '../../support/rehearsal/sampler.ts';
import { CANARY } from '../../support/rehearsal/workload.ts';

const DATABASES = ['plain', 'filtered', 'other'];
/** No query of this test is slow, even on a loaded machine. */
const SLOWMS = 60_000;

describe(`sampling on ${MONGODB}`, () => {
  let set: ExternalSet;
  let app: MongoClient;
  let agents: [MongoClient, MongoClient];
  let original: unknown;
  let sent = 0;

  const uriOf = (index: number): string =>
    `mongodb://__system:${encodeURIComponent(set.key.replace(/\s/g, ''))}@${set.member(index).host}/?directConnection=true&authSource=local`;
  const logOf = (index: number): string => path.join(set.member(index).directory, 'mongod.log');
  const status = (agent: MongoClient, name = 'plain'): Promise<Document> =>
    agent.db(name).command({ profile: -1 });
  const everywhere = <T>(read: (agent: MongoClient, name: string) => Promise<T>): Promise<T[]> =>
    Promise.all(agents.flatMap((agent) => DATABASES.map((name) => read(agent, name))));
  const settings = (): Promise<unknown> =>
    everywhere(async (agent, name) => {
      const { was, slowms, sampleRate, filter } = await status(agent, name);
      return { was, slowms, sampleRate, filter };
    });
  const canaries = (): Promise<number[]> =>
    everywhere(async (agent, name) => {
      const entries = await agent.db(name).collection('system.profile').find().toArray();
      return entries.filter((entry) => JSON.stringify(entry).includes(CANARY)).length;
    });
  const query = async (): Promise<void> => {
    for (const name of DATABASES)
      for (const readPreference of ['primary', 'secondary'] as const)
        await app
          .db(name)
          .collection('c')
          .findOne({ [`f${sent++}`]: CANARY }, { readPreference });
  };
  const untilSampled = (members = 2): Promise<void> =>
    expect
      .poll(async () => {
        await query();
        return (await canaries()).slice(0, members * DATABASES.length);
      })
      .not.toContain(0);
  const expectNothingLeft = async (): Promise<void> => {
    expect.soft(await settings()).toEqual(original);
    expect.soft(await canaries()).toEqual([0, 0, 0, 0, 0, 0]);
  };
  const start = (options: Partial<SamplingOptions>): ReturnType<typeof sampleWorkload> =>
    sampleWorkload({
      members: agents.map((client, index) => ({ name: `member-${index}`, client })),
      directory: mkdtempSync(path.join(set.dir, 'job-')),
      durationMillis: 300_000,
      signal: new AbortController().signal,
      ...options,
    });
  /** Sends queries until the sampling has ended. */
  const during = async <T>(sampling: Promise<T>): Promise<T> => {
    while ((await Promise.race([sampling, sleep(0, null)])) === null) await query();
    return sampling;
  };

  beforeAll(async () => {
    set = await ExternalSet.start({
      version: MONGODB,
      members: [{}, { config: { priority: 0, votes: 0 } }],
      // Without compression, the canary can be found in data files.
      args: `--slowms ${SLOWMS} --slowOpSampleRate 0.5 --wiredTigerCollectionBlockCompressor none`.split(' '),
    });
    app = await set.connect(APP);
    agents = [0, 1].map(
      (index) => new MongoClient(uriOf(index), { appName: 'belay-agent' }),
    ) as typeof agents;
    for (const name of DATABASES)
      await app
        .db(name)
        .collection('c')
        .insertOne({}, { writeConcern: { w: 2 } });
    const filter = {
      $or: [
        { ns: /^x\./i, millis: { $gt: 5 } },
        { docsExamined: { $gte: 1e6 }, $sampleRate: 0.5 },
      ],
    };
    await agents[0].db('filtered').command({ profile: 0, filter });
    original = await settings();
  });

  afterAll(async () => {
    await Promise.all([app, ...agents].map((client) => client.close()));
    await set.stop();
  });

  test('keeps to its rate, restores the settings, and leaves no value in system.profile or in the log that Belay serves', async () => {
    const session = app.startSession();
    // The profiler must not wait for a transaction.
    session.startTransaction();
    await app.db('plain').collection('c').insertOne({}, { session });
    const dead = {
      name: 'dead',
      client: new MongoClient(`mongodb://${encodeURIComponent(path.join(set.dir, 'none.sock'))}`, {
        serverSelectionTimeoutMS: 200,
      }),
    };
    const members = [...agents.map((client, index) => ({ name: `member-${index}`, client })), dead];
    const summary = await during(start({ members, durationMillis: 5_000, perSecond: 5 }));
    await session.commitTransaction();
    expect.soft(summary.warnings).toEqual([expect.stringMatching(/^dead: not sampled/)]);
    expect.soft(summary.samples).toBeGreaterThan(5);
    expect.soft(summary.samples).toBeLessThan(sent / 2);
    await expectNothingLeft();
    expect
      .soft(await agents[0].db('plain').listCollections({ name: 'system.profile' }).toArray())
      .toEqual([]);
    for (const log of [logOf(0), logOf(1)]) {
      const lines = readFileSync(log, 'utf8').split('\n');
      expect.soft(lines.some((line) => line.includes(CANARY))).toBe(true);
      expect.soft(withoutSamples(log, lines).filter((line) => line.includes(CANARY))).toEqual([]);
    }
    await expect(start({ members: [dead], durationMillis: 1 })).rejects.toThrow('no member could be sampled');
  });

  test('restores the settings when it is cancelled, and leaves no file for a snapshot to copy', async () => {
    const cancel = new AbortController();
    const sampling = start({ signal: cancel.signal, perSecond: 1_000 });
    await untilSampled();
    const dataOf = (index: number): string => path.join(set.member(index).directory, 'data');
    const filesWithCanary = (index: number): string =>
      spawnSync('grep', ['-rl', CANARY, dataOf(index)], { encoding: 'utf8' }).stdout;
    for (const agent of agents) await agent.db('admin').command({ fsync: 1 });
    for (const index of [0, 1]) expect.soft(filesWithCanary(index), `member ${index}`).not.toBe('');
    cancel.abort(new Error('cancelled'));
    await expect(sampling).rejects.toThrow('cancelled');
    await expectNothingLeft();
    await endSampling(agents[0], logOf(0));
    await expect.poll(() => filesWithCanary(0)).toBe('');
    await purgeResidue(agents[1], dataOf(1));
    expect(filesWithCanary(1)).toBe('');
    await expectNothingLeft();
    // The next snapshot has nothing to do.
    const newest = (): Promise<unknown> =>
      agents[1]
        .db('plain')
        .collection('system.profile')
        .findOne({}, { sort: { $natural: -1 } });
    const marker = await newest();
    await purgeResidue(agents[1], dataOf(1));
    expect(await newest()).toEqual(marker);
  });

  test('ends by itself after a kill, and another agent restores the settings', async () => {
    const sampler = new SamplerProcess();
    const request = sampler.request({ uri: uriOf(0), directory: set.dir, durationMillis: 300_000 });
    await untilSampled(1);
    sampler.child.kill('SIGKILL');
    await expect(request).rejects.toThrow('has ended');
    await sleep((leaseOf(await status(agents[0]))?.until ?? 0) - Date.now() + 1_000);
    const before = await canaries();
    for (let n = 0; n < 50; n++) await query();
    expect(await canaries()).toEqual(before);
    expect(await endSampling(agents[0])).toBe(true);
    await expectNothingLeft();
    expect(await endSampling(agents[0], logOf(0))).toBe(false);
  });

  test('the samples that a restart of mongod leaves behind are found through its log', async () => {
    const sampler = new SamplerProcess();
    sampler.request({ uri: uriOf(1), directory: set.dir, durationMillis: 300_000 }).catch(() => {});
    await expect.poll(async () => (await query().then(canaries)).slice(DATABASES.length)).not.toContain(0);
    sampler.child.kill('SIGKILL');
    await agents[1]
      .db('admin')
      .command({ shutdown: 1, timeoutSecs: 0 })
      .catch(() => {});
    await expect.poll(() => set.isRunning(set.member(1))).toBe(false);
    await set.startMember(set.member(1));
    await set.untilHealthy();
    expect((await canaries()).slice(DATABASES.length)).not.toContain(0);
    expect(await endSampling(agents[1], logOf(1))).toBe(true);
    await expectNothingLeft();
  });

  test('a snapshot or a new profiling mode ends it, and the new mode stays', async () => {
    const cancel = new AbortController();
    const sampling = start({ signal: cancel.signal, perSecond: 1_000 }).catch(() => {});
    await untilSampled();
    const run = (command: Document, name = 'admin'): Promise<Document> => agents[0].db(name).command(command);
    // Belay gives new databases the configured mode. It must not mistake sampling for a mode.
    await setProfilingMode(run, 'off', 'slowOp');
    expect(leaseOf(await status(agents[0]))).not.toBeNull();
    await setProfilingMode(run, 'slowOp');
    expect(await endSampling(agents[1])).toBe(true);
    await app
      .db('new')
      .collection('c')
      .insertOne({}, { writeConcern: { w: 2 } });
    await during(sleep(6_000, true));
    expect((await status(agents[1], 'new'))['was']).toBe(0);
    expect(await canaries()).toEqual([0, 0, 0, 0, 0, 0]);
    cancel.abort();
    await sampling;
    const expected = (original as Document[]).map((each, n) =>
      n < DATABASES.length ? { ...each, was: 1 } : each,
    );
    expect(await settings()).toEqual(expected);
  });

  test('only reads a profiler at level 2', async () => {
    await agents[0].db('plain').command({ profile: 2 });
    const summary = await during(
      start({ members: [{ name: 'a', client: agents[0] }], durationMillis: 2_000, databases: ['plain'] }),
    );
    expect(summary.warnings).toEqual([]);
    expect(summary.samples).toBeGreaterThan(0);
    expect((await status(agents[0]))['was']).toBe(2);
    expect((await canaries())[0]).toBeGreaterThan(0);
  });

  test('leaves a system.profile that is in use, enlarged or has entries as it is, and samples the running commands', async () => {
    const databases = ['enlarged', 'recorded', 'slow'];
    const [agent] = agents;
    await agent.db('enlarged').createCollection('system.profile', { capped: true, size: 8 * 2 ** 20 });
    for (const name of databases) {
      await agent.db(name).command({ profile: name === 'enlarged' ? 0 : 2 });
      await app.db(name).collection('c').insertOne({});
      await agent.db(name).command({ profile: name === 'slow' ? 1 : 0 });
    }
    const profiles = (): Promise<unknown> =>
      Promise.all(
        databases.map(async (name) => [
          (await status(agent, name))['was'],
          await agent.db(name).collection('system.profile').options(),
          await agent.db(name).collection('system.profile').find().toArray(),
        ]),
      );
    const before = await profiles();
    const sampling = start({ members: [{ name: 'a', client: agent }], durationMillis: 3_000, databases });
    while ((await Promise.race([sampling, sleep(0, null)])) === null)
      await app.db('recorded').collection('c').findOne({ $where: 'sleep(300)' });
    const { samples, warnings } = await sampling;
    await endSampling(agent, logOf(0));
    expect(await profiles()).toEqual(before);
    expect(samples).toBeGreaterThan(0);
    expect(warnings).toEqual(databases.map((name) => expect.stringContaining(`${name} keeps its own`)));
  });
});
