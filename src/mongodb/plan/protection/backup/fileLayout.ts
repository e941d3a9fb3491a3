import type { Backup } from '../../../../model/kinds/backup.ts';
import { inheritedOptions } from '../../../../model/mongodb/inheritedOptions.ts';
import { flattenConfig, nestConfig } from '../../../../model/mongodb/managedKeys.ts';
import { seriesOf } from '../../../../model/mongodb/series.ts';
import {
  ENCRYPTION,
  JOURNAL_COMPRESSOR,
  KEY_OPTIONS,
  LAYOUT_OPTIONS,
} from '../../../../model/mongodb/serverOptions.ts';
import { type Loose, listAt, mapAt, textAt, valueAt } from '../../../../model/schema/paths.ts';

/** Without Vault: a new member adds a version to its secret, which can displace the source's key. */
const SHARED_ENCRYPTION = [
  ENCRYPTION,
  'security.encryptionCipherMode',
  ...KEY_OPTIONS.filter((name) => name !== 'security.vault'),
];

/** Another release series may not know the source's other options, so its clone gets only these. */
const IN_EVERY_SERIES = [JOURNAL_COMPRESSOR, 'security.relaxPermChecks', 'setParameter.maxBSONDepth'];

type Layout = Readonly<Record<string, string>>;
type Provenance = NonNullable<Backup['status']>['source'];

/** The layout options of a nested mongod config that differ from their defaults. */
export function fileLayoutOf(config: unknown): Layout {
  const options = Object.entries(LAYOUT_OPTIONS).flatMap(([key, fallback]) => {
    const value = String(valueAt(config, key.split('.')) ?? fallback);
    return value === fallback ? [] : [[key, value]];
  });
  return Object.fromEntries(options);
}

/** The settings, as "key: value", that `actual` needs to equal `wanted`. */
export const layoutChanges = (wanted: Layout, actual: Layout): readonly string[] =>
  Object.entries(LAYOUT_OPTIONS)
    .filter(([key]) => wanted[key] !== actual[key])
    .map(([key, fallback]) => `${key}: ${wanted[key] ?? fallback}`);

/**
 * Gives a clone's spec the options without which mongod cannot open the files of a physical backup. The source's spec
 * supplies the encryption key options, and the layout if the backup has no record of it.
 */
export function withFileLayout(clone: Loose, source: unknown, recorded?: Provenance): Loose {
  const sets = recorded?.replicaSets ?? [];
  if (!sets.some(({ fileLayout }) => fileLayout !== undefined))
    return withOptionsOfSpec(clone, source, [...Object.keys(LAYOUT_OPTIONS), ...KEY_OPTIONS]);
  const apply = (to: Loose, components: readonly unknown[], layout: Layout = {}): Loose =>
    withOptions(to, {
      ...Object.fromEntries(Object.entries(layout).map(([key, value]) => [key, value === 'true' || value])),
      ...(ENCRYPTION in layout &&
        Object.assign({}, ...components.map((each) => optionsOf(each, KEY_OPTIONS)))),
    });
  const config = sets.find(({ role }) => role === 'configServer');
  if (config === undefined) return apply(clone, [source], sets[0]?.fileLayout);
  const shardOverrides = sets
    .filter(({ role, fileLayout = {} }) => role === 'shardServer' && Object.keys(fileLayout).length > 0)
    .map(({ shardIndex, fileLayout }) =>
      apply(
        { shardIndexes: [shardIndex] },
        [source, mapAt(source, 'shard'), overrideOf(source, shardIndex)],
        fileLayout,
      ),
    );
  return {
    ...clone,
    configSrv: apply(mapAt(clone, 'configSrv'), [source, mapAt(source, 'configSrv')], config.fileLayout),
    ...(shardOverrides.length > 0 && { shardOverrides }),
  };
}

function optionsOf(component: unknown, keys: readonly string[]): Loose {
  const config = nestConfig(mapAt(component, 'additionalMongodConfig'));
  const options = keys.map((key) => [key, valueAt(config, key.split('.'))] as const);
  return Object.fromEntries(options.filter(([, value]) => value !== undefined));
}

export const withOptions = (component: Loose, options: Loose): Loose =>
  Object.keys(options).length === 0
    ? component
    : {
        ...component,
        additionalMongodConfig: nestConfig({ ...mapAt(component, 'additionalMongodConfig'), ...options }),
      };

const overrideOf = (spec: unknown, shardIndex: number | undefined): unknown =>
  listAt(spec, 'shardOverrides').find((each) => listAt(each, 'shardIndexes').includes(shardIndex));

/** Adds options of each part of the source's spec to the same part of the clone's. `select` gets the two parts. */
function withSelectedOptions(
  clone: Loose,
  source: unknown,
  select: (from: unknown, to: Loose) => Loose,
): Loose {
  const copy = (to: Loose, from: unknown): Loose => withOptions(to, select(from, to));
  const shardOverrides = Array.from({ length: Number(clone['shardCount'] ?? 0) }, (_, index) =>
    copy({ ...mapAt(overrideOf(clone, index)), shardIndexes: [index] }, overrideOf(source, index)),
  ).filter((override) => 'additionalMongodConfig' in override);
  const components = ['shard', 'configSrv', 'mongos']
    .map((name) => [name, copy(mapAt(clone, name), mapAt(source, name))] as const)
    .filter(([, component]) => Object.keys(component).length > 0);
  return {
    ...copy(clone, source),
    ...Object.fromEntries(components),
    ...(shardOverrides.length > 0 && { shardOverrides }),
  };
}

const withOptionsOfSpec = (clone: Loose, source: unknown, keys: readonly string[]): Loose =>
  withSelectedOptions(clone, source, (from) => optionsOf(from, keys));

/** The layout and the key follow from the backup. */
const followsBackup = (name: string): boolean =>
  name in LAYOUT_OPTIONS || KEY_OPTIONS.some((key) => name.startsWith(key));

export const isSameSeries = (clone: unknown, source: unknown): boolean =>
  seriesOf(textAt(source, 'version') ?? '') === seriesOf(textAt(clone, 'version') ?? '');

/** Adds the options that a clone inherits from its source's spec, unless it has them already. */
export function withInheritedOptions(clone: Loose, source: unknown): Loose {
  const fitsSeries = (name: string): boolean => isSameSeries(clone, source) || IN_EVERY_SERIES.includes(name);
  return withSelectedOptions(clone, source, (from, to) => {
    const own = new Map(flattenConfig(mapAt(to, 'additionalMongodConfig')));
    const inherited = Object.entries(inheritedOptions(mapAt(from, 'additionalMongodConfig')));
    return Object.fromEntries(
      inherited.filter(([name]) => fitsSeries(name) && !followsBackup(name) && !own.has(name)),
    );
  });
}

/** For a logical backup, which any member could load without encryption. */
export const withEncryption = (clone: Loose, source: unknown): Loose =>
  withOptionsOfSpec(clone, source, SHARED_ENCRYPTION);

/** Says that a clone with this spec would lack the encryption at rest of the backup's source; null if it would not. */
export function lostEncryption(
  { source, settings }: Partial<NonNullable<Backup['status']>>,
  clone: unknown,
): string | null {
  const sets = (source?.replicaSets ?? []).filter(({ name, role, shardIndex }) => {
    const recorded = settings?.replicaSets.find((set) => set.name === name)?.options[ENCRYPTION];
    const parts =
      role === 'shardServer'
        ? [overrideOf(clone, shardIndex), mapAt(clone, 'shard')]
        : [mapAt(clone, 'configSrv')];
    const [wanted] = [...parts, clone].flatMap((part) => optionsOf(part, [ENCRYPTION])[ENCRYPTION] ?? []);
    return recorded === true && wanted !== true;
  });
  return sets.length === 0
    ? null
    : `the data of ${sets.map(({ name }) => name).join(', ')} was encrypted at rest, and the clone would not be`;
}
