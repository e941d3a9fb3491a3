/** A control plane and agents in the test process, on loopback, with real mongod. */

import { randomBytes } from 'node:crypto';
import { join } from 'node:path';
import { vi } from 'vitest';
import { type RunningAgent, runAgent } from '../../../src/agent/agent.ts';
import { HOUR } from '../../../src/base/units.ts';
import type { Platforms } from '../../../src/platforms/platform.ts';
import type { OperationFacts } from '../../../src/protocol/facts.ts';
import { masterKeyFrom } from '../../../src/security/seal.ts';
import type { ControlPlaneOptions } from '../../../src/server/composition/options.ts';
import { type ControlPlane, openControlPlane } from '../../../src/server/controlplane.ts';
import { scratch } from '../agent/scratch.ts';
import { silentLog as log } from '../engine/bench.ts';
import { MONGODB_DIR } from '../mongodb.ts';

export const WAIT = { timeout: 180_000, interval: 50 };

export interface Site {
  readonly plane: ControlPlane;
  /** Contains one data directory per agent, named after it. */
  readonly directory: string;
  /** Resolves when the agent is connected. It has no installer, so it downloads nothing. */
  startAgent(name: string): Promise<RunningAgent>;
  close(): Promise<void>;
}

export async function openSite(
  platforms: Platforms = {},
  options: Partial<ControlPlaneOptions> = {},
): Promise<Site> {
  vi.stubEnv('BELAY_QUIESCE_MILLIS', '0');
  const { path: directory, remove } = scratch();
  const plane = await openControlPlane({
    storeUrl: `sqlite:${join(directory, 'belay.db')}`,
    dataDir: directory,
    masterKey: masterKeyFrom(randomBytes(32)),
    agentListen: { host: '127.0.0.1', port: 0 },
    log,
    platforms,
    ...options,
  });
  const agents: RunningAgent[] = [];
  return {
    plane,
    directory,
    startAgent: async (name) => {
      const { token } = await plane.tokens.createJoinToken({ host: name, validFor: HOUR });
      const agent = await runAgent({
        name,
        dataDir: join(directory, name),
        address: 'localhost',
        urls: plane.agentUrls,
        joinToken: token,
        caFingerprint: plane.caFingerprint,
        binDir: MONGODB_DIR,
        log,
      });
      agents.push(agent);
      await vi.waitUntil(() => plane.agents.host(name)?.connected, WAIT);
      return agent;
    },
    close: async () => {
      await plane.close();
      await Promise.allSettled(agents.map((agent) => agent.close('removal')));
      remove();
    },
  };
}

/** Polls an operation until it ends. */
export const finished = (read: () => Promise<OperationFacts>): Promise<OperationFacts> =>
  vi.waitUntil(() => read().then((facts) => facts.kind !== 'running' && facts), WAIT);
