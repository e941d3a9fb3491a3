/** Sampling, replay and the report on bare servers. A copy of the data directory stands in for the snapshot. */
import { cpSync, mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Db, Document } from 'mongodb';
import { expect, onTestFinished, test } from 'vitest';
import { replaySamples } from '../../../src/agent/features/rehearsal/replay/replay.ts';
import { buildReport } from '../../../src/agent/features/rehearsal/replay/report.ts';
import { sampleWorkload } from '../../../src/agent/features/rehearsal/sampling/sample.ts';
import {
  type RehearsalReport,
  rehearsalReport,
  type SamplingSummary,
} from '../../../src/model/kinds/rehearsalReport.ts';
import { seriesOf } from '../../../src/model/mongodb/series.ts';
import { MONGODB_6, MONGODB_7, MONGODB_8, MONGODB_8_3 } from '../../support/mongodb.ts';
import { type BareServer, withBareServer } from '../../support/rehearsal/bareServer.ts';
import { AFFECTED, CANARY, fill, UNCOMPARABLE, unaffected } from '../../support/rehearsal/workload.ts';

const SEED = Number(process.env['BELAY_SEED'] ?? 1);
const UNAFFECTED = 400;
const signal = new AbortController().signal;

class Rehearsal {
  readonly root = mkdtempSync(path.join(os.tmpdir(), 'belay-replay-'));
  readonly directory = path.join(this.root, 'job');
  sampling: SamplingSummary = { seconds: 0, samples: 0, warnings: [] };

  constructor() {
    mkdirSync(this.directory);
    onTestFinished(() => void (process.env['BELAY_KEEP'] ?? rmSync(this.root, { recursive: true })));
  }

  /** Samples the commands on a new server, and copies its data. */
  async sample(version: string, commands: readonly Document[], load = fill): Promise<void> {
    const live = path.join(this.root, 'live');
    await withBareServer(live, version, 'live', async ({ agent, app }) => {
      const db = app.db('shop');
      await load(db);
      let ended = false;
      const sampling = sampleWorkload({
        members: [{ name: 'live', client: agent }],
        directory: this.directory,
        durationMillis: 300_000,
        // Upserts and $merge add inserts.
        maxSamples: commands.length + 100,
        perSecond: 100_000,
        signal,
      }).finally(() => {
        ended = true;
      });
      await expect.poll(async () => (await agent.db('shop').command({ profile: -1 }))['was']).toBe(1);
      // The pause keeps a second's entries within system.profile.
      for (const command of commands) await Promise.allSettled([db.command(command), sleep(8)]);
      // Some commands repeat. Further ones fill their place, which ends the sampling.
      for (let n = 0; !ended; n++, await sleep(10))
        await db.command({ find: 'customers', filter: { [`field${n}`]: { $exists: false } } });
      this.sampling = await sampling;
      await expect(this.replay({ agent }, 'before')).rejects.toThrow('without a TTL monitor');
    });
    cpSync(path.join(live, 'data'), path.join(this.root, 'copy', 'data'), { recursive: true });
  }

  withCopy(version: string, work: (server: BareServer) => Promise<void>): Promise<void> {
    return withBareServer(path.join(this.root, 'copy'), version, 'copy', work);
  }

  replay({ agent }: Pick<BareServer, 'agent'>, run: string, limitMillis = 30_000): Promise<void> {
    return replaySamples(agent, { directory: this.directory, run, signal, limitMillis });
  }

  report(runs: readonly string[], namespace?: string): RehearsalReport {
    const report = buildReport({
      directory: this.directory,
      sampling: this.sampling,
      runs,
      ...(namespace && { namespace }),
    });
    expect.soft(rehearsalReport.parse(report)).toEqual(report);
    expect.soft(JSON.stringify(report)).not.toContain(CANARY);
    return report;
  }
}

const examined = ({ error, docsExamined }: RehearsalReport['findings'][number]['after']): unknown =>
  error ? `error ${error.code}` : docsExamined;

const lines = ({ findings }: RehearsalReport): string[] =>
  findings
    .map(({ kind, namespace, operation, before, after, stages }) => {
      const change = /Work|Error/.test(kind) ? ` ${examined(before)} -> ${examined(after)}` : '';
      return `${kind} ${namespace} ${operation}${change} (${stages})`;
    })
    .sort();

const hashes = async (db: Db): Promise<unknown> => (await db.command({ dbHash: 1 }))['collections'];

const EVERYTHING = [...AFFECTED, ...UNCOMPARABLE, ...unaffected(UNAFFECTED, SEED)];

test.for([
  {
    from: MONGODB_6,
    to: MONGODB_7,
    expected: [
      'MoreWork shop.parents aggregate 2050 -> 100050 (binary,fcv)',
      'NewError shop.events find 1 -> error 51091 (binary,fcv)',
    ],
  },
  {
    from: MONGODB_7,
    to: MONGODB_8,
    expected: [
      'MoreWork shop.sparseParents aggregate 100 -> 2050 (binary,fcv)',
      'NewError shop.places find 1 -> error 2 (binary,fcv)',
      'ResultChanged shop.events aggregate (binary,fcv)',
      'ResultChanged shop.people find (binary,fcv)',
      'ResultChanged shop.people update (binary,fcv)',
    ],
  },
  { from: MONGODB_8, to: MONGODB_8_3, expected: ['ResultChanged shop.events aggregate (fcv)'] },
])(
  'an upgrade from $from to $to reports its behaviour changes and nothing else',
  async ({ from, to, expected }) => {
    const rehearsal = new Rehearsal();
    await rehearsal.sample(from, EVERYTHING);
    await rehearsal.withCopy(from, (copy) => rehearsal.replay(copy, 'before'));
    await rehearsal.withCopy(to, async (copy) => {
      await rehearsal.replay(copy, 'binary');
      await copy.agent.db('admin').command({ setFeatureCompatibilityVersion: seriesOf(to), confirm: true });
      await rehearsal.replay(copy, 'fcv');
    });
    const report = rehearsal.report(['binary', 'fcv']);
    expect(report.verdict).toBe('Regressions');
    expect.soft(lines(report).filter((line) => !line.startsWith('LessWork'))).toEqual(expected);
    expect.soft(report.coverage.comparedSamples).toBeGreaterThan(0.9 * UNAFFECTED);
  },
);

test('no change reports nothing, and each index change reports its queries', async () => {
  const rehearsal = new Rehearsal();
  await rehearsal.sample(MONGODB_8, EVERYTHING);
  await rehearsal.withCopy(MONGODB_8, async (copy) => {
    const before = await hashes(copy.agent.db('shop'));
    await rehearsal.replay(copy, 'before');
    expect(await hashes(copy.agent.db('shop'))).toEqual(before);
  });
  await rehearsal.withCopy(MONGODB_8, async (copy) => {
    const db = copy.agent.db('shop');
    await rehearsal.replay(copy, 'restarted');
    const hide = async (hidden: boolean): Promise<void> => {
      for (const name of ['group_1', 'text_text'])
        await db.command({ collMod: 'items', index: { name, hidden } });
    };
    await hide(true);
    await rehearsal.replay(copy, 'hidden');
    await hide(false);
    await db.collection('items').createIndexes([{ key: { shelf: 1 } }, { key: { rank: 1 } }]);
    // These change the order in which the unaffected queries read.
    await db
      .collection('orders')
      .createIndexes([{ key: { total: -1 } }, { key: { tags: 1 } }, { key: { at: 1 } }]);
    await rehearsal.replay(copy, 'created');
  });

  const unchanged = rehearsal.report(['restarted']);
  expect.soft(unchanged).toMatchObject({ verdict: 'NoChange', findings: [] });
  expect.soft(unchanged.coverage.comparedSamples).toBeGreaterThan(0.9 * UNAFFECTED);
  expect.soft(unchanged.coverage.matchedNothing).toBeGreaterThan(0);
  expect
    .soft(
      unchanged.uncompared
        .filter(({ reason }) => reason !== 'NoMatch')
        .map(({ reason, namespace }) => `${reason} ${namespace}`)
        .sort(),
    )
    .toEqual([
      'FailsBefore shop.customers',
      'FailsBefore shop.events',
      'FailsBefore shop.places',
      'Nondeterministic shop.customers',
      'Nondeterministic shop.recent',
      'NotReplayable shop.customers',
      'NotReplayable shop.journal',
      'Truncated shop.customers',
      'WorkNotCounted shop.customers',
    ]);
  expect.soft(rehearsal.report(['restarted'], 'shop.unused').verdict).toBe('Failed');

  expect
    .soft(lines(rehearsal.report(['hidden'], 'shop.items')))
    .toEqual([
      'MoreWork shop.items find 10 -> 1000 (hidden)',
      'NewError shop.items find 1 -> error 291 (hidden)',
      'NewError shop.items find 10 -> error 2 (hidden)',
    ]);
  const created = lines(rehearsal.report(['created'], 'shop.items'));
  expect.soft(created.filter((line) => /^(ResultChanged|NewError)/.test(line))).toEqual([]);
  expect
    .soft(created.filter((line) => line.includes('shop.items')))
    .toEqual(['LessWork shop.items find 1000 -> 20 (created)', 'UnspecifiedOrder shop.items find (created)']);
});

test('a query that no longer completes, and a random one that scans, are regressions', async () => {
  const rehearsal = new Rehearsal();
  const commands = [
    { find: 'files', filter: {}, hint: 'some' },
    { count: 'files', query: { $where: 'sleep(100) || true' }, hint: 'some' },
    { aggregate: 'files', pipeline: [{ $match: { n: 1 } }, { $sample: { size: 1 } }], cursor: {} },
    { find: 'files', filter: { _id: 1 } },
  ];
  await rehearsal.sample(MONGODB_7, commands, async (db) => {
    const files = db.collection<{ _id: number }>('files');
    await files.insertMany(Array.from({ length: 600 }, (_, n) => ({ _id: n, n, text: 'x'.repeat(100_000) })));
    await files.createIndex({ n: 1 }, { name: 'some', partialFilterExpression: { n: { $lt: 15 } } });
  });
  await rehearsal.withCopy(MONGODB_7, async (copy) => {
    await rehearsal.replay(copy, 'before');
    const files = copy.agent.db('shop').collection('files');
    await files.dropIndex('some');
    await files.createIndex({ other: 1 }, { name: 'some' });
    await rehearsal.replay(copy, 'after', 6_000);
  });
  const { verdict, findings } = rehearsal.report(['after'], 'shop.files');
  expect(verdict).toBe('Regressions');
  expect(findings.map(({ operation, kind, after }) => [operation, kind, after.unfinished]).sort()).toEqual([
    ['aggregate', 'MoreWork', undefined],
    ['count', 'MoreWork', 'TimeLimit'],
    ['find', 'ResultChanged', 'TooLarge'],
  ]);
});
