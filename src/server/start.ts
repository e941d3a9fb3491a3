/** The server process: a control plane and the API in front of it. */

import { existsSync, mkdirSync, readFileSync } from 'node:fs';
import { createServer as createHttpsServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { hostname } from 'node:os';
import type { JoinInvitation } from '../api/access.ts';
import { hostPort, isWildcard } from '../base/address.ts';
import { usage } from '../base/error.ts';
import { loadMasterKey } from '../security/master-key.ts';
import type { MasterKey } from '../security/seal.ts';
import { hasMasterKey } from '../security/secrets.ts';
import { openStore } from '../store/open.ts';
import { ensureAdminToken } from './auth/adminToken.ts';
import { namesOf } from './auth/agentListener.ts';
import { listenerCertificate } from './auth/listenerCertificate.ts';
import { masterKeyFile, storeUrlOf } from './auth/masterKey.ts';
import { metricsTokenIn } from './auth/metricsToken.ts';
import { createSignInLink } from './auth/signInLink.ts';
import { type CertificateFiles, suppliedCertificate } from './auth/suppliedCertificate.ts';
import { TrustBundle } from './auth/trustBundle.ts';
import type { ControlPlaneOptions } from './composition/options.ts';
import { type ControlPlane, openControlPlane } from './controlplane.ts';
import { type Address, listenError } from './core/address.ts';
import { systemClock } from './core/clock.ts';
import { HostMembers } from './core/hostMembers.ts';
import type { SignInOptions } from './deps.ts';
import { installOnDemand, type McpInstaller } from './features/mcp/installation.ts';
import { makeMetrics } from './features/metrics/controlPlane.ts';
import { DatabaseMetrics } from './features/metrics/databases.ts';
import { declareDestinations } from './features/notifications/declared.ts';
import type { ServerDeps } from './features/pods/pods.ts';
import type { Endpoint } from './grpc/server.ts';
import type { ServerFactory } from './http/app.ts';
import type { MaintenanceEndpointOptions } from './maintenanceEndpoint.ts';
import { currentObjects } from './objects/currentStore.ts';
import { bootstrapKey } from './opsmanager/bootstrap.ts';
import { reconcileProjects } from './opsmanager/reconciler.ts';
import { buildApi } from './routes.ts';

export interface ServerOptions
  extends Omit<
    ControlPlaneOptions,
    'storeUrl' | 'masterKey' | 'agentUrls' | 'consoleUrl' | 'clock' | 'platforms'
  > {
  readonly storeUrl?: string;
  readonly listen: Address;
  /** URLs advertised to joining agents. */
  readonly publicUrls?: readonly string[];
  readonly masterKeyFile?: string;
  readonly site?: string | undefined;
  /** A directory with the first organisation and key of the Ops Manager API. */
  readonly opsManagerBootstrap?: string | undefined;
  readonly notificationsFile?: string | undefined;
  readonly metricsTokenFile?: string | undefined;
  /** Enables the gRPC maintenance endpoint. */
  readonly maintenance?: Omit<MaintenanceEndpointOptions, 'tls' | 'names'>;
  /** Serve the API over TLS with a certificate of the installation's CA. Needed off loopback. */
  readonly tls: boolean;
  /** More names for that certificate. */
  readonly tlsNames?: readonly string[];
  /** With `tls`, the REST and gRPC listeners serve this certificate instead. */
  readonly certificate?: CertificateFiles;
  readonly signIn?: SignInOptions | undefined;
  /** The server closes it. Without one, the MCP endpoints are unavailable. */
  readonly mcpInstaller?: McpInstaller | null;
  readonly version: string;
}

export interface RunningServer {
  readonly url: string;
  readonly agentUrls: readonly string[];
  readonly caFingerprint: string;
  readonly caPem: string;
  /** Path of the CA bundle for API clients. */
  readonly caFile: string;
  /** File with an admin token, made at the first start. */
  readonly tokenFile: string;
  /** Port of the maintenance service; null: it is not served. */
  readonly maintenancePort: number | null;
  readonly controlPlane: ControlPlane;
  createJoinToken(host: string, ttlMillis: number): Promise<JoinInvitation>;
  /** A single-use console URL with the rights of the token in `tokenFile`. */
  createSignInLink(): Promise<string>;
  close(): Promise<void>;
}

export const isLoopback = (host: string): boolean => /^(localhost|::1|127(\.\d+){3})$/.test(host);

/** Closes the control plane again if the API cannot listen. */
export async function startServer(options: ServerOptions): Promise<RunningServer> {
  const { dataDir, listen } = options;
  for (const [what, at] of [
    ['the API', listen],
    ['maintenance', options.maintenance],
  ] as const) {
    if (options.tls || at === undefined || isLoopback(at.host)) continue;
    throw usage(`${what} would be served without TLS on ${at.host}`, 'add --tls, or listen on 127.0.0.1');
  }
  mkdirSync(dataDir, { recursive: true, mode: 0o700 });
  const storeUrl = options.storeUrl ?? storeUrlOf(dataDir);
  const masterKey = await findMasterKey(options, storeUrl);
  let consoleUrl = options.signIn?.consoleUrl;
  const controlPlane = await openControlPlane({
    ...options,
    consoleUrl: () => consoleUrl,
    storeUrl,
    masterKey,
    agentUrls: options.publicUrls,
  });
  const trust = new TrustBundle(controlPlane, dataDir);
  const cleanUp = new DisposableStack();
  try {
    await trust.open();
    const server = await serve(
      options,
      controlPlane,
      trust,
      { masterKey, consoleUrl: () => consoleUrl },
      cleanUp,
    );
    consoleUrl ??= publicOrigin(options, server);
    return server;
  } catch (error) {
    cleanUp.dispose();
    await trust.close();
    await controlPlane.close();
    throw error;
  }
}

/** Generates a key only for a store that never had one: a new key cannot decrypt existing secrets. */
async function findMasterKey(options: ServerOptions, storeUrl: string): Promise<MasterKey> {
  const file = options.masterKeyFile ?? masterKeyFile(options.dataDir);
  const sources = { file, environment: process.env };
  if (existsSync(file) || options.masterKeyFile !== undefined) return loadMasterKey(sources);
  const store = await openStore(storeUrl, { clock: systemClock, migrate: false });
  const known = await hasMasterKey(store).finally(() => store.close());
  return loadMasterKey({ ...sources, create: !known });
}

async function serve(
  options: ServerOptions,
  controlPlane: ControlPlane,
  trust: TrustBundle,
  more: Pick<ServerDeps, 'masterKey' | 'consoleUrl'>,
  cleanUp: DisposableStack,
): Promise<RunningServer> {
  const { listen, log } = options;
  const { caPem } = controlPlane.ca;
  const deps = { ...apiDeps(options, controlPlane, trust), ...more };
  if (options.opsManagerBootstrap !== undefined)
    cleanUp.defer(await bootstrapKey(deps, options.opsManagerBootstrap));
  cleanUp.defer(await declareDestinations(deps, options.notificationsFile));
  reconcileProjects(deps, controlPlane.engine);
  const tokenFile = await ensureAdminToken(options.dataDir, controlPlane.tokens);
  const names = [listen.host, ...apiNames(options)];
  const supplied = options.certificate && (await suppliedCertificate(controlPlane, options.certificate));
  const own = options.tls
    ? (supplied ??
      (await listenerCertificate(controlPlane, { commonName: 'belay-api', names, clients: false })))
    : null;
  let stop = (): void => {};
  const factory: ServerFactory | null =
    own === null
      ? null
      : (handler) => {
          const server = createHttpsServer({ key: own.pem, cert: own.pem }, handler);
          stop = own.keep(server);
          return server;
        };
  const app = buildApi(deps, () => controlPlane.ca.caPem, factory);
  await app.listen({ host: listen.host, port: listen.port }).catch((failure) => {
    const fix = 'free the port, or set --listen HOST:PORT';
    throw listenError(`the API cannot listen on ${listen.host}:${listen.port}`, fix, failure);
  });
  const port = (app.server.address() as AddressInfo).port;
  // Clients cannot connect to a wildcard address.
  const reached = isWildcard(listen.host) ? 'localhost' : listen.host;
  const url = `${own === null ? 'http' : 'https'}://${hostPort(reached, port)}`;
  const endpoint = await maintenanceEndpoint(options, controlPlane).catch(async (failure) => {
    await app.close();
    throw failure;
  });
  log.info('serving', { url, listen: `${listen.host}:${port}`, agents: controlPlane.agentUrls });
  return {
    url,
    agentUrls: controlPlane.agentUrls,
    caFingerprint: controlPlane.caFingerprint,
    caPem,
    caFile: trust.controlPlaneFile,
    tokenFile,
    maintenancePort: endpoint?.port ?? null,
    controlPlane,
    createJoinToken: deps.createJoinToken,
    createSignInLink: async () => {
      const link = await createSignInLink(deps.tokens, readFileSync(tokenFile, 'utf8'));
      return (options.signIn?.consoleUrl ?? url) + link.path;
    },
    close: async () => {
      cleanUp.dispose();
      await trust.close();
      stop();
      await options.mcpInstaller?.close();
      await endpoint?.close();
      await app.close();
      await controlPlane.close();
    },
  };
}

/** The names under which clients reach the API, besides the machine's own. */
const apiNames = ({ publicUrls = [], tlsNames = [], signIn }: ServerOptions): readonly string[] => [
  ...namesOf(publicUrls.concat(signIn?.consoleUrl ?? [])),
  ...tlsNames,
];

async function maintenanceEndpoint(
  options: ServerOptions,
  controlPlane: ControlPlane,
): Promise<Endpoint | null> {
  const { maintenance, tls, certificate } = options;
  if (maintenance === undefined) return null;
  const { openMaintenanceEndpoint } = await import('./maintenanceEndpoint.ts');
  return openMaintenanceEndpoint(controlPlane, {
    ...maintenance,
    tls,
    certificate,
    names: apiNames(options),
  });
}

function apiDeps(
  options: ServerOptions,
  controlPlane: ControlPlane,
  trust: TrustBundle,
): Omit<ServerDeps, 'masterKey'> {
  const { store, agents, clock, tokens, engine, provider, watcher } = controlPlane;
  const members = new HostMembers(engine.informer);
  const objects = currentObjects(store, engine.informer, provider.archiveEnds, controlPlane.outdated);
  const databaseMetrics = new DatabaseMetrics({ ...objects, agents, clock, watcher });
  const metrics = makeMetrics({
    engine: { metrics: engine.metrics, leases: engine.leases, informer: objects.informer },
    agents,
    store,
    clock,
  });
  return {
    ...controlPlane,
    ...objects,
    zerops: options.zerops && {
      namespaces: options.zerops.namespaces ?? [],
      readProject: async () => controlPlane.zerops?.readProject(),
    },
    trustBundle: (namespaces) => trust.pem(namespaces),
    databaseCaPem: async (uid) => (await controlPlane.databaseCas.read(uid)).caPem,
    reservedNames: async (uid) => {
      const { ca, databaseCas, agentUrls } = controlPlane;
      await databaseCas.read(uid);
      if (databaseCas.cached(uid)?.authority.issuer !== ca.authority.issuer) return [];
      const listeners = [options.listen, options.agentListen, options.maintenance];
      return [
        hostname(),
        ...namesOf(agentUrls),
        ...apiNames(options),
        ...listeners.flatMap((at) => at?.host ?? []),
      ];
    },
    provider: provider.provider,
    signIn: options.signIn,
    site: options.site,
    ...(options.mcpInstaller && {
      mcp: installOnDemand(options.mcpInstaller, engine.informer, controlPlane),
    }),
    createJoinToken: async (host, ttlMillis, creator) => {
      const made = await tokens.createJoinToken({ host, validFor: ttlMillis, creator });
      const expiresAt = new Date(made.expiresAt ?? 0).toISOString();
      return {
        id: made.id,
        token: made.token.reveal(),
        expiresAt,
        urls: controlPlane.agentUrls,
        caFingerprint: controlPlane.caFingerprint,
      };
    },
    membersOn: (host) => [...new Set([...members.on(host), ...provider.membersOn(host)])],
    metrics: () => metrics.text(),
    databaseMetrics: (namespaces) => databaseMetrics.scrape(namespaces),
    ...(options.metricsTokenFile && { isMetricsToken: metricsTokenIn(options.metricsTokenFile) }),
    ...(options.metricHistory !== false && { history: store }),
    counted: metrics.counted,
    version: options.version,
  };
}

/** Links are opened on other machines, so a wildcard address becomes the name that agents use. */
function publicOrigin(
  { listen }: ServerOptions,
  { url, agentUrls: [agentUrl = url] }: RunningServer,
): string {
  const origin = new URL(url);
  if (isWildcard(listen.host)) origin.hostname = new URL(agentUrl).hostname;
  return origin.origin;
}
