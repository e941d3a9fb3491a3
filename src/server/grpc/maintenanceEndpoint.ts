/** The gRPC port of the maintenance service, beside the API: plain on this machine, with the API's kind of certificate elsewhere. */
import { Secret } from '../../base/secret.ts';
import { BETTER, ORIGINAL } from '../../maintenance/availability/index.ts';
import type { Host } from '../../model/index.ts';
import { ownCertificate } from '../auth/ownCertificate.ts';
import type { ControlPlane } from '../controlplane.ts';
import { type DefaultScope, type Endpoint, serveMaintenance } from './index.ts';

export interface MaintenanceEndpointOptions {
  readonly host: string;
  readonly port: number;
  readonly tls: boolean;
  /** Names this machine is reached by. */
  readonly names: readonly string[];
  /** Judge tasks that come this way as YDB's own service does. */
  readonly compat: boolean;
  /** Topology a client speaks of that names none. */
  readonly topology?: string;
  readonly scopes?: readonly DefaultScope[];
  readonly stepDown?: boolean;
  readonly tenants?: boolean;
}

/** Serves it until closed. `PortTaken`, `CannotListen` (never). */
export async function openMaintenanceEndpoint(
  controlPlane: ControlPlane,
  options: MaintenanceEndpointOptions,
): Promise<Endpoint> {
  const { maintenance, tokens, engine, log } = controlPlane;
  const { host, port, topology, scopes = [], stepDown = false, tenants = false } = options;
  const own = options.tls
    ? await ownCertificate(controlPlane, {
        commonName: 'belay-maintenance',
        names: [host, ...options.names],
        clients: false,
      })
    : null;
  const endpoint = await serveMaintenance({
    host,
    port,
    maintenance,
    log,
    authenticate: (token) => tokens.verifyApiToken(token),
    topologies: () =>
      engine.informer
        .all('Topology')
        .map((o) => o.metadata.name)
        .sort(),
    scopes,
    stepDown,
    tenants,
    failureDomains: () =>
      new Map(
        engine.informer.all('Host').map((o) => [o.metadata.name, (o.spec as Host['spec']).failureDomains]),
      ),
    compat: options.compat ? ORIGINAL : BETTER,
    ...(topology === undefined ? {} : { topology }),
    ...(own === null ? {} : { tls: { pem: new Secret(own.pem) } }),
  });
  const stop = own?.keep({
    setSecureContext: ({ key }) => {
      endpoint.renew(new Secret(String(key))).catch((failure) =>
        log.error('the maintenance endpoint could not take its new certificate', {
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
