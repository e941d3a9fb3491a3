/** Lets the operator ask before it deletes or evicts a pod. */
import { disruptionRequest } from '../features/pods/disruptions.ts';
import { parse } from '../features/projects/errors.ts';
import { databaseOf } from './objects.ts';
import type { ProjectRoute } from './route.ts';

export const DISRUPTION_ROUTE: ProjectRoute = {
  method: 'POST',
  path: '/belay/disruptions',
  action: 'grantDisruption',
  polled: true,
  handle: async ({ deps, project, body, audit }) => {
    const request = parse(disruptionRequest, body);
    const reply = await deps.pods.disruptions.request(await databaseOf(deps.store, project), request);
    const granted = request.pods.filter(({ uid }) => reply.granted.includes(uid));
    audit.changed = granted.length > 0 && !request.dryRun;
    audit.detail = `${request.cause} of ${granted.map(({ hostname }) => hostname).join(', ')}`;
    return reply;
  },
};
