/** The settings that a restore gives the database, and the backup's settings that it cannot give it. */

import { equalValues } from '../../../../base/equal.ts';
import { type ReplicaSetSettings, VALUE_NOT_RECORDED } from '../../../../model/kinds/databaseSettings.ts';
import { SYSTEM_USERNAMES } from '../../../../model/kinds/user.ts';
import { flattenConfig } from '../../../../model/mongodb/managedKeys.ts';
import { enforcedMechanisms } from '../../../../model/mongodb/mechanisms.ts';
import { ENCRYPTION } from '../../../../model/mongodb/serverOptions.ts';
import {
  type ClusterSettings,
  type ConfigSettings,
  DEFAULT_CONCERNS,
  modesOf,
  type WriteCapacity,
  withSatisfiableModes,
  writeConcernWarning,
} from '../../../../protocol/databaseSettings.ts';
import { ADOPTED_PREFIX, systemPrefix } from '../../core/activity/adoption.ts';
import { awaitsClone } from '../../core/activity/restore.ts';
import { stateOf } from '../../core/interpret.ts';
import { BALANCER_PROPAGATION } from '../../core/limits.ts';
import type { PlannerInput } from '../../core/planner.ts';
import { DEFAULT_SETTINGS, type Group, groupsOf, memberHost, wantedMember } from '../../core/topology.ts';
import type { DesiredMember, State } from '../../core/types.ts';
import { replicaSetMapping } from './source.ts';
import { replacedAccounts } from './systemNames.ts';
import type { ActiveRestore, BalancerSetting, RestoreSource } from './types.ts';

export type SettingsInput = Pick<PlannerInput, 'state' | 'desired' | 'all'>;

type Settings = Readonly<Record<string, unknown>>;

/** A restore that has not switched the data yet has only its source. */
type Request = Pick<ActiveRestore, 'source' | 'settings' | 'defaultConcerns' | 'clusterSettings' | 'touched'>;

/** By replica set, the `settings` of its config. */
const configSettings = ({ all }: SettingsInput): Readonly<Record<string, Settings>> =>
  Object.fromEntries(
    all.flatMap(({ member, database }) =>
      database?.config?.settings ? [[member.replicaSet, database.config.settings]] : [],
    ),
  );

/** A primary's report is preferred, because a secondary may lag. */
export function reportedConcerns({ all }: SettingsInput): ActiveRestore['defaultConcerns'] {
  const reporting = all.filter(
    ({ member, database }) => member.role !== 'shardServer' && database?.replication,
  );
  const view =
    reporting.find((each) => stateOf(each) === 'PRIMARY') ??
    reporting.find(({ database }) => database?.replication?.defaultConcerns);
  return view?.database?.replication?.defaultConcerns;
}

/** The settings from before the restore. Once it has changed the data, the members may report the backup's. */
export const keptSettings = (
  input: SettingsInput,
  { settings, defaultConcerns, touched }: Request,
): Pick<ActiveRestore, 'settings' | 'defaultConcerns'> => ({
  settings: settings ?? configSettings(input),
  defaultConcerns: touched ? defaultConcerns : reportedConcerns(input),
});

const dataGroups = ({ desired }: SettingsInput): readonly Group[] =>
  groupsOf(desired).filter(({ role }) => role !== 'router');

function recordedSet(
  { desired }: SettingsInput,
  source: RestoreSource | null,
  set: string,
): ReplicaSetSettings | undefined {
  const name = (source && replicaSetMapping(source, desired)[set]) ?? set;
  return source?.settings?.replicaSets.find((each) => each.name === name);
}

/** The members that a replica set configuration can list. A new database has only those of its spec. */
function listableMembers(input: SettingsInput, set: string): readonly DesiredMember[] {
  const { state, desired } = input;
  const placed = state.members.filter((member) => member.replicaSet === set && memberHost(member) !== null);
  return placed.length === 0
    ? (dataGroups(input).find(({ name }) => name === set)?.component.members ?? [])
    : placed.flatMap((member) => wantedMember(state, desired, member) ?? []);
}

/**
 * The oplog does not have these settings, and they describe the hosts as much as the data. So an existing database keeps
 * its own, and gains the backup's write concern modes. A clone, or a database without a running member, gets the backup's.
 */
export function wantedConfig(
  input: SettingsInput,
  request: Pick<Request, 'source' | 'settings'>,
  set: string,
): ConfigSettings {
  const recorded = recordedSet(input, request.source, set);
  const current = awaitsClone(input.state) ? undefined : (request.settings ?? configSettings(input))[set];
  const { replicaSetId: _, ...settings } = current ?? recorded?.settings ?? {};
  const getLastErrorModes = { ...modesOf(recorded?.settings), ...modesOf(current) };
  return {
    settings: withSatisfiableModes({ ...settings, getLastErrorModes }, listableMembers(input, set)),
    ...(recorded?.writeConcernMajorityJournalDefault === false && {
      writeConcernMajorityJournalDefault: false,
    }),
  };
}

export function writeCapacity(input: SettingsInput, request: Request): WriteCapacity {
  const groups = dataGroups(input).filter(({ role }) => role !== 'configServer');
  const modes = groups.map(({ name }) => Object.keys(modesOf(wantedConfig(input, request, name).settings)));
  return {
    members: Math.min(...groups.map(({ component }) => component.members.length)),
    modes: (modes[0] ?? []).filter((mode) => modes.every((each) => each.includes(mode))),
  };
}

/** The backup's replicated settings, at the target time once the agent has read the oplog. */
function sourceSettings({ desired }: SettingsInput, { source, clusterSettings }: Request): ClusterSettings {
  const names = Object.entries(source === null ? {} : replicaSetMapping(source, desired));
  const renamed = new Map(names.map(([target, from]) => [`zones.${from}`, `zones.${target}`]));
  return Object.fromEntries(
    Object.entries(clusterSettings ?? source?.settings?.cluster ?? {}).map(([key, value]) => [
      renamed.get(key) ?? key,
      value,
    ]),
  );
}

/** A logical or physical restore keeps the default concerns that an existing database has set. */
function keptConcerns(input: SettingsInput, request: Request): ClusterSettings {
  const concerns = keptSettings(input, request).defaultConcerns;
  if (request.source?.snapshot !== undefined || awaitsClone(input.state)) return {};
  return Object.fromEntries(
    Object.entries(concerns ?? {}).map(([key, value]) => [key, JSON.stringify(value)]),
  );
}

/** Empty for a snapshot, whose data has these settings. */
export const wantedCluster = (input: SettingsInput, request: Request): ClusterSettings =>
  request.source?.snapshot === undefined
    ? { ...sourceSettings(input, request), ...keptConcerns(input, request) }
    : {};

/** The system users that another database has under the other prefix. Nothing would manage them here. */
export function foreignSystemUsers(
  { state }: SettingsInput,
  source: RestoreSource | null,
): readonly string[] {
  const foreign = source !== null && source.prefix !== state.backupPrefix;
  const prefix = source?.settings?.systemUserPrefix ?? (foreign ? ADOPTED_PREFIX : systemPrefix(state));
  return prefix === systemPrefix(state) ? [] : SYSTEM_USERNAMES.map((user) => prefix + user);
}

const listed = (values: Settings): string =>
  Object.entries(values)
    .map(([name, value]) => `${name}: ${JSON.stringify(value)}`)
    .join(', ');

const differing = (recorded: Settings, actual: (name: string) => unknown): Settings =>
  Object.fromEntries(Object.entries(recorded).filter(([name, value]) => !equalValues(value, actual(name))));

const DEFAULT_MEMBER: Settings = { ...DEFAULT_SETTINGS };

const describeMember = (member: Settings): string =>
  listed(
    differing(
      Object.fromEntries(Object.keys(DEFAULT_MEMBER).map((name) => [name, member[name]])),
      (name) => DEFAULT_MEMBER[name],
    ),
  );

/** The recorded members with settings of their own that no member of the spec has. */
function unmatchedMembers({ members }: ReplicaSetSettings, { component }: Group): readonly string[] {
  const sorted = (member: DesiredMember | ReplicaSetSettings['members'][number]): string =>
    describeMember({ ...member, tags: Object.fromEntries(Object.entries(member.tags).sort()) });
  const available = component.members.map(sorted);
  return members.map(sorted).filter((member) => {
    const match = available.indexOf(member);
    if (match >= 0) available.splice(match, 1);
    return match < 0 && member !== '';
  });
}

function replicaSetNotes(input: SettingsInput, request: Request, group: Group): readonly string[] {
  const recorded = recordedSet(input, request.source, group.name);
  if (recorded === undefined) return [];
  const spec = new Map(flattenConfig(group.component.mongodConfig));
  const options = Object.fromEntries(
    Object.entries(recorded.options).filter(([name, value]) =>
      value === VALUE_NOT_RECORDED ? !spec.has(name) : String(spec.get(name)) !== String(value),
    ),
  );
  const { settings } = wantedConfig(input, request, group.name);
  const { getLastErrorModes: _, ...common } = recorded.settings;
  const current = modesOf((request.settings ?? configSettings(input))[group.name]);
  const modes = { ...current, ...modesOf(recorded.settings) };
  const lost = Object.keys(modes).filter((mode) => !(mode in modesOf(settings)));
  const replaced = {
    ...differing(common, (name) => settings[name]),
    ...differing(modesOf(recorded.settings), (name) => modesOf(settings)[name] ?? modes[name]),
  };
  const members = unmatchedMembers(recorded, group);
  return [
    options[ENCRYPTION] === true ? `${group.name} is not encrypted at rest, although the source was` : '',
    listed(options) &&
      `${group.name} runs with the options of its spec, and the backup had ${listed(options)}; set them in additionalMongodConfig to keep them`,
    members.join() &&
      `${group.name} has the members of its spec, and the backup had members with ${members.join(' / ')}; set them in memberConfig to keep them`,
    listed(replaced) &&
      `${group.name} keeps its replica set settings, and the backup had ${listed(replaced)}`,
    lost.join() &&
      `${group.name} does not get the write concern modes ${lost.join(', ')}, which its members' tags cannot satisfy`,
  ].filter(Boolean);
}

function concernNotes(input: SettingsInput, request: Request): readonly string[] {
  const [backup, kept] = [sourceSettings(input, request), keptConcerns(input, request)];
  const known = (request.clusterSettings ?? request.source?.settings) !== undefined;
  return DEFAULT_CONCERNS.flatMap((key) => {
    const [had, has] = [backup[key], kept[key]].map((text) => JSON.parse(text ?? 'null'));
    return known && has !== null && !equalValues(had, has)
      ? `the database keeps its ${key} ${kept[key]}, and the backup had ${backup[key] ?? 'none'}`
      : [];
  });
}

function userNotes(input: SettingsInput, source: RestoreSource): readonly string[] {
  const replaced = replacedAccounts(input.state, source);
  const accepted = enforcedMechanisms(dataGroups(input)[0]?.component.mongodConfig ?? {})?.split(',');
  const refused =
    source.settings?.authenticationMechanisms.filter((name) => accepted?.includes(name) === false) ?? [];
  return [
    replaced.join() && `Belay's system users and roles replace the backup's ${replaced.join(', ')}`,
    refused.join() &&
      `the backup's users can no longer log in with ${refused.join(' or ')}; see security.authentication.modes`,
  ].filter(Boolean);
}

/** The balancer keeps its state, except that a clone does not start one that its source had stopped. */
const stopsBalancer = (state: State, { source }: Pick<Request, 'source'>): boolean =>
  awaitsClone(state) && source?.settings?.balancer === false;

/** Undefined if no router reports it. */
export function reportedBalancer({ all }: SettingsInput): BalancerSetting | undefined {
  const router = all.find(({ database }) => database?.router?.balancer != null)?.database?.router;
  return (
    router && {
      enabled: router.balancer === 'full',
      ...(router.autoMerge !== undefined && { autoMerge: router.autoMerge }),
    }
  );
}

/** The state that the balancer gets whatever the routers report, if there is one. */
export function savedBalancer(state: State, request: Pick<Request, 'source'>): BalancerSetting | undefined {
  const { restore, balancer, backup } = state;
  if (restore?.hold?.balancer !== undefined) return restore.hold.balancer;
  if (stopsBalancer(state, request)) return { enabled: false };
  if (balancer === null) {
    // PBM keeps the balancer stopped while it takes a backup.
    const task = backup?.job?.task;
    return task?.kind === 'backup' && task.balancerWasOn ? { enabled: true } : undefined;
  }
  // A rollout or a failed backup has stopped it.
  const { wasEnabled: enabled, autoMerge } = balancer;
  return { enabled, ...(autoMerge !== undefined && { autoMerge }) };
}

/** The state that the balancer gets after a snapshot, whose data may be from a moment at which a rollout or a backup had stopped it. */
export function keptBalancer(input: PlannerInput, request: Pick<Request, 'source'>): BalancerSetting {
  const saved = savedBalancer(input.state, request);
  if (saved !== undefined) return saved;
  const { balancerSet } = input.state;
  const recent = balancerSet !== undefined && input.now - balancerSet.at < BALANCER_PROPAGATION;
  const { on: enabled = true, autoMerge = enabled } = balancerSet ?? {};
  return (
    (recent ? undefined : reportedBalancer(input)) ?? { enabled, ...(autoMerge !== enabled && { autoMerge }) }
  );
}

function balancerNotes(
  input: SettingsInput,
  { source }: Request,
  enabled: boolean | undefined,
): readonly string[] {
  const recorded = source?.settings?.balancer;
  return recorded === undefined || enabled === undefined || enabled === recorded || awaitsClone(input.state)
    ? []
    : [`the balancer stays ${enabled ? 'on' : 'off'}, and the backup had it ${recorded ? 'on' : 'off'}`];
}

/** Each way in which the settings after a full restore differ from the backup's. */
export function settingsNotes(
  input: SettingsInput,
  restore: Request & Pick<ActiveRestore, 'namespaces' | 'balancer'>,
): readonly string[] {
  const { source, namespaces, balancer } = restore;
  if (source === null || namespaces.length > 0) return [];
  const logical = !source.physical && source.snapshot === undefined;
  if (source.settings === undefined)
    return [
      `backup ${source.name} has no record of its settings, so its ${logical ? 'cluster parameters, ' : ''}replica set settings and server options are not restored`,
      ...concernNotes(input, restore),
    ];
  const balancerAfterwards = balancer ?? savedBalancer(input.state, restore) ?? reportedBalancer(input);
  return [
    ...dataGroups(input).flatMap((group) => replicaSetNotes(input, restore, group)),
    ...concernNotes(input, restore),
    ...balancerNotes(input, restore, balancerAfterwards?.enabled),
    ...userNotes(input, source),
  ];
}

/** For the plan. In the result, the agent reports the write concern that it found. */
export function plannedSettingsNotes(
  input: SettingsInput,
  request: Pick<ActiveRestore, 'source' | 'namespaces'>,
): readonly string[] {
  const restore = { ...request, touched: false };
  const cluster = { ...sourceSettings(input, restore), ...keptConcerns(input, restore) };
  const warning =
    request.namespaces.length > 0 ? null : writeConcernWarning(cluster, writeCapacity(input, restore));
  return [...settingsNotes(input, restore), ...(warning === null ? [] : [warning])];
}
