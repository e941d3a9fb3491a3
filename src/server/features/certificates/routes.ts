import {
  type CaStatus,
  CERTIFICATES,
  type CertificateRequest,
  type ClientCertificate,
} from '../../../api/certificates.ts';
import { belay } from '../../../base/commandLine.ts';
import { refused } from '../../../base/error.ts';
import { DAY } from '../../../base/units.ts';
import type { ObjectMetadata, StoredObject } from '../../../engine/store.ts';
import { EXTERNAL_DB } from '../../../model/index.ts';
import { namespacesWith } from '../../../security/grants.ts';
import { parseSubject, type Subject } from '../../../security/subject.ts';
import type { ApiDeps } from '../../deps.ts';
import { type Call, type Endpoint, implement } from '../../http/route.ts';
import { getObject } from '../../objects/objects.ts';
import { refuseWatched } from '../../objects/watched.ts';
import { connectionOf, findLogin } from '../connections/service.ts';
import { recordCertificate } from './issued.ts';

export const caRoutes = (deps: ApiDeps, caPem: () => string): readonly Endpoint[] =>
  implement(CERTIFICATES, {
    readCertificateAuthority: async ({ identity }) => ({
      caPem: await deps.trustBundle(namespacesWith(identity, 'viewer')),
      controlPlaneCaPem: caPem(),
    }),
    issueClientCertificate: async ({ key, body, identity }) =>
      issueClientCertificate(deps, await getObject(deps, key('MongoDB')), body, identity?.id),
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

const DEFAULT_DAYS = 90;

function refuseSuppliedCa({ metadata, spec }: StoredObject<'MongoDB'>, fix: string): void {
  if ((spec.security.tls.certsSecretPrefix ?? spec.kubernetes?.caFile) !== undefined)
    throw refused(`${metadata.name} uses a supplied CA, whose key Belay does not have`, fix);
}

/** Issues a client certificate from the database's own CA. */
async function issueClientCertificate(
  deps: ApiDeps,
  database: StoredObject<'MongoDB'>,
  { user, csrPem, days = DEFAULT_DAYS }: CertificateRequest,
  createdBy: string | undefined,
): Promise<ClientCertificate> {
  const { uid, name, namespace } = database.metadata;
  refuseSuppliedCa(database, 'get the client certificate from that CA');
  const { tls } = await connectionOf(deps, database, undefined);
  if (!tls) throw refused(`TLS is disabled on ${name}`, 'set spec.security.tls.mode to requireTLS');
  const { username, db } = await findLogin(deps, database, user);
  const subject: Subject =
    db === EXTERNAL_DB
      ? subjectOf(username, uid)
      : [
          ['O', 'Belay'],
          ['OU', 'password users'],
          ['CN', username],
        ];
  // With a freely chosen subject, a certificate from the control-plane CA could pass as an agent.
  const ca = await deps.caRotation.dedicatedCa(database.metadata);
  if (ca === null)
    throw refused(
      `${name} shares the control-plane CA`,
      `first give it its own CA: ${belay(namespace, 'rotate', 'ca', name)}`,
    );
  const { certificatePem, notAfter } = await ca.sign(csrPem, {
    dated: true,
    commonName: username,
    subject,
    names: [],
    fromNewestCa: true,
    usages: ['client'],
    validForMillis: days * DAY,
  });
  const issued = { certificatePem, username, notAfter: new Date(notAfter).toISOString() };
  await recordCertificate(deps, {
    ...issued,
    namespace,
    database: name,
    databaseUid: uid,
    db,
    ...(createdBy && { createdBy }),
  });
  return issued;
}

function subjectOf(username: string, uid: string): Subject {
  const subject = parseSubject(username);
  if (subject === null)
    throw refused(
      `the user name ${username} is not a certificate subject that Belay can issue`,
      'write it like CN=app,OU=billing,O=Example: ASCII, no spaces around commas, and only CN, OU, O, L, ST, C and DC',
    );
  if (subject.some(([type, value]) => type === 'OU' && value === uid))
    throw refused(`${username} has the OU of the database's members`, 'choose another OU');
  return subject;
}
