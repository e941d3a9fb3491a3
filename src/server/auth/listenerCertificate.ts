/**
 * Issues the certificates of the listeners. They are valid as long as their CA, so they do not depend on this machine's clock.
 * Their keys are never stored, and each start makes new ones.
 */
import type { Server } from 'node:https';
import { hostname } from 'node:os';
import { isWildcard } from '../../base/address.ts';
import type { Clock } from '../../base/clock.ts';
import type { Log } from '../../base/log.ts';
import { MINUTE } from '../../base/units.ts';
import type { ReplaceableAuthority } from '../../security/ca.ts';

export interface ListenerCertificate {
  /** Key and certificate. */
  readonly pem: string;
  /** Replaces the server's certificate when the CA changes, without closing connections. Returns a cancel function. */
  keep(server: Pick<Server, 'setSecureContext'>): () => void;
}

/** Issues a certificate for these names and the machine's own, except wildcard addresses. */
export async function listenerCertificate(
  parts: { readonly ca: ReplaceableAuthority; readonly clock: Clock; readonly log: Log },
  options: {
    readonly commonName: string;
    readonly names: readonly string[];
    /** Whether the listener requests client certificates. */
    readonly clients: boolean;
  },
): Promise<ListenerCertificate> {
  const { ca, clock, log } = parts;
  const names = ['localhost', '127.0.0.1', '::1', hostname(), ...options.names].filter(
    (name) => !isWildcard(name),
  );
  const { commonName } = options;
  const request = {
    commonName,
    names: [...new Set(names)],
    usages: ['server'],
    validForMillis: Number.POSITIVE_INFINITY,
  } as const;
  const issue = async (): Promise<string> => (await ca.issue(request)).combinedPem.reveal();
  const pem = await issue();
  const keep: ListenerCertificate['keep'] = (server) => {
    let cancel = (): void => {};
    const renew = async (): Promise<void> => {
      try {
        const next = await issue();
        server.setSecureContext({ key: next, cert: next, ...(options.clients ? { ca: ca.caPem } : {}) });
        log.info('renewed the certificate of a listener', { commonName });
        cancel();
      } catch (failure) {
        cancel();
        log.warn('listener certificate renewal failed', { failure });
        cancel = clock.at(clock.now() + MINUTE, () => void renew());
      }
    };
    const leave = ca.onChange(() => void renew());
    return () => {
      leave();
      cancel();
    };
  };
  return { pem, keep };
}
