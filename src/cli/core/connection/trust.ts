import { readFileSync } from 'node:fs';
import { Agent } from 'node:https';
import { getCACertificates } from 'node:tls';
import { BelayError } from '../../../base/error.ts';
import { type Millis, SECOND } from '../../../base/units.ts';
import { checkControlPlaneIdentity, controlPlaneCas } from '../../../channel/serverIdentity.ts';
import { decodeTextOrThrow } from '../../../model/input/encoding.ts';
import { type Fetcher, isUntrusted, sendRequest } from './http.ts';

/** Below the time after which servers and proxies close an idle connection. */
const KEEP_ALIVE: Millis = 4 * SECOND;

/**
 * A fetcher that trusts a control plane's CA in addition to the system's. It leaves the process's TLS defaults alone,
 * because the same process may connect to database members, whose certificates the check rejects.
 */
export function fetchTrusting(caFile: string): Fetcher {
  const trusting = (ca: readonly string[]): Agent =>
    new Agent({
      ca: [...ca],
      checkServerIdentity: checkControlPlaneIdentity,
      keepAlive: true,
      timeout: KEEP_ALIVE,
    });
  const own = readCas(caFile);
  // Parsing the system's CAs takes longer than a request, so they are added only after a handshake has failed.
  const first = trusting(own);
  let all: Agent | undefined;
  return async (url, request) => {
    if (url.protocol !== 'https:') return sendRequest(url, request);
    if (all === undefined)
      try {
        return await sendRequest(url, request, { agent: first });
      } catch (failure) {
        if (!isUntrusted(failure)) throw failure;
      }
    all ??= trusting([...getCACertificates('default'), ...own]);
    return sendRequest(url, request, { agent: all });
  };
}

function readCas(file: string): readonly string[] {
  try {
    return controlPlaneCas(decodeTextOrThrow(readFileSync(file)));
  } catch (cause) {
    throw new BelayError('Usage', `cannot read CA certificate ${file}: ${(cause as Error).message}`, {
      retry: 'never',
      fix: "use control-plane-ca.pem from the control plane's data directory, or a copy of it",
      cause,
    });
  }
}
