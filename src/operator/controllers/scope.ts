/** One reconcile of one resource: its writes to Kubernetes and the status that it collects. */
import { randomUUID } from 'node:crypto';
import { equalValues } from '../../base/equal.ts';
import type { Problem } from '../../base/error.ts';
import { formatMoment, MINUTE } from '../../base/units.ts';
import type { BelayObject } from '../../model/index.ts';
import type { Risk } from '../../model/kinds/risk.ts';
import type { Loose } from '../../model/schema/paths.ts';
import { ApiError, hasStatus, messageOf } from '../http.ts';
import type { KubeClient } from '../kubernetes/client.ts';
import { ownershipConflict, specHash, stamped } from '../plan/apply.ts';
import { EVENT_MESSAGE_LIMIT } from '../plan/health.ts';
import {
  controllerOf,
  idOf,
  isDeleting,
  type Manifest,
  OPERATOR,
  ownedBy,
  type StringMap,
} from '../plan/objects.ts';
import { OPERATOR_ANNOTATION, operatorOf } from '../plan/ownership.ts';
import type { Resource } from '../plan/shapes.ts';
import { failed, Halt, pending } from '../plan/status.ts';
import { check, describeProblem, type Server } from '../plan/validate.ts';
import { VaultFault } from '../vault/fault.ts';
import { type Context, decodeSecret, Reader } from './reader.ts';

/** How long a deletion waits for an unreachable project. */
const CLEANUP_LIMIT = 2 * MINUTE;

export function refuse(problems: readonly Problem[], prefix = ''): void {
  if (problems.length > 0)
    throw new Halt(failed('InvalidSpec', prefix + problems.map(describeProblem).join('; ')));
}

export const encodeSecret = (data: StringMap): StringMap =>
  Object.fromEntries(
    Object.entries(data).map(([key, value]) => [key, Buffer.from(value).toString('base64')]),
  );

export class Scope extends Reader {
  resource: Resource;
  /** Fields to change in the status; undefined removes one. */
  readonly status: Record<string, unknown> = {};
  readonly warnings: string[] = [];
  /** What a MongoDB's pods keep from an earlier release. Undefined if the reconcile ended before that was known. */
  upgradeRisks: readonly Risk[] | undefined;

  constructor(context: Context, resource: Resource, dependOn: (key: string) => void) {
    super(context, dependOn);
    this.resource = resource;
  }

  get namespace(): string {
    return this.resource.metadata.namespace;
  }

  /** The resource in belay.dev/v1 form. Halts if it is invalid. */
  validated<T extends BelayObject>(server?: Server): T {
    const { object, problems, warnings } = check(this.resource, undefined, server);
    this.warnings.push(...warnings.map(describeProblem));
    refuse(problems);
    return object as T;
  }

  /** Returns the client for a write, unless leadership was lost during the reconcile. */
  asLeader<T>(client: T): T {
    if (!this.context.election.isLeader) throw new ApiError(412, 'This replica is no longer the leader');
    return client;
  }

  get writer(): KubeClient {
    return this.asLeader(this.context.client);
  }

  /** Halts if another object has that name. */
  async checkOwnership(desired: Manifest): Promise<void> {
    const { kind, metadata } = desired;
    // The cache does not hold objects that others created.
    const stored = await this.context.client.get(kind, metadata.namespace, metadata.name);
    const conflict = stored && ownershipConflict(stored, desired);
    if (conflict !== undefined) throw new Halt(conflict);
  }

  async apply(desired: Manifest): Promise<void> {
    await this.checkOwnership(desired);
    const applied = this.context.cache.record(await this.writer.apply(stamped(desired)));
    this.context.accepted.set(applied.metadata.uid, specHash(applied));
  }

  /** Sets the whole content of a Secret that the resource owns. Empty data deletes it. */
  async writeSecret(name: string, data: StringMap): Promise<void> {
    const stored = await this.content('Secret', `${this.namespace}/${name}`);
    const own = stored !== undefined && controllerOf(stored)?.uid === this.resource.metadata.uid;
    if (Object.keys(data).length === 0) return own ? this.writer.delete(stored) : undefined;
    if (own && equalValues(decodeSecret(stored), data)) return;
    const desired = { ...ownedBy(this.resource, 'Secret', name), data: encodeSecret(data) };
    const conflict = stored && ownershipConflict(stored, desired);
    if (conflict !== undefined) throw new Halt(conflict);
    const removed = Object.fromEntries(Object.keys(stored?.data ?? {}).map((key) => [key, null]));
    const metadata = { ...desired.metadata, resourceVersion: stored?.metadata.resourceVersion };
    this.context.cache.record(
      await (stored === undefined
        ? this.writer.create(desired)
        : this.writer.patch(stored, { metadata, data: { ...removed, ...desired.data } })),
    );
  }

  get #finalizer(): string {
    return this.resource.kind === 'MongoDBUser' ? 'mongodb.com/v1.userRemovalFinalizer' : 'belay.dev/cleanup';
  }

  get hasFinalizer(): boolean {
    return this.resource.metadata.finalizers?.includes(this.#finalizer) === true;
  }

  /** Adding the finalizer also claims the resource for this operator. */
  async setFinalizer(present: boolean): Promise<void> {
    const { name } = this.context.election.identity;
    if (present === this.hasFinalizer && (!present || operatorOf(this.resource) === name)) return;
    const { finalizers = [], resourceVersion } = this.resource.metadata;
    const change = present
      ? {
          finalizers: [...new Set([...finalizers, this.#finalizer])],
          annotations: { [OPERATOR_ANNOTATION]: name },
        }
      : { finalizers: finalizers.filter((other) => other !== this.#finalizer) };
    this.resource = await this.writer.patch(this.resource, { metadata: { resourceVersion, ...change } });
    if (!isDeleting(this.resource)) this.context.cache.record(this.resource);
  }

  /** Writes status fields now. Returns whether they changed. */
  async saveStatus(fields: Loose): Promise<boolean> {
    const status = { ...this.resource.status, ...fields };
    if (equalValues(status, this.resource.status)) return false;
    this.resource = this.context.cache.record(
      await this.writer.replace({ ...this.resource, status }, '/status'),
    );
    return true;
  }

  /** Runs the cleanup of a deleted resource, and gives up on an unreachable project so that the namespace can be deleted. */
  async cleanUp(work: () => Promise<unknown>): Promise<void> {
    try {
      await work();
    } catch (error) {
      if (hasStatus(error, 412)) throw error;
      // Vault's outage says nothing about the project, which would keep the deployment.
      if (error instanceof VaultFault)
        throw new Halt({
          ...error.outcome,
          message: `${error.message}. To delete the resource and leave its project as it is, remove the finalizer ${this.#finalizer}`,
        });
      // A server that refuses, as for an unpublished draft, would keep the deployment in the project for good.
      if (hasStatus(error, 400, 409, 422, 423, 429))
        throw new Halt(
          pending(
            'CleanupRefused',
            `The project refuses the removal, which is retried: ${error.message}. To leave the project as it is, remove the finalizer ${this.#finalizer}`,
          ),
        );
      if (Date.now() - Date.parse(this.resource.metadata.deletionTimestamp ?? '') < CLEANUP_LIMIT)
        throw error;
      await this.event(
        'Warning',
        'CleanupSkipped',
        `The resource was not removed from its project: ${messageOf(error)}`,
      );
    }
  }

  /** Logs and records an Event. A failure to record it does not fail the reconcile. */
  async event(type: 'Normal' | 'Warning', reason: string, message: string): Promise<void> {
    const { apiVersion, kind, metadata } = this.resource;
    const { name, namespace, uid } = metadata;
    const { log } = this.context;
    const now = formatMoment(Date.now());
    log[type === 'Warning' ? 'warn' : 'info'](message, { kind, resource: idOf(this.resource), reason });
    await this.writer
      .create({
        apiVersion: 'v1',
        kind: 'Event',
        metadata: { namespace, name: randomUUID() },
        involvedObject: { apiVersion, kind, namespace, name, uid },
        source: { component: OPERATOR },
        type,
        reason,
        message: message.slice(0, EVENT_MESSAGE_LIMIT),
        firstTimestamp: now,
        lastTimestamp: now,
        count: 1,
      })
      .catch((error) => log.warn('cannot record an Event', { error: messageOf(error) }));
  }
}
