/**
 * Rotates the control-plane CA or a database's CA. A user starts a rotation and confirms that clients have the new bundle.
 * Members follow through their planner and agents through the channel. The phase is stored with the CA, so any control
 * plane can continue a rotation.
 */

import type { CaStatus, SkippedDatabase } from '../../api/certificates.ts';
import type { Clock } from '../../base/clock.ts';
import { belay } from '../../base/commandLine.ts';
import { asBelayError, BelayError, refused } from '../../base/error.ts';
import type { Log } from '../../base/log.ts';
import { waitingPeriod } from '../../base/periods.ts';
import { DAY, type Millis, SECOND } from '../../base/units.ts';
import type { Agents } from '../../channel/agents.ts';
import type { AgentServer } from '../../channel/index.ts';
import { listAll } from '../../engine/listAll.ts';
import type { ObjectMetadata, Store } from '../../engine/store.ts';
import type { RepeatedTasks } from '../../engine/tasks.ts';
import { DATABASE_CAS } from '../../mongodb/effects/core/names.ts';
import { watchSealed } from '../../mongodb/effects/core/sealedWatch.ts';
import {
  type CertificateHolder,
  holdersOf,
  outdatedHolders,
} from '../../mongodb/plan/changes/tls/caRotation.ts';
import { CERTIFICATE_RENEWAL } from '../../mongodb/plan/core/limits.ts';
import type { State } from '../../mongodb/plan/core/types.ts';
import { CLOCK_WRONG } from '../../protocol/clocks.ts';
import type { ReplaceableAuthority } from '../../security/ca.ts';
import type { StoredDatabaseCas } from './databaseCas.ts';
import { CERTIFICATE_LIFE } from './hostKeys.ts';

const POLL_INTERVAL: Millis = 5 * SECOND;
/** Minimum length of a phase: every control plane has read it by then, and effects that started before it have ended. */
export const CA_PHASE_MINIMUM: Millis = waitingPeriod(40 * SECOND);
/** Maximum number of names in a list of the status. */
const LISTED = 20;

export interface CaRotationDeps {
  /** The control-plane CA. */
  readonly ca: ReplaceableAuthority;
  readonly databaseCas: StoredDatabaseCas;
  readonly store: Store;
  readonly agents: Pick<AgentServer, 'host' | 'hosts' | 'renewIdentity'> & Pick<Agents, 'findings'>;
  readonly clock: Clock;
  readonly log: Log;
  /** Called when the control-plane CA's bundle or issuer has changed. */
  readonly changed: () => void;
}

type Database = Pick<ObjectMetadata, 'uid' | 'namespace' | 'name'>;

type DatabaseWithCa = Database & { readonly ca: ReplaceableAuthority; readonly supplied: boolean };

/** Methods with an optional database act on the control-plane CA without one. */
export class CaRotation {
  readonly #deps: CaRotationDeps;
  readonly #renewing = new Set<string>();
  /** Databases whose CA another control plane may have changed. */
  readonly #stale = new Set<string>();
  readonly #subscriptions: readonly (() => void)[];
  #warnedAt: Millis = 0;

  constructor(deps: CaRotationDeps) {
    this.#deps = deps;
    this.#subscriptions = [
      deps.ca.onChange(() => {
        deps.log.info('certificate authority', { phase: deps.ca.phase });
        deps.changed();
      }),
      watchSealed({
        ...deps,
        prefix: DATABASE_CAS,
        changed: (name) => this.#stale.add(name.split('/')[1] ?? ''),
        ready: () => {},
      }),
    ];
  }

  addTasks(tasks: RepeatedTasks): void {
    tasks.repeat('CA rotation', POLL_INTERVAL, () => this.look());
  }

  close(): void {
    for (const unsubscribe of this.#subscriptions) unsubscribe();
  }

  /** Takes the automatic steps of all rotations. A failure of one CA does not delay the others. */
  async look(): Promise<void> {
    const { databaseCas, log } = this.#deps;
    const warn = (failure: unknown): void =>
      log.warn('certificate authority', { error: asBelayError(failure).message });
    await this.#advanceControlPlane().catch(warn);
    for (const uid of new Set([...this.#stale, ...databaseCas.rotating()]))
      await this.#advanceDatabase(uid).catch(warn);
  }

  async #advanceControlPlane(): Promise<void> {
    const { ca, clock, log } = this.#deps;
    await ca.refresh();
    this.#renewAgents();
    if (
      ca.authority.notAfter - clock.now() <= CERTIFICATE_RENEWAL &&
      Math.abs(clock.now() - this.#warnedAt) >= DAY
    ) {
      this.#warnedAt = clock.now();
      const notAfter = new Date(ca.authority.notAfter).toISOString();
      log.warn('the control-plane CA expires soon; run belay rotate ca', { notAfter });
    }
    if (ca.phase === 'switched' && this.#settled(ca) && (await this.status()).ready) await ca.retire();
  }

  async #advanceDatabase(uid: string): Promise<void> {
    const { databaseCas } = this.#deps;
    const ca = databaseCas.cached(uid) === null ? null : await databaseCas.read(uid);
    this.#stale.delete(uid);
    if (ca === this.#deps.ca || ca?.phase !== 'switched' || !this.#settled(ca)) return;
    if (outdatedHolders(ca.authority, await this.#members(uid, '')).length === 0) await ca.retire();
  }

  #settled(ca: ReplaceableAuthority): boolean {
    return Math.abs(this.#deps.clock.now() - ca.changedAt) >= CA_PHASE_MINIMUM;
  }

  /** Renews the certificate of each agent whose issuer or trust bundle is out of date, or which was issued under a wrong clock. */
  #renewAgents(): void {
    const { ca, agents, clock, log } = this.#deps;
    for (const { facts, connected } of agents.hosts()) {
      const { name, identity } = facts;
      if (!connected || identity === undefined || this.#renewing.has(name)) continue;
      const remainingLife = identity.notAfter - clock.now();
      const clocksAgree = !agents.findings?.(name).some(({ code }) => code === CLOCK_WRONG);
      const isMisdated = clocksAgree && (remainingLife <= 0 || remainingLife > CERTIFICATE_LIFE + DAY);
      if (!isMisdated && outdatedHolders(ca.authority, [{ name, ...identity }]).length === 0) continue;
      this.#renewing.add(name);
      agents
        .renewIdentity(name)
        .catch((failure) => {
          log.warn('agent certificate renewal failed', { host: name, error: asBelayError(failure).message });
        })
        .finally(() => this.#renewing.delete(name));
    }
  }

  async #members(uid: string, prefix: string): Promise<readonly CertificateHolder[]> {
    const state = (await this.#deps.store.loadState(uid))?.value as State | undefined;
    return state === undefined ? [] : holdersOf(prefix, state);
  }

  /** A disconnected host delays the rotation, which would otherwise lock it out. */
  async #hosts(): Promise<readonly CertificateHolder[]> {
    const { store, agents } = this.#deps;
    const holders: CertificateHolder[] = [];
    for (const { metadata } of await listAll(store, 'Host')) {
      const report = agents.host(metadata.name);
      const identity = report?.connected ? report.facts.identity : undefined;
      const why = report?.connected ? '' : ' (not connected)';
      const name = `host ${metadata.name}${why}`;
      holders.push({ name, trust: identity?.trust ?? null, issuer: identity?.issuer ?? null });
    }
    return holders;
  }

  async #databases(): Promise<readonly DatabaseWithCa[]> {
    const { store, databaseCas } = this.#deps;
    const found: DatabaseWithCa[] = [];
    for (const { metadata, spec } of await listAll(store, 'MongoDB')) {
      if (databaseCas.cached(metadata.uid) === null) await databaseCas.read(metadata.uid);
      const ca = databaseCas.cached(metadata.uid);
      const supplied = spec.security.tls.certsSecretPrefix ?? spec.kubernetes?.caFile;
      if (ca !== null) found.push({ ...metadata, ca, supplied: supplied !== undefined });
    }
    return found;
  }

  async #caOf(database: Database | undefined): Promise<ReplaceableAuthority> {
    const { ca, databaseCas } = this.#deps;
    if (database === undefined) {
      await ca.refresh();
      return ca;
    }
    const found = await databaseCas.read(database.uid);
    if (databaseCas.cached(database.uid) !== null) return found;
    throw notReady(
      `${database.name} has no certificate authority yet`,
      `wait for it: ${belay(database.namespace, 'wait', 'mongodb', database.name, '--for', 'Ready')}`,
    );
  }

  async status(database?: Database): Promise<CaStatus> {
    const ca = await this.#caOf(database);
    const all = database === undefined ? await this.#databases() : [];
    const databases = database === undefined ? all.filter((one) => one.ca === ca) : [database];
    const skipped = all.flatMap(({ namespace, name, ca: own, supplied }): SkippedDatabase[] =>
      own === ca && !supplied ? [] : [{ namespace, name, reason: supplied ? 'SuppliedCA' : 'OwnCA' }],
    );
    const holders: CertificateHolder[] = [];
    for (const { uid, namespace } of databases) holders.push(...(await this.#members(uid, `${namespace}/`)));
    if (database === undefined) holders.push(...(await this.#hosts()));
    const lacking = outdatedHolders(ca.authority, holders);
    const shared = ca === this.#deps.ca;
    // A rotation of the control-plane CA is not a rotation of the database's own CA.
    const phase = shared && database !== undefined ? 'stable' : ca.phase;
    return {
      phase,
      waitsFor: lacking.slice(0, LISTED),
      waiting: lacking.length,
      ready: lacking.length === 0 && (phase === 'stable' || this.#settled(ca)),
      notAfter: new Date(ca.authority.notAfter).toISOString(),
      fingerprint: `sha256:${ca.authority.issuer}`,
      sharedWith: shared ? databases.slice(0, LISTED).map((d) => `${d.namespace}/${d.name}`) : [],
      ...(database === undefined && { skipped }),
    };
  }

  /** A database's CA; null while the control-plane CA still issues its certificates. `NotReady` until a new CA is trusted. */
  async dedicatedCa(database: Database): Promise<ReplaceableAuthority | null> {
    const ca = await this.#caOf(database);
    if (this.#deps.ca.authority.trust.includes(ca.authority.issuer)) return null;
    const status = await this.status(database);
    if (status.phase === 'introduced' && status.waiting > 0)
      throw waitingFor('the new CA is not yet trusted by', status, database);
    return ca;
  }

  /** Starts a rotation unless one is in progress. `NotReady` (later). */
  async introduce(database?: Database): Promise<CaStatus> {
    const before = await this.status(database);
    if (before.phase !== 'stable') return before;
    if (!before.ready) throw waitingFor('the last rotation has not reached', before, database);
    const ca = await this.#caOf(database);
    if (database === undefined) await this.#refuseDuringSeparation();
    if (database === undefined || ca !== this.#deps.ca) await ca.introduce();
    else if (ca.phase === 'stable') await this.#deps.databaseCas.separate(database.uid);
    else {
      throw notReady(
        `${database.name} uses the control-plane CA, which is being rotated`,
        'finish that rotation first: belay rotate ca --clients-updated',
      );
    }
    await this.look();
    return this.status(database);
  }

  /** Clients of a database that is moving to its own CA may still rely on the control-plane bundle. */
  async #refuseDuringSeparation(): Promise<void> {
    const { ca } = this.#deps;
    const moving = (await this.#databases()).find(
      ({ ca: own }) => own !== ca && own.authority.issuer === ca.authority.issuer,
    );
    if (moving === undefined) return;
    throw notReady(
      `${moving.name} is moving from the control-plane CA to its own CA`,
      `finish that rotation first: ${belay(moving.namespace, 'rotate', 'ca', moving.name, '--clients-updated')}`,
    );
  }

  /** Makes the new CA the issuer. `NotReady` (later), `Refused` (never) if no rotation was started. */
  async switchOver(database?: Database): Promise<CaStatus> {
    const before = await this.status(database);
    if (before.phase === 'switched') return before;
    if (before.phase === 'stable') {
      throw refused('no CA rotation is in progress', `start one: ${commandFor(database)}`);
    }
    if (!before.ready) throw waitingFor('the new CA is not yet trusted by', before, database);
    await (await this.#caOf(database)).switchOver();
    await this.look();
    return this.status(database);
  }
}

const commandFor = (database: Database | undefined): string =>
  database === undefined ? 'belay rotate ca' : belay(database.namespace, 'rotate', 'ca', database.name);

const notReady = (message: string, fix: string): BelayError =>
  new BelayError('NotReady', message, { retry: 'later', fix });

function waitingFor(
  what: string,
  { waitsFor, waiting }: CaStatus,
  database: Database | undefined,
): BelayError {
  const names = waiting === 0 ? 'all control planes' : waitsFor.slice(0, 5).join(', ');
  const more = waiting > 5 ? ` and ${waiting - 5} more` : '';
  const hosts = database === undefined ? '; delete a host that is gone with belay delete host NAME' : '';
  return notReady(
    `${what} ${names}${more}`,
    `run ${commandFor(database)} again when they are available${hosts}`,
  );
}
