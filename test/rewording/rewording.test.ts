import { once } from 'node:events';
import { Worker } from 'node:worker_threads';
import { beforeAll, expect, test } from 'vitest';
import type { Derived } from './readers.ts';
import { isReworded, withoutTexts } from './reword.ts';
import type { Results } from './worker.ts';

async function resultsWith(wording: 'original' | 'reworded'): Promise<Results> {
  const worker = new Worker(new URL('./worker.ts', import.meta.url), { workerData: wording });
  const [json] = await once(worker, 'message');
  await worker.terminate();
  return JSON.parse(json);
}

let original: Results;
let reworded: Results;
beforeAll(async () => {
  [original, reworded] = await Promise.all([resultsWith('original'), resultsWith('reworded')]);
}, 600_000);

const outcomesOf = ({ situations }: Results): readonly Derived[] => Object.values(situations).flat();

test('with other texts, faults of backups and members give the same marks, ranges, alerts, metrics and checks', () => {
  for (const [situation, outcomes] of Object.entries(original.situations))
    expect.soft(withoutTexts(reworded.situations[situation]), situation).toEqual(withoutTexts(outcomes));
});

test('with other texts, simulated faults give the same steps, events, alerts, metrics and checks', () => {
  expect(withoutTexts(reworded.runs)).toEqual(withoutTexts(original.runs));
  for (const { violation } of original.runs) expect(violation).toBeNull();
});

test('the message of every problem and alert was replaced', () => {
  const messages = outcomesOf(reworded)
    .flatMap(({ status, alerts }) => [...(status.problems ?? []), ...alerts.found])
    .map(({ message }) => message);
  expect(messages.filter((message) => !isReworded(message))).toEqual([]);
});

test('the situations raise the alerts that readers derive from a status', () => {
  const types = outcomesOf(original).flatMap(({ alerts }) => alerts.found.map(({ type }) => type));
  expect(types).toEqual(
    expect.arrayContaining([
      'RestorableRangeEnded',
      'ArchiveBehind',
      'BackupFailing',
      'ClockSkew',
      'DiskFilling',
      'Degraded',
      'NotWritable',
    ]),
  );
});
