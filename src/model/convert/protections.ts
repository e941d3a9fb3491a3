/**
 * The fields of a mongodb.com/v1 resource that protect its data. Where such a field cannot take effect it is refused, because its
 * warning would be lost among those that every operator resource produces.
 */
import type { Problem } from '../../base/error.ts';
import { type Loose, listAt, mapAt } from '../schema/paths.ts';
import { nearest } from '../schema/suggest.ts';
import type { ReportEntry } from './conversion.ts';
import { BACKUP_EXTENSIONS } from './mongodbComSchema.ts';

const isTrue = (value: unknown): boolean => value === true;

function asksForBackups(section: unknown): boolean {
  const { mode, enabled, ...others } = mapAt(section);
  if (mode !== undefined) return mode === 'enabled';
  return enabled !== false && (enabled === true || BACKUP_EXTENSIONS.some((field) => field in others));
}

/** By path in the spec: whether this value of an ignored field asks for a protection. */
const IGNORED: ReadonlyMap<string, (value: unknown) => boolean> = new Map([
  ['backup', asksForBackups],
  ['dataSource', () => true],
  ['maintenance', (value) => listAt(value, 'windows').length > 0],
  ['paused', isTrue],
  ['security.tls.enabled', isTrue],
  ['security.authentication.requireClientTLSAuthentication', isTrue],
  ['security.authentication.internalCluster', (value) => Boolean(value) && value !== 'keyFile'],
]);

const SECTIONS = ['backup', 'security', 'deletionProtection', 'dataSource', 'authenticationRestrictions'];
/** Ops Manager's settings that cost no backup. */
const HARMLESS = ['backup.assignmentLabels', 'backup.autoTerminateOnDeletion'];

/** Whether an unknown field is in a protecting section, or is a misspelling of one. */
export const mayProtect = (path: string): boolean =>
  !HARMLESS.includes(path) && nearest(path.split('.')[0] ?? '', SECTIONS) !== undefined;

/** The protecting fields without effect. `kept` has the values of the reported fields, by their paths in the spec. */
export const idleProtections = (report: readonly ReportEntry[], kept: Loose): readonly Problem[] =>
  report.flatMap(({ kind, path, message }) => {
    const field = path.replace(/^spec\./, '');
    const protects =
      kind === 'kept' ? mayProtect(field) : kind === 'ignored' && IGNORED.get(field)?.(kept[field]);
    return protects ? { path, message } : [];
  });

/** Whether a stored object with these kept fields already runs without this protection. Its file must stay valid. */
export function runsWithout(kept: Loose, { path }: Problem): boolean {
  const field = path.replace(/^spec\./, '');
  return Object.hasOwn(kept, field) && (IGNORED.get(field)?.(kept[field]) ?? true);
}
