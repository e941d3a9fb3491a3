/** Publishes the CA files: `control-plane-ca.pem` for API clients, and `ca.pem`, which also verifies every database. */

import { existsSync } from 'node:fs';
import path from 'node:path';
import type { Clock } from '../../base/clock.ts';
import { asBelayError } from '../../base/error.ts';
import type { Log } from '../../base/log.ts';
import { type Millis, SECOND } from '../../base/units.ts';
import type { Engine } from '../../engine/engine.ts';
import type { StoredObject } from '../../engine/store.ts';
import type { ReplaceableAuthority } from '../../security/ca.ts';
import { atomicWriteFile } from '../../security/files.ts';
import type { StoredDatabaseCas } from './databaseCas.ts';

const RETRY: Millis = 5 * SECOND;
/** The pause before a rewrite grows with the file, to about a second for 1,500 databases. */
const CHARACTERS_PER_MILLI = 1000;
/** The database's status reports these, and reading again does not help. */
const LOST_CA: readonly string[] = ['SecretMissing', 'CertificateAuthorityDamaged'];

interface Deps {
  readonly ca: ReplaceableAuthority;
  readonly databaseCas: StoredDatabaseCas;
  readonly engine: Engine;
  readonly clock: Clock;
  readonly log: Log;
}

export class TrustBundle {
  readonly controlPlaneFile: string;
  readonly #bundleFile: string;
  readonly #deps: Deps;
  /** Uids of databases whose CA another control plane may have created. */
  readonly #unread = new Set<string>();
  readonly #written = new Map<string, string>();
  #subscriptions: readonly (() => void)[] = [];
  #cancel: (() => void) | null = null;
  #writing: Promise<void> = Promise.resolve();

  constructor(deps: Deps, dataDir: string) {
    this.#deps = deps;
    this.controlPlaneFile = path.join(dataDir, 'control-plane-ca.pem');
    this.#bundleFile = path.join(dataDir, 'ca.pem');
  }

  /** An existing `ca.pem` stays until every CA has been read, because clients may be using it. */
  async open(): Promise<void> {
    const { ca, databaseCas, engine } = this.#deps;
    this.#subscriptions = [
      ca.onChange(() => this.#schedule()),
      databaseCas.onChange(() => this.#schedule()),
      engine.informer.onChange(({ before, after }) => this.#note(before, after)),
    ];
    this.#writing = this.#write(this.controlPlaneFile, ca.caPem)
      .then(() => (existsSync(this.#bundleFile) ? undefined : this.#write(this.#bundleFile, ca.caPem)))
      .catch((failure: unknown) => this.#retry(failure));
    for (const database of engine.informer.all('MongoDB')) this.#note(null, database);
    this.#schedule();
    await this.#writing;
  }

  async close(): Promise<void> {
    for (const unsubscribe of this.#subscriptions) unsubscribe();
    this.#subscriptions = [];
    this.#cancel?.();
    await this.#writing;
  }

  /** The control-plane CA, then the CAs of the databases in these namespaces, or in all. */
  async pem(namespaces?: readonly string[]): Promise<string> {
    const { ca, databaseCas, engine } = this.#deps;
    for (const uid of [...this.#unread]) {
      if (this.#unread.has(uid) && databaseCas.cached(uid) === null)
        await databaseCas.load(uid).catch((failure: unknown) => {
          if (!LOST_CA.includes(asBelayError(failure).code)) throw failure;
        });
      this.#unread.delete(uid);
    }
    const bundles = engine.informer
      .all('MongoDB')
      .filter(({ metadata }) => namespaces?.includes(metadata.namespace) ?? true)
      .flatMap(({ metadata }) => databaseCas.cached(metadata.uid)?.caPem ?? []);
    return [...new Set([ca.caPem, ...bundles].flatMap((pem) => pem.split(/(?=-----BEGIN )/)))].join('');
  }

  #note(before: StoredObject | null, after: StoredObject | null): void {
    const object = after ?? before;
    if (object?.kind !== 'MongoDB') return;
    const { uid, deletionTimestamp } = object.metadata;
    if (after === null || deletionTimestamp !== null) this.#unread.delete(uid);
    else if (after.status !== null && this.#deps.databaseCas.cached(uid) === null) this.#unread.add(uid);
    if (after === null || this.#unread.has(uid)) this.#schedule();
  }

  #schedule(delay: Millis = (this.#written.get(this.#bundleFile)?.length ?? 0) / CHARACTERS_PER_MILLI): void {
    const { clock, ca } = this.#deps;
    if (this.#subscriptions.length === 0) return;
    this.#cancel ??= clock.at(clock.now() + delay, () => {
      this.#writing = this.#writing
        .then(async () => {
          this.#cancel = null;
          await this.#write(this.controlPlaneFile, ca.caPem);
          await this.#write(this.#bundleFile, await this.pem());
        })
        .catch((failure: unknown) => this.#retry(failure));
    });
  }

  #retry(failure: unknown): void {
    this.#deps.log.warn('cannot update the CA files', { error: asBelayError(failure).message });
    this.#schedule(RETRY);
  }

  async #write(file: string, pem: string): Promise<void> {
    if (this.#written.get(file) === pem) return;
    await atomicWriteFile(file, pem, 0o644);
    this.#written.set(file, pem);
  }
}
