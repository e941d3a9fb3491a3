/** Admission rules for additionalMongodConfig. Messages never repeat values, which may be passwords. */
import type { Problem } from '../../base/error.ts';
import { distributionOf, newestOfSeries } from '../mongodb/catalog.ts';
import { flattenConfig, managedKey } from '../mongodb/managedKeys.ts';
import { compareSeries, compareVersions, seriesOf } from '../mongodb/series.ts';
import {
  CHECKED_RELEASES,
  ENCRYPTION,
  ENGINE_CONFIG,
  findOption,
  KEY_OPTIONS,
  LAYOUT_OPTIONS,
  MIN_OPLOG_RESIZE_MB,
  OPLOG_SIZE,
  PERCONA_OPTIONS,
  SERVER_OPTIONS,
  type ServerOption,
  UNUSABLE_OPTIONS,
} from '../mongodb/serverOptions.ts';
import { isMap, type Loose, listAt, mapAt, splitPath, textAt, valueAt } from '../schema/paths.ts';
import type { Warning } from '../schema/problems.ts';
import { nearest } from '../schema/suggest.ts';
import { overrideSections, shardSections, splitByOverride } from './shards.ts';

type Found = { problems: Problem[]; warnings: Warning[] };
type Options = ReadonlyMap<string, unknown>;

interface Target {
  readonly program: 'mongod' | 'mongos';
  readonly version: string;
  readonly tls: boolean;
}

/** Each configuration field, with the role that its members have in the status. */
const CONFIG_FIELDS = [
  ['spec.additionalMongodConfig', 'replica'],
  ['spec.shard.additionalMongodConfig', 'shard'],
  ['spec.configSrv.additionalMongodConfig', 'config'],
  ['spec.mongos.additionalMongodConfig', 'router'],
] as const;

export const configFields = (spec: Loose): readonly (readonly [path: string, role: string])[] => [
  ...CONFIG_FIELDS,
  ...overrideSections(spec).map(({ path }) => [`${path}.additionalMongodConfig`, 'shard'] as const),
];

const CIPHER_MODE = 'security.encryptionCipherMode';
const NAMES: readonly string[] = [...SERVER_OPTIONS.keys()];
/** Limits the time spent on spelling suggestions for a document with thousands of wrong keys. */
const MAX_FINDINGS = 100;

const optionsAt = (document: Loose, field: string): Options =>
  new Map(
    flattenConfig(mapAt(valueAt(document, splitPath(field)))).filter(
      ([key, value]) => !isMap(value) && managedKey(key) === undefined,
    ),
  );

/** A shard override adds to the options of spec.shard. */
const effectiveOptions = (document: Loose, field: string): Options =>
  new Map([
    ...(field.startsWith('spec.shardOverrides')
      ? optionsAt(document, 'spec.shard.additionalMongodConfig')
      : []),
    ...optionsAt(document, field),
  ]);

const isPerconaOption = (key: string): boolean =>
  PERCONA_OPTIONS.some((name) => key === name || key.startsWith(`${name}.`));

export const hasPerconaOptions = (spec: Loose): boolean =>
  configFields(spec).some(([field]) => [...optionsAt({ spec }, field).keys()].some(isPerconaOption));

/** Refuses options with which the requested build would not start. Skips keys that already have a problem. */
export function checkOptions(document: Loose, found: Found): void {
  const reported = new Set(found.problems.map(({ path }) => path));
  const version = textAt(document, 'spec', 'version') ?? '';
  const tls = textAt(document, 'spec', 'security', 'tls', 'mode') !== 'disabled';
  for (const [field, role] of configFields(mapAt(document, 'spec'))) {
    if (reported.has(field)) continue;
    const target: Target = { program: role === 'router' ? 'mongos' : 'mongod', version, tls };
    const options = optionsAt(document, field);
    for (const [key, value] of options) {
      const path = `${field}.${key}`;
      if (!reported.has(path)) checkOption({ path, key, value }, target, found);
    }
    found.problems.push(...conflicts(effectiveOptions(document, field), field));
    if (options.get(CIPHER_MODE) === 'AES256-GCM')
      found.warnings.push({
        path: `${field}.${CIPHER_MODE}`,
        message:
          'AES256-GCM can repeat nonces on members that are restored or seeded from one snapshot; prefer the default, AES256-CBC, for a new database',
      });
  }
}

function checkOption(
  { path, key, value }: { path: string; key: string; value: unknown },
  target: Target,
  found: Found,
): void {
  if (found.problems.length >= MAX_FINDINGS) return;
  const refuse = (message: string | undefined): void => {
    if (message !== undefined) found.problems.push({ path, message });
  };
  const parent = NAMES.find((name) => key.startsWith(`${name}.`));
  const option = findOption(parent ?? key);
  if (UNUSABLE_OPTIONS.has(key)) refuse(UNUSABLE_OPTIONS.get(key));
  else if (isPerconaOption(key)) refuse(perconaProblem(target));
  else if (parent !== undefined) refuse(`${parent} must be ${option?.value.expected}`);
  else if (option !== undefined) refuse(optionProblem(option, value, target));
  else if (found.warnings.length < MAX_FINDINGS && mayExist(key, target))
    found.warnings.push({
      path,
      message: `is not an option that Belay knows; ${target.program} rejects the configuration unless this build has it`,
    });
  else {
    const meant = suggestion(key);
    refuse(
      `is not a ${target.program} option; ${meant === undefined ? 'remove it' : `did you mean ${meant}?`}`,
    );
  }
}

function perconaProblem({ version }: Target): string | undefined {
  const percona = newestOfSeries(seriesOf(version) ?? '');
  if (distributionOf(version) !== 'community') return undefined;
  const example = percona === undefined ? '' : ` such as ${percona.version}`;
  return `is not available in MongoDB Community; remove it, or set spec.version to a Percona Server release${example}`;
}

function optionProblem(option: ServerOption, value: unknown, target: Target): string | undefined {
  const { only = target.program, since, removed } = option;
  if (only !== target.program) return `is an option of ${only}, not of ${target.program}; remove it here`;
  if (removed !== undefined && compareSeries(target.version, removed) >= 0)
    return `does not exist in MongoDB ${removed} and later; remove it`;
  if (since !== undefined && compareSeries(target.version, since) < 0 && isChecked(target.version))
    return `needs MongoDB ${since} or later; remove it`;
  if (option.needsTls && !target.tls)
    return 'needs TLS; remove it, or set spec.security.tls.mode to requireTLS';
  return option.value.accepts(value) ? undefined : `must be ${option.value.expected}`;
}

function conflicts(options: Options, field: string): readonly Problem[] {
  const problems: Problem[] = [];
  if (options.has(`${ENGINE_CONFIG}.cacheSizeGB`) && options.has(`${ENGINE_CONFIG}.cacheSizePct`))
    problems.push({
      path: `${field}.${ENGINE_CONFIG}.cacheSizePct`,
      message: 'cannot be combined with cacheSizeGB; keep one of them',
    });
  const hasKey = [...options.keys()].some((key) => KEY_OPTIONS.some((name) => key.startsWith(name)));
  if (options.get(ENCRYPTION) === true && !hasKey)
    problems.push({
      path: `${field}.${ENCRYPTION}`,
      message: `needs a key from one of ${KEY_OPTIONS.join(', ')}; to copy an encrypted database that is gone or uses Vault, apply a MongoDB with spec.dataSource and a key`,
    });
  const disabled = options.get('net.tls.disabledProtocols');
  if (typeof disabled === 'string' && disabled.includes('TLS1_2') && disabled.includes('TLS1_3'))
    problems.push({
      path: `${field}.net.tls.disabledProtocols`,
      message: 'must leave TLS1_2 or TLS1_3 enabled, or the agent cannot connect',
    });
  return problems;
}

const sectionOf = (key: string): string => key.slice(0, key.lastIndexOf('.') + 1);
const leafOf = (key: string): string => key.slice(key.lastIndexOf('.') + 1);

/** Whether the option table is complete for this build. */
const isChecked = (version: string): boolean =>
  distributionOf(version) === 'community' &&
  CHECKED_RELEASES.some(
    (release) => seriesOf(release) === seriesOf(version) && compareVersions(version, release) <= 0,
  );

/** Another build may have more options in a known section. */
const mayExist = (key: string, { version }: Target): boolean =>
  !isChecked(version) &&
  NAMES.some((name) => sectionOf(name) === sectionOf(key)) &&
  suggestion(key) === undefined;

/** The option of which the key is a misspelling, or which it names in the wrong section. */
function suggestion(key: string): string | undefined {
  const leaf = leafOf(key);
  const near = nearest(
    leaf,
    NAMES.map(leafOf).filter((name) => Math.abs(name.length - leaf.length) <= 2),
  );
  const matches = NAMES.filter((name) => leafOf(name) === near);
  // Short names such as "enabled" identify an option only together with their section.
  return nearest(key, matches) ?? (leaf.length > 8 ? matches[0] : undefined);
}

/** Refuses option changes that cannot be applied to existing data files. */
export function checkOptionChanges(before: Loose, after: Loose, found: Found): void {
  const { shards, rest } = splitByOverride(before, mapAt(after, 'spec'));
  const fieldOf = (document: Loose, index: number): string =>
    `${shardSections(mapAt(document, 'spec'), index)[0]?.path}.additionalMongodConfig`;
  const changes = [
    ...CONFIG_FIELDS.filter(([, role]) => role !== 'router' && mayHaveData(rest, role)).map(
      ([field]) => [field, field] as const,
    ),
    ...shards
      .filter(({ stored }) => mayHaveData(stored, 'shard'))
      .map(({ index }) => [fieldOf(before, index), fieldOf(after, index)] as const),
  ];
  for (const [oldField, field] of changes) {
    const [old, next] = [effectiveOptions(before, oldField), effectiveOptions(after, field)];
    for (const [key, fallback] of Object.entries(LAYOUT_OPTIONS)) {
      if (settingOf(old, key, fallback) !== settingOf(next, key, fallback))
        checkLayoutChange(before, `${field}.${key}`, found);
    }
    checkOplogChange(
      settingOf(old, OPLOG_SIZE),
      settingOf(next, OPLOG_SIZE),
      `${field}.${OPLOG_SIZE}`,
      found,
    );
  }
}

function settingOf(options: Options, key: string, fallback = ''): string {
  const value = options.get(key) ?? fallback;
  return typeof value === 'object' ? fallback : String(value);
}

const mayHaveData = (stored: Loose, role: string): boolean =>
  listAt(stored, 'status', 'members').some(
    (member) =>
      textAt(member, 'role') === role &&
      (textAt(member, 'stage') !== 'planned' || textAt(member, 'hostName') !== undefined),
  );

function checkLayoutChange(before: Loose, path: string, found: Found): void {
  const failing = listAt(before, 'status', 'conditions').some((condition) =>
    ['ProcessFailing', 'SnapshotRejected'].includes(textAt(condition, 'reason') ?? ''),
  );
  // Earlier releases accepted such a change, and reverting it is the only repair.
  if (failing) {
    const message =
      'must match the existing data files; a member whose files were created with another value will not start';
    found.warnings.push({ path, message, once: true });
    return;
  }
  const message =
    'cannot be changed once members have data files; restore the previous value, or take a logical backup and create a new database from it with spec.dataSource';
  found.problems.push({ path, message });
}

function checkOplogChange(old: string, next: string, path: string, found: Found): void {
  if (old === next) return;
  if (next === '')
    found.warnings.push({
      path,
      message: 'was removed; existing members keep their oplog size, and new members use the server default',
      once: true,
    });
  else if (Number(next) < MIN_OPLOG_RESIZE_MB)
    found.problems.push({
      path,
      message: `must be at least ${MIN_OPLOG_RESIZE_MB} to resize an existing oplog`,
    });
}
