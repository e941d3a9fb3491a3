/** Installs mongodb-mcp-server on first use. */

import { existsSync } from 'node:fs';
import { join } from 'node:path';
import type { Clock } from '../../../base/clock.ts';
import { asBelayError, BelayError } from '../../../base/error.ts';
import type { Log } from '../../../base/log.ts';
import { within } from '../../../base/within.ts';
import type { Informer } from '../../../engine/informer.ts';
import { isKind } from '../../../engine/store.ts';
import type { ApiDeps } from '../../deps.ts';
import { INSTALL_RETRY, INSTALL_WAIT } from './limits.ts';

/** To change it, replace packaging/mcp/lock.json and review the tools in policy.ts. */
export const MCP_VERSION = '2.1.1';
export const MCP_ENTRY = 'node_modules/mongodb-mcp-server/dist/esm/index.js';

export interface McpInstaller {
  install(version: string, progress: (message: string) => void): Promise<string>;
  close(): Promise<void>;
}

type Parts = Pick<ApiDeps, 'clock' | 'log'>;

/** Starts when a database enables data access, so that its first client rarely has to wait. */
export function installOnDemand(installer: McpInstaller, informer: Informer, parts: Parts): McpInstallation {
  const installation = new McpInstallation(installer, parts);
  informer.onChange(({ after }) => {
    if (isKind(after, 'MongoDB') && after.spec.dataAccess?.enabled) installation.prepare();
  });
  return installation;
}

export class McpInstallation {
  readonly #installer: McpInstaller;
  readonly #clock: Clock;
  readonly #log: Log;
  #attempt: Promise<string> | null = null;
  #retryAt = Infinity;

  constructor(installer: McpInstaller, { clock, log }: Parts) {
    this.#installer = installer;
    this.#clock = clock;
    this.#log = log;
  }

  /** Starts the first attempt in the background. */
  prepare(): void {
    this.#attempt ??= this.#install();
  }

  /** The path of the server's script. */
  async entry(): Promise<string> {
    if (this.#attempt === null || this.#clock.now() >= this.#retryAt) this.#attempt = this.#install();
    try {
      const entry = join(await within(this.#clock, INSTALL_WAIT, 'installation', this.#attempt), MCP_ENTRY);
      if (existsSync(entry)) return entry;
      this.#attempt = this.#install();
    } catch (failure) {
      const { code, message } = asBelayError(failure);
      if (code !== 'NoAnswer')
        throw new BelayError('InstallFailed', message, {
          fix: 'give the control plane the install source npm or a mirror, or run belay install mcp on its machine',
        });
    }
    throw new BelayError('NotReady', 'mongodb-mcp-server is being installed', { fix: 'retry in a minute' });
  }

  #install(): Promise<string> {
    this.#retryAt = Infinity;
    const attempt = this.#installer.install(MCP_VERSION, (message) => this.#log.info(message));
    attempt.catch((failure) => {
      this.#retryAt = this.#clock.now() + INSTALL_RETRY;
      this.#log.warn(asBelayError(failure).message);
    });
    return attempt;
  }
}
