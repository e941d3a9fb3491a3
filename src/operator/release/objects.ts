/** The objects of a Helm release that cannot be rendered, because they contain generated values. */
import { hash, randomBytes } from 'node:crypto';
import { z } from 'zod';
import type { Risk } from '../../model/kinds/risk.ts';
import { kubectl } from '../../model/remedies/kubectl.ts';
import { type Loose, listAt, textAt } from '../../model/schema/paths.ts';
import { issueFromNewCa, splitCombined } from '../../security/ca.ts';
import { generateMasterKeyText } from '../../security/seal.ts';
import { claimRisk, terminatingClaims } from '../plan/claims.ts';
import { merge } from '../plan/merge.ts';
import { isDeleting, type KubeObject, type StringMap } from '../plan/objects.ts';
import type { Claim, Lease, Pod, WebhookConfiguration } from '../plan/shapes.ts';

/** The chart's release.yaml. An empty text means that the value is not set. */
export const releaseSchema = z.object({
  name: z.string().min(1),
  existingSecrets: z.object({ masterKey: z.string(), credentials: z.string(), tls: z.string() }),
  caCertificate: z.string(),
  hostname: z.string(),
  projectNamespaces: z.array(z.string()),
  webhooks: z.boolean(),
  /** With Vault, nothing would read a copy of the API key. */
  vault: z.boolean().default(false),
  metricsToken: z.boolean().optional(),
  storage: z.string(),
});
export type Release = z.output<typeof releaseSchema> & { readonly namespace: string };

export const newMasterKey = (): StringMap => ({ 'belay-master-key': generateMasterKeyText().reveal() });

export const newApiKey = (): StringMap => ({
  publicKey: randomBytes(6).toString('hex'),
  privateKey: randomBytes(20).toString('hex'),
});

export const newMetricsToken = (): StringMap => ({ token: randomBytes(32).toString('hex') });

export async function newCertificate({
  name,
  namespace,
  hostname,
}: Pick<Release, 'name' | 'namespace' | 'hostname'>): Promise<StringMap> {
  const names = [hostname, `${name}-webhook.${namespace}.svc`, 'localhost'];
  const issued = await issueFromNewCa({ commonName: name, names, usages: ['server'] }, Date.now());
  const { keyPem, certificatePem } = splitCombined(issued.combinedPem.reveal());
  return { 'ca.crt': issued.caPem, 'tls.crt': certificatePem, 'tls.key': keyPem };
}

/**
 * Whether a control plane may have written to the claim. It cannot start without a master key, so it has not if the
 * claim is newer than the last sign of an operator, as in a first installation.
 */
export function mayHoldStore(claim: Claim | undefined, lease: Lease | undefined): boolean {
  const renewed = lease?.spec?.renewTime;
  if (claim === undefined || renewed === undefined) return false;
  return Date.parse(claim.metadata.creationTimestamp) <= Date.parse(renewed);
}

/** The deleted objects of which only the control plane's pod still has a copy. */
export function controlPlaneRisks(
  release: string,
  pod: Pod,
  claim: Claim | undefined,
  hasMasterKey: boolean,
): readonly Risk[] {
  const risks = terminatingClaims([pod], claim === undefined ? [] : [claim]).map((one) =>
    claimRisk(one, false),
  );
  if (hasMasterKey || isDeleting(pod) || pod.status?.phase !== 'Running') return risks;
  const { namespace, name } = pod.metadata;
  const secret = `${release}-master-key`;
  const read = `${kubectl(namespace, 'exec', name, '-c', 'server')} -- cat /etc/belay/belay-master-key`;
  const create = kubectl(
    namespace,
    'create',
    'secret',
    'generic',
    secret,
    '--from-file=belay-master-key=/dev/stdin',
  );
  return [
    // Restarting the pod, which keeps its volume, needs the key.
    {
      reason: 'MasterKeyMissing',
      object: `Secret/${namespace}/${secret}`,
      message: `Secret ${namespace}/${secret} was deleted, and pod ${name} has the master key only until it ends`,
      remedies: [
        {
          action: 'SaveMasterKey',
          description: 'create the Secret again from the copy in the pod',
          command: `key=$(${read}) && printf '%s\\n' "$key" | ${create}`,
          losesData: false,
        },
      ],
    },
    ...risks,
  ];
}

const base64 = (text: string): string => Buffer.from(text).toString('base64');

/** The derived token equals that of chart 0.2.0. */
export const evictionToken = (configuration: KubeObject | undefined, tlsKey: string): string =>
  configuration?.metadata.annotations?.['belay.dev/eviction-token'] ??
  hash('sha256', `eviction:${base64(tlsKey)}`);

export const completedWebhooks = (
  configuration: WebhookConfiguration,
  ca: string,
  token: string,
): readonly Loose[] =>
  (configuration.webhooks ?? []).map((webhook) =>
    merge(
      webhook,
      { clientConfig: { caBundle: base64(ca) } },
      webhook.name === 'evict.belay.dev' && {
        clientConfig: { service: { path: `/evict/${token}` } },
      },
    ),
  );

/**
 * The metadata that ends the ownership of AKS's enforcer, if it has edited the webhooks before the chart turned it off. Otherwise Helm
 * could never change `watchNamespaces` in their selectors.
 */
export function withoutEnforcer({ metadata }: KubeObject): Loose | undefined {
  const all = listAt(metadata, 'managedFields');
  const managedFields = all.filter((entry) => textAt(entry, 'manager') !== 'admissionsenforcer');
  const isOff = metadata.annotations?.['admissions.enforcer/disabled'] === 'true';
  return isOff && managedFields.length < all.length ? { managedFields } : undefined;
}

/** The metadata of an object that is deleted with `owner`. */
export const deletedWith = ({ apiVersion, kind, metadata: { name, uid } }: KubeObject): Loose => ({
  ownerReferences: [{ apiVersion, kind, name, uid }],
});

/** The end of the control plane's output, if its container has exited and is not ready again. A refused upgrade says there what to do. */
export function startFailure({ status }: Pod): string | undefined {
  const { ready, state, lastState } = status?.containerStatuses?.find(({ name }) => name === 'server') ?? {};
  const output = (state?.terminated ?? lastState?.terminated)?.message?.trim();
  return ready || !output ? undefined : `the control plane does not start: ${output.slice(-1_500)}`;
}
