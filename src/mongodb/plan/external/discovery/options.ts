/** Which of the options in effect a takeover carries over. The text values of the others may be secret, and are never shown. */

import type { Finding } from '../../../../api/external.ts';
import { equalValues } from '../../../../base/equal.ts';
import { warning } from '../../../../base/findings.ts';
import { formatBytes } from '../../../../base/units.ts';
import { API_VERSION, validate } from '../../../../model/index.ts';
import { cacheGb } from '../../../../model/mongodb/cacheSize.ts';
import { isHarmlessOption } from '../../../../model/mongodb/harmlessOptions.ts';
import { managedKey } from '../../../../model/mongodb/managedKeys.ts';
import { CACHE_SIZE } from '../../../../model/mongodb/runtimeSettings.ts';
import { OPLOG_SIZE } from '../../../../model/mongodb/serverOptions.ts';
import {
  ALLOWLIST,
  isMuchSmaller,
  lostOption,
  memoryFor,
  OPTIONS_FIELD,
  pbmFinding,
  settingsFindings,
} from './settings.ts';
import type { MemberDetails, Survey } from './types.ts';

/** Managed options whose loss changes who can connect, or where data is. The others are paths and ports. */
const NOTABLE = /^(net\.(tls|ssl)\.(CRLFile|allowInvalid|clusterCAFile)|storage\.inMemory)/;

/** The startup options stand in for those of a member that could not be read. */
const optionsOf = ({ settings, options }: MemberDetails): ReadonlyMap<string, unknown> =>
  new Map(settings ? Object.entries(settings.options) : [...options].filter(([key]) => !managedKey(key)));

/** The options that this spec may have. */
export function acceptedOptions(
  spec: Readonly<Record<string, unknown>>,
  candidates: readonly (readonly [string, unknown])[],
): ReadonlyMap<string, unknown> {
  const { problems } = validate({
    apiVersion: API_VERSION,
    kind: 'MongoDB',
    metadata: { name: 'discovered' },
    spec: { ...spec, additionalMongodConfig: Object.fromEntries(candidates) },
  });
  return new Map(
    candidates.filter(([key]) => !problems.some(({ path }) => path === `${OPTIONS_FIELD}.${key}`)),
  );
}

export function carriedOptions(
  survey: Survey,
  spec: Readonly<Record<string, unknown>>,
): { readonly config: Readonly<Record<string, unknown>>; readonly findings: readonly Finding[] } {
  const candidates = [...optionsOf(survey.reference)].filter(
    ([key]) => isHarmlessOption(key) && !ALLOWLIST.test(key),
  );
  const carried = acceptedOptions(spec, candidates);
  return {
    config: Object.fromEntries([...carried].sort(([a], [b]) => (a < b ? -1 : 1))),
    findings: [...referenceFindings(survey, carried), ...memberFindings(survey, carried)],
  };
}

const podCacheFinding = (cacheBytes: number): Finding =>
  warning(
    'CacheFromMemory',
    `the WiredTiger cache has ${formatBytes(cacheBytes)}, and the new pods derive theirs from the memory of their container`,
    `set spec.resources.memory to what each member may use; ${memoryFor(cacheBytes)} keeps the size`,
  );

function referenceFindings(
  { reference, hosts }: Survey,
  options: ReadonlyMap<string, unknown>,
): readonly Finding[] {
  const { settings } = reference;
  if (settings !== null)
    return [
      ...settingsFindings(settings, { options, cacheGb: hosts && cacheGb({ memoryBytes: null }) }),
      ...(hosts === null && !options.has(CACHE_SIZE) ? [podCacheFinding(settings.cacheBytes)] : []),
      ...(settings.pbm ? [pbmFinding(settings.pbm)] : []),
    ];
  return [
    warning(
      'SettingsUnknown',
      'only the startup options could be read, so changes made at run time and a PBM installation are unknown',
      'pass the keyfile, and run this command again while the replica set has a primary',
    ),
    ...[...optionsOf(reference).keys()].filter((key) => !options.has(key)).map((key) => lostOption(key)),
  ];
}

/** All new members get the same options. */
function memberFindings(
  { reference, servers }: Survey,
  carried: ReadonlyMap<string, unknown>,
): readonly Finding[] {
  const details = servers.flatMap((server) => server.details ?? []);
  const comparable = details.filter(({ settings }) => (settings === null) === (reference.settings === null));
  const [own, all] = [optionsOf(reference), comparable.map(optionsOf)];
  const differs = (key: string, value: unknown): boolean =>
    key === OPLOG_SIZE
      ? isMuchSmaller(Number(own.get(key) ?? 0), Number(value ?? 0))
      : !equalValues(value, own.get(key));
  const differing = [...new Set(all.flatMap((each) => [...each.keys()]))]
    .filter((key) => (carried.has(key) || !own.has(key)) && all.some((each) => differs(key, each.get(key))))
    .map((key) =>
      warning(
        'OptionDiffers',
        `${key} differs between the members; the new ones get the primary's ${own.has(key) ? 'value' : 'default'}`,
        `change it in ${OPTIONS_FIELD} if needed`,
      ),
    );
  const managed = new Set(
    details.flatMap(({ options }) => [...options.keys()]).filter((key) => NOTABLE.test(key)),
  );
  return [...differing, ...[...managed].map((key) => lostOption(key))];
}
