/** What is said of this machine. */

import { createHash } from 'node:crypto';
import { availableParallelism, machine, release, totalmem, type } from 'node:os';
import pkg from '../../../../package.json' with { type: 'json' };
import type { HostFacts } from '../../../protocol/facts.ts';
import { readKernelFile } from '../../../system/procfs.ts';
import { readSpace, steadySpace } from './space.ts';

export interface HostFactsOptions {
  readonly name: string;
  readonly address: string;
  readonly dataDir: string;
  readonly labels: Readonly<Record<string, string>>;
  readonly executables: Readonly<Record<string, readonly string[]>>;
  readonly installable: readonly string[] | null;
}

/** Reads the machine's facts; what was told before keeps small changes of free space from being told again. */
export function readHostFacts(
  options: HostFactsOptions,
  told: HostFacts | null,
): Omit<HostFacts, 'features'> {
  const before = told && { totalBytes: told.diskTotalBytes, freeBytes: told.diskFreeBytes };
  const space = steadySpace(before, readSpace(options.dataDir));
  return {
    name: options.name,
    address: options.address,
    agentVersion: pkg.version,
    os: `${type()} ${release()}`,
    architecture: machine(),
    cpus: availableParallelism(),
    memoryBytes: memoryBytes(),
    diskTotalBytes: space?.totalBytes ?? 0,
    diskFreeBytes: space?.freeBytes ?? 0,
    fingerprint: fingerprint(),
    executables: options.executables,
    installable: options.installable,
    labels: options.labels,
  };
}

/** A container's limit counts, not the machine it runs on. */
function memoryBytes(): number {
  const limit = process.constrainedMemory();
  return limit > 0 ? Math.min(limit, totalmem()) : totalmem();
}

/** Equal on all agents of one machine, and says nothing else about it. */
function fingerprint(): string | null {
  const id = readKernelFile('/etc/machine-id')?.trim();
  return id ? createHash('sha256').update(`belay ${id}`).digest('hex').slice(0, 16) : null;
}
