/** Uses a deleted maintenance task's events to explain how it ended. */

import { belay } from '../../../base/commandLine.ts';
import { BelayError, notFound } from '../../../base/error.ts';
import type { Store, StoredEvent } from '../../../engine/store.ts';
import { DEFAULT_NAMESPACE } from '../../../model/index.ts';
import type { ApiDeps } from '../../deps.ts';
import type { Endpoint } from '../../http/route.ts';

/** Number of recent events to search. */
const EVENTS_SEARCHED = 1000;
const ENDS: ReadonlySet<string> = new Set([
  'MaintenanceExpired',
  'MaintenanceCompleted',
  'MaintenanceDropped',
]);

/** Adds the task's outcome to the route's `NotFound` error. */
export const withTaskOutcome = ({ store, maintenance }: ApiDeps, route: Endpoint): Endpoint => ({
  ...route,
  kind: 'MaintenanceTask',
  handle: async (call) => {
    try {
      return await route.handle(call);
    } catch (failure) {
      const name = call.param('name');
      const isNotFound = failure instanceof BelayError && failure.code === 'NotFound';
      // A task that exists may lack the requested host or action.
      if (!isNotFound || (await maintenance.get(name)).cause !== 'NotFound') throw failure;
      const end = await endOf(store, name);
      throw end === undefined ? failure : ended(name, end);
    }
  },
});

async function endOf(store: Store, name: string): Promise<StoredEvent | undefined> {
  const events = await store.events({ namespace: DEFAULT_NAMESPACE, limit: EVENTS_SEARCHED });
  return events.findLast(
    ({ regarding, reason }) =>
      regarding.kind === 'MaintenanceTask' && regarding.name === name && ENDS.has(reason),
  );
}

const ended = (name: string, { at, message }: StoredEvent): BelayError =>
  notFound(
    `Task not found: ${name} has ended at ${new Date(at).toISOString()}: ${message}`,
    `its locks are released; to request them again: belay maintenance create; history: ${belay(null, 'events', 'maintenancetask', name)}`,
  );
