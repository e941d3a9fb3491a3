import { writeFileSync } from 'node:fs';
import path from 'node:path';
import { usage } from '../../../base/error.ts';
import { makeSigningRequest } from '../../../channel/csr.ts';
import { type Context, databaseName, printResult } from '../../core/context.ts';
import { inLine } from '../../core/output.ts';

/** `belay certificate issue`. The private key never leaves this machine. */
export async function issueCertificate(
  context: Context,
  name: string,
  { user, out, days }: { readonly user: string; readonly out: string; readonly days?: number },
): Promise<void> {
  const { keyPem, csrPem } = await makeSigningRequest('client');
  const issued = await context.client.call('POST namespaces/{ns}/mongodb/{name}/client-certificates', {
    params: { ns: context.namespace, name: databaseName(name) },
    body: { user, csrPem, days },
  });
  try {
    writeFileSync(out, keyPem + issued.certificatePem, { mode: 0o600, flag: 'wx' });
  } catch (cause) {
    throw usage(
      `cannot create ${out}: ${(cause as Error).message}`,
      'set --out to a new file in a writable directory',
    );
  }
  const text = `wrote ${out}: key and certificate of ${issued.username}, valid until ${issued.notAfter.slice(0, 10)}`;
  await printResult(context, { ...issued, file: path.resolve(out) }, inLine(text));
}
