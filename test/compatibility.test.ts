/** Compares the public interfaces with those of the previous release. Additions pass; removals and new requirements fail. */
import { Command } from 'commander';
import { beforeAll, expect, test } from 'vitest';
import {
  AREAS,
  breaks,
  commandLines,
  type Interfaces,
  interfacesOf,
  schemaLines,
} from './support/interfaces.ts';
import { PREVIOUS_RELEASE } from './support/release.ts';
import { released } from './support/releaseFixtures.ts';
import { ROOT } from './support/stack.ts';

/** The breaks of this release. Each needs its upgrade step in the changelog. */
const INTENDED: readonly RegExp[] = [];

let current: Interfaces;
beforeAll(async () => {
  current = await interfacesOf(`${ROOT}bin/belay`);
});

test.each(AREAS)(`a program written for ${PREVIOUS_RELEASE} finds its %s`, (area) => {
  const before = released(PREVIOUS_RELEASE, area);
  expect(before.size).toBeGreaterThan(40);
  const found = breaks(before, current[area]);
  expect(found.filter((line) => !INTENDED.some((pattern) => pattern.test(line)))).toEqual([]);
});

test('a removed flag and a new mandatory flag are breaks', () => {
  const lines = (command: Command) => new Set(commandLines(command, ''));
  const before = new Command('get').option('--watch').argument('<name>');
  const after = new Command('get').option('--wide').requiredOption('--kind <kind>').argument('[name]');
  expect(breaks(lines(before), lines(after))).toEqual(['lost: get --watch', 'new: get requires --kind']);
});

test('a removed value, a changed default and a newly required field are breaks', () => {
  const lines = (schema: unknown) => new Set(schemaLines(schema, 'spec', true));
  const before = { properties: { mode: { enum: ['a', 'b'], default: 'a' } } };
  const after = {
    required: ['mode'],
    properties: { mode: { enum: ['b', 'c'], default: 'b' }, added: { required: ['name'] } },
  };
  expect(breaks(lines(before), lines(after))).toEqual([
    'lost: spec.mode = a',
    'lost: spec.mode defaults to a',
    'new: spec requires mode',
  ]);
});
