import { CONNECTIONS } from '../../../api/connections.ts';
import type { ApiDeps } from '../../deps.ts';
import { noteAudit } from '../../http/auditRequest.ts';
import { type Endpoint, implement } from '../../http/route.ts';
import { getObject } from '../../objects/objects.ts';
import { GENERATED, resetAndLogOut, resetPassword } from './password.ts';
import { connectionOf } from './service.ts';

export const connectionRoutes = (deps: ApiDeps): readonly Endpoint[] =>
  implement(CONNECTIONS, {
    readConnection: async ({ key }) => connectionOf(deps, await getObject(deps, key('MongoDB')), undefined),
    readConnectionWithPassword: async ({ key, body }) =>
      connectionOf(deps, await getObject(deps, key('MongoDB')), body.user),
    resetPassword: async ({ key, body: { password, endConnections }, identity, request }) => {
      const user = await getObject(deps, key('MongoDBUser'));
      if (password === undefined) noteAudit(request, { detail: GENERATED });
      if (endConnections) return resetAndLogOut(deps, user, password, identity);
      return { applied: await resetPassword(deps, user, password, identity) };
    },
  });
