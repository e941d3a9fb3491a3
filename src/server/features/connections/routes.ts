import { CONNECTIONS } from '../../../api/connections.ts';
import type { ApiDeps } from '../../deps.ts';
import { type Endpoint, implement } from '../../http/route.ts';
import { getObject } from '../../objects/objects.ts';
import { resetPassword } from './password.ts';
import { connectionOf } from './service.ts';

export const connectionRoutes = (deps: ApiDeps): readonly Endpoint[] =>
  implement(CONNECTIONS, {
    readConnection: async ({ key }) => connectionOf(deps, await getObject(deps, key('MongoDB')), undefined),
    readConnectionWithPassword: async ({ key, body }) =>
      connectionOf(deps, await getObject(deps, key('MongoDB')), body.user),
    resetPassword: async ({ key, body, identity }) => ({
      applied: await resetPassword(deps, await getObject(deps, key('MongoDBUser')), body.password, identity),
    }),
  });
