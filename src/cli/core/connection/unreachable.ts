/** Explains why a request got no response. */
import { BelayError } from '../../../base/error.ts';
import { formatMoment, SECOND } from '../../../base/units.ts';
import { isOutsideDates } from '../../../channel/serverIdentity.ts';
import { lookupFailure, probeLookup } from '../../../net/lookup.ts';
import { CONNECT_TIMED_OUT, isUntrusted, REQUEST_TIMEOUT } from './http.ts';

export const noResponse = async (url: string, failure: unknown): Promise<BelayError> =>
  (await unresolved(url, failure)) ?? unreachable(url, failure);

/** The error for a request that has failed at the lookup of the control plane's name; otherwise undefined. */
async function unresolved(url: string, failure: unknown): Promise<BelayError | undefined> {
  const { hostname } = new URL(url);
  const { cause } = (failure ?? {}) as { readonly cause?: NodeJS.ErrnoException };
  const reason =
    cause?.code === CONNECT_TIMED_OUT ? await probeLookup(hostname) : lookupFailure(hostname, cause);
  if (reason === undefined) return undefined;
  return new BelayError('ServerUnreachable', `no response from ${url}: ${reason}`, {
    fix: "correct the name in --server URL or BELAY_SERVER, or repair this machine's DNS",
    cause: failure,
  });
}

function unreachable(url: string, failure: unknown): BelayError {
  const cause = (failure as { cause?: { code?: string; message?: string; errors?: { message: string }[] } })
    .cause;
  if (failure instanceof Error && failure.name === 'TimeoutError') {
    return new BelayError(
      'ServerUnreachable',
      `no response from ${url} within ${REQUEST_TIMEOUT / SECOND} s`,
      {
        fix: "check the control plane's log; it may be overloaded or hung",
        cause: failure,
      },
    );
  }
  if (isUntrusted(failure)) {
    // The text after the semicolon is advice about Node's flags.
    const [why = ''] = (cause?.message ?? '').split(';');
    return new BelayError('ServerUntrusted', `the certificate of ${url} is not trusted: ${why}`, {
      retry: 'never',
      fix:
        cause?.code === 'ERR_TLS_CERT_ALTNAME_INVALID'
          ? `use a name in the certificate, or start the control planes with --tls-san ${new URL(url).hostname}`
          : isOutsideDates(cause?.code)
            ? `check this machine's clock, which shows ${formatMoment(Date.now())}; if it is right, renew the certificate`
            : "copy control-plane-ca.pem from the control plane's data directory, and pass it with --ca-file or BELAY_CA_FILE",
      cause: failure,
    });
  }
  // A name with several addresses fails with one error each.
  const why = cause?.errors?.[0]?.message ?? cause?.message ?? (failure as Error)?.message ?? String(failure);
  return new BelayError('ServerUnreachable', `no response from ${url}: ${why}`, {
    fix: 'start the control plane with belay up, or set its address with --server URL or BELAY_SERVER; after belay setup server, use sudo belay',
    cause: failure,
  });
}
