/** Sends the job of a migration to its agent. The source's Secret is read here, so that no step or state contains it. */

import { WATCH_KEYS } from '../../../../model/kinds/watch.ts';
import { replicaSetName } from '../../../plan/core/topology.ts';
import { targetAddresses, taskOf, wantedControls } from '../../../plan/external/migration/job.ts';
import type { MigrationStep } from '../../../plan/external/migration/types.ts';
import { command } from '../../core/commands.ts';
import { type EffectTable, failed } from '../../core/work.ts';
import { secretNames } from './observe.ts';

export const MIGRATION_EFFECTS: EffectTable<MigrationStep> = {
  runMigration: async (work, { member, id }) => {
    const { desired, state, userSecrets, credentials } = work;
    const [uri = null, caPem = null, clientPem = null] = await Promise.all(
      secretNames(desired).map((name) => userSecrets.password(name)),
    );
    const { secretRef, includeDatabases = [], excludeDatabases = [] } = desired.migration ?? {};
    if (uri === null)
      return failed(
        'SecretMissing',
        `Secret ${secretRef?.name} does not exist or has no key ${WATCH_KEYS.uri}`,
      );
    const input = { desired, state, observed: work.reading, now: work.clock.now() };
    const restart = state.migration?.restart;
    const job = {
      id,
      task: taskOf(state),
      source: { uri, caPem, clientPem },
      include: includeDatabases,
      exclude: excludeDatabases,
      ...(restart !== undefined && { restart }),
      target: {
        addresses: targetAddresses(input),
        ...(desired.sharded === null && { replicaSet: replicaSetName(desired) }),
        as: await credentials.login(state.uid, 'backup'),
      },
    };
    return command(work, member, { kind: 'runMigration', job, controls: wantedControls(input) });
  },
  stopMigration: (work, { member }) => command(work, member, { kind: 'stopMigration' }),
};
