/** Routes for trust bundles and CA rotation. */

import { z } from 'zod';
import type { ObjectMetadata } from '../../../engine/store.ts';
import { namespacesWith } from '../../../security/grants.ts';
import type { ApiDeps } from '../../deps.ts';
import { type Call, jsonBody, type Route } from '../../http/route.ts';
import { getObject } from '../../objects/objects.ts';
import { refuseWatched } from '../../objects/watched.ts';
import { clientCertificateRoute, refuseSuppliedCa } from './clientCertificates.ts';

const STEP = z.strictObject({
  step: z
    .enum(['introduce', 'switch'])
    .describe(
      'introduce: add a new CA to the trust bundle. switch: make it the issuer, once clients have the bundle.',
    ),
});

export function caRoutes(deps: ApiDeps, caPem: () => string): readonly Route[] {
  const tag = 'access';
  return [
    {
      method: 'GET',
      path: '/api/v1/ca',
      id: 'readCertificateAuthority',
      tag,
      summary: 'Get the CAs of the control plane and of the caller’s databases',
      role: 'viewer',
      scope: 'handler',
      answers: {
        200: { description: 'caPem has all of them; API clients should trust only controlPlaneCaPem' },
      },
      handle: async ({ identity }) => ({
        caPem: await deps.trustBundle(namespacesWith(identity, 'viewer')),
        controlPlaneCaPem: caPem(),
      }),
    },
    clientCertificateRoute(deps),
    ...rotationRoutes(deps, {
      path: '/api/v1/ca/rotation',
      id: 'CertificateAuthority',
      tag,
      subject: 'the control-plane CA',
      database: async () => undefined,
    }),
    ...rotationRoutes(deps, {
      path: '/api/v1/namespaces/{ns}/mongodb/{name}/ca/rotation',
      id: 'DatabaseCertificateAuthority',
      tag: 'MongoDB',
      subject: 'a database’s CA',
      database: async (call) => {
        const key = { kind: 'MongoDB', namespace: call.param('ns'), name: call.param('name') } as const;
        const database = await getObject(deps, key);
        refuseWatched(database);
        refuseSuppliedCa(database, 'to change the CA, update its Secret');
        return database.metadata;
      },
    }),
  ];
}

interface RotationTarget extends Pick<Route, 'path' | 'id' | 'tag'> {
  readonly subject: string;
  readonly database: (call: Call) => Promise<ObjectMetadata | undefined>;
}

function rotationRoutes(
  deps: ApiDeps,
  { path, id, tag, subject, database }: RotationTarget,
): readonly Route[] {
  const base = {
    path,
    tag,
    answers: { 200: { description: 'phase, waitsFor, ready, sharedWith, skipped' } },
  };
  return [
    {
      ...base,
      method: 'GET',
      id: `read${id}Rotation`,
      summary: `Progress of the rotation of ${subject}`,
      role: 'viewer',
      handle: async (call) => deps.caRotation.status(await database(call)),
    },
    {
      ...base,
      method: 'POST',
      id: `rotate${id}`,
      summary: `Start a rotation of ${subject}, or make the new CA the issuer`,
      role: 'admin',
      body: jsonBody(STEP),
      handle: async (call) =>
        (call.body as z.infer<typeof STEP>).step === 'introduce'
          ? deps.caRotation.introduce(await database(call))
          : deps.caRotation.switchOver(await database(call)),
    },
  ];
}
