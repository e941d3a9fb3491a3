import { X509Certificate } from 'node:crypto';
import { certificateSerials } from './clients.ts';
import type { Database, Fields } from './database.ts';

export const secretOf = (name: string, stringData: Fields, annotations?: Fields): Fields => ({
  apiVersion: 'v1',
  kind: 'Secret',
  metadata: { name, ...(annotations && { annotations }) },
  stringData,
});

/** Waits for this reason of the TLSCertificate condition and returns its message. */
export async function untilCondition(database: Database, reason: string): Promise<string> {
  let last: { readonly reason?: string; readonly message?: string } | undefined;
  await database.stack.until(
    async () => {
      last = (await database.status()).conditions?.find(({ type }) => type === 'TLSCertificate');
      return last?.reason === reason;
    },
    () => `TLSCertificate ${reason}; last: ${JSON.stringify(last)}`,
  );
  return last?.message ?? '';
}

/** Waits until every member presents this certificate and trusts only its CA. */
export async function untilServed(
  database: Database,
  files: Record<'tls.crt' | 'ca.crt', string>,
): Promise<void> {
  const { serialNumber } = new X509Certificate(files['tls.crt']);
  let conditions: unknown;
  await database.stack.until(
    async () => {
      ({ conditions } = await database.status());
      if ((await database.login()).caPem !== files['ca.crt']) return false;
      return (await certificateSerials(database).catch(() => [''])).every(
        (serial) => serial === serialNumber,
      );
    },
    () => `the new certificate; last: ${JSON.stringify(conditions)}`,
  );
  await database.ready();
}
