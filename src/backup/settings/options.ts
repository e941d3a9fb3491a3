/** Reads the options in effect on a member, which commands may have changed since it started. */

import type { Document, FindOptions, MongoClient } from 'mongodb';
import { MIB, MINUTE, type Millis } from '../../base/units.ts';
import { LOCAL, timeLimit } from '../../driver/command.ts';
import { OPLOG, STORAGE_STATS } from '../../driver/oplog.ts';
import { VALUE_NOT_RECORDED } from '../../model/kinds/databaseSettings.ts';
import { WATCHDOG_OPTION } from '../../model/kinds/watchdog.ts';
import { AGENT_RANGE, EXEMPT_OPTION } from '../../model/mongodb/agentAddress.ts';
import { isHarmlessOption } from '../../model/mongodb/harmlessOptions.ts';
import { flattenConfig } from '../../model/mongodb/managedKeys.ts';
import { optionOfParameter, RUNTIME_PARAMETERS } from '../../model/mongodb/runtimeSettings.ts';
import { MIN_OPLOG_RESIZE_MB, OPLOG_SIZE } from '../../model/mongodb/serverOptions.ts';

/** The options of a read on a primary or a secondary. */
export const memberRead = (limit: Millis = 10 * MINUTE): FindOptions => ({
  ...LOCAL,
  ...timeLimit(limit),
  readPreference: 'primaryPreferred',
});

export const ask = (client: MongoClient, command: Document, db = 'admin'): Promise<Document> =>
  client.db(db).command(command, { readPreference: 'primaryPreferred', ...timeLimit() });

/** Text may be a password, unless the option is known to be harmless. */
export const recordedValue = (name: string, value: unknown): string | number | boolean =>
  typeof value === 'number' ||
  typeof value === 'boolean' ||
  (typeof value === 'string' && isHarmlessOption(name))
    ? value
    : VALUE_NOT_RECORDED;

export interface OptionsInEffect {
  /** By dotted name. The values may be secret. */
  readonly options: ReadonlyMap<string, unknown>;
  readonly parameters: ReadonlyMap<string, { readonly value: unknown; readonly settableAtRuntime: boolean }>;
  readonly oplogMB: number;
  readonly serverStatus: Document;
}

export async function readOptions(client: MongoClient): Promise<OptionsInEffect> {
  const options = new Map(flattenConfig((await ask(client, { getCmdLineOpts: 1 }))['parsed']));
  // Each agent adds its own address, which is no setting of the database.
  const exempt = [options.get(EXEMPT_OPTION) ?? []].flat().filter((range) => range !== AGENT_RANGE);
  if (exempt.length > 0) options.set(EXEMPT_OPTION, exempt);
  else options.delete(EXEMPT_OPTION);
  const reply = await ask(client, { getParameter: { showDetails: true, allParameters: true } });
  const parameters = new Map(Object.entries(reply).filter(([, details]) => details?.value !== undefined));
  for (const [name, { value }] of parameters) {
    const option = optionOfParameter(name);
    const fallback = RUNTIME_PARAMETERS.get(name) ?? null;
    if (fallback === null ? options.has(option) : String(value) !== String(fallback))
      options.set(option, value);
    else if (fallback !== null) options.delete(option);
  }
  // The agent sets this option by the number of voters.
  options.delete(WATCHDOG_OPTION);
  parameters.delete('watchdogPeriodSeconds');
  const stats = { aggregate: OPLOG, pipeline: [STORAGE_STATS], cursor: {} };
  const oplogMB =
    Number((await ask(client, stats, 'local'))['cursor'].firstBatch[0].storageStats.maxSize) / MIB;
  // The default size is a share of the free disk space, and a size that was set is a whole number.
  if (options.has(OPLOG_SIZE) || (Number.isInteger(oplogMB) && oplogMB !== MIN_OPLOG_RESIZE_MB))
    options.set(OPLOG_SIZE, oplogMB);
  const serverStatus = await ask(client, { serverStatus: 1 });
  const hours = serverStatus['oplogTruncation']?.oplogMinRetentionHours ?? 0;
  if (hours > 0) options.set('storage.oplogMinRetentionHours', hours);
  else options.delete('storage.oplogMinRetentionHours');
  return { options, parameters, oplogMB, serverStatus };
}
