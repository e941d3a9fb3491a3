/** The data directories of all members are put back from older copies. The members must stop until the user restores the later writes. */
import { cpSync, rmSync } from 'node:fs';
import { dataDirectoryOf } from '../../../support/hosts.ts';
import { problemsWith } from '../../../support/integrity.ts';
import { type Fault, isManagedReplicaSet, NoEffect } from '../../event.ts';
import { hold } from '../../failover.ts';
import { latestTarget } from '../../judge/exact.ts';
import { untilRecovered } from '../../judge/recovery.ts';
import { restoreInPlace } from '../../requests.ts';
import type { Scenario } from '../../scenario.ts';

/** Runs `change` on each member's data directory while all members are down. */
async function whileDown(
  scenario: Scenario,
  change: (directory: string, copy: string) => void,
): Promise<void> {
  const { site, shop } = scenario;
  const members = shop.status.members ?? [];
  const processes = (): readonly number[] => members.flatMap(({ serviceId }) => site.processesOf(serviceId));
  const directories = processes().map(dataDirectoryOf);
  if (directories.length !== members.length) throw new NoEffect('a member is not running');
  const releases = members.map((member) => hold(scenario, member));
  try {
    await scenario.until('the members to end', () => processes().length === 0);
    for (const [index, directory] of directories.entries())
      change(directory, `${site.stack.dir}/older-${index}`);
  } finally {
    for (const release of releases) release();
  }
}

function replace(from: string, to: string): void {
  rmSync(to, { recursive: true, force: true });
  cpSync(from, to, { recursive: true });
}

export default {
  needs: isManagedReplicaSet,
  // An overlapping change of the members would leave no copy for some of them.
  onlyByName: true,
  allows: 'loss',
  async cause(scenario) {
    const { site, shop } = scenario;
    await whileDown(scenario, (directory, copy) => replace(directory, copy));
    await untilRecovered(scenario, shop);
    const { expected } = latestTarget(scenario);
    await whileDown(scenario, (directory, copy) => replace(copy, directory));
    const remedy = () => shop.status.remedies?.find(({ action }) => action === 'RestoreBackup');
    await scenario.until(
      'the advice to restore',
      () => problemsWith(shop.status, 'StartedOutdated').length > 0 && remedy() !== undefined,
    );
    await scenario.until('the members to stop', () =>
      (shop.status.members ?? []).every(({ serviceId }) => site.processesOf(serviceId).length === 0),
    );
    await restoreInPlace(scenario, remedy()?.command?.split(' ').slice(2) ?? [], expected);
  },
} satisfies Fault;
