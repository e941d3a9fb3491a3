/** The manual's backup and restore of the control plane. */
import { writeFileSync } from 'node:fs';
import { PASSWORD } from '../support/snapshots.ts';
import { untilReady } from './judge/recovery.ts';
import type { Scenario } from './scenario.ts';

export async function backUpState({ site }: Scenario): Promise<void> {
  await site.belay('state', 'schedule', 'spare');
}

/** Kills the control plane, restores its last backup, and applies the databases' files to end the pause. */
export async function restoreState(scenario: Scenario): Promise<void> {
  const { site, shop, other, period } = scenario;
  const { stack } = site;
  const storageFile = `${stack.dir}/spare.yaml`;
  const password = {
    apiVersion: 'v1',
    kind: 'Secret',
    metadata: { name: 'snapshot-password' },
    stringData: { password: PASSWORD },
  };
  writeFileSync(
    storageFile,
    [site.spareStorage, password].map((document) => JSON.stringify(document)).join('\n---\n'),
  );
  period.faults.push('shared');
  await site.restartControlPlane(() =>
    stack.run('state', 'restore', 'latest', '-f', storageFile, '--data', `${stack.dir}/server`, '--replace'),
  );
  for (const { document } of [other, shop])
    await site.belayWith(
      JSON.stringify(document),
      'apply',
      '-f',
      '-',
      '--accept-loss',
      'protection,backups,restorable-times',
    );
  await untilReady(scenario, shop);
}
