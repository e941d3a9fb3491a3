/** Assembles and runs the operator. Every replica watches and serves webhooks; only the leader reconciles. */
import { setMaxListeners } from 'node:events';
import { readFile } from 'node:fs/promises';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Clock } from '../base/clock.ts';
import type { Log } from '../base/log.ts';
import { type Millis, SECOND } from '../base/units.ts';
import { Manager } from './controllers/manager.ts';
import type { Context } from './controllers/reader.ts';
import { messageOf } from './http.ts';
import { Cache } from './kubernetes/cache.ts';
import { KubeClient } from './kubernetes/client.ts';
import { LeaderElection } from './kubernetes/leader.ts';
import { createMetrics } from './metrics.ts';
import type { Kind } from './plan/objects.ts';
import { ReleaseMaintainer } from './release/maintainer.ts';
import { isTerminating, removeAllFinalizers, removeOverdueFinalizers } from './release/namespaces.ts';
import {
  type Address,
  readWebhookCredentials,
  serveProbes,
  serveWebhooks,
  type WebhookCredentials,
} from './servers.ts';
import { VaultSecrets } from './vault/secrets.ts';
import { readSettings } from './vault/settings.ts';

const WATCHED: readonly Kind[] = [
  'MongoDB',
  'MongoDBUser',
  'BackupStorage',
  'Backup',
  'Restore',
  'RestoreDrill',
  'Operation',
  'StatefulSet',
  'Service',
  'Pod',
  'PersistentVolumeClaim',
  'Secret',
  'ConfigMap',
];

interface OperatorOptions extends Pick<Context, 'pods' | 'clusterDomain' | 'clusterRoles' | 'secretsDir'> {
  readonly kubeconfig: string | undefined;
  /** Empty for all namespaces. */
  readonly namespaces: readonly string[];
  readonly leaseNamespace: string | undefined;
  readonly leaseName: string;
  readonly listen: Address;
  readonly webhookListen: Address;
  readonly webhookCertDir: string | undefined;
  /** The name of the chart's ConfigMap, in the namespace of the Lease. */
  readonly releaseConfig: string | undefined;
  /** Reads secrets from Vault, whose settings are in the namespace of the Lease. */
  readonly useVault: boolean;
  readonly log: Log;
  readonly clock: Clock;
}

/** Shorter than the 5 s that Kubernetes waits before it deletes the contents of a namespace. */
const NAMESPACE_POLL: Millis = 2 * SECOND;
const RELEASE_POLL: Millis = 10 * SECOND;
const SERVICE_ACCOUNT_TOKEN = '/var/run/secrets/kubernetes.io/serviceaccount/token';

/** Runs until `stopped` resolves. */
export async function runOperator(options: OperatorOptions, stopped: Promise<void>): Promise<void> {
  const { log, namespaces, webhookCertDir, releaseConfig } = options;
  const client = new KubeClient(options.kubeconfig);
  const cache = new Cache(client, log);
  const ownNamespace = options.leaseNamespace ?? client.namespace;
  const watched = namespaces.length === 0 ? [''] : [...new Set(namespaces)];
  const lease = new LeaderElection(client, ownNamespace, options.leaseName, log);
  let terminating = false;
  const election = {
    identity: lease.identity,
    get isLeader(): boolean {
      return lease.isLeader && !terminating;
    },
  };
  const vault = options.useVault
    ? new VaultSecrets({
        settings: () => readSettings(client, ownNamespace),
        serviceAccountToken: async () => (await readFile(SERVICE_ACCOUNT_TOKEN, 'utf8')).trim(),
        log,
      })
    : undefined;
  const release =
    releaseConfig === undefined ? undefined : new ReleaseMaintainer(client, ownNamespace, releaseConfig, log);
  const context: Context = {
    ...options,
    client,
    cache,
    election,
    release,
    vault,
    sessions: new Map(),
    accepted: new Map(),
  };
  const metrics = createMetrics(context);
  const manager = new Manager(context, metrics, options.clock);
  if (release !== undefined) release.onRisks = () => manager.reconcileAll();
  const abort = new AbortController();
  setMaxListeners(0, abort.signal);
  const servers: (() => Promise<void>)[] = [];
  const loops: Promise<void>[] = [];
  const repeat = async (period: Millis, work: () => Promise<unknown>): Promise<void> => {
    while (await sleep(period, true, { signal: abort.signal }).catch(() => false))
      await work().catch((error) =>
        log.warn('cannot check for deleted namespaces', { error: messageOf(error) }),
      );
  };
  // No operator will be left to remove the finalizers, and no control plane to clean up.
  const leaveWithNamespace = async (): Promise<void> => {
    terminating ||= await isTerminating(client, ownNamespace);
    if (terminating) await removeAllFinalizers(client, watched, log);
  };
  let synced = false;
  try {
    servers.push(await serveProbes(options.listen, metrics, () => synced));
    const watches = watched.flatMap((namespace) =>
      WATCHED.map((kind) => cache.watch(kind, namespace, abort.signal)),
    );
    if (options.clusterRoles) watches.push(cache.watch('ClusterMongoDBRole', '', abort.signal));
    // Not awaited, because a ClusterRole that was written for an earlier release does not allow it.
    if (options.clusterRoles) void cache.watch('Node', '', abort.signal);
    const credentials =
      webhookCertDir === undefined
        ? release && (await untilCredentials(release, stopped))
        : () => readWebhookCredentials(webhookCertDir);
    if (credentials !== undefined)
      servers.push(await serveWebhooks(options.webhookListen, credentials, context, metrics, () => synced));
    synced = (await Promise.race([stopped, Promise.all(watches)])) !== undefined;
    if (!synced) return;
    log.info('operator ready', { namespaces: namespaces.length === 0 ? 'all' : namespaces, kinds: WATCHED });
    loops.push(lease.run(abort.signal, () => manager.reconcileAll()));
    if (release !== undefined)
      loops.push(
        repeat(NAMESPACE_POLL, leaveWithNamespace),
        repeat(RELEASE_POLL, () => release.sync()),
        repeat(RELEASE_POLL, async () => election.isLeader && release.checkWebhooks()),
        repeat(RELEASE_POLL, async () => election.isLeader && removeOverdueFinalizers(client, cache.all())),
      );
    await stopped;
  } finally {
    // The Lease is released only after the last write.
    await manager.close();
    if (release !== undefined) await leaveWithNamespace().catch(() => {});
    abort.abort();
    await Promise.all([...loops, ...servers.map((close) => close())]);
  }
}

/** Returns the source of the webhooks' credentials, unless the release has no webhooks or the operator is stopped first. */
async function untilCredentials(
  release: ReleaseMaintainer,
  stopped: Promise<void>,
): Promise<(() => Promise<WebhookCredentials>) | undefined> {
  do {
    await release.sync();
    const first = release.credentials;
    if (first !== undefined) return first === null ? undefined : async () => release.credentials ?? first;
  } while (await Promise.race([stopped, sleep(SECOND, true)]));
  return undefined;
}
