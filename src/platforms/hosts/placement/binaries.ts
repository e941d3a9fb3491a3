/** Which hosts can provide the binaries of a new member. */

import { distributionOf, seriesOf } from '../../../model/index.ts';
import { editSpec, manual } from '../../../model/remedies/remedy.ts';
import type { PlacementError } from '../../../mongodb/plan/core/decisions.ts';
import { blocked, wait } from '../../../mongodb/plan/core/planner.ts';
import type { Machine, PlacementInput } from './machine.ts';

/** Vendors are probed only for their best builds, so a host that is offered one may try any release of that series. */
export function canProvide(
  host: Pick<Machine, 'executables' | 'installable'>,
  product: string,
  version: string,
): boolean {
  const isSibling = (offered: string): boolean =>
    seriesOf(offered) === seriesOf(version) && distributionOf(offered) === distributionOf(version);
  return (host.executables[product] ?? []).includes(version) || (host.installable ?? []).some(isSibling);
}

/** Placing before every host has answered could put all members on the one host that has the binary. */
export function awaitProbes(lacking: readonly Machine[]): PlacementError | null {
  const probing = lacking.find((host) => host.connected && host.installable === null);
  if (probing === undefined) return null;
  return wait('NoHostAvailable', `host ${probing.name} is checking which MongoDB versions it can install`);
}

/** The decision when no host can provide the needed versions. */
export function noBinaries(
  input: PlacementInput,
  hosts: readonly Machine[],
  product: string,
  needed: readonly string[],
): PlacementError {
  const installed = hosts.flatMap((host) => host.executables[product] ?? []);
  const installable = hosts.flatMap((host) => host.installable ?? []);
  const { version } = input.desired;
  if (installable.some((offered) => seriesOf(offered) === version))
    return wait('NoHostAvailable', `choosing a build of series ${version}`);
  return blocked(
    'NoExecutables',
    `no connected host has ${product} ${needed.join(' and ')} (found: ${list(installed)}) or can install it (installable: ${list(installable)})`,
    editSpec('change spec.version', 'spec.version'),
    { action: 'InstallVersion', version: needed[0] ?? version, description: 'install it on a host' },
    manual(`start the agent with --bin-dir DIR that contains VERSION/bin/${product}`),
  );
}

const list = (versions: readonly string[]): string => [...new Set(versions)].sort().join(', ') || 'none';
