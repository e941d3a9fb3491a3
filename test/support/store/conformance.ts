/** The contract of every Store, which the engine and the APIs rely on. */

import { afterEach, beforeEach, describe } from 'vitest';
import type { StoreLimits } from '../../../src/store/limits.ts';
import { another, type Bench, type PlaceOptions, type StorePlace } from './bench.ts';
import { ManualClock } from './clock.ts';
import { eventTests, journalTests, leaseTests, stateTests } from './engine-suite.ts';
import { incidentTests } from './incident-suite.ts';
import { listTests, objectTests, watchTests } from './object-suite.ts';
import { securityTests } from './security-suite.ts';
import { sharedTests } from './shared-suite.ts';

/** Small limits, so that tests reach them quickly. */
const LIMITS: Partial<StoreLimits> = {
  changes: 20,
  eventsPerObject: 5,
  events: 20,
  incidentsPerDatabase: 3,
  incidents: 5,
  journalPerCluster: 5,
  auditPerType: 3,
  slack: 2,
  rowsPerHousekeeping: 10,
  valueBytes: 10_000,
  listChunk: 3,
  watchChunk: 4,
};

/** Runs the suite; `place` makes an empty place. `skip`: why it cannot run here, shown in the title. */
export function describeStore(
  name: string,
  place: (options: PlaceOptions) => Promise<StorePlace>,
  skip?: string,
): void {
  const title = skip === undefined ? `store: ${name}` : `store: ${name} (skipped: ${skip})`;
  describe.skipIf(skip !== undefined)(title, () => {
    const at: Bench = {
      clock: new ManualClock(),
      place: undefined as never,
      store: undefined as never,
      opened: [],
    };
    beforeEach(async () => {
      at.clock = new ManualClock();
      at.place = await place({ clock: at.clock, limits: LIMITS });
      at.opened = [];
      at.store = await another(at);
    });
    afterEach(async () => {
      for (const store of at.opened) await store.close();
      await at.place.remove();
    });
    objectTests(at);
    listTests(at);
    watchTests(at);
    stateTests(at);
    leaseTests(at);
    journalTests(at);
    eventTests(at);
    incidentTests(at);
    securityTests(at);
    sharedTests(at);
  });
}
