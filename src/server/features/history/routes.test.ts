import { expect, test } from 'vitest';
import { noisySample } from '../../../../test/support/history.ts';
import { MINUTE, SECOND } from '../../../base/units.ts';
import { gridOver, peaksOf, valuesOf } from '../../../protocol/peaks.ts';
import { fillBefore } from './routes.ts';

test('a gap lasts until the first sample of a restarted agent', () => {
  const [old, fresh] = [noisySample(45 * SECOND), noisySample(165 * SECOND)];
  const live = peaksOf([fresh], gridOver(0, fresh.at, 15 * SECOND));
  fillBefore(live, peaksOf([old, fresh], gridOver(0, fresh.at, MINUTE)));
  const drawn = valuesOf(live, 'connections').map((value) => (value === null ? '.' : 'x'));
  expect(drawn.join('')).toBe('xxxx.......x');
});
