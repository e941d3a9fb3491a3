/** Compares an adopted database with the record of its old primary: its spec until the votes have moved, then its members. */

import type { Finding } from '../../../../api/external.ts';
import { warning } from '../../../../base/findings.ts';
import { formatBytes, formatList } from '../../../../base/units.ts';
import { VALUE_NOT_RECORDED } from '../../../../model/kinds/databaseSettings.ts';
import { cacheGb } from '../../../../model/mongodb/cacheSize.ts';
import { flattenConfig } from '../../../../model/mongodb/managedKeys.ts';
import { MIN_OPLOG_RESIZE_MB, OPLOG_SIZE } from '../../../../model/mongodb/serverOptions.ts';
import { editSpec, manual } from '../../../../model/remedies/remedy.ts';
import type { EffectiveSettings } from '../../../../protocol/effectiveSettings.ts';
import { isAdoptionAt, isTakingOver, ownsPbm } from '../../core/activity/adoption.ts';
import type { Cluster } from '../../core/cluster.ts';
import { type ProblemDraft, problem } from '../../core/problems.ts';
import { isMuchSmaller, OPTIONS_FIELD, pbmFinding, settingsFindings, uncopiedFindings } from './settings.ts';

/** Everything else is compared. */
const MAY_DIFFER: readonly { readonly names: RegExp; readonly reason: string }[] = [
  { names: /\.cacheSize(GB|Pct)$/, reason: 'the size in effect is compared instead' },
  { names: /\.shutdownTimeoutMillisForSignaledShutdown$/, reason: "the host's agent may set it" },
  { names: /\.defaultStartupFCV$/, reason: 'it applies only to a new replica set' },
  { names: /\.tcmallocMax|MemoryUsageThreshold$/, reason: "the server derives them from the host's memory" },
];

const text = (value: unknown): string =>
  value === undefined ? 'the default' : value === VALUE_NOT_RECORDED ? 'set' : String(value);

type Difference = readonly [name: string, was: string, is: string];

function differing(was: Readonly<Record<string, unknown>>, is: typeof was): readonly Difference[] {
  return Object.keys({ ...was, ...is })
    .filter((name) => text(was[name]) !== text(is[name]) && !MAY_DIFFER.some(({ names }) => names.test(name)))
    .map((name) => [name, text(was[name]), text(is[name])]);
}

function memberDifferences(was: EffectiveSettings, is: EffectiveSettings): readonly Difference[] {
  // Another patch release has other parameters.
  const values = (
    { options, parameters }: EffectiveSettings,
    other: EffectiveSettings,
  ): Record<string, unknown> => ({
    ...Object.fromEntries(
      Object.entries(parameters).filter(([name]) => name in other.parameters || name in other.options),
    ),
    ...options,
    [OPLOG_SIZE]: undefined,
  });
  const oplog = ({ options }: EffectiveSettings): number =>
    Number(options[OPLOG_SIZE] ?? MIN_OPLOG_RESIZE_MB);
  const cache = isMuchSmaller(is.cacheBytes, was.cacheBytes);
  return [
    ...differing(values(was, is), values(is, was)),
    ...(oplog(is) < oplog(was) ? [[OPLOG_SIZE, String(oplog(was)), String(oplog(is))] as const] : []),
    ...(cache
      ? [['the WiredTiger cache', formatBytes(was.cacheBytes), formatBytes(is.cacheBytes)] as const]
      : []),
    ...differing(was.replicated, is.replicated),
  ];
}

/** One line for each setting in which a new member differs from the old primary; undefined unless they were compared. */
export function settingsDifferences({ state, observed }: Cluster): readonly string[] | undefined {
  const [record, found] = [state.adoption?.record, observed.adoption?.settings];
  if (record === undefined || found === undefined || !isAdoptionAt(state, 'AwaitingFinish')) return undefined;
  const members = new Map<string, string[]>();
  const unread: string[] = [];
  for (const { name } of state.members) {
    const settings = found[name];
    if (settings === undefined) unread.push(name);
    for (const [setting, was, is] of settings ? memberDifferences(record, settings) : []) {
      const line = `${setting} was ${was}, and is now ${is}`;
      members.set(line, [...(members.get(line) ?? []), name]);
    }
  }
  return [
    ...[...members]
      .map(([line, names]) =>
        names.length === state.members.length ? line : `${line} on ${formatList(names)}`,
      )
      .sort(),
    ...(unread.length > 0 ? [`the settings of ${formatList(unread)} could not be read`] : []),
  ];
}

/** Until Belay has taken PBM over, or the adoption is finished and has left the spec. */
function pbmFindings({ state, desired }: Cluster): readonly Finding[] {
  const pbm = state.adoption?.record?.pbm;
  if (pbm === undefined || desired.adoption === undefined || isAdoptionAt(state, 'Aborting', 'Aborted'))
    return [];
  if (!ownsPbm(state)) return [pbmFinding(pbm, desired.backup, !isTakingOver(state))];
  if (desired.backup !== undefined && (desired.backup.pitr || !pbm.pitr)) return [];
  const [lost, field] = desired.backup
    ? ['saves no oplog', 'spec.backup.recoveryWindow']
    : ['takes no backups', 'spec.backup'];
  const message = `Belay has replaced the replica set's own PBM, and ${lost}`;
  return [warning('ExistingPbm', message, `set ${field}`)];
}

const NOT_RECORDED: Finding = {
  level: 'warning',
  code: 'SettingsUnknown',
  message:
    "the old primary's settings were not recorded, so they are not compared with the new members', and a PBM installation, whose backups stop when the primary moves, is not noticed",
  fix: 'check for PBM, and compare getParameter and the size of the oplog before you finish; releases before 0.3.0 recorded nothing',
};

/** What changes for the replica set's users, as far as the spec and the record show it. */
export function adoptionFindings(cluster: Cluster): readonly Finding[] {
  const { state, desired } = cluster;
  const record = state.adoption?.record;
  if (record === undefined)
    return state.adoption?.dataBytes !== undefined &&
      isAdoptionAt(state, 'Checking', 'Moving', 'AwaitingFinish')
      ? [NOT_RECORDED]
      : [];
  const members = {
    options: new Map(flattenConfig(desired.mongodConfig)),
    cacheGb: desired.kubernetes ? null : cacheGb(desired),
  };
  return [
    ...(isTakingOver(state) ? settingsFindings(record, members) : []),
    ...(isAdoptionAt(state, 'AwaitingFinish')
      ? uncopiedFindings(record).filter(({ code }) => code === 'LocalNotCopied')
      : []),
    ...pbmFindings(cluster),
  ];
}

export function comparisonWarnings(cluster: Cluster): readonly ProblemDraft[] {
  const differences = settingsDifferences(cluster) ?? [];
  const keep = editSpec(`to keep a server option, set it in ${OPTIONS_FIELD}`, OPTIONS_FIELD);
  return [
    ...adoptionFindings(cluster).map(
      ({ code, message, fix }): ProblemDraft => ({
        code: 'AdoptionFinding',
        message,
        remedies: [manual(fix)],
        subject: code,
        details: { reason: code },
      }),
    ),
    ...(differences.length === 0
      ? []
      : [
          problem(
            'SettingsDiffer',
            `the new members differ from the old primary: ${differences.join('; ')}`,
            keep,
          ),
        ]),
  ];
}
