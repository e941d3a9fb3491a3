import { type CaStatus, CERTIFICATES } from '../../../api/certificates.ts';
import type { ObjectMetadata } from '../../../engine/store.ts';
import { namespacesWith } from '../../../security/grants.ts';
import type { ApiDeps } from '../../deps.ts';
import { type Call, type Endpoint, implement } from '../../http/route.ts';
import { getObject } from '../../objects/objects.ts';
import { refuseWatched } from '../../objects/watched.ts';
import { issueClientCertificate, refuseSuppliedCa } from './service.ts';

export const caRoutes = (deps: ApiDeps, caPem: () => string): readonly Endpoint[] =>
  implement(CERTIFICATES, {
    readCertificateAuthority: async ({ identity }) => ({
      caPem: await deps.trustBundle(namespacesWith(identity, 'viewer')),
      controlPlaneCaPem: caPem(),
    }),
    issueClientCertificate: async ({ key, body }) =>
      issueClientCertificate(deps, await getObject(deps, key('MongoDB')), body),
    readCertificateAuthorityRotation: () => deps.caRotation.status(),
    rotateCertificateAuthority: ({ body }) => rotate(deps, body.step),
    readDatabaseCertificateAuthorityRotation: async (call) =>
      deps.caRotation.status(await rotatable(deps, call)),
    rotateDatabaseCertificateAuthority: async (call) =>
      rotate(deps, call.body.step, await rotatable(deps, call)),
  });

const rotate = ({ caRotation }: ApiDeps, step: string, database?: ObjectMetadata): Promise<CaStatus> =>
  step === 'introduce' ? caRotation.introduce(database) : caRotation.switchOver(database);

async function rotatable(deps: ApiDeps, call: Call): Promise<ObjectMetadata> {
  const database = await getObject(deps, call.key('MongoDB'));
  refuseWatched(database);
  refuseSuppliedCa(database, 'to change the CA, update its Secret');
  return database.metadata;
}
