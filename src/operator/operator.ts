/** Assembles and runs the operator. Every replica watches and serves webhooks; only the leader reconciles. */
import { setMaxListeners } from 'node:events';
import type { Clock } from '../base/clock.ts';
import type { Log } from '../base/log.ts';
import { Manager } from './controllers/manager.ts';
import type { Context } from './controllers/reader.ts';
import { Cache } from './kubernetes/cache.ts';
import { KubeClient } from './kubernetes/client.ts';
import { LeaderElection } from './kubernetes/leader.ts';
import { createMetrics } from './metrics.ts';
import type { Kind } from './plan/objects.ts';
import { type Address, serveProbes, serveWebhooks } from './servers.ts';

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
  readonly log: Log;
  readonly clock: Clock;
}

/** Runs until `stopped` resolves. */
export async function runOperator(options: OperatorOptions, stopped: Promise<void>): Promise<void> {
  const { log, namespaces, webhookCertDir } = options;
  const client = new KubeClient(options.kubeconfig);
  const cache = new Cache(client, log);
  const election = new LeaderElection(
    client,
    options.leaseNamespace ?? client.namespace,
    options.leaseName,
    log,
  );
  const context: Context = { ...options, client, cache, election, sessions: new Map(), accepted: new Map() };
  const metrics = createMetrics(context);
  const manager = new Manager(context, metrics, options.clock);
  const abort = new AbortController();
  setMaxListeners(0, abort.signal);
  const servers: (() => Promise<void>)[] = [];
  let synced = false;
  let campaign: Promise<void> | undefined;
  try {
    if (webhookCertDir !== undefined)
      servers.push(
        await serveWebhooks(options.webhookListen, webhookCertDir, context, metrics, () => synced),
      );
    servers.push(await serveProbes(options.listen, metrics, () => synced));
    const watches = (namespaces.length === 0 ? [''] : [...new Set(namespaces)]).flatMap((namespace) =>
      WATCHED.map((kind) => cache.watch(kind, namespace, abort.signal)),
    );
    if (options.clusterRoles) watches.push(cache.watch('ClusterMongoDBRole', '', abort.signal));
    synced = (await Promise.race([Promise.all(watches), stopped])) !== undefined;
    if (!synced) return;
    log.info('operator ready', { namespaces: namespaces.length === 0 ? 'all' : namespaces, kinds: WATCHED });
    campaign = election.run(abort.signal, () => manager.reconcileAll());
    await stopped;
  } finally {
    // The Lease is released only after the last write.
    await manager.close();
    abort.abort();
    await Promise.all([campaign, ...servers.map((close) => close())]);
  }
}
