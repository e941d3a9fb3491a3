import { expect, test } from 'vitest';
import { SECOND } from '../../../base/units.ts';
import { Measurements } from './measurements.ts';

/** The readings of a drain in which each move takes a second, and each reading ten milliseconds. */
async function readingsFor(databases: number): Promise<number> {
  let [now, readings] = [0, 0];
  const measurements = new Measurements({ now: () => now });
  const read = async (): Promise<void> => {
    now += 10;
    readings++;
  };
  for (let moved = 0; moved < databases; moved++) {
    measurements.expire();
    for (let database = moved; database < databases; database++) await measurements.of(`db${database}`, read);
    now += SECOND;
  }
  return readings;
}

test.each([100, 400])('a drain of %i databases repeats its readings only a few times', async (databases) => {
  const readings = await readingsFor(databases);
  expect(readings).toBeGreaterThan(databases);
  expect(readings).toBeLessThan(10 * databases);
});
