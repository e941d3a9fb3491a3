/** The record of the client certificates that Belay has issued. */

import { X509Certificate } from 'node:crypto';
import { ignoring } from '../../../base/error.ts';
import { listAll } from '../../../engine/listAll.ts';
import { recordKey } from '../../core/records.ts';
import type { ApiDeps } from '../../deps.ts';

const KIND = 'ClientCertificate';

export interface IssuedCertificate {
  readonly namespace: string;
  readonly database: string;
  readonly databaseUid: string;
  readonly username: string;
  readonly db: string;
  readonly certificatePem: string;
  readonly notAfter: string;
  readonly createdBy?: string;
}

declare module '../../../base/objectTypes.ts' {
  interface ObjectTypes {
    [KIND]: { spec: IssuedCertificate; status: never };
  }
}

type Deps = Pick<ApiDeps, 'store' | 'informer' | 'clock' | 'databaseCaPem'>;

export const serialOf = ({ certificatePem }: IssuedCertificate): string =>
  new X509Certificate(certificatePem).serialNumber.toLowerCase();

/** Also forgets the certificates of deleted databases. An expired one is kept, because this clock may be wrong. */
export async function recordCertificate(deps: Deps, spec: IssuedCertificate): Promise<void> {
  const { store } = deps;
  await store.create({ ...recordKey(KIND, serialOf(spec)), spec });
  for (const { metadata, spec: other } of await listAll(store, KIND))
    if (!hasDatabase(deps, other) && other.databaseUid !== spec.databaseUid)
      await store.update(recordKey(KIND, metadata.name), { delete: true }).catch(ignoring('NotFound'));
}

const hasDatabase = ({ informer }: Deps, { namespace, database, databaseUid }: IssuedCertificate): boolean =>
  informer.get({ kind: 'MongoDB', namespace, name: database })?.metadata.uid === databaseUid;

/** The certificates that have not expired, and whose CA their database still trusts. */
export async function validCertificates(deps: Deps): Promise<readonly IssuedCertificate[]> {
  const current = (await listAll(deps.store, KIND))
    .map(({ spec }) => spec)
    .filter((each) => Date.parse(each.notAfter) > deps.clock.now() && hasDatabase(deps, each));
  const valid: IssuedCertificate[] = [];
  for (const [uid, certificates] of Map.groupBy(current, ({ databaseUid }) => databaseUid)) {
    const bundle =
      (await deps.databaseCaPem(uid)).match(/-----BEGIN[^-]+-----[^-]+-----END[^-]+-----/g) ?? [];
    const keys = bundle.map((pem) => new X509Certificate(pem).publicKey);
    valid.push(
      ...certificates.filter(({ certificatePem }) =>
        keys.some((key) => new X509Certificate(certificatePem).verify(key)),
      ),
    );
  }
  return valid;
}
