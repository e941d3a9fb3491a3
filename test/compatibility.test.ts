/** Compares the public interfaces with those of every release. Additions pass; removals and new requirements fail. */
import { Command } from 'commander';
import { beforeAll, describe, expect, test } from 'vitest';
import {
  AREAS,
  breaks,
  commandLines,
  type Interfaces,
  interfacesOf,
  schemaLines,
} from './support/interfaces.ts';
import { RELEASES, type Release } from './support/release.ts';
import { released } from './support/releaseFixtures.ts';
import { ROOT } from './support/stack.ts';

/** Differences that break no program, each with its reason. */
const HARMLESS: Readonly<Record<Release, readonly RegExp[]>> = {
  '0.1.0': [
    // Admission applies these defaults: the series resolves to the same pin, and components inherit spec.storage.size.
    /\.spec\.version defaults to 8\.0\.32-14$/,
    /\.spec\.(shard|configSrv)\.storage\.size defaults to 10Gi$/,
  ],
  // A wildcard matches these names, and also those with a slash.
  '0.2.0': [/^lost: Ops Manager GET \S*\/groups\/byName\/:name$/],
  '0.2.0-d9a6a3c': [],
  '0.3.0': [],
  '0.4.0': [],
  '0.5.0': [],
  '0.6.0': [],
};

let current: Interfaces;
beforeAll(async () => {
  current = await interfacesOf(`${ROOT}bin/belay`);
});

describe.each(RELEASES)('a program written for %s', (release) => {
  test.each(AREAS.filter((area) => area !== 'chart' || release !== '0.1.0'))('finds its %s', (area) => {
    expect(released(release, area).size).toBeGreaterThan(40);
    const found = breaks(released(release, area), current[area]);
    expect(found.filter((line) => !HARMLESS[release].some((pattern) => pattern.test(line)))).toEqual([]);
  });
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
