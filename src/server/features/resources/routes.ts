/** The routes that all kinds share. */

import { collectionRoutes, objectRoutes, RESOURCES } from '../../../api/resources.ts';
import { KINDS, type KindInfo } from '../../../model/kinds/registry.ts';
import type { ApiDeps } from '../../deps.ts';
import { type Endpoint, implement } from '../../http/route.ts';
import { getObject } from '../../objects/objects.ts';
import { postOperation } from '../operations/routes.ts';
import { apply, etag, keyOfCall, list, listEvents, patch, read, remove, store, view } from './handlers.ts';

export const resourceRoutes = (deps: ApiDeps): readonly Endpoint[] => [
  ...implement(RESOURCES, {
    apply: (call) => apply(deps, call),
    listAllEvent: (call) => listEvents(deps, call, { namespace: undefined }),
    listEvent: (call) => listEvents(deps, call, { namespace: call.param('ns') || undefined }),
  }),
  ...KINDS.filter(({ kind }) => kind !== 'Event').flatMap((info) => kindRoutes(deps, info)),
];

function kindRoutes(deps: ApiDeps, info: KindInfo): readonly Endpoint[] {
  const { kind, plural, scope } = info;
  const routes = [
    ...implement(collectionRoutes(kind, plural), {
      listAll: (call) => list(deps, call, info),
      list: (call) => list(deps, call, info),
      create: (call) =>
        kind === 'Operation' ? postOperation(deps, call) : store(deps, call, info, { absent: 'create' }),
    }),
    ...routesAt(deps, info, `namespaces/{ns}/${plural}/{name}`),
  ];
  if (scope === 'namespace') return routes;
  // The namespace in the path of a cluster-scoped kind grants nothing.
  return [...routes, ...routesAt(deps, info, `${plural}/{name}`)].map((route) => ({ ...route, scope }));
}

const routesAt = (deps: ApiDeps, info: KindInfo, path: string): readonly Endpoint[] =>
  implement(objectRoutes(info.kind, path), {
    read: (call) => read(deps, call, info),
    status: async (call) => view(deps, await getObject(deps, keyOfCall(call, info))).status ?? {},
    events: async (call) => {
      const { metadata } = await getObject(deps, keyOfCall(call, info));
      return listEvents(deps, call, { namespace: metadata.namespace, uid: metadata.uid });
    },
    journal: async (call) => {
      const { metadata } = await getObject(deps, keyOfCall(call, info));
      return { items: await deps.store.journal({ clusterUid: metadata.uid, limit: call.query('limit') }) };
    },
    replace: (call) =>
      store(deps, call, info, {
        replace: true,
        ifMatch: etag(call.header('if-match')),
        absent: call.header('if-none-match')?.trim() === '*' ? 'if-none-match' : undefined,
      }),
    patch: (call) => patch(deps, call, info),
    delete: (call) => remove(deps, call, info),
  }).filter(({ method }) => !info.readOnly || method === 'GET' || method === 'DELETE');
