/** The settings in effect on a member of an adopted replica set. No value is a secret. */

import type { Bytes } from '../base/units.ts';
import type { ExistingBackups } from './backups.ts';

export type OptionValue = string | number | boolean | readonly string[];

export interface EffectiveSettings extends ExistingBackups {
  /** By dotted name, the options of a configuration file that would give these values. Options that Belay manages are left out. */
  readonly options: Readonly<Record<string, OptionValue>>;
  /** The run-time parameters whose default is unknown, so that only another member shows whether they were changed. */
  readonly parameters: Readonly<Record<string, OptionValue>>;
  readonly cacheBytes: Bytes;
  /** By database, the profiler settings that `operationProfiling` does not explain. */
  readonly profilers: Readonly<Record<string, string>>;
  /** Default concerns, cluster parameters, query settings and replica set settings, as JSON. */
  readonly replicated: Readonly<Record<string, string>>;
  /** Collections that users have created in `local`. */
  readonly localCollections: readonly string[];
  readonly hasPreImages: boolean;
}
