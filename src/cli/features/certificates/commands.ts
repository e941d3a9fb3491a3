import { writeFileSync } from 'node:fs';
import path from 'node:path';
import { BelayError } from '../../../base/error.ts';
import { makeSigningRequest } from '../../../channel/csr.ts';
import { objectPath } from '../../core/connection/client.ts';
import { type Context, structured } from '../../core/context.ts';
import { asText, inLine } from '../../core/output.ts';

interface Issued {
  readonly certificatePem: string;
  readonly username: string;
  readonly notAfter: string;
}

/** `belay certificate issue`. The private key never leaves this machine. */
export async function issueCertificate(
  context: Context,
  name: string,
  { user, out, days }: { readonly user: string; readonly out: string; readonly days: number | undefined },
): Promise<void> {
  const { keyPem, csrPem } = await makeSigningRequest('client');
  const route = `${objectPath('mongodb', context.namespace, name.replace(/^(mongodb|mdb)\//i, ''))}/client-certificates`;
  const issued = await context.client.request<Issued>('POST', route, { body: { user, csrPem, days } });
  try {
    writeFileSync(out, keyPem + issued.certificatePem, { mode: 0o600, flag: 'wx' });
  } catch (cause) {
    throw new BelayError('Usage', `cannot create ${out}: ${(cause as Error).message}`, {
      retry: 'never',
      fix: 'set --out to a new file in a writable directory',
    });
  }
  const format = structured(context);
  context.terminal.out(
    format === null
      ? inLine(
          `wrote ${out}: key and certificate of ${issued.username}, valid until ${issued.notAfter.slice(0, 10)}`,
        )
      : await asText({ ...issued, file: path.resolve(out) }, format),
  );
}
