/** Checks the control plane's TLS and sign-in flags. */
import { BelayError } from '../../base/error.ts';
import type { ServerOptions } from '../../server/start.ts';

const usage = (message: string, fix: string): BelayError =>
  new BelayError('Usage', message, { retry: 'never', fix });

export interface TlsFlags {
  readonly tls?: boolean;
  readonly tlsCertFile?: string;
  readonly tlsKeyFile?: string;
}

export function tlsOf({
  tls = false,
  tlsCertFile: certFile,
  tlsKeyFile: keyFile,
}: TlsFlags): Pick<ServerOptions, 'tls' | 'certificate'> {
  if (certFile === undefined && keyFile === undefined) return { tls };
  if (certFile === undefined || keyFile === undefined)
    throw usage(
      '--tls-cert-file and --tls-key-file must be used together',
      'pass both; they can name the same file',
    );
  return { tls: true, certificate: { certFile, keyFile } };
}
