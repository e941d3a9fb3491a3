/** A change of a running mongod that outlives its connection. A file records it until mongod has confirmed its undo. */

import { existsSync, readFileSync, rmSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { asBelayError } from '../../../../base/error.ts';
import type { Log } from '../../../../base/log.ts';
import { type Millis, SECOND } from '../../../../base/units.ts';
import { atomicWrite } from '../../../../system/files.ts';

const RETRY: Millis = SECOND;

interface Options {
  readonly path: string;
  /** Completes "cannot". */
  readonly action: string;
  readonly undo: (record: string) => Promise<void>;
  readonly undone?: () => void;
  readonly log: Log;
}

export class PendingUndo {
  readonly #options: Options;
  #releasing: Promise<void> | null = null;
  #isClosed = false;

  constructor(options: Options) {
    this.#options = options;
  }

  /** The change may be in effect. */
  get pending(): boolean {
    return existsSync(this.#options.path);
  }

  /** Comes before the change. */
  record(text: string): void {
    if (this.pending || this.#isClosed) throw new Error(`the agent has yet to ${this.#options.action}`);
    atomicWrite(this.#options.path, text);
  }

  /** Keeps trying until mongod answers. Never rejects. */
  release(): Promise<void> {
    if (!this.pending) return Promise.resolve();
    this.#releasing ??= this.#undo().finally(() => {
      this.#releasing = null;
    });
    return this.#releasing;
  }

  /** Makes one more attempt. The next agent does the rest. */
  close(): Promise<void> {
    this.#isClosed = true;
    return this.release();
  }

  async #undo(): Promise<void> {
    const { path, action, undo, undone, log } = this.#options;
    for (let failures = 0; this.pending; failures++) {
      try {
        await undo(readFileSync(path, 'utf8'));
        rmSync(path, { force: true });
        return undone?.();
      } catch (error) {
        if (failures === 0) log.warn(`cannot ${action} yet`, { error: asBelayError(error).message });
      }
      if (this.#isClosed) return;
      await sleep(RETRY, undefined, { ref: false });
    }
  }
}
