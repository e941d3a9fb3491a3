import { expect, test } from 'vitest';
import { replayCommand } from '../replay.ts';
import { runSeed } from '../run.ts';

test('the invariants hold while members are seeded or fall back to initial sync', async () => {
  let trace = '';
  for (const seed of [4, 12, 19, 20]) {
    const { violation, lines } = await runSeed(seed, 'seeded');
    expect(violation, replayCommand(seed, 'seeded')).toBeNull();
    trace += lines.join('\n');
  }
  const events = ['votes after seeding', 'resetData', 'cancelDownload', 'discardSeed'];
  expect(events.filter((event) => !trace.includes(event))).toEqual([]);
});
