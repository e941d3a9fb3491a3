import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { expect, onTestFinished, test } from 'vitest';
import { goalConfig } from '../../../../test/support/channel/facts.ts';
import { freePort } from '../../../../test/support/engine/freePort.ts';
import { MINUTE } from '../../../base/units.ts';
import type { RehearsalJob } from '../../../protocol/recovery.ts';
import type { RecoveryContext } from '../../jobs/context.ts';
import { runRehearsal } from './job.ts';
import { type Use, untestedUse, useBetween } from './sampling/indexUse.ts';

test('a build that cannot be installed ends the rehearsal without waiting for the sampling', async () => {
  const directory = mkdtempSync(`${tmpdir()}/belay-rehearsal-`);
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const context = { directory, signal: new AbortController().signal, progress() {}, measures: new Set() };
  const sampling = { durationMillis: 30 * MINUTE, perSecond: 20, maxSamples: 10, primaryOnly: true };
  const config = goalConfig('secret', { port: await freePort(), tlsMode: 'disabled' });
  const rehearsal = runRehearsal(
    context as unknown as RecoveryContext,
    { members: [], sampling, version: '8.3.1' } as unknown as RehearsalJob,
    { config: () => config, install: () => Promise.reject(new Error('no source has 8.3.1')) },
  );
  await expect(rehearsal).rejects.toThrow('no source has 8.3.1');
});

test('a use of the index that no sample repeats is named', () => {
  const uses = (counters: Record<string, number>): readonly Use[] =>
    Object.entries(counters).map(([member, accesses]) => ({
      member,
      isPrimary: member === 'primary',
      index: 'a_1',
      accesses,
    }));
  const live = useBetween(
    uses({ primary: 1, busy: 5, idle: 5, restarted: 5 }),
    uses({ primary: 3, busy: 12, idle: 5, restarted: 0, late: 90 }),
  );
  expect(untestedUse(live, uses({ copy: 1 }), true)).toEqual([
    'busy: index a_1 was used 7 times by reads that were not sampled; add --secondaries to test them',
  ]);
  expect(untestedUse(live, uses({ copy: 1 }), false)).toEqual([]);
  expect(untestedUse(live, uses({ copy: 0 }), true)[0]).toMatch(/^primary: .* 2 times, but by no sample/);
});
