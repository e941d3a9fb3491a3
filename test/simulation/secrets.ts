/**
 * A deterministic secret store. Every secret contains the canary, which sealing hides, so a canary anywhere else is a
 * leak (S8).
 */
import { Buffer } from 'node:buffer';
import { BelayError } from '../../src/base/error.ts';
import { hash } from '../../src/base/rng.ts';
import { type Secret, secret } from '../../src/base/secret.ts';
import type { Store } from '../../src/engine/store.ts';
import type { Secrets } from '../../src/security/types.ts';

/** Part of every secret value. */
export const CANARY = 'CaNaRy';

const seal = (text: string): Uint8Array => Buffer.from(text, 'utf8').map((byte) => byte ^ 0x5a);
const unseal = (sealed: Uint8Array): string =>
  Buffer.from(sealed.map((byte) => byte ^ 0x5a)).toString('utf8');

/** How often a value was generated for each name, so that a recreated secret differs. */
export type Generations = Map<string, number>;

function make(name: string, generations: Generations): string {
  const count = (generations.get(name) ?? 0) + 1;
  generations.set(name, count);
  return `${CANARY}${hash(`${name}#${count}`).toString(36)}`;
}

export class SimulatedSecrets implements Secrets {
  readonly #store: Store;
  readonly #generations: Generations;

  constructor(store: Store, generations: Generations) {
    this.#store = store;
    this.#generations = generations;
  }

  async get(name: string): Promise<Secret<string> | null> {
    const row = await this.#store.getSealed(name);
    return row === null ? null : secret(unseal(row.sealed));
  }

  /** Ignores the caller's generator, which is not deterministic. */
  async ensure(name: string): Promise<Secret<string>> {
    const there = await this.get(name);
    if (there !== null) return there;
    const value = make(name, this.#generations);
    try {
      await this.#store.putSealed(name, seal(value), 0);
      return secret(value);
    } catch (failure) {
      if (!(failure instanceof BelayError) || failure.code !== 'Conflict') throw failure;
    }
    const theirs = await this.get(name);
    return theirs ?? (await this.ensure(name));
  }

  async put(name: string, value: Secret<string>): Promise<void> {
    await this.#store.putSealed(name, seal(value.reveal()), null);
  }

  async list(prefix: string): Promise<readonly string[]> {
    return (await this.#store.listSealed(prefix)).map((row) => row.name);
  }

  async delete(prefix: string): Promise<void> {
    await this.#store.deleteSealed(prefix);
  }
}
