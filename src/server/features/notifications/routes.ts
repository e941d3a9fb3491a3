import { NOTIFICATIONS } from '../../../api/notifications.ts';
import { malformed } from '../../../base/error.ts';
import { isDnsLabel } from '../../../model/index.ts';
import type { ApiDeps } from '../../deps.ts';
import { type Call, type Endpoint, implement } from '../../http/route.ts';
import { listDestinations, removeDestination, setDestination, testDestination } from './destinations.ts';
import { DESTINATION_REQUEST } from './settings.ts';

const ROUTES = {
  ...NOTIFICATIONS,
  setNotificationDestination: { ...NOTIFICATIONS.setNotificationDestination, body: DESTINATION_REQUEST },
};

export const notificationRoutes = (deps: ApiDeps): readonly Endpoint[] =>
  implement(ROUTES, {
    listNotificationDestinations: async () => ({ items: await listDestinations(deps) }),
    setNotificationDestination: (call) => setDestination(deps, nameOf(call), call.body),
    deleteNotificationDestination: (call) => removeDestination(deps, nameOf(call)),
    testNotificationDestination: (call) => testDestination(deps, nameOf(call)),
  });

function nameOf(call: Call): string {
  const name = call.param('name');
  if (isDnsLabel(name)) return name;
  throw malformed(
    'the name of a destination must be a DNS label',
    'use at most 63 lower-case letters, digits and dashes',
  );
}
