/**
 * Stores and caches one CA per database. A database with a keyfile but no CA was created by Belay 0.1.0 and shares the
 * control-plane CA until its first rotation.
 */

import type { Clock } from '../../base/clock.ts';
import { BelayError } from '../../base/error.ts';
import { DATABASE_CA_NAME } from '../../channel/serverIdentity.ts';
import type { Store } from '../../engine/store.ts';
import type { DatabaseCas } from '../../mongodb/effects/core/databaseCas.ts';
import {
  clusterSecrets,
  databaseCaSecret,
  databaseCaSecrets,
  keyFileSecret,
} from '../../mongodb/effects/core/names.ts';
import { type CaOptions, openCertificateAuthority, type ReplaceableAuthority } from '../../security/ca.ts';
import type { Secrets } from '../../security/types.ts';

/** Marks a database as having its own CA, so that a lost CA is reported and not replaced by the shared one. */
const ownCaMarker = (uid: string): string => `${clusterSecrets(uid)}own-ca`;

interface Deps {
  readonly secrets: Secrets;
  readonly store: Pick<Store, 'getSealed'>;
  readonly clock: Clock;
  readonly controlPlaneCa: ReplaceableAuthority;
  /** Called when a database's trust bundle or issuer has changed. */
  readonly changed: (uid: string) => void;
}

export class StoredDatabaseCas implements DatabaseCas {
  readonly #deps: Deps;
  readonly #own = new Map<string, ReplaceableAuthority>();
  readonly #shared = new Set<string>();
  readonly #listeners = new Set<() => void>();

  constructor(deps: Deps) {
    this.#deps = deps;
  }

  async ensure(uid: string): Promise<void> {
    if (!(await this.#exists(keyFileSecret(uid)))) await this.#open(uid);
  }

  cached(uid: string): ReplaceableAuthority | null {
    return this.#own.get(uid) ?? (this.#shared.has(uid) ? this.#deps.controlPlaneCa : null);
  }

  async load(uid: string): Promise<ReplaceableAuthority> {
    return this.cached(uid) ?? this.#find(uid);
  }

  async read(uid: string): Promise<ReplaceableAuthority> {
    const ca = this.#own.get(uid) ?? (await this.#find(uid));
    await ca.refresh();
    return ca;
  }

  /** Starts a rotation from the control-plane CA to a CA of the database's own. */
  async separate(uid: string): Promise<ReplaceableAuthority> {
    await this.#deps.controlPlaneCa.fork(optionsOf(uid));
    return this.#open(uid);
  }

  /** Uids of the databases whose cached CA is being rotated. */
  rotating(): readonly string[] {
    return [...this.#own].filter(([, ca]) => ca.phase !== 'stable').map(([uid]) => uid);
  }

  /** Notifies when a CA is first read, and when it changes. Returns a function that unsubscribes. */
  onChange(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  #notify(): void {
    for (const listener of this.#listeners) listener();
  }

  forget(uid: string): void {
    this.#own.delete(uid);
    this.#shared.delete(uid);
  }

  /** Reads in the reverse order of creation, because another control plane may be creating the database. */
  async #find(uid: string): Promise<ReplaceableAuthority> {
    const name = databaseCaSecret(uid);
    const created = await this.#exists(keyFileSecret(uid));
    const marked = await this.#exists(ownCaMarker(uid));
    if (await this.#exists(name)) return this.#open(uid);
    if (marked) {
      throw new BelayError('SecretMissing', `the sealed secret ${name} is gone`, {
        fix: 'restore it from a backup of the store; clients would reject certificates from another CA',
      });
    }
    if (created) this.#shared.add(uid);
    return this.#deps.controlPlaneCa;
  }

  async #open(uid: string): Promise<ReplaceableAuthority> {
    const { secrets, clock, changed } = this.#deps;
    const ca = await openCertificateAuthority(secrets, clock, optionsOf(uid));
    await secrets.ensure(ownCaMarker(uid), () => `created as ${databaseCaSecret(uid)}`);
    const concurrent = this.#own.get(uid);
    if (concurrent !== undefined) return concurrent;
    this.#own.set(uid, ca);
    ca.onChange(() => {
      changed(uid);
      this.#notify();
    });
    this.#notify();
    if (this.#shared.delete(uid)) changed(uid);
    return ca;
  }

  async #exists(name: string): Promise<boolean> {
    return (await this.#deps.store.getSealed(name)) !== null;
  }
}

const optionsOf = (uid: string): Required<CaOptions> => ({
  organization: 'Belay',
  commonName: `${DATABASE_CA_NAME} ${uid.slice(0, 8)}`,
  prefix: databaseCaSecrets(uid),
});
