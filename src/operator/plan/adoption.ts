/** The operator's part of an adoption: discovery's findings in the status, and how they compare with the spec. */
import { z } from 'zod';
import { commandLine } from '../../base/commandLine.ts';
import { equalValues } from '../../base/equal.ts';
import type { MongoDBSpec } from '../../model/index.ts';
import { seriesOf } from '../../model/mongodb/series.ts';
import { kubectl } from '../../model/remedies/kubectl.ts';
import { isMap, type Loose, listAt, mapAt, textAt, withoutNulls } from '../../model/schema/paths.ts';
import { merge } from './merge.ts';
import type { Resource } from './shapes.ts';
import { check } from './validate.ts';

const findingSchema = z.object({ level: z.string(), code: z.string(), message: z.string(), fix: z.string() });
export type Finding = z.output<typeof findingSchema>;

/** The parts of a discovery report that the operator reads. */
export const reportSchema = z.object({
  document: z.object({ spec: z.record(z.string(), z.unknown()) }).nullable(),
  findings: z.array(findingSchema),
});

export const stageOf = ({ status }: Resource): string | undefined => status?.adoption?.stage;

/** The external members may depend on the pods, or will at any moment. */
export const isUnfinished = (stage: string | undefined): boolean =>
  stage !== undefined && !['Finishing', 'Finished', 'Aborted'].includes(stage);

export const sharesReplicaSet = (resource: Resource): boolean => isUnfinished(stageOf(resource));

/** Fields that are the user's choice, whatever discovery suggests. */
const CHOSEN =
  /^(opsManager|credentials|storage|adoption\.(seeds|keyFileSecretRef)|security\.(certsSecretPrefix|authentication\.(enabled|agents)))$/;

function isCovered(path: string, discovered: unknown, given: unknown): boolean {
  if (CHOSEN.test(path)) return true;
  if (path.startsWith('adoption.')) return given !== undefined;
  if (path === 'version') return seriesOf(String(given)) === seriesOf(String(discovered));
  if (path === 'members') return Number(given) >= Number(discovered);
  if (path === 'memberConfig')
    return listAt(discovered).every(
      (entry, i) => lacking(mapAt(entry), listAt(given)[i], path) === undefined,
    );
  if (path === 'security.authentication.modes')
    return listAt(discovered).every((mode) =>
      listAt(given).includes(mode === 'MONGODB-CR' ? 'SCRAM-SHA-1' : mode),
    );
  return equalValues(discovered, given);
}

/** The part of `discovered` that `given` does not have. */
function lacking(discovered: Loose, given: unknown, above?: string): Loose | undefined {
  const entries = Object.entries(discovered).flatMap(([key, value]) => {
    const [path, own] = [above === undefined ? key : `${above}.${key}`, mapAt(given)[key]];
    if (isCovered(path, value, own)) return [];
    const rest = isMap(value) ? lacking(value, own, path) : value;
    return rest === undefined ? [] : [[key, rest] as const];
  });
  // A list of several modes is valid only with the mode of the agents.
  const agents = entries.some(([key]) => key === 'modes') && { agents: discovered['agents'] };
  return entries.length === 0 ? undefined : { ...Object.fromEntries(entries), ...agents };
}

/** A member that the user made unelectable cannot take the discovered priority. */
function mergedMember(declared: Loose, found: Loose): Loose {
  const member = merge(declared, found);
  const unelectable = member['hidden'] || member['secondaryDelaySecs'] || member['votes'] === 0;
  return unelectable && 'priority' in member ? { ...member, priority: 0 } : member;
}

/** A merge patch replaces a list, so the patch must repeat the entries of the resource. `SCRAM` is an alias, and is replaced. */
function withOwnEntries(patch: unknown, own: unknown, field?: string): unknown {
  const [found, declared] = [listAt(patch), listAt(own)];
  if (field === 'agents' && (textAt(own, 'mode') ?? 'SCRAM') !== 'SCRAM') return own;
  if (field === 'modes')
    return [...new Set([...declared.map((mode) => (mode === 'SCRAM' ? 'SCRAM-SHA-256' : mode)), ...found])];
  if (field === 'memberConfig')
    return Array.from({ length: Math.max(found.length, declared.length) }, (_, i) =>
      mergedMember(mapAt(declared[i]), mapAt(found[i])),
    );
  if (!isMap(patch)) return patch;
  return Object.fromEntries(
    Object.entries(patch).map(([key, value]) => [key, withOwnEntries(value, mapAt(own)[key], key)]),
  );
}

const fieldsOf = (patch: Loose, above: string): readonly string[] =>
  Object.entries(patch).flatMap(([key, value]) =>
    isMap(value) ? fieldsOf(value, `${above}.${key}`) : `${above}.${key}`,
  );

const SPEC_DIFFERS = 'SpecDiffers';

/** Adds to discovery's findings what the resource would not carry over, as a finding and as a merge patch. */
export function compared(
  { metadata: { namespace, name }, spec: own }: Resource,
  model: MongoDBSpec,
  found: Loose,
  findings: readonly Finding[],
): { readonly findings: readonly Finding[]; readonly discovered: Loose; readonly specPatch?: Loose } {
  const discovered = withoutNulls(found) as Loose;
  const others = findings.filter(({ code }) => code !== SPEC_DIFFERS);
  const spec = lacking(discovered, { replicaSetName: name, ...model });
  if (spec === undefined) return { findings: others, discovered };
  const read = kubectl(namespace, 'get', 'mongodb', name, '-o', 'jsonpath={.status.adoption.specPatch}');
  const finding = {
    // The name cannot be corrected once the database exists.
    level: 'replicaSetName' in spec ? 'blocker' : 'warning',
    code: SPEC_DIFFERS,
    message: `the replica set differs from ${fieldsOf(spec, 'spec').join(', ')}`,
    fix: `copy status.adoption.specPatch into your manifest, or run ${commandLine('kubectl', 'patch', 'mongodb', name, '-n', namespace, '--type=merge')} -p "$(${read})"`,
  };
  const all = [finding, ...others].toSorted((a, b) => a.level.localeCompare(b.level));
  return {
    findings: all,
    discovered,
    specPatch: withoutNulls({ spec: withOwnEntries(spec, own) }) as Loose,
  };
}

/** `status.adoption`: the progress that the control plane reports, and the findings from before the start. */
export function adoptionStatus(resource: Resource, progress: Loose | undefined): Loose | undefined {
  const before = mapAt(resource.status, 'adoption');
  // The stage is kept while a recovered control plane has none, because it decides how a deletion goes.
  const known = progress ?? (stageOf(resource) === undefined ? {} : { stage: stageOf(resource) });
  if (resource.spec?.['adoption'] == null) return isUnfinished(textAt(known, 'stage')) ? known : undefined;
  const findings = z.array(findingSchema).safeParse(before['findings']).data;
  if (findings === undefined || textAt(known, 'stage') === 'Finished') return known;
  // Earlier releases stored only the patch.
  const discovered = mapAt(before['discovered'] ?? mapAt(before, 'specPatch', 'spec'));
  const { object } = check(resource);
  return object?.kind === 'MongoDB'
    ? { ...known, ...compared(resource, object.spec, discovered, findings) }
    : { ...known, findings, discovered, specPatch: before['specPatch'] };
}
