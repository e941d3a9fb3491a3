/** Reads and writes the settings of a running server. */
import type { Document } from 'mongodb';
import { MIB } from '../../../base/units.ts';
import type { Setting } from '../../../model/mongodb/runtimeSettings.ts';
import { valueAt } from '../../../model/schema/paths.ts';
import { leaseOf, ownSettings } from '../profiler/lease.ts';
import { releaseLease } from '../profiler/profiler.ts';

/** Runs a command, by default on `admin`. */
export type Run = (command: Document, database?: string) => Promise<Document>;

const PROFILING_MODES: readonly unknown[] = ['off', 'slowOp', 'all'];

const componentPath = (name: string): readonly string[] => [
  ...(name === '' ? [] : name.split('.')),
  'verbosity',
];

/** Whether this binary lets the setting change at run time. */
export async function isSettable(run: Run, setting: Setting): Promise<boolean> {
  if (setting.kind !== 'parameter') return true;
  const reply = await run({ getParameter: { showDetails: true }, [setting.name]: 1 });
  return reply[setting.name]?.settableAtRuntime === true;
}

export async function readSetting(run: Run, setting: Setting): Promise<unknown> {
  switch (setting.kind) {
    case 'parameter':
      return (await run({ getParameter: 1, [setting.name]: 1 }))[setting.name];
    case 'verbosity': {
      const reply = await run({ getParameter: 1, logComponentVerbosity: 1 });
      return valueAt(reply['logComponentVerbosity'], componentPath(setting.name));
    }
    case 'slowms':
    case 'sampleRate':
      return (await run({ profile: -1 }))[setting.kind];
    case 'profilingMode':
      return PROFILING_MODES[(await run({ profile: -1 }))['was']];
    case 'cacheSizeGB': {
      const status = await run({ serverStatus: 1 });
      return Number(valueAt(status, ['wiredTiger', 'cache', 'maximum bytes configured'])) / MIB / 1024;
    }
    case 'minRetentionHours':
      return valueAt(await run({ serverStatus: 1 }), ['oplogTruncation', 'oplogMinRetentionHours']) ?? 0;
  }
}

/**
 * The value as the server reports it. A configuration file is parsed from text, whereas commands coerce: they would take
 * `"false"` for true. Undefined if the text is no value of this setting.
 */
export function typedValue(setting: Setting, value: unknown, current: unknown): unknown {
  const text = String(value);
  if (typeof current === 'string') return text;
  if (typeof current === 'boolean')
    return /^(true|1)$/.test(text) || (/^(false|0)$/.test(text) ? false : undefined);
  if (text.trim() === '' || !Number.isFinite(Number(text))) return undefined;
  // The cache is sized in whole megabytes.
  return setting.kind === 'cacheSizeGB' ? Math.floor(Number(text) * 1024) / 1024 : Number(text);
}

export async function writeSetting(run: Run, setting: Setting, value: unknown): Promise<unknown> {
  switch (setting.kind) {
    case 'parameter':
      return run({ setParameter: 1, [setting.name]: value });
    case 'verbosity': {
      const levels = componentPath(setting.name).reduceRight((inner, key) => ({ [key]: inner }), value);
      return run({ setParameter: 1, logComponentVerbosity: levels });
    }
    case 'slowms':
    case 'sampleRate':
      return run({ profile: -1, [setting.kind]: value });
    case 'profilingMode':
      return setProfilingMode(run, value);
    case 'cacheSizeGB':
      return run({ setParameter: 1, wiredTigerEngineRuntimeConfig: `cache_size=${Number(value) * 1024}M` });
    case 'minRetentionHours':
      return run({ replSetResizeOplog: 1, minRetentionHours: value });
  }
}

/** The mode that the process gives to each new database. It cannot change at run time. */
export async function startupProfilingMode(run: Run): Promise<unknown> {
  return valueAt(await run({ getCmdLineOpts: 1 }), ['parsed', 'operationProfiling', 'mode']) ?? 'off';
}

/** Sets the mode of every database, or of those that have the mode `only`. A change ends a rehearsal's sampling. */
export async function setProfilingMode(run: Run, mode: unknown, only?: unknown): Promise<void> {
  const { databases } = await run({ listDatabases: 1, nameOnly: true });
  for (const { name } of databases as readonly { readonly name: string }[]) {
    const status = await run({ profile: -1 }, name);
    if (only !== undefined && PROFILING_MODES[ownSettings(status).level] !== only) continue;
    const lease = leaseOf(status);
    if (lease !== null) await releaseLease((db, command) => run(command, db), name, status, lease.since);
    await run({ profile: PROFILING_MODES.indexOf(mode) }, name);
  }
}
