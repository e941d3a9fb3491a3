/**
 * Generates a release's Secrets, copies its CA and API key to where they are used, and expands the control plane's
 * claim. Every replica does this, because the webhooks need the certificate before a leader is elected.
 */

import { hash } from 'node:crypto';
import { parse } from 'yaml';
import { equalValues } from '../../base/equal.ts';
import type { Log } from '../../base/log.ts';
import type { Risk } from '../../model/kinds/risk.ts';
import type { Loose } from '../../model/schema/paths.ts';
import { decodeSecret } from '../controllers/reader.ts';
import { encodeSecret } from '../controllers/scope.ts';
import { hasStatus, messageOf } from '../http.ts';
import type { KubeClient } from '../kubernetes/client.ts';
import { contains, quantity } from '../plan/merge.ts';
import type { KubeObject, Manifest, StringMap } from '../plan/objects.ts';
import { clusterNode, strandedControlPlane } from '../plan/placement.ts';
import { riskText } from '../plan/risks.ts';
import type { Claim } from '../plan/shapes.ts';
import type { WebhookCredentials } from '../servers.ts';
import {
  completedWebhooks,
  controlPlaneRisks,
  deletedWith,
  evictionToken,
  mayHoldStore,
  newApiKey,
  newCertificate,
  newMasterKey,
  newMetricsToken,
  type Release,
  releaseSchema,
  startFailure,
  withoutEnforcer,
} from './objects.ts';
import { afterCheck, checkObject, isFailedCall, REACHABLE, type WebhookCheck } from './webhookCheck.ts';

/** The annotation on a claim whose volume was created for the node of its first pod. */
const SELECTED_NODE = 'volume.kubernetes.io/selected-node';

export class ReleaseMaintainer {
  /** Undefined until the TLS Secret has been read, and null if the release has no webhooks. */
  credentials: WebhookCredentials | null | undefined;
  /** The deletions that endanger the control plane, as of the last `sync`. */
  risks: readonly Risk[] = [];
  /** Why the control plane does not start, as of the last `sync`. */
  failure: string | undefined;
  /** Present while the control plane is tied to an unreachable node. */
  stranded: Risk | undefined;
  #webhookCheck: WebhookCheck = REACHABLE;
  onRisks = (): void => {};
  readonly #client: KubeClient;
  readonly #namespace: string;
  readonly #configMap: string;
  readonly #log: Log;
  readonly #failures = new Map<string, string>();
  /** Only an installation generates the master key. One that disappears later is still needed. */
  #hadMasterKey = false;

  constructor(client: KubeClient, namespace: string, configMap: string, log: Log) {
    this.#client = client;
    this.#namespace = namespace;
    this.#configMap = configMap;
    this.#log = log;
  }

  /** Never rejects. A part that fails is logged, and does not hold up the others. */
  async sync(): Promise<void> {
    const release = await this.#attempt('read the release settings', () => this.#read());
    if (release === undefined) return;
    const { name, namespace, existingSecrets } = release;
    const [ca, apiKey] = await Promise.all([
      this.#attempt('provide the certificate', () => this.#certificate(release)),
      existingSecrets.credentials
        ? undefined
        : this.#attempt('generate the API key', () => this.#ensure(`${name}-credentials`, newApiKey)),
      this.#attempt('generate the master key', () => this.#masterKey(release)),
      release.metricsToken &&
        this.#attempt('generate the metrics token', () => this.#ensure(`${name}-metrics`, newMetricsToken)),
      this.#attempt("expand the control plane's volume", () => this.#expand(release)),
      this.#attempt("check the control plane's volume", () => this.#updateRisks(release)),
      this.#attempt("check the control plane's node", () => this.#updateStranded(release)),
    ]);
    await Promise.all(
      [...new Set([namespace, ...release.projectNamespaces])].map((target) =>
        this.#attempt(`provide the project in namespace ${target}`, () =>
          this.#distribute(release, target, ca, apiKey),
        ),
      ),
    );
  }

  /** Present while the API server cannot call the webhooks. */
  get unreachableWebhooks(): Risk | undefined {
    return this.#webhookCheck.risk;
  }

  /** Makes the API server call a webhook. Never rejects. It is not part of `sync`, because a blocked call lasts until its timeout. */
  async checkWebhooks(): Promise<void> {
    await this.#attempt('check the webhooks', async () => {
      const release = await this.#read();
      const failure = await this.#client.create(checkObject(release), true).then(
        () => undefined,
        (error: unknown) => (isFailedCall(error) ? messageOf(error) : Promise.reject(error)),
      );
      const before = this.unreachableWebhooks;
      this.#webhookCheck = afterCheck(this.#webhookCheck, release, failure);
      const risk = this.unreachableWebhooks;
      if (risk === before) return;
      if (risk === undefined) this.#log.info('the API server reaches the webhooks again');
      else this.#log.warn(riskText(risk), { reason: risk.reason });
      this.onRisks();
    });
  }

  async findRisks(known?: Release): Promise<readonly Risk[]> {
    const release = known ?? (await this.#read());
    const { name, namespace, existingSecrets } = release;
    const [pod, claim, hasKey] = await Promise.all([
      this.#client.get('Pod', namespace, `${name}-server-0`),
      this.#claim(release),
      existingSecrets.masterKey || this.#client.get('Secret', namespace, `${name}-master-key`),
    ]);
    this.failure = pod && startFailure(pod);
    return pod === undefined ? [] : controlPlaneRisks(name, pod, claim, hasKey !== undefined);
  }

  async #updateRisks(release: Release): Promise<void> {
    const risks = await this.findRisks(release);
    if (equalValues(risks, this.risks)) return;
    this.risks = risks;
    for (const risk of risks) this.#log.warn(riskText(risk), { reason: risk.reason });
    this.onRisks();
  }

  async #updateStranded(release: Release): Promise<void> {
    const stranded = await this.#findStranded(release);
    if (equalValues(stranded, this.stranded)) return;
    this.stranded = stranded;
    if (stranded !== undefined) this.#log.warn(riskText(stranded), { reason: stranded.reason });
    this.onRisks();
  }

  /**
   * Looks for a control plane that is tied to an unreachable node. A pod that is Ready costs no request
   * for its node, which the operator may not be allowed to read.
   */
  async #findStranded(release: Release): Promise<Risk | undefined> {
    const { namespace } = release;
    const pod = await this.#client.get('Pod', namespace, `${release.name}-server-0`);
    const has = (wanted: string, value: string): boolean =>
      pod?.status?.conditions?.some(({ type, status }) => type === wanted && status === value) === true;
    if (pod === undefined || has('Ready', 'True')) return undefined;
    const claim = has('PodScheduled', 'False') ? await this.#claim(release) : undefined;
    const name = pod.spec?.nodeName ?? claim?.metadata.annotations?.[SELECTED_NODE];
    const node = name === undefined ? undefined : await this.#client.get('Node', '', name);
    return node && strandedControlPlane(namespace, pod.metadata.name, clusterNode(node), claim !== undefined);
  }

  async #attempt<T>(action: string, work: () => Promise<T>): Promise<T | undefined> {
    try {
      // After a conflict, the second attempt sees what the other replica wrote.
      const result = await work().catch((error) => (hasStatus(error, 409) ? work() : Promise.reject(error)));
      this.#failures.delete(action);
      return result;
    } catch (error) {
      const message = messageOf(error);
      if (this.#failures.get(action) !== message) this.#log.warn(`cannot ${action}`, { error: message });
      this.#failures.set(action, message);
      return undefined;
    }
  }

  async #read(): Promise<Release> {
    const configMap = await this.#client.get('ConfigMap', this.#namespace, this.#configMap);
    const text = configMap?.data?.['release.yaml'];
    if (text === undefined) throw new Error(`ConfigMap ${this.#configMap} has no key release.yaml`);
    return { ...releaseSchema.parse(parse(text)), namespace: this.#namespace };
  }

  /** A Secret that exists is never changed. */
  async #ensure(
    name: string,
    generate: () => StringMap | Promise<StringMap>,
    fields: Loose = {},
  ): Promise<KubeObject> {
    const stored = await this.#client.get('Secret', this.#namespace, name);
    if (stored !== undefined) return stored;
    const metadata = { namespace: this.#namespace, name };
    const data = encodeSecret(await generate());
    const created = await this.#client.create({
      apiVersion: 'v1',
      kind: 'Secret',
      metadata,
      data,
      ...fields,
    });
    this.#log.info('generated a Secret', { name });
    return created;
  }

  #claim({ name, namespace }: Release): Promise<Claim | undefined> {
    return this.#client.get('PersistentVolumeClaim', namespace, `data-${name}-server-0`);
  }

  async #masterKey(release: Release): Promise<void> {
    if (release.existingSecrets.masterKey) return;
    const { namespace } = release;
    const name = `${release.name}-master-key`;
    const generate = async (): Promise<StringMap> => {
      const lease = await this.#client.get('Lease', namespace, `${release.name}-operator`);
      if (!this.#hadMasterKey && !mayHoldStore(await this.#claim(release), lease)) return newMasterKey();
      throw new Error(
        `Secret ${name} is missing, and a new key cannot open the existing store; create the Secret from your copy. Only for an empty store: kubectl -n ${namespace} create secret generic ${name} --from-file belay-master-key=<(openssl rand -hex 32)`,
      );
    };
    await this.#ensure(name, generate, { immutable: true });
    this.#hadMasterKey = true;
  }

  /** Returns the CA. */
  async #certificate(release: Release): Promise<string> {
    const { name, namespace, existingSecrets } = release;
    const secret = existingSecrets.tls
      ? await this.#client.get('Secret', namespace, existingSecrets.tls)
      : await this.#ensure(`${name}-tls`, () => newCertificate(release), { type: 'kubernetes.io/tls' });
    const { 'tls.crt': cert, 'tls.key': key, 'ca.crt': included } = decodeSecret(secret);
    const ca = release.caCertificate || included;
    if (!cert || !key || !ca)
      throw new Error(
        `Secret ${existingSecrets.tls || `${name}-tls`} must have the keys tls.crt and tls.key, and ca.crt unless caCertificate is set`,
      );
    if (!release.webhooks) this.credentials = null;
    else await this.#attempt('complete the webhooks', () => this.#webhooks(release, { cert, key, ca }));
    return ca;
  }

  async #webhooks(
    release: Release,
    { cert, key, ca }: Readonly<Record<'cert' | 'key' | 'ca', string>>,
  ): Promise<void> {
    const token = await this.#completeWebhooks('ValidatingWebhookConfiguration', release, key, ca);
    this.credentials = { cert, key, tokenHash: hash('sha256', token) };
    await this.#completeWebhooks('MutatingWebhookConfiguration', release, key, ca);
  }

  /** Completes a webhook configuration, and returns the eviction token. */
  async #completeWebhooks(
    kind: `${'Validating' | 'Mutating'}WebhookConfiguration`,
    { name, namespace }: Release,
    key: string,
    ca: string,
  ): Promise<string> {
    const stored = await this.#client.get(kind, '', `${name}.${namespace}`);
    if (stored === undefined) throw new Error(`${kind} ${name}.${namespace} does not exist`);
    const token = evictionToken(stored, key);
    const webhooks = completedWebhooks(stored, ca, token);
    const managedFields = withoutEnforcer(stored);
    if (managedFields !== undefined || !equalValues(webhooks, stored['webhooks'])) {
      // Left behind by a deleted namespace, it would refuse evictions in the other watched ones.
      const owner = await this.#client.get('Namespace', '', namespace);
      const metadata = { ...stored.metadata, ...(owner && deletedWith(owner)), ...managedFields };
      await this.#client.replace({ ...stored, metadata, webhooks });
    }
    return token;
  }

  async #expand(release: Release): Promise<void> {
    const claim = release.storage ? await this.#claim(release) : undefined;
    const requested = quantity(claim?.spec?.resources?.requests?.storage);
    if (claim === undefined || !(quantity(release.storage) > requested)) return;
    await this.#client.patch(claim, { spec: { resources: { requests: { storage: release.storage } } } });
    this.#log.info("expanding the control plane's volume", { size: release.storage });
  }

  async #distribute(
    release: Release,
    namespace: string,
    ca: string | undefined,
    apiKey: KubeObject | undefined,
  ): Promise<void> {
    const header = (kind: 'Secret' | 'ConfigMap', suffix: string, more: Loose = {}): Manifest => ({
      apiVersion: 'v1',
      kind,
      metadata: { namespace, name: `${release.name}-${suffix}`, ...more },
    });
    const isOwn = namespace === release.namespace;
    const project = isOwn
      ? undefined
      : await this.#client.get('ConfigMap', namespace, `${release.name}-project`);
    // Helm refuses to take over the ConfigMap of another release with this name, and so must the operator.
    if (!isOwn && !project?.data?.baseUrl?.includes(`//${release.hostname}:`))
      throw new Error(`ConfigMap ${release.name}-project is missing or belongs to another release`);
    // The CA's ConfigMap has no owner, because database pods mount it and outlive the release.
    if (ca !== undefined) await this.#write({ ...header('ConfigMap', 'ca'), data: { 'mms-ca.crt': ca } });
    if (project !== undefined && apiKey !== undefined && !release.vault)
      await this.#write({
        ...header('Secret', 'credentials', deletedWith(project)),
        data: apiKey['data'] ?? {},
      });
  }

  async #write(desired: Manifest): Promise<void> {
    const stored = await this.#client.get(desired.kind, desired.metadata.namespace, desired.metadata.name);
    if (stored === undefined) await this.#client.create(desired);
    else if (!contains(stored, desired)) await this.#client.patch(stored, desired);
  }
}
