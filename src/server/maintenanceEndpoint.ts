/** Opens the gRPC maintenance endpoint. TLS is required off loopback. */

import { Secret } from '../base/secret.ts';
import { BELAY_BEHAVIOUR, YDB_BEHAVIOUR } from '../maintenance/availability/index.ts';
import { listenerCertificate } from './auth/listenerCertificate.ts';
import { type CertificateFiles, suppliedCertificate } from './auth/suppliedCertificate.ts';
import type { ControlPlane } from './controlplane.ts';
import type { Address } from './core/address.ts';
import type { ScopeDeps } from './grpc/callScope.ts';
import type { MemberOptions } from './grpc/members.ts';
import { type Endpoint, serveMaintenance } from './grpc/server.ts';

export interface MaintenanceEndpointOptions
  extends Address,
    Omit<MemberOptions, 'failureDomains'>,
    Pick<ScopeDeps, 'topology' | 'scopes'> {
  readonly tls: boolean;
  readonly certificate?: CertificateFiles | undefined;
  /** Host names for the certificate. */
  readonly names: readonly string[];
  /** Match YDB CMS behaviour. */
  readonly compat: boolean;
}

/** Serves it until closed. `PortTaken`, `CannotListen` (never). */
export async function openMaintenanceEndpoint(
  controlPlane: ControlPlane,
  options: MaintenanceEndpointOptions,
): Promise<Endpoint> {
  const { maintenance, tokens, engine, log } = controlPlane;
  const { tls, ...settings } = options;
  const supplied = options.certificate && (await suppliedCertificate(controlPlane, options.certificate));
  const own = tls
    ? (supplied ??
      (await listenerCertificate(controlPlane, {
        commonName: 'belay-maintenance',
        names: [options.host, ...options.names],
        clients: false,
      })))
    : null;
  const endpoint = await serveMaintenance({
    ...settings,
    maintenance,
    log,
    authenticate: async (token) => (await tokens.identify(token, 'api')).identity,
    audit: controlPlane.audit,
    topologies: () =>
      engine.informer
        .all('Topology')
        .map((o) => o.metadata.name)
        .sort(),
    failureDomains: () =>
      new Map(engine.informer.all('Host').map((o) => [o.metadata.name, o.spec.failureDomains])),
    compat: options.compat ? YDB_BEHAVIOUR : BELAY_BEHAVIOUR,
    ...(own === null ? {} : { tls: { pem: new Secret(own.pem) } }),
  });
  const stop = own?.keep({
    setSecureContext: ({ key }) => {
      endpoint.renew(new Secret(String(key))).catch((failure) =>
        log.error('maintenance endpoint certificate reload failed', {
          failure: String(failure),
        }),
      );
    },
  });
  log.info('serving maintenance', { port: endpoint.port, tls });
  return {
    ...endpoint,
    close: async () => {
      stop?.();
      await endpoint.close();
    },
  };
}
