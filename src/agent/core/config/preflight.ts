/** Prepares a change while the member keeps running: installs the target binary and checks the configuration with it. */

import { backoff } from '../../../base/backoff.ts';
import { type Clock, isWaiting } from '../../../base/clock.ts';
import { asBelayError } from '../../../base/error.ts';
import { type Millis, SECOND } from '../../../base/units.ts';
import type { OperationFacts } from '../../../protocol/facts.ts';
import type { ConfigInputs } from '../../../protocol/goalConfig.ts';
import type { WorkGroup } from '../../../system/work.ts';
import type { Executables } from '../host/executables.ts';
import { servicePaths } from '../layout.ts';
import { PREFLIGHT_RETRY_CAP, PREFLIGHT_RETRY_FIRST } from '../limits.ts';
import { checkConfig } from './checkConfig.ts';
import { renderConfig } from './render.ts';

/** Most checks end within this time, which saves the control plane a second request. */
const ANSWER_WITHIN: Millis = 2 * SECOND;
const RESULTS_KEPT = 500;

interface Options {
  readonly work: WorkGroup;
  readonly executables: Executables;
  readonly install: (inputs: ConfigInputs, progress: (message: string) => void) => Promise<void>;
  readonly scratch: string;
  readonly clock: Clock;
}

interface Check {
  facts: OperationFacts;
  failures: number;
  retryAt: Millis;
  answerable?: Promise<void>;
}

export class Preflights {
  readonly #options: Options;
  readonly #checks = new Map<string, Check>();

  constructor(options: Options) {
    this.#options = options;
  }

  /** Starts the check or reports on it. A failed check is repeated with backoff and stays failed until it passes. */
  async ask(inputs: ConfigInputs): Promise<OperationFacts> {
    const { executables, clock, work } = this.#options;
    const { product, version } = inputs;
    const executable = await executables.find(product, version).catch(() => null);
    // Members that differ only in their port share a check. A newly installed binary gets a new one.
    const key = [executable, version, renderConfig({ ...inputs, port: 0 }, servicePaths('/'), '/')].join(
      '\n',
    );
    const detail = `checking the configuration with ${product} ${version}`;
    const check: Check = this.#checks.get(key) ?? {
      facts: { kind: 'running', detail },
      failures: 0,
      retryAt: 0,
    };
    this.#checks.set(key, check);
    const [oldest = key] = this.#checks.keys();
    if (this.#checks.size > RESULTS_KEPT) this.#checks.delete(oldest);
    if (!isWaiting(check.retryAt, clock.now(), PREFLIGHT_RETRY_CAP)) {
      check.answerable = new Promise((resolve) => {
        const cancel = clock.at(clock.now() + ANSWER_WITHIN, resolve);
        work.start('preflight', () => this.#run(check, inputs).then(cancel).then(resolve));
      });
    }
    await check.answerable;
    if (executable === null && check.facts.kind === 'succeeded') this.#checks.delete(key);
    return check.facts;
  }

  async #run(check: Check, inputs: ConfigInputs): Promise<void> {
    const { executables, install, scratch, clock } = this.#options;
    check.retryAt = Number.POSITIVE_INFINITY;
    try {
      await install(inputs, (detail) => {
        if (check.failures === 0) check.facts = { kind: 'running', detail };
      });
      const message = await checkConfig(
        await executables.find(inputs.product, inputs.version),
        inputs,
        scratch,
      );
      check.facts =
        message === null
          ? { kind: 'succeeded', result: {} }
          : { kind: 'failed', code: 'SnapshotRejected', message };
    } catch (failure) {
      const { code, message } = asBelayError(failure);
      check.facts = { kind: 'failed', code, message };
    }
    if (check.facts.kind === 'failed')
      check.retryAt = clock.now() + backoff(++check.failures, PREFLIGHT_RETRY_FIRST, PREFLIGHT_RETRY_CAP);
  }
}
