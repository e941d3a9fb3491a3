/**
 * Merges a MongoDB into the automation config of a real Ops Manager, which people also edit there. A setting that the
 * resource does not declare is kept, unless the resource declared it before.
 */
import { flattenConfig, type MemberConfig, memberSettings } from '../../model/index.ts';
import { isMap, type Loose, listAt } from '../../model/schema/paths.ts';
import type { Database, Group } from './database.ts';
import { merge } from './merge.ts';

const MEMBER_SETTINGS = Object.keys(memberSettings(undefined)) as readonly (keyof MemberConfig)[];

const optionId = (group: Group, key: string): string => `${group.name} ${key}`;
const settingId = (group: Group, ordinal: number, key: string): string =>
  `${group.name} members[${ordinal}].${key}`;
const recorded = ({ resource }: Database): readonly string[] => resource.status?.configuredSettings ?? [];

/** The value of `status.configuredSettings`. Former settings stay in it until their removal has been published. */
export function configuredSettings(database: Database, published: boolean): readonly string[] {
  const declared = database.groups.flatMap((group) => [
    ...flattenConfig(group.options).map(([key]) => optionId(group, key)),
    ...group.memberConfig.flatMap((config, i) => Object.keys(config).map((key) => settingId(group, i, key))),
  ]);
  return [...new Set([...(published ? [] : recorded(database)), ...declared])].sort();
}

/** `current` is the `args2_6` of the process. The caller sets the TLS options, so their legacy names are dropped. */
export function optionsInOpsManager(database: Database, group: Group, current: Loose): Loose {
  const owned = new Set([
    ...recorded(database),
    optionId(group, 'net.ssl'),
    optionId(group, 'net.tls.PEMKeyFile'),
  ]);
  const kept = (section: Loose, prefix: string): Loose =>
    Object.fromEntries(
      Object.entries(section).flatMap(([key, value]) => {
        if (owned.has(optionId(group, prefix + key))) return [];
        if (!isMap(value) || Object.keys(value).length === 0) return [[key, value]];
        const rest = kept(value, `${prefix}${key}.`);
        return Object.keys(rest).length === 0 ? [] : [[key, rest]];
      }),
    );
  return merge(kept(current, ''), group.options);
}

/** `current` is the member's entry in its replica set. */
export function memberInOpsManager(
  database: Database,
  group: Group,
  ordinal: number,
  current: Loose,
): MemberConfig {
  const declared = group.memberConfig[ordinal] ?? {};
  const owned = MEMBER_SETTINGS.filter(
    (key) => key in declared || recorded(database).includes(settingId(group, ordinal, key)),
  );
  // These settings constrain each other, so they come either from the resource or from Ops Manager.
  const keepsElection = owned.every((key) => key === 'tags');
  const kept = MEMBER_SETTINGS.filter((key) => (key === 'tags' ? !owned.includes(key) : keepsElection));
  return { ...Object.fromEntries(kept.map((key) => [key, current[key]])), ...declared };
}

/** `generated` is used only where the project has no agent password or keyfile yet. */
export function opsManagerAuth(
  { spec }: Database,
  mechanisms: readonly string[],
  generated: { readonly password: string; readonly key: string },
  current: Loose,
): Loose {
  const { authentication } = spec.security ?? {};
  if (authentication === undefined) return current;
  if (!authentication.enabled) return { ...current, disabled: true };
  // Agents that already authenticate keep their mechanism, which the deployment must go on accepting.
  const working = current['disabled'] === true ? [] : listAt(current, 'autoAuthMechanisms');
  const autoAuthMechanisms = working.length > 0 ? working : ['SCRAM-SHA-256'];
  return {
    ...current,
    disabled: false,
    authoritativeSet: authentication.ignoreUnknownUsers !== true,
    deploymentAuthMechanisms: [...new Set([...mechanisms, ...autoAuthMechanisms])],
    autoAuthMechanisms,
    autoUser: current['autoUser'] || 'mms-automation-agent',
    autoPwd: current['autoPwd'] || (working.length > 0 ? undefined : generated.password),
    key: current['key'] || generated.key,
    keyfile: '/var/lib/mongodb-mms-automation/keyfile',
    keyfileWindows: '%SystemDrive%\\MMSAutomation\\versions\\keyfile',
  };
}
