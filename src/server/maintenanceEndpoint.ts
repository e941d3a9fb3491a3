/** Opens the gRPC maintenance endpoint. TLS is required off loopback. */

import { Secret } from '../base/secret.ts';
import { BELAY_BEHAVIOUR, YDB_BEHAVIOUR } from '../maintenance/availability/index.ts';
import { listenerCertificate } from './auth/listenerCertificate.ts';
import { type CertificateFiles, suppliedCertificate } from './auth/suppliedCertificate.ts';
import type { ControlPlane } from './controlplane.ts';
import { type DefaultScope, type Endpoint, serveMaintenance } from './grpc/index.ts';

export interface MaintenanceEndpointOptions {
  readonly host: string;
  readonly port: number;
  readonly tls: boolean;
  readonly certificate?: CertificateFiles | undefined;
  /** Host names for the certificate. */
  readonly names: readonly string[];
  /** Match YDB CMS behaviour. */
  readonly compat: boolean;
  /** Default topology. */
  readonly topology?: string;
  readonly scopes?: readonly DefaultScope[];
  readonly stepDown?: boolean;
  readonly legacyNames?: boolean;
  readonly tenants?: boolean;
}

/** Serves it until closed. `PortTaken`, `CannotListen` (never). */
export async function openMaintenanceEndpoint(
  controlPlane: ControlPlane,
  options: MaintenanceEndpointOptions,
): Promise<Endpoint> {
  const { maintenance, tokens, engine, log } = controlPlane;
  const { host, port, topology, scopes = [], stepDown = false, tenants = false } = options;
  const supplied = options.certificate && (await suppliedCertificate(controlPlane, options.certificate));
  const own = options.tls
    ? (supplied ??
      (await listenerCertificate(controlPlane, {
        commonName: 'belay-maintenance',
        names: [host, ...options.names],
        clients: false,
      })))
    : null;
  const endpoint = await serveMaintenance({
    host,
    port,
    maintenance,
    log,
    authenticate: async (token) => (await tokens.identify(token, 'api')).identity,
    audit: controlPlane.audit,
    topologies: () =>
      engine.informer
        .all('Topology')
        .map((o) => o.metadata.name)
        .sort(),
    scopes,
    stepDown,
    tenants,
    legacyNames: options.legacyNames === true,
    failureDomains: () =>
      new Map(engine.informer.all('Host').map((o) => [o.metadata.name, o.spec.failureDomains])),
    compat: options.compat ? YDB_BEHAVIOUR : BELAY_BEHAVIOUR,
    ...(topology === undefined ? {} : { topology }),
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
  log.info('serving maintenance', { port: endpoint.port, tls: options.tls });
  return {
    ...endpoint,
    close: async () => {
      stop?.();
      await endpoint.close();
    },
  };
}
