import { expect, test } from 'vitest';
import { goalConfig } from '../../../../test/support/channel/facts.ts';
import { GIB } from '../../../base/units.ts';
import { containerMemory, withContainerCache } from './containerMemory.ts';

test.each([
  [undefined, null, 0.25],
  ['0', null, 0.25],
  [String(GIB / 2), null, 0.25],
  [String(8 * GIB), null, 3.75],
  [String(8 * GIB), GIB, 0.25],
])('a container with %s bytes and declared memory %s has a cache of %s GB', (text, memoryBytes, size) => {
  const inputs = goalConfig('canary', { cacheGb: 0.25, limits: { memoryBytes, cpus: null } });
  expect(withContainerCache(inputs, containerMemory({ BELAY_MEMORY_BYTES: text })).cacheGb).toBe(size);
});

test('a quantity with a unit is refused', () => {
  expect(() => containerMemory({ BELAY_MEMORY_BYTES: '8Gi' })).toThrow('whole number of bytes');
});
