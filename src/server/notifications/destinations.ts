/** Destinations are objects of an internal kind, which the generic routes do not serve. Their URLs are sealed. */

import { randomUUID } from 'node:crypto';
import { isIP } from 'node:net';
import { z } from 'zod';
import { BelayError } from '../../base/error.ts';
import { type Secret, secret } from '../../base/secret.ts';
import { formatMoment } from '../../base/units.ts';
import { keyOf } from '../../engine/informer.ts';
import { listAll } from '../../engine/listAll.ts';
import type { StoredObject } from '../../engine/store.ts';
import { isDnsLabel } from '../../model/index.ts';
import {
  type DeliveryStatus,
  type Destination,
  type TestResult,
  WEBHOOK_FORMATS,
} from '../../protocol/notifications.ts';
import type { ApiDeps } from '../deps.ts';
import { recordKey } from '../opsmanager/records.ts';
import { MAX_DESTINATIONS } from './limits.ts';
import { EMPTY_OUTBOX, statusOf } from './outbox.ts';
import { type Send, type SendFailure, sendWebhook } from './webhook.ts';

export const DESTINATION_KIND = 'NotificationDestination';

type Deps = Pick<ApiDeps, 'store' | 'secrets' | 'clock'>;

export const DESTINATION_REQUEST = z.strictObject({
  url: z
    .string({ error: 'is required: the URL of the webhook' })
    .max(2048, { error: 'must have at most 2048 characters' })
    .refine((text) => /^https?:\/\/\S+$/i.test(text) && URL.canParse(text), {
      error: 'must be an http or https URL',
    })
    .describe('Stored encrypted, and never returned.'),
  format: z
    .enum(WEBHOOK_FORMATS, { error: `must be one of ${WEBHOOK_FORMATS.join(', ')}` })
    .optional()
    .describe('Defaults to slack for hooks.slack.com, and otherwise to generic.'),
  namespaces: z
    .array(z.string().refine((text) => isDnsLabel(text), { error: 'must be the name of a namespace' }))
    .min(1, { error: 'must not be empty; omit it for the whole installation' })
    .max(100, { error: 'must have at most 100 entries' })
    .optional()
    .describe('Report only the databases of these namespaces.'),
});
export type DestinationRequest = z.output<typeof DESTINATION_REQUEST>;

export type Settings = Omit<Destination, 'name' | 'domain' | 'status'>;

interface DestinationSpec extends Omit<Destination, 'name' | 'status'> {
  /** A new name for each URL, so that the object and its URL change together. */
  readonly urlSecret: string;
}

declare module '../../base/objectTypes.ts' {
  interface ObjectTypes {
    [DESTINATION_KIND]: { spec: DestinationSpec; status: DeliveryStatus };
  }
}

export type StoredDestination = StoredObject<typeof DESTINATION_KIND>;

function present(object: StoredDestination): Destination {
  const { urlSecret: _, ...spec } = object.spec;
  const status = { ...statusOf(EMPTY_OUTBOX), ...object.status };
  return { name: object.metadata.name, ...spec, status };
}

export const listDestinations = async ({ store }: Deps): Promise<readonly Destination[]> =>
  (await listAll(store, DESTINATION_KIND)).map(present);

async function find({ store }: Deps, name: string): Promise<StoredDestination> {
  const object = await store.get(recordKey(DESTINATION_KIND, name));
  if (object !== null) return object;
  throw new BelayError('NotFound', `destination ${name} does not exist`, {
    retry: 'never',
    fix: 'see: belay notifications list',
  });
}

function refuseDeclared(object: StoredDestination | undefined): void {
  if (object?.spec.declared)
    throw new BelayError('Refused', `destination ${object.metadata.name} is declared in the configuration`, {
      retry: 'never',
      fix: "change the Helm chart's value `notifications` or the Secret that it names; without the chart, the file of --notifications-file",
    });
}

export const settingsOf = ({ url, format, namespaces }: Partial<DestinationRequest>): Settings => ({
  format: format ?? (URL.parse(url ?? '')?.hostname === 'hooks.slack.com' ? 'slack' : 'generic'),
  ...(namespaces && { namespaces }),
});

export async function setDestination(
  deps: Deps,
  name: string,
  request: DestinationRequest,
): Promise<Destination> {
  const all = await listAll(deps.store, DESTINATION_KIND);
  const old = all.find(({ metadata }) => metadata.name === name);
  refuseDeclared(old);
  if (old === undefined && all.length >= MAX_DESTINATIONS)
    throw new BelayError('Refused', `an installation can have at most ${MAX_DESTINATIONS} destinations`, {
      retry: 'never',
      fix: 'remove one, or let one cover several namespaces',
    });
  return storeDestination(deps, name, secret(request.url), settingsOf(request), old);
}

/** Replacing a destination keeps its undelivered notifications. */
export async function storeDestination(
  { store, secrets }: Deps,
  name: string,
  url: Secret<string> | null,
  settings: Settings,
  old: StoredDestination | undefined,
): Promise<Destination> {
  const hostname = url === null ? '' : new URL(url.reveal()).hostname;
  const domain = isIP(hostname) ? hostname : hostname.split('.').slice(-2).join('.');
  const spec: DestinationSpec = { ...settings, domain, urlSecret: `notifications/${randomUUID()}` };
  const key = recordKey(DESTINATION_KIND, name);
  if (url !== null) await secrets.put(spec.urlSecret, url);
  if (old === undefined) return present(await store.create({ ...key, spec }));
  await store.update(key, { spec });
  await secrets.delete(old.spec.urlSecret);
  return present({ ...old, spec });
}

export async function removeDestination(deps: Deps, name: string): Promise<void> {
  const object = await find(deps, name);
  refuseDeclared(object);
  await deleteDestination(deps, object);
}

export async function deleteDestination(deps: Deps, object: StoredDestination): Promise<void> {
  await deps.store.update(keyOf(object), { delete: true });
  await deps.secrets.delete(object.spec.urlSecret);
}

export async function deliver(
  { secrets, send = sendWebhook }: Pick<Deps, 'secrets'> & { readonly send?: Send },
  destination: StoredDestination,
  notification: Parameters<Send>[2],
): Promise<SendFailure | null> {
  const { urlSecret, format, problem = 'its URL is missing; set it again' } = destination.spec;
  const url = await secrets.get(urlSecret);
  return url === null ? { message: problem } : send(url, format, notification);
}

/** One attempt from this control plane, which bypasses the queue. */
export async function testDestination(deps: Deps, name: string): Promise<TestResult> {
  const failure = await deliver(deps, await find(deps, name), {
    id: randomUUID(),
    alerts: [
      {
        key: 'Test/ControlPlane//belay',
        state: 'firing',
        type: 'Test',
        severity: 'warning',
        kind: 'ControlPlane',
        namespace: '',
        name: 'belay',
        message: `this is a test of the destination ${name}; no action is needed`,
        remedies: [],
        startedAt: formatMoment(deps.clock.now()),
      },
    ],
  });
  return { delivered: failure === null, message: failure?.message ?? 'the receiver accepted the test' };
}
