import { expect, test } from 'vitest';
import { database, object, SHARDED } from '../../../test/support/operator.ts';
import type { Loose } from '../../model/schema/paths.ts';
import type { Goal } from './automationConfig.ts';
import { appliedImage, interruptionRisk, missingBuildRisk, pinnedRisks } from './podImage.ts';
import { CONTAINER } from './statefulSet.ts';

const interruption = (spec: Loose) => interruptionRisk(database(spec), database(spec).groups, 'belay:new');

const goalOf = (canDownload: boolean, outdated: string[] = []): Goal => ({
  goalVersion: 1,
  processes: [],
  belay: {
    databaseReady: true,
    warnings: [],
    users: [],
    binaries: { running: ['8.0.23'], unreported: false },
    agents: { version: '0.8.0', outdated, canDownload },
  },
});

test.each<[string, Loose, boolean]>([
  ['three members', {}, false],
  ['one member', { members: 1 }, true],
  ['a Standalone', { type: 'Standalone', members: null }, true],
  ['one electable member', { memberConfig: [{}, { priority: '0' }, { priority: '0' }] }, true],
  ['one member with permission', { members: 1, maintenance: { interruption: 'Allowed' } }, false],
  ['one suspended member', { members: 1, suspend: true }, false],
  ['suspended members without volumes', { suspend: true, persistent: false }, true],
  ['a sharded cluster', SHARDED, false],
  ['one router', { ...SHARDED, mongosCount: 1 }, true],
])('a new image waits for permission: %s', (_, spec, waits) => {
  expect(interruption(spec) !== undefined).toBe(waits);
});

test('one command gives that permission', () => {
  expect(interruption({ members: 1 })?.remedies.map(({ command }) => command)).toEqual([
    `kubectl patch mongodb db --type=merge -p '{"spec":{"maintenance":{"interruption":"Allowed"}}}' -n shop`,
  ]);
});

test('an image without the running build waits, unless the pods can download it', () => {
  const risk = (mongod: string[], canDownload: boolean, isStatic = false) =>
    missingBuildRisk(
      database(),
      { image: 'belay:new', mongod, mongos: mongod },
      goalOf(canDownload),
      isStatic,
    );
  expect([risk(['8.0.23'], false), risk(['8.0.30'], true)]).toEqual([undefined, undefined]);
  for (const held of [risk(['8.0.30'], false), risk(['8.0.30'], true, true)])
    expect(held?.message).toContain('lacks MongoDB 8.0.23');
});

test('a pinned image is a problem only while its agent is outdated', () => {
  expect(pinnedRisks(database(), ['belay:own'], goalOf(true))).toEqual([]);
  expect(pinnedRisks(database(), [], goalOf(true, ['0.7.0']))).toEqual([]);
  expect(pinnedRisks(database(), ['belay:own'], goalOf(true, ['0.7.0']))[0]?.message).toContain(
    'database.image',
  );
});

test('the applied image is that of the status, and otherwise that of the StatefulSet', () => {
  const containers = [{ name: CONTAINER, image: 'belay:old' }];
  const sets = [object('StatefulSet', 'db', { spec: { template: { spec: { containers } } } })];
  const applied = (status: Loose) => appliedImage(database({}, status).resource, database().groups, sets);
  expect([applied({}), applied({ podImage: 'belay:kept' })]).toEqual(['belay:old', 'belay:kept']);
});
