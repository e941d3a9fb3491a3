/** Issues client certificates from a database's own CA. */
import { z } from 'zod';
import { belay } from '../../../base/commandLine.ts';
import { BelayError } from '../../../base/error.ts';
import { DAY } from '../../../base/units.ts';
import type { StoredObject } from '../../../engine/store.ts';
import { EXTERNAL_DB } from '../../../model/index.ts';
import { parseSubject, type Subject } from '../../../security/subject.ts';
import type { ApiDeps } from '../../deps.ts';
import { jsonBody, type Route } from '../../http/route.ts';
import { getObject } from '../../objects/objects.ts';
import { connectionOf, findLogin } from '../connections/service.ts';

const DEFAULT_DAYS = 90;

const REQUEST = z.strictObject({
  user: z.string({ error: 'is required: name of a MongoDBUser, or of a system user' }),
  csrPem: z.string({ error: 'is required: a PKCS#10 request as PEM; only its key is used' }).max(16_384),
  days: z.int().min(1).max(1000).optional(),
});

const refused = (message: string, fix: string): BelayError =>
  new BelayError('Refused', message, { retry: 'never', fix });

export function refuseSuppliedCa({ metadata, spec }: StoredObject<'MongoDB'>, fix: string): void {
  if ((spec.security.tls.certsSecretPrefix ?? spec.kubernetes?.caFile) !== undefined)
    throw refused(`${metadata.name} uses a supplied CA, whose key Belay does not have`, fix);
}

export const clientCertificateRoute = (deps: ApiDeps): Route => ({
  method: 'POST',
  path: '/api/v1/namespaces/{ns}/mongodb/{name}/client-certificates',
  id: 'issueClientCertificate',
  tag: 'MongoDB',
  summary: 'Issue a client certificate for a user',
  role: 'admin',
  body: jsonBody(REQUEST),
  answers: { 200: { description: 'certificatePem, username, notAfter' } },
  handle: async (call) => {
    const key = { kind: 'MongoDB', namespace: call.param('ns'), name: call.param('name') } as const;
    return issue(deps, await getObject(deps, key), call.body as z.infer<typeof REQUEST>);
  },
});

async function issue(
  deps: ApiDeps,
  database: StoredObject<'MongoDB'>,
  { user, csrPem, days = DEFAULT_DAYS }: z.infer<typeof REQUEST>,
): Promise<unknown> {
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
    commonName: username,
    subject,
    names: [],
    fromNewestCa: true,
    usages: ['client'],
    validForMillis: days * DAY,
  });
  return { certificatePem, username, notAfter: new Date(notAfter).toISOString() };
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
