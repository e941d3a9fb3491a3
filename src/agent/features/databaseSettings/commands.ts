/** Sets a database's settings after a restore. */

import {
  clusterSettingsOf,
  describeValue,
  differingKeys,
  isRemovable,
  normalised,
  readClusterDocuments,
  setClusterSetting,
} from '../../../backup/settings/cluster.ts';
import {
  type ConfigSettings,
  defaultWriteConcern,
  modesOf,
  type RestoredSettings,
  satisfiesMode,
  writeConcernWarning,
} from '../../../protocol/databaseSettings.ts';
import type { ReplSetConfig } from '../../../protocol/facts.ts';
import type { CommandOf, CommandOutcome } from '../../../protocol/goalConfig.ts';
import { reconfigLimit } from '../../../protocol/reconfigLimit.ts';
import { admin, type CommandContext, done } from '../../core/database/commandContext.ts';
import { internalLogin, refusal } from '../../core/database/mongo.ts';

export function configDifferences(
  { settings, ...fields }: ConfigSettings,
  actual: ReplSetConfig,
): readonly string[] {
  const differing = (wanted: object, found: Readonly<Record<string, unknown>> = {}): readonly string[] =>
    Object.entries(wanted).flatMap(([name, value]) =>
      normalised(value) === normalised(found[name])
        ? []
        : `${name} of ${actual._id} is ${normalised(found[name])} instead of ${normalised(value)}`,
    );
  return [...differing(settings, actual.settings), ...differing(fields, actual)];
}

export async function restoreConfigSettings(
  context: CommandContext,
  { config: wanted, absent }: CommandOf<'restoreConfigSettings'>,
): Promise<CommandOutcome> {
  const db = admin(context, internalLogin(context.config));
  const config: ReplSetConfig = (await db.command({ replSetGetConfig: 1 }))['config'];
  if (configDifferences(wanted, config).length === 0) return done();
  const complete = Object.values(modesOf(wanted.settings)).every((mode) =>
    satisfiesMode(mode, config.members),
  );
  const added = complete ? [] : absent.filter(({ host }) => !config.members.some((row) => row.host === host));
  const { term: _, ...next } = { ...config, ...wanted };
  await db.command({
    replSetReconfig: {
      ...next,
      version: config.version + 1,
      settings: { ...config.settings, ...wanted.settings },
      members: [...config.members, ...added],
    },
    maxTimeMS: reconfigLimit(next),
  });
  return done();
}

export async function restoreClusterSettings(
  context: CommandContext,
  { as, cluster, capacity, keepOthers }: CommandOf<'restoreClusterSettings'>,
): Promise<CommandOutcome> {
  const { client } = admin(context, as ?? internalLogin(context.config));
  const actual = clusterSettingsOf(await readClusterDocuments(client));
  const wanted = {
    ...Object.fromEntries(Object.entries(actual).filter(([key]) => keepOthers || !isRemovable(key))),
    ...cluster,
  };
  const unsatisfiable = writeConcernWarning(wanted, capacity);
  const warnings = unsatisfiable === null ? [] : [unsatisfiable];
  if (unsatisfiable !== null)
    wanted['defaultWriteConcern'] = JSON.stringify({ ...defaultWriteConcern(wanted), w: 'majority' });
  // The default write concern comes last, because it may need a member that is down.
  const keys = differingKeys(wanted, actual).toSorted(
    (a, b) => Number(a === 'defaultWriteConcern') - Number(b === 'defaultWriteConcern'),
  );
  for (const key of keys) {
    context.signal.throwIfAborted();
    await setClusterSetting(client, key, actual[key], wanted[key]).catch((error: unknown) => {
      const { class: kind, message } = refusal(error);
      if (kind !== 'permanent') throw error;
      warnings.push(`the server refused ${key}: ${describeValue(wanted[key])}: ${message}`);
      if (actual[key] === undefined) delete wanted[key];
      else wanted[key] = actual[key];
    });
  }
  return done({ cluster: wanted, warnings } satisfies RestoredSettings);
}
