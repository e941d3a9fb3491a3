import { describe, expect, test } from 'vitest';
import { cases } from '../../../test/cases/runner/files.ts';
import { playInternal } from '../../../test/cases/runner/internal.ts';
import { managerDriver } from '../../../test/cases/runner/managerDriver.ts';
import { playPublic } from '../../../test/cases/runner/public.ts';
import { type Scenario, World } from '../../../test/cases/runner/scenario.ts';
import { BELAY_BEHAVIOUR, YDB_BEHAVIOUR } from './compat.ts';

const UNKNOWN_HEALTH = 'cms-038-outdated-state';

test(`${UNKNOWN_HEALTH} differs from YDB: nothing is granted either, but requests wait and notifications are accepted`, () => {
  const differences = cases
    .filter((c) => c.id === UNKNOWN_HEALTH)
    .flatMap((c) => playInternal(c, BELAY_BEHAVIOUR));
  expect(differences.map((text) => text.split(';')[0])).toEqual([
    'step 2 (request): code: expected "ERROR_TEMP", got "DISALLOW_TEMP"',
    'step 3 (notify): code: expected "ERROR_TEMP", got "OK"',
    'step 7 (check): code: expected "ERROR_TEMP", got "DISALLOW_TEMP"',
  ]);
});

describe('C5 the scenarios of the internal API pass', () => {
  for (const scenario of cases.filter((c) => c.layer === 'cms' && c.id !== UNKNOWN_HEALTH)) {
    const compat = scenario.status === 'quirk' ? YDB_BEHAVIOUR : BELAY_BEHAVIOUR;
    test(scenario.id, () => expect(playInternal(scenario, compat)).toEqual([]));
  }
});

describe('C1 the scenarios of the public API pass', () => {
  for (const scenario of cases.filter((c) => c.layer === 'maintenance')) {
    const compat = scenario.status === 'quirk' ? YDB_BEHAVIOUR : BELAY_BEHAVIOUR;
    test(scenario.id, async () => {
      const world = new World(scenario.cluster);
      expect(await playPublic(scenario, world, managerDriver(world, compat))).toEqual([]);
    });
  }
});

test.each([
  { typo: 1 },
  { cluster: { nodes: 8, typo: 1 } },
  { cluster: { nodes: 8, flags: { typo: true } } },
  { steps: [{ typo: 1 }] },
  { steps: [{ advance: 1, typo: 1 }] },
  { steps: [{ set: { typo: 1 } }] },
  { steps: [{ request: { actions: [{ restart: 0, typo: 1 }] } }] },
  { steps: [{ request: { actions: [{ restart: 0 }] }, expect: { typo: 1 } }] },
])('the runner rejects the unknown key in %j', (change) => {
  const scenario: Scenario = {
    id: 'case',
    layer: 'cms',
    status: 'current',
    cluster: { nodes: 8 },
    steps: [],
    ...change,
  };
  expect(() => playInternal(scenario, BELAY_BEHAVIOUR)).toThrow('typo');
});
